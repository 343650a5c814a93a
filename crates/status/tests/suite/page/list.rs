//! The list of issues during a flood of alerts.

use std::ops::Range;
use std::time::Duration;

use tidegate_event::{EventKind, Origin, Resource};
use tidegate_router::{Alert, Integration, Policy, RouteSettings, Subscription};

use super::site::{Site, accepting};

/// Opens critical alerts, each on a host of its own.
pub(super) async fn fire(site: &Site, name: &str, hosts: Range<usize>) {
    let alert = |host| {
        let instance = format!("host-{host:03}");
        let labels = [("alertname", name), ("severity", "page"), ("instance", &instance), ("team", "a \"b\" & c")];
        Alert::new(labels.into_iter().collect())
    };
    site.handle.submit_alerts(hosts.map(alert).collect()).await.expect("saved");
}

/// Returns the value of the first attribute that begins with `start`, after the text `after`.
pub(super) fn attribute(page: &str, after: &str, start: &str) -> String {
    let rest = page.split_once(after).unwrap_or_else(|| panic!("{after} is not in {page}")).1;
    let index = rest.find(&format!("\"{start}")).unwrap_or_else(|| panic!("{start} is not in {rest}"));
    rest[index + 1..].split('"').next().expect("a value").replace("&#38;", "&")
}

fn rows(page: &str) -> usize {
    page.matches("<div class=\"row ").count()
}

/// Returns the fields of a preview as the body of its request.
async fn preview(site: &Site, path: &str, heading: &str) -> String {
    let page = site.get(path).await.body;
    assert!(page.contains(heading), "{page}");
    let field = |name| (name, attribute(&page, &format!("name=\"{name}\""), ""));
    form_urlencoded::Serializer::new(String::new()).extend_pairs(["episodes", "back"].map(field)).finish()
}

#[tokio::test]
async fn groups_and_frequent_kinds_have_one_row_below_the_nodes() {
    let site = Site::start().await;
    for name in ["chat", "pager"] {
        let settings = RouteSettings::new().with_group_by(["alertname"]).with_group_wait(Duration::ZERO);
        let subscription = Subscription::new([EventKind::Issue]).with_route_defaults(settings);
        site.handle.add(Integration::new(name, accepting(name), subscription)).await.expect("a new name");
    }
    site.open_issues(["node-1"]).await;
    fire(&site, "DiskFull", 0..60).await;
    fire(&site, "Slow", 0..2).await;
    site.wait_for("/api/v1/issues?q=alert-group", |groups| groups["total"] == 4).await;

    let page = site.get("/").await.body;
    assert!(page.contains("<h1>63 open issues</h1>") && page.contains("<b>62</b> critical"), "{page}");
    assert_eq!(rows(&page), 3, "{page}");
    assert!(page.find("node-1").expect("the node") < page.find("DiskFull").expect("the alerts"), "{page}");

    let page = site.get("/?q=diskfull").await.body;
    let opened = site.get(&attribute(&page, "class=\"summary\"", "/?")).await.body;
    assert_eq!(rows(&opened), 21, "{opened}");
    let members = site.get(&attribute(&opened, "class=\"more\"", "/?")).await.body;
    assert_eq!(rows(&members), 50);
    assert_eq!(rows(&site.get(&attribute(&members, "id=\"below\"", "/?")).await.body), 10);
}

#[tokio::test]
async fn only_a_long_list_folds_four_alerts_of_a_kind() {
    let site = Site::start().await;
    fire(&site, "DiskFull", 0..4).await;
    fire(&site, "Slow", 0..3).await;
    fire(&site, "Late", 0..6).await;
    let twelve = "/?q=instance!%3Dhost-005";
    for (path, expected) in
        [("/", 5), (twelve, 12), ("/?q=host-002", 3), ("/?severity=critical", 5), ("/?severity=info", 0)]
    {
        assert_eq!(rows(&site.get(path).await.body), expected, "{path}");
    }
}

