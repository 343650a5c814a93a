//! The requests for the leader's connectors.

use tidegate_event::{Event, Signal};
use tidegate_source_kurrentdb::KurrentDb;
use tidegate_testkit::kurrentdb::{Cluster, Version};
use tidegate_testkit::server::{Server, text};

use super::scene::{SYSTEM, Scene};
use super::{Intakes, json, seconds};

const PATH: &str = "/connectors";

#[tokio::test(start_paused = true)]
async fn cluster_without_connectors_gets_one_request_in_ten_minutes() {
    for response in [json(r#"{"items":[],"totalSize":0}"#.into()), json("{}".into()), text(404, ""), text(401, "")] {
        let mut scene = Scene::start().await;
        scene.set_lists(SYSTEM, "");
        scene.pages.set(PATH, response.clone());
        scene.run(9, |_| String::new()).await;
        assert_eq!(scene.requests(PATH), 1, "{response:?}");
        scene.run(10, |_| String::new()).await;
        assert_eq!(scene.requests(PATH), 2, "{response:?}");
    }
}

/// Scrapes a leader with more than a default page of connectors twice. Returns whether each request had a body.
async fn bodies(version: Version) -> Vec<bool> {
    let cluster = Cluster::builder().insecure().with_version(version).build();
    for number in 0..101 {
        cluster.start_connector(&format!("sink-{number}"));
    }
    let server = Server::start(move |request| cluster.ask(1, request).within(seconds(1)).expect("a response")).await;
    let builder = KurrentDb::builder("orders").with_nodes([server.url()]).without_gossip();
    let mut intakes = Intakes::open(builder).await;
    for _ in 0..2 {
        let signals = intakes.next().await.signals;
        assert_eq!(signals.into_iter().filter(is_connector_state).count(), 101, "{version}");
    }
    let requests = server.received().into_iter().map(|received| received.request);
    let requests = requests.filter(|request| request.uri().path() == PATH);
    requests.map(|request| !request.body().is_empty()).collect()
}

fn is_connector_state(signal: &Signal) -> bool {
    matches!(signal, Signal::Event(Event::Metric(sample)) if &*sample.name == "kurrentdb.connector_failed")
}

#[tokio::test(start_paused = true)]
async fn only_servers_up_to_25_1_0_get_a_request_body() {
    // Their second page repeats the first.
    for version in [Version::V24_10, Version::V25_0] {
        assert_eq!(bodies(version).await, [false, true, true, true, true, true, true]);
    }
    assert_eq!(bodies(Version::V26_1).await, [false; 4]);
}
