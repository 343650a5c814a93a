//! Mutes in the API and on the status page.

use chrono::{DateTime, Datelike, NaiveTime, TimeDelta};
use serde_json::{Value, json};
use tidegate_router::{Mute, MuteMatcher, MuteSchedule, MuteWindow};
use tidegate_status::StatusPage;

use super::site::{Site, now};
use crate::client::{Response, request};

#[tokio::test]
async fn muted_issues_show_the_end_author_and_reason_of_the_mute() {
    let site = Site::start().await;
    let matcher = MuteMatcher::new().with_kind("memory-usage").with_integration("ops");
    let end = DateTime::from_timestamp(32_503_680_000, 0).expect("a date");
    let mute = Mute::new("upgrade", matcher, now(), end).with_author("anna").with_reason("The <i>upgrade</i> runs.");
    site.handle.mute(mute).await.expect("a valid mute");
    site.open_issue("a").await;
    let issues = site.json("/api/v1/issues").await;
    let deliveries = issues["items"][0]["deliveries"].as_array().expect("deliveries");
    let muted: Vec<_> = deliveries.iter().filter(|delivery| delivery["state"] == "muted").collect();
    let details = "until 3000-01-01 00:00:00 UTC, by anna: The <i>upgrade</i> runs.";
    assert_eq!(muted, [&json!({"integration": "ops", "state": "muted", "at": null, "details": details})]);
    let page = site.get("/").await.body;
    assert!(page.contains("by anna: The &#60;i&#62;upgrade&#60;/i&#62; runs."), "{page}");
}

#[tokio::test]
async fn an_issue_is_muted_with_a_form_and_sent_when_the_mute_is_ended() {
    let site = Site::start().await;
    let form = site.get("/mutes/new?kind=memory-usage&cluster=orders&node=a").await.body;
    assert!(form.contains("> memory-usage on node a of cluster orders</label>"), "{form}");
    let issues = "issues=kind%3Dmemory-usage%26cluster%3Dorders%26node%3Da";
    let response = site.submit("/mutes", &format!("{issues}&author=Anna+%3Ci%3E&reason=&duration=2h")).await;
    assert!(response.code == 303 && response.head.contains("location: /#mutes\r\n"), "{response:?}");
    site.open_issue("a").await;
    for path in ["/", "/clusters"] {
        let page = site.get(path).await.body;
        assert!(page.contains("</b> memory-usage on node a of cluster orders until 2"), "{path}: {page}");
        assert!(page.contains(" UTC, by Anna &#60;i&#62;</p>"), "{path}: {page}");
    }

    let mutes = site.json("/api/v1/mutes").await;
    let id = mutes["items"][0]["id"].as_str().expect("a mute");
    assert_eq!(site.submit(&format!("/mutes/{id}/end"), "").await.code, 303);
    assert!(!site.get("/").await.body.contains("Muted:"));
    site.wait_for("/api/v1/issues", |issues| issues["items"][0]["deliveries"][1]["state"] == "delivered").await;
}

#[tokio::test]
async fn the_first_choice_for_a_cluster_is_a_rolling_restart() {
    let site = Site::start().await;
    let warning = "> all issues on cluster orders. This also hides an outage</label>";
    let of_node = site.get("/mutes/new?cluster=orders&node=a").await.body;
    assert!(of_node.contains(warning) && !of_node.contains("rolling restart"), "{of_node}");

    let form = site.get("/mutes/new?cluster=orders").await.body;
    assert!(form.contains(warning) && form.contains("checked> a rolling restart of cluster orders"), "{form}");
    let (_, rest) = form.split_once("name=\"issues\" value=\"").expect("a choice");
    let query = rest.split('"').next().expect("a value").replace("&#38;", "&");
    let issues: String = form_urlencoded::byte_serialize(query.as_bytes()).collect();
    assert_eq!(site.submit("/mutes", &format!("issues={issues}&duration=2h")).await.code, 303);
    assert_eq!(site.submit("/mutes/plan", &format!("{query}&duration=3h")).await.code, 303);
    let mutes = site.json("/api/v1/mutes").await;
    assert_eq!(mutes["total"], 2);
    for mute in mutes["items"].as_array().expect("mutes") {
        assert_eq!(mute["cluster"], "orders");
        assert!(mute["labels"].to_string().contains("cluster-consensus|unstable-leadership"), "{mute}");
    }
}

async fn post(site: &Site, body: &Value) -> Response {
    request(site.address, "POST /api/v1/mutes", "host: localhost\r\n", &body.to_string()).await
}