#[tokio::test]
async fn a_label_is_a_link_to_its_filter_and_an_invalid_filter_is_kept() {
    let site = Site::start().await;
    fire(&site, "DiskFull", 0..1).await;
    site.open_issues(["node-1"]).await;
    let link = attribute(&site.get("/").await.body, "<span>instance=", "/?q=team");
    assert!(site.get(&link).await.body.contains("<h1>1 open issue found</h1>"), "{link}");
    assert_eq!(site.json(&link.replace('/', "/api/v1/issues")).await["total"], 1);
    assert!(site.get("/?cluster=orders").await.body.contains("<h1>1 open issue found</h1>"));

    let invalid = site.get("/?q=job%3D%22%3Ci%3E").await;
    assert_eq!(invalid.code, 400);
    for expected in ["value=\"job=&#34;&#60;i&#62;\"", "a closing quote is missing"] {
        assert!(invalid.body.contains(expected), "{}", invalid.body);
    }
    assert!(!invalid.body.contains("Mute all"));
    assert_eq!(site.get("/api/v1/issues?q=job%3D%22").await.code, 400);
}

#[tokio::test]
async fn actions_cover_only_the_issues_of_their_preview() {
    let site = Site::start().await;
    fire(&site, "DiskFull", 0..600).await;
    fire(&site, "Slow", 0..1).await;
    let acknowledge = preview(&site, "/selection/ack?q=diskfull", "Acknowledge 600 issues").await;
    let mute = preview(&site, "/selection/mute?q=diskfull", "Mute 600 issues").await;
    fire(&site, "DiskFull", 600..602).await;

    assert_eq!(site.submit("/selection/ack", &format!("{acknowledge}&author=+")).await.code, 400);
    let response = site.submit("/selection/ack", &format!("{acknowledge}&author=anna")).await;
    assert!(response.head.contains("location: /?q=diskfull\r\n"), "{response:?}");
    let issues = site.handle.snapshot().await.expect("the router runs").issues;
    let acknowledged = issues.iter().filter(|issue| issue.key.origin() == Origin::Alert);
    assert_eq!(acknowledged.filter(|issue| issue.acknowledgement().is_some()).count(), 600);
    assert!(site.get("/?view=acknowledged").await.body.contains("<h1>600 acknowledged issues</h1>"));
    preview(&site, "/selection/ack?q=diskfull", "Acknowledge 2 issues").await;

    assert_eq!(site.submit("/selection/mute", &format!("{mute}&duration=2h")).await.code, 303);
    assert!(site.get("/?q=origin!%3Dtidegate").await.body.contains("<h1>3 open issues found</h1>"));
    assert!(site.get("/?view=muted").await.body.contains("<h1>600 muted issues</h1>"));
    let wider = site.get("/mutes/new?kind=DiskFull").await.body;
    assert!(wider.contains("Covers 602 open issues now"), "{wider}");
}

#[tokio::test]
async fn closed_issues_have_their_own_view() {
    let site = Site::start().await;
    site.open_issues(["node-1", "node-2"]).await;
    let node = Resource::new().with_cluster("orders").with_node("node-1");
    site.handle.retire(node, "Replaced.").await.expect("saved");
    let page = site.get("/?view=closed").await.body;
    assert!(page.contains("<h1>1 closed issue</h1>") && page.contains("node-1") && !page.contains("node-2"), "{page}");
    assert!(!page.contains("/selection/"), "{page}");
}

#[tokio::test]
async fn only_mutes_for_all_integrations_move_an_issue_to_the_muted_view() {
    let site = Site::start().await;
    for criteria in ["labels=instance%3Dhost-000", "labels=instance%3D~.*1", "integration=ops"] {
        assert_eq!(site.submit("/mutes", &format!("{criteria}&duration=1h")).await.code, 303);
    }
    fire(&site, "DiskFull", 0..3).await;
    let page = site.get("/").await.body;
    assert!(page.contains("<h1>1 open issue, 2 muted</h1>"), "{page}");
    let issues = site.json("/api/v1/issues?q=host-002").await;
    assert_eq!(issues["items"][0]["deliveries"][1]["state"], "muted");
}

