//! Refused forms keep their input and their issues. `tests/agent/browser/forms.mjs` tries each form in a browser.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tidegate_base::Secret;
use tidegate_event::{EventKind, Origin, Resource};
use tidegate_router::{Alert, Integration, RouteSettings, Subscription};
use tidegate_status::StatusPage;
use tidegate_store::{MemoryLog, MemoryState, StoreErrorKind};
use tidegate_testkit::faults::{Effect, FaultyState, StoreFault};

use super::list::{attribute, fire};
use super::read_only::{log_in, send};
use super::site::{Site, accepting};
use crate::client::{Response, request};

const STILL: &str = r#"<main id="main" tabindex="-1" data-still>"#;

/// Returns the action and the body of the first form whose action starts with `path`. `typed` replaces or adds fields.
fn fill(page: &str, path: &str, typed: &[(&str, &str)]) -> (String, String) {
    let start = page.find(&format!("method=\"post\" action=\"{path}")).unwrap_or_else(|| panic!("no {path} in {page}"));
    let form = page[start..].split("</form>").next().expect("a form");
    let mut body = form_urlencoded::Serializer::new(String::new());
    for input in form.split("<input ").skip(1).filter_map(|rest| rest.split('>').next()) {
        let name = attribute(input, "name=", "");
        if input.contains("value=") && typed.iter().all(|(replaced, _)| *replaced != name) {
            body.append_pair(&name, &attribute(input, "value=", "").replace("&#60;", "<").replace("&#62;", ">"));
        }
    }
    (attribute(form, "action=", ""), body.extend_pairs(typed).finish())
}

async fn submit(site: &Site, page: &str, path: &str, typed: &[(&str, &str)]) -> Response {
    let (action, body) = fill(page, path, typed);
    site.submit(&action, &body).await
}

#[track_caller]
fn assert_shows(response: &Response, code: u16, texts: &[&str]) {
    assert_eq!(response.code, code, "{response:?}");
    for text in texts {
        assert!(response.body.contains(text), "{text} is not in {}", response.body);
    }
}

/// Returns the nodes of the acknowledged issues.
async fn acknowledged(site: &Site) -> Vec<String> {
    let issues = site.handle.snapshot().await.expect("the router runs").issues;
    let issues = issues.iter().filter(|issue| issue.key.origin() != Origin::Group && issue.acknowledgement().is_some());
    let mut nodes: Vec<_> = issues.filter_map(|issue| Some(issue.key.resource().node.as_ref()?.to_string())).collect();
    nodes.sort();
    nodes
}

async fn close(site: &Site, node: &str) {
    site.handle.retire(Resource::new().with_cluster("orders").with_node(node), "Replaced.").await.expect("saved");
}

/// Groups the built-in alerts, and returns the path of the group's page once it has all `count` members.
async fn group(site: &Site, count: usize) -> String {
    let settings = RouteSettings::new().with_group_by(["cluster"]).with_own_issues(true);
    let subscription =
        Subscription::new([EventKind::Issue]).with_route_defaults(settings.with_group_wait(Duration::ZERO));
    site.handle.add(Integration::new("team", accepting("team"), subscription)).await.expect("a new name");
    let groups = site.wait_for("/api/v1/issues?q=alert-group", |groups| groups["total"] == 1).await;
    let path = format!("/issues/{}", groups["items"][0]["episode"].as_str().expect("an episode"));
    site.wait_for_text(&path, &format!("{count} alerts firing")).await;
    path
}

