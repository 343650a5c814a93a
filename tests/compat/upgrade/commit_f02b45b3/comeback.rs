//! Node 3 has crashed, and is back. `node-fatal` is still open.
//!
//! The webhook has received the remarks about the leader and about the node. One pager has the crash as a single issue, and
//! another in a group. An edit for a remark would reopen an incident that someone has resolved.

use std::time::Duration;

use chrono::TimeDelta;
use serde_json::Value;
use tidegate::event::{Fields, LogRecord};
use tidegate::sources::kurrentdb::KurrentDb;
use tidegate::{IssueDetails, IssueKey, Resource, Severity};
use tidegate_base::{Clock, ManualClock};

use super::{Resumed, clock_after_stop, configured, read_lines, wait_for};
use crate::upgrade::commit_232e2cba::contains;
use crate::upgrade::{HOST, NODE_PORTS, Upgrade};

const GROUP: &str = "alert-group_l.a74467f8cd6581a3ce7c7262d7413c0f_a.4c0eb2cf";
const SUMMARY: &str = "Fatal error on node 127.0.45.5:24403 of cluster orders";

struct Comeback {
    upgrade: Upgrade,
    clock: ManualClock,
    router: Resumed,
}

impl Comeback {
    async fn start(pause: TimeDelta) -> Self {
        let upgrade = Upgrade::from_commit("f02b45b3/comeback").await;
        // The same steps as before the upgrade give the node the same process ID.
        upgrade.cluster.kill(3);
        upgrade.cluster.advance(Duration::from_secs(20));
        upgrade.cluster.start(3);
        upgrade.cluster.advance(Duration::from_mins(1));

        let clock = clock_after_stop(&upgrade.site, pause);
        let source = KurrentDb::builder("orders").with_nodes(NODE_PORTS.map(|port| format!("http://{HOST}:{port}")));
        let source = source.with_gossip_interval(Duration::from_secs(2)).with_clock(clock.clone());
        let source = source.build().expect("valid");
        let builder = configured(&upgrade.site).with_polled_source(source.clone(), source.resources());
        let router = Resumed::start(builder, &upgrade.site, &clock).await;
        Self { upgrade, clock, router }
    }

    async fn wait_for(&self, condition: impl Fn(&[Value]) -> bool) {
        wait_for(&self.clock, || self.upgrade.messages(), condition).await;
    }

    /// Stops the other follower. Its alert proves that the detectors have received gossip.
    async fn stop_node_2(&self) {
        self.upgrade.cluster.kill(2);
        self.upgrade.cluster.advance(Duration::from_secs(20));
        self.wait_for(|all| all.iter().any(|message| message["data"]["key"]["kind"] == "cluster-consensus")).await;
    }

    /// Sends a new issue to all three integrations. Messages that were due earlier arrive first.
    async fn flush(&self) {
        let details = IssueDetails::new(Severity::Critical, "Marker");
        self.router.handle.raise(IssueKey::new("marker", Resource::new()), details).await.expect("running");
        self.wait_for(|all| all.iter().filter(|message| message.to_string().contains("Marker")).count() == 3).await;
    }

    /// Continues the node's log without an error, until all three integrations have received the close.
    async fn close(&self) {
        let node = Resource::new().with_cluster("orders").with_node(format!("{HOST}:{}", NODE_PORTS[2]));
        let line = |minutes| {
            let line = LogRecord::new(node.clone(), "a message", self.clock.now() + TimeDelta::minutes(minutes));
            line.with_fields(Fields::from_json(r#"{"ProcessId":5}"#.to_owned()).expect("JSON"))
        };
        self.router.handle.publish([line(0), line(11)]).await.expect("running");
        let is_close = |message: &&Value| message["event_action"] == "resolve" || message["type"] == "issue.closed";
        self.wait_for(|all| crashes(all).iter().filter(is_close).count() == 3).await;
    }

    fn crashes(&self) -> Vec<Value> {
        crashes(&self.upgrade.messages())
    }

    fn crashes_before(&self) -> Vec<Value> {
        crashes(&read_lines(&self.upgrade.site, "received.jsonl"))
    }
}

fn crashes(messages: &[Value]) -> Vec<Value> {
    let is_crash = |message: &&Value| {
        let ids = [&message["dedup_key"], &message["data"]["id"]];
        message["dedup_key"] == GROUP || ids.iter().any(|id| contains(id, "node-fatal"))
    };
    messages.iter().filter(is_crash).cloned().collect()
}

/// Returns the routing key and the incident of the pagers' events with this action, sorted.
fn incidents(messages: &[Value], action: &str) -> Vec<String> {
    let events = messages.iter().filter(|event| event["event_action"] == action);
    let mut incidents: Vec<_> =
        events.map(|event| format!("{} {}", event["routing_key"], event["dedup_key"])).collect();
    incidents.sort();
    incidents
}

fn last_in_chat(messages: &[Value]) -> &Value {
    &messages.iter().rfind(|message| message["data"].is_object()).expect("a message of the webhook")["data"]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pagers_get_no_edit_and_their_incidents_resolve() {
    let test = Comeback::start(TimeDelta::minutes(1)).await;
    let before = test.crashes_before();
    let saved = last_in_chat(&before);
    assert_eq!(saved["summary"], format!("{SUMMARY}; the node is back; the cluster has a leader"));
    assert_eq!(incidents(&before, "trigger").len(), 2);
    assert!(before.iter().any(|event| event["dedup_key"] == GROUP));

    test.stop_node_2().await;
    test.flush().await;
    assert_eq!(test.crashes(), [""; 0]);
    let issues = test.router.handle.snapshot().await.expect("running").issues;
    let crash = issues.iter().find(|issue| saved["episode"] == issue.episode.to_string()).expect("an open issue");
    assert_eq!(saved["summary"], crash.summary);

    test.close().await;
    let after = test.crashes();
    assert_eq!(incidents(&after, "resolve"), incidents(&before, "trigger"));
    assert_eq!(incidents(&after, "trigger"), [""; 0]);
    assert_eq!(last_in_chat(&after)["episode"], saved["episode"]);
    test.router.stop().await;
}

/// After a long stop, the state may be from a backup, so the router repeats the open issues.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_repeat_has_the_remark_only_in_the_chat() {
    let test = Comeback::start(TimeDelta::minutes(6)).await;
    test.stop_node_2().await;
    test.wait_for(|all| crashes(all).len() >= 3).await;
    test.flush().await;

    let (before, after) = (test.crashes_before(), test.crashes());
    assert_eq!(incidents(&after, "trigger"), incidents(&before, "trigger"));
    assert_eq!(after.len(), 3, "{after:#?}");
    assert_eq!(last_in_chat(&after)["summary"], last_in_chat(&before)["summary"]);
    for page in after.iter().filter(|event| event["event_action"] == "trigger") {
        assert_eq!(page["payload"]["summary"], SUMMARY);
    }
    test.router.stop().await;
}