#[tokio::test]
async fn a_member_has_the_mark_of_its_group() {
    let site = Site::start().await;
    for (name, wait) in [("chat", Duration::ZERO), ("later", Duration::from_hours(1))] {
        let settings = RouteSettings::new().with_group_by(["alertname"]).with_group_wait(wait);
        let subscription = Subscription::new([EventKind::Issue]).with_route_defaults(settings);
        site.handle.add(Integration::new(name, accepting(name), subscription)).await.expect("a new name");
    }
    fire(&site, "DiskFull", 0..2).await;
    site.wait_for("/api/v1/issues?q=alert-group", |page| page["items"][0]["deliveries"][0]["state"] == "delivered")
        .await;
    let page = site.get("/").await.body;
    assert!(
        page.contains("title=\"Notified: chat, ") && page.contains("Waiting for later: `group_wait` ends at "),
        "{page}"
    );
}

#[tokio::test]
async fn an_issue_that_rises_after_the_preview_is_not_acknowledged() {
    let site = Site::start().await;
    site.open_issues(["node-1", "node-2"]).await;
    let form = preview(&site, "/selection/ack", "Acknowledge 2 issues").await;
    let path = attribute(&site.get("/?q=node-2").await.body, "class=\"summary\"", "/issues/");
    let seen = attribute(&site.get(&path).await.body, "name=\"severity\"", "");
    site.use_memory(["node-2"], 100.0).await;

    let single = site.submit(&format!("{path}/ack"), &format!("severity={seen}&author=anna")).await;
    assert!(single.code == 400 && single.body.contains("the severity has risen from"), "{single:?}");
    let page = site.submit("/selection/ack", &format!("{form}&author=anna")).await.body;
    assert!(page.contains("1 issue was not acknowledged") && page.contains("node-2"), "{page}");
    let page = site.get("/?view=acknowledged").await.body;
    assert!(page.contains("node-1") && !page.contains("node-2"), "{page}");

    let seen = attribute(&site.get(&path).await.body, "name=\"severity\"", "");
    assert_eq!(site.submit(&format!("{path}/ack"), &format!("severity={seen}&author=anna")).await.code, 303);
}

#[tokio::test]
async fn the_link_to_a_row_works_after_the_row_has_shrunk() {
    let site = Site::start().await;
    site.open_issues(["node-1", "node-2", "node-3", "node-4"]).await;
    // Only a long list has folded rows.
    fire(&site, "Slow", 0..9).await;
    let link = attribute(&site.get("/").await.body, "class=\"summary\"", "/?").replace("open=", "row=");
    site.handle.retire(Resource::new().with_cluster("orders").with_node("node-1"), "Replaced.").await.expect("saved");
    site.wait_for_text(&link, "<h1>3 open issues found</h1>").await;
}

#[tokio::test]
async fn an_alert_with_the_name_of_the_digest_is_listed() {
    let site = Site::start().await;
    fire(&site, "issue-digest", 0..1).await;
    assert_eq!(rows(&site.get("/").await.body), 1);
}

#[tokio::test]
async fn the_mute_of_a_digest_covers_the_issues_in_it() {
    let site = Site::start().await;
    let chat = Integration::new("chat", accepting("chat"), Subscription::new([EventKind::Issue]));
    site.handle.add(chat.with_policy(Policy::new().with_new_issues_per_minute(1))).await.expect("a new name");
    site.open_issues(["node-1", "node-2", "node-3", "node-4"]).await;
    site.wait_for_text("/mutes/new?kind=issue-digest&part=chat", "Covers 3 open issues now").await;
    site.wait_for_text("/mutes/new?kind=issue-digest&part=ops", "Covers no open issue now").await;
    site.wait_for_text("/?q=node-4", "Notified: chat, ").await;
}

#[tokio::test]
async fn a_mute_of_mixed_issues_is_named_by_their_number() {
    let site = Site::start().await;
    fire(&site, "DiskFull", 0..2).await;
    fire(&site, "Slow", 0..1).await;
    let form = preview(&site, "/selection/mute", "Mute 3 issues").await;
    site.submit("/selection/mute", &format!("{form}&duration=2h")).await;
    site.wait_for_text("/", "3 selected issues").await;
}