#[tokio::test]
async fn an_action_on_closed_issues_is_refused_and_its_address_keeps_the_filter() {
    let site = Site::start().await;
    site.open_issues(["node-1", "node-2"]).await;
    let mute = site.get("/selection/mute?q=node-1").await.body;
    let acknowledge = site.get("/selection/ack?q=node-1").await.body;
    close(&site, "node-1").await;
    for (page, field) in [(mute, "reason"), (acknowledge, "note")] {
        let typed = [("author", "anna"), (field, "<i>why"), ("duration", "30m")];
        let refused = submit(&site, &page, "/selection/", &typed).await;
        let texts = [
            STILL,
            "these issues have closed",
            "value=\"&#60;i&#62;why\"",
            "1 issue. Filter: node-1. Clusters: orders (1)",
        ];
        assert_shows(&refused, 404, &texts);
        assert!(!refused.body.contains("Try again"), "{refused:?}");
        assert_shows(&site.get(&fill(&page, "/selection/", &[]).0).await, 200, &[STILL, "<h1>Nothing to "]);
    }
    assert_eq!(site.json("/api/v1/mutes").await["total"], 0);
    assert!(acknowledged(&site).await.is_empty());
}

#[tokio::test]
async fn the_second_attempt_after_a_store_failure_covers_the_same_issues() {
    let is_failing = Arc::new(AtomicBool::new(false));
    let switch = Arc::clone(&is_failing);
    let fail = StoreFault::Fail { kind: StoreErrorKind::Io, effect: Effect::Nothing };
    let faults = move || if switch.load(Ordering::SeqCst) { fail.clone() } else { StoreFault::None };
    let router = Site::router([EventKind::Notification]);
    let router = router.with_storage(MemoryLog::new(), FaultyState::new(MemoryState::new(), faults));
    let site = Site::serve(router, StatusPage::new(), |status| status).await;
    site.open_issues(["db-1", "web-1"]).await;
    let page = site.get("/selection/ack?q=db-").await.body;
    site.open_issues(["db-2"]).await;

    is_failing.store(true, Ordering::SeqCst);
    let refused = submit(&site, &page, "/selection/ack", &[("author", "anna"), ("note", "On it.")]).await;
    assert_shows(&refused, 503, &[STILL, "role=\"alert\"", "value=\"On it.\"", "Try again"]);
    is_failing.store(false, Ordering::SeqCst);
    while site.handle.snapshot().await.expect("the router runs").store_failing.is_some() {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert_eq!(submit(&site, &refused.body, "/selection/ack", &[]).await.code, 303);
    assert_eq!(acknowledged(&site).await, ["db-1"]);
}

#[tokio::test]
async fn an_issue_that_has_risen_is_shown_with_the_input_and_is_not_muted() {
    let site = Site::start().await;
    site.open_issues(["node-1", "node-2"]).await;
    let page = site.get("/selection/mute").await.body;
    site.use_memory(["node-2"], 100.0).await;
    let risen = submit(&site, &page, "/selection/mute", &[("reason", "Upgrade"), ("duration", "2h")]).await;
    assert_shows(
        &risen,
        409,
        &[STILL, "1 issue was not muted: the severity has risen from", "value=\"Upgrade\"", "node-2"],
    );
    let muted = site.get("/?view=muted").await.body;
    assert!(muted.contains("<h1>1 muted issue</h1>") && !muted.contains("node-2"), "{muted}");
    assert_eq!(submit(&site, &risen.body, "/selection/mute", &[("duration", "2h")]).await.code, 303);
    assert!(site.get("/?view=muted").await.body.contains("<h1>2 muted issues</h1>"));
}

#[tokio::test]
async fn the_forms_of_a_group_cover_only_the_members_that_they_have_shown() {
    let site = Site::start().await;
    site.open_issues(["node-1", "node-2"]).await;
    let path = group(&site, 2).await;
    let page = site.get(&path).await.body;
    site.use_memory(["node-2"], 100.0).await;
    let risen = submit(&site, &page, &path, &[("author", "anna"), ("note", "On it.")]).await;
    assert_shows(&risen, 409, &[STILL, "1 issue was not acknowledged", "value=\"On it.\"", "the members of the group"]);
    assert_eq!(acknowledged(&site).await, ["node-1"]);
    assert_eq!(submit(&site, &risen.body, "/selection/ack", &[]).await.code, 303);

    let page = site.wait_for_text(&path, "Take back").await;
    site.open_issues(["node-3"]).await;
    let third = site.wait_for_text("/selection/ack", "Acknowledge 1 issue").await;
    assert_eq!(submit(&site, &third, "/selection/ack", &[("author", "ben")]).await.code, 303);
    assert_eq!(submit(&site, &page, &path, &[("author", "anna"), ("undo", "true")]).await.code, 303);
    assert_eq!(acknowledged(&site).await, ["node-3"]);
}

#[tokio::test]
async fn an_extension_keeps_an_invalid_duration_and_applies_once() {
    let site = Site::start().await;
    site.submit("/mutes/plan", "cluster=orders&start=2099-07-01T20%3A00&duration=1h").await;
    let page = site.get("/mutes").await.body;
    let refused = submit(&site, &page, "/mutes/", &[("duration", "1,5h")]).await;
    assert_shows(
        &refused,
        400,
        &[STILL, "invalid duration", "value=\"1,5h\"", "Extend the mute of all issues on cluster orders"],
    );
    assert_eq!(submit(&site, &refused.body, "/mutes/", &[("duration", "90m")]).await.code, 303);
    let repeated = submit(&site, &refused.body, "/mutes/", &[("duration", "90m")]).await;
    assert_shows(&repeated, 409, &["now ends at 2099-07-01 22:30:00 UTC"]);
    assert_eq!(site.json("/api/v1/mutes").await["items"][0]["end"], "2099-07-01T22:30:00.000Z");
}

#[tokio::test]
async fn a_login_shows_the_refused_form_again_and_does_not_submit_it() {
    let page = StatusPage::new().with_token(Secret::literal("operator")).with_read_token(Secret::literal("reader"));
    let site = Site::with(page).await;
    let body = "issues=cluster%3Dorders%26node%3Da&reason=%3Ci%3Ewhy&duration=2h";
    for (session, code, reason) in
        [(String::new(), 401, "Your session has ended"), (log_in(&site, "reader").await, 403, "read-only")]
    {
        let refused = request(site.address, "POST /mutes", &format!("host: localhost\r\n{session}"), body).await;
        assert_shows(&refused, code, &[reason, "<dd>&#60;i&#62;why</dd>", "name=\"token\""]);
        let wrong = submit(&site, &refused.body, "/login", &[("token", "wrong")]).await;
        assert_shows(&wrong, 401, &["Wrong token.", "<dd>&#60;i&#62;why</dd>"]);

        let login = submit(&site, &wrong.body, "/login", &[("token", "operator")]).await;
        let draft = login.head.split_once("location: ").and_then(|(_, rest)| rest.lines().next()).expect("a redirect");
        assert_eq!(site.get(draft).await.code, 401);
        let again = send(&site, &format!("GET {draft}"), &log_in(&site, "operator").await).await;
        assert_shows(&again, 200, &[STILL, "You are logged in."]);
        let expected = "cluster=orders&node=a&duration=2h&reason=%3Ci%3Ewhy";
        assert_eq!(fill(&again.body, "/mutes", &[]), ("/mutes".to_owned(), expected.to_owned()));
    }
    assert!(site.handle.snapshot().await.expect("the router runs").mutes.is_empty());
}

#[tokio::test]
async fn the_largest_selection_fits_through_the_login() {
    let site = Site::with(StatusPage::new().with_token(Secret::literal("operator"))).await;
    let episodes = "+00000000-0000-4000-8000-000000000000".repeat(25_000);
    let refused =
        site.submit("/selection/ack", &format!("episodes=critical{episodes}&note={}", "%C3%A4".repeat(500))).await;
    assert_eq!(submit(&site, &refused.body, "/login", &[("token", "operator")]).await.code, 303);
}

#[tokio::test]
async fn the_form_of_another_website_is_not_shown_again() {
    let site = Site::with(StatusPage::new().with_token(Secret::literal("operator"))).await;
    for path in ["/mutes", "/login", "/logout"] {
        let headers = "host: localhost\r\norigin: https://a.example\r\n";
        let refused = request(site.address, &format!("POST {path}"), headers, "cluster=orders&duration=1d").await;
        assert_shows(&refused, 403, &[STILL, "another website"]);
        assert!(!refused.body.contains("orders"), "{refused:?}");
    }
}

#[tokio::test]
async fn each_address_of_a_form_keeps_the_input_and_has_a_page() {
    let site = Site::start().await;
    let routes = include_str!("../../../src/page.rs").lines().filter(|line| line.contains("post("));
    let paths: Vec<_> = routes.filter_map(|line| Some(line.split('"').nth(1)?.replace(['{', '}'], ""))).collect();
    assert!(paths.len() >= 13, "{paths:?}");
    site.handle.stop();
    while site.handle.snapshot().await.is_ok() {
        tokio::task::yield_now().await;
    }
    for path in paths {
        assert_ne!(site.get(&path).await.code, 405, "{path}");
        if !["/login", "/logout"].contains(&path.as_str()) {
            let refused = site.submit(&path, "author=anna&reason=typed&cluster=orders&duration=1h").await;
            assert!(refused.code >= 400, "{path}: {refused:?}");
            assert_shows(&refused, refused.code, &[STILL, "role=\"alert\"", "value=\"typed\""]);
        }
    }
}

#[tokio::test]
async fn a_preview_names_its_filter_and_all_its_clusters() {
    let site = Site::start().await;
    fire(&site, "DiskFull", 0..2).await;
    let alert = |number| {
        Alert::new(
            [("alertname", "DiskFull"), ("severity", "page"), ("cluster", &format!("c{number:02}"))]
                .into_iter()
                .collect(),
        )
    };
    site.handle.submit_alerts((0..21).map(alert).collect()).await.expect("saved");
    let page = site.get("/selection/ack?q=diskfull&severity=critical&view=unacknowledged").await;
    let filter = "<b>Filter:</b> diskfull; severity critical; unacknowledged issues";
    assert_shows(&page, 200, &[filter, "no cluster (2), c00 (1), ", "c18 (1) and 2 more", "<p>c19 (1), c20 (1)</p>"]);
    assert_shows(&site.get("/selection/mute").await, 200, &["<b>Filter:</b> none"]);
    for path in ["/mutes/new?cluster=c07", "/mutes/plan?cluster=c07"] {
        assert_shows(&site.get(path).await, 200, &["<b>Clusters:</b> c07 (1)"]);
    }
}

#[tokio::test]
async fn the_short_form_mutes_exactly_the_names_of_its_choice() {
    let site = Site::start().await;
    let refused = site.submit("/mutes", "issues=cluster%3Dorders%26node%3D&duration=1h").await;
    assert_shows(&refused, 400, &["a name is empty"]);
    assert_eq!(site.submit("/mutes", "issues=node%3Da%2B&duration=1h").await.code, 303);
    assert_eq!(site.json("/api/v1/mutes").await["items"][0]["node"], "a ");
}

#[tokio::test]
async fn a_planned_mute_keeps_its_scope_and_its_time_zone() {
    let site = Site::start().await;
    let page = site.get("/mutes/plan?issues=cluster%3Dorders%26node%3Da&reason=Upgrade").await;
    assert_shows(&page, 200, &["Mutes all issues on node a of cluster orders", "value=\"Upgrade\"", "data-zone"]);
    for (zone, label) in [("&zone=Asia%2FTokyo", "Asia/Tokyo"), ("", "UTC")] {
        let page = site.get(&format!("/mutes/plan?cluster=orders&start=2099-07-01T20%3A00{zone}")).await;
        assert_shows(&page, 200, &[&format!("Start in {label} "), &format!("name=\"zone\" value=\"{label}\"")]);
    }
    let refused = site.submit("/mutes/plan", "cluster=orders&integration=removed&duration=1h").await;
    assert_shows(&refused, 400, &[STILL, "<option selected>removed</option>"]);
}
