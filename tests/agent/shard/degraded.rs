//! Shards that run with a defect: no database, no standby, or another token.

use serde_json::json;

use crate::common::slack::{self, CHANNEL, Slack};
use crate::common::{assert_contains, wait_until};
use crate::receiver::{CLOSED, OPENED};
use crate::setup::{Alert, LONG, Member, SHORT, Shard, TOKEN, start_database};

const NEW_TOKEN: &str = "another-s3cret-of-all-agents";

/// Creates an integration with the API, and returns its receiver.
async fn create_pager(member: &Member) -> Slack {
    let pager = Slack::start().await;
    let endpoint = pager.server.url();
    let data = json!({ "sink": "slack", "source": "issues", "channelId": CHANNEL, "token": slack::TOKEN, "endpoint": endpoint });
    let body = json!({ "description": "", "data": data }).to_string();
    member.request_until("POST /integrate/v1/organizations/o/projects/p/integrations", &body, 200).await;
    pager
}

async fn wait_for_message(pager: &Slack, text: &str) {
    wait_until(text, || format!("{:?}", pager.service.all()).contains(text)).await;
}

fn replace_token(member: &Member, before: &str, after: &str) {
    let text = std::fs::read_to_string(member.site.path("tidegate.toml")).expect("readable");
    member.site.write("tidegate.toml", text.replace(before, after));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_reload_without_the_database_is_refused_and_alerts_continue() {
    let mut database = start_database();
    let shard = Shard::new(&database, SHORT).await;
    let mut a = shard.member("a", "").await;
    a.start_active().await;
    a.request_until("GET /health/ready", "", 200).await;
    database.stop();
    assert_contains(&a.site.fail(&["reload"]), &["not reloaded"]);
    a.post(&Alert::new("Later").firing()).await;
    shard.receiver.wait_for("Later", OPENED).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_standby_sends_monitoring_down_to_the_integrations_of_the_api() {
    let mut database = start_database();
    let shard = Shard::new(&database, SHORT).await;
    let [mut a, b] = shard.pair("").await;
    let pager = create_pager(&a).await;
    wait_until("the standby has a copy", || b.site.path("state/integrations.toml").exists()).await;
    database.stop();
    a.kill();
    wait_for_message(&pager, "Monitoring of shard default is down").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn another_token_opens_an_issue_until_it_is_rotated() {
    let database = start_database();
    let shard = Shard::new(&database, LONG).await;
    let (mut a, mut b) = (shard.member("a", "").await, shard.member("b", "").await);
    a.start_active().await;
    let pager = create_pager(&a).await;
    a.stop().await;
    replace_token(&b, TOKEN, NEW_TOKEN);
    b.start_active().await;
    shard.receiver.wait_for("api-integrations-failing", OPENED).await;
    b.site.succeed(&["reload"]);
    shard.flush(&b, "Reloaded").await;
    assert_eq!(shard.receiver.types("api-integrations-failing"), [OPENED]);
    b.stop().await;

    let folder = a.site.path("rotation").display().to_string();
    a.site.succeed(&["state", "export", &folder]);
    replace_token(&a, TOKEN, NEW_TOKEN);
    a.site.succeed(&["state", "import", &folder]);
    b.start_active().await;
    shard.receiver.wait_for("api-integrations-failing", CLOSED).await;
    b.submit(&Alert::new("Rotated").firing()).await;
    wait_for_message(&pager, "Rotated").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_clean_stop_removes_the_agent_from_the_list() {
    let database = start_database();
    let shard = Shard::new(&database, LONG).await;
    let [mut a, mut b] = shard.pair("").await;
    let names = || database.query("SELECT coalesce(string_agg(name, ','), 'none') FROM tidegate_agent");
    wait_until("the lease shows the router", || database.query("SELECT running FROM tidegate_shard") == "t").await;
    b.stop().await;
    assert_eq!(names(), "a");
    a.stop().await;
    assert_eq!(names(), "none");
    a.site.succeed(&["mute", "list"]);
    assert_eq!(names(), "none");
}