#[tokio::test]
async fn the_api_explains_invalid_mutes() {
    let site = Site::with(StatusPage::new().with_issue_kinds(["memory-usage"])).await;
    for (body, expected) in [
        (json!({"kind": "memory-usge", "duration": "1h"}), "did you mean memory-usage?"),
        (
            json!({"integration": "opps", "duration": "1h"}),
            "unknown integration \\\"opps\\\"; the configured ones are ",
        ),
        (json!({"clutser": "orders", "duration": "1h"}), "unknown field `clutser`"),
        (json!({"cluster": "orders", "duration": "1 night"}), "a duration is a number and a unit"),
        (json!({"duration": "1h"}), "a mute needs a kind of issue, labels, a cluster, a node or an integration"),
    ] {
        let response = post(&site, &body).await;
        assert!(response.code == 400 && response.body.contains(expected), "{body}: {response:?}");
    }
    assert_eq!(site.json("/api/v1/mutes").await["total"], 0);

    site.open_issue("a").await;
    for (cluster, has_note) in [("orders", false), ("order", true)] {
        let muted = post(&site, &json!({"cluster": cluster, "duration": "1h"})).await;
        assert!(muted.code == 201 && muted.body.contains("no monitored node matches") == has_note, "{muted:?}");
    }
}

#[tokio::test]
async fn maintenance_windows_cannot_be_ended() {
    let site = Site::start().await;
    let schedule = MuteSchedule::once(now(), now() + TimeDelta::hours(1));
    let window = MuteWindow::new("window-1", MuteMatcher::new().with_integration("ops"), schedule);
    site.handle.set_mute_windows(vec![window]).await.expect("the router runs");
    let ended = request(site.address, "DELETE /api/v1/mutes/window-1", "host: localhost\r\n", "").await;
    assert!(ended.code == 409 && ended.body.contains("maintenance window of the configuration"), "{ended:?}");
    let page = site.get("/").await.body;
    assert!(page.contains("Muted:") && !page.contains("End mute"), "{page}");
}

#[tokio::test]
async fn a_mute_is_planned_in_the_zone_of_the_browser_extended_and_ended() {
    let site = Site::start().await;
    site.open_issues(["a", "b"]).await;
    let form = "labels=instance%3Da&start=2099-07-01T22%3A00&zone=Europe%2FBerlin&duration=1h30m&author=anna";
    let preview = site.get(&format!("/mutes/plan?{form}")).await.body;
    let times = "from 2099-07-01 20:00:00 UTC until 2099-07-01 21:30:00 UTC, by anna";
    assert!(preview.contains(times) && preview.contains("It covers 1 open issue now"), "{preview}");
    assert_eq!(site.json("/api/v1/mutes").await["total"], 0);
    let refused = site.submit("/mutes/plan", &form.replace("1h30m", "soon")).await;
    assert!(refused.code == 400 && refused.body.contains(r#"value="instance=a""#), "{refused:?}");

    assert_eq!(site.submit("/mutes/plan", form).await.code, 303);
    assert!(site.get("/").await.body.contains("<b>Planned:</b>"));
    let id = site.json("/api/v1/mutes").await["items"][0]["id"].as_str().expect("a mute").to_owned();
    assert_eq!(site.submit(&format!("/mutes/{id}/extend"), "duration=1d&author=ben").await.code, 303);
    let page = site.get("/mutes").await.body;
    assert!(page.contains("20:00:00 UTC until 2099-07-02 21:30:00 UTC, by anna, extended by ben"), "{page}");
    assert!(site.submit(&format!("/mutes/{id}/end"), "back=%2Fmutes").await.head.contains("location: /mutes\r\n"));
    assert!(site.get("/mutes").await.body.contains("No mute is active or planned."));
}

#[tokio::test]
async fn a_weekly_window_is_listed_with_its_next_period() {
    let site = Site::start().await;
    let day = now() + TimeDelta::days(3);
    let at = |hour| NaiveTime::from_hms_opt(hour, 0, 0).expect("a time");
    let schedule = MuteSchedule::weekly([day.weekday()], at(2), at(4));
    let window = MuteWindow::new("window-1", MuteMatcher::new().with_integration("ops"), schedule);
    site.handle.set_mute_windows(vec![window]).await.expect("the router runs");
    let page = site.get("/mutes").await.body;
    assert!(page.contains(&format!("from {} 02:00:00 UTC until", day.date_naive())), "{page}");
    assert!(page.contains("from 02:00 to 04:00 UTC") && !page.contains("End mute"), "{page}");
    assert_eq!(site.submit("/mutes/window-1/extend", "duration=1h").await.code, 409);
}
