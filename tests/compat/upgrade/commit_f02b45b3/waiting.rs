//! Log lines and samples that wait for an unavailable webhook.
//!
//! The lines are numbered, and `jobs_done` counts the scrapes. The webhook has accepted the first ones, which are in
//! `received.jsonl`. `refused.jsonl` has the requests after that.

use chrono::TimeDelta;
use serde_json::Value;
use tidegate::Resource;
use tidegate::event::{LogRecord, Sample};
use tidegate_base::Clock;
use tidegate_testkit::server::{self, Server};

use super::{Resumed, clock_after_stop, configured, read_lines, wait_for};
use crate::upgrade::{bind, forward};
use crate::{folder, unpack};

const PORT: u16 = 24430;

fn items(messages: &[Value], list: &str) -> Vec<Value> {
    messages.iter().filter_map(|message| message["data"][list].as_array()).flatten().cloned().collect()
}

fn lines(messages: &[Value]) -> Vec<Value> {
    items(messages, "logs").iter().map(|line| line["message"].clone()).collect()
}

fn counts(messages: &[Value]) -> Vec<f64> {
    let samples = items(messages, "metrics").into_iter().filter(|sample| sample["name"] == "jobs_done");
    samples.map(|sample| sample["value"].as_f64().expect("a number")).collect()
}

#[tokio::test]
async fn waiting_lines_and_samples_arrive_once_in_order_and_with_their_ids() {
    let server = Server::start(|_| server::text(200, "")).await;
    tokio::spawn(forward(bind(PORT).await, server.address()));
    let received = || -> Vec<Value> {
        server.received().iter().map(|one| serde_json::from_slice(one.request.body()).expect("JSON")).collect()
    };
    let site = unpack(&folder("upgrade/f02b45b3/waiting"));
    let before = read_lines(&site, "received.jsonl");
    assert_eq!(lines(&before), ["line 1", "line 2", "line 3"]);
    assert_eq!(counts(&before), [1.0, 2.0]);

    let clock = clock_after_stop(&site, TimeDelta::minutes(1));
    let router = Resumed::start(configured(&site), &site, &clock).await;
    let node = Resource::new().with_cluster("shop").with_node("a");
    router.handle.publish([LogRecord::new(node.clone(), "new line", clock.now())]).await.expect("running");
    let sample = Sample::new("jobs_done", node, 100.0, "1", clock.now()).expect("finite");
    router.handle.publish([sample]).await.expect("running");
    wait_for(&clock, received, |all| lines(all).contains(&"new line".into()) && counts(all).contains(&100.0)).await;
    router.stop().await;

    let after = received();
    assert_eq!(lines(&after), ["line 4", "line 5", "line 6", "new line"]);
    assert_eq!(counts(&after), [3.0, 4.0, 5.0, 100.0]);
    for list in ["logs", "metrics"] {
        let (refused, sent) = (items(&read_lines(&site, "refused.jsonl"), list), items(&after, list));
        assert!(!refused.is_empty() && refused.iter().all(|item| sent.contains(item)), "{refused:#?}\n{sent:#?}");
        assert!(items(&before, list).iter().all(|old| sent.iter().all(|item| item["id"] != old["id"])), "{sent:#?}");
    }
}
