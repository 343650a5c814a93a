//! Tests of the KurrentDB source with simulated nodes on local ports.

mod addresses;
mod builder;
mod completion;
mod connectors;
mod deletion;
mod failures;
mod gossip_polling;
mod groups;
mod lag;
mod membership;
mod metrics;
mod metrics_polling;
mod probe;
mod scene;
mod simulated_cluster;
mod stop_check;
mod tls;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use futures::stream::BoxStream;
use http::{Request, Response};
use serde_json::Value;
use tidegate_event::{ClusterViews, Cursor, Signal, View, ViewError};
use tidegate_source::{Intake, Source, SourceError};
use tidegate_source_kurrentdb::{KurrentDb, KurrentDbBuilder};
use tidegate_testkit::ManualClock;
use tidegate_testkit::server::{Server, text};

const HEALTHY: [&str; 3] = ["healthy-3.node1", "healthy-3.node2", "healthy-3.node3"];

/// Returns the gossip of a fixture, with the addresses of `node1`, `node2` and so on replaced by those of `servers`.
fn gossip_body(name: &str, servers: &[&Server]) -> Bytes {
    let path = format!("{}/tests/fixtures/gossip/{name}.json", env!("CARGO_MANIFEST_DIR"));
    let text = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{path}: {error}"));
    let mut value: Value = serde_json::from_str(&text).expect("JSON");
    let replace = |object: &mut Value, ip: &str, port: &str| {
        let Some(host) = object[ip].as_str() else { return };
        let number = host.strip_prefix("node").and_then(|rest| rest.split('.').next()?.parse::<usize>().ok());
        let Some(server) = number.and_then(|number| servers.get(number - 1)) else { return };
        object[ip] = "127.0.0.1".into();
        object[port] = server.address().port().into();
    };
    replace(&mut value, "serverIp", "serverPort");
    for member in value["members"].as_array_mut().expect("members") {
        replace(member, "httpEndPointIp", "httpEndPointPort");
        replace(member, "internalHttpEndPointIp", "internalHttpEndPointPort");
    }
    value.to_string().into()
}

fn json(body: Bytes) -> Response<Bytes> {
    let response = Response::builder().header("content-type", "application/json; charset=utf-8");
    response.body(body).expect("a response")
}

/// The responses of a node, by path. Other paths have the status 404.
#[derive(Clone, Default)]
struct Pages(Arc<Mutex<BTreeMap<String, Response<Bytes>>>>);

impl Pages {
    fn set(&self, path: &str, response: Response<Bytes>) {
        self.0.lock().expect("no panic").insert(path.to_owned(), response);
    }

    fn get(&self, request: &Request<Bytes>) -> Response<Bytes> {
        let pages = self.0.lock().expect("no panic");
        pages.get(request.uri().path()).cloned().unwrap_or_else(|| text(404, ""))
    }
}

/// Three nodes, healthy at first.
struct ThreeNodes {
    servers: Vec<Server>,
    pages: Vec<Pages>,
}

impl ThreeNodes {
    async fn start() -> Self {
        let (mut servers, mut pages) = (Vec::new(), Vec::new());
        for _ in 0..3 {
            let node = Pages::default();
            pages.push(node.clone());
            servers.push(Server::start(move |request| node.get(request)).await);
        }
        let nodes = Self { servers, pages };
        nodes.set_gossip(&HEALTHY);
        nodes
    }

    /// Sets the gossip of each node to a fixture.
    fn set_gossip(&self, files: &[&str]) {
        let servers: Vec<&Server> = self.servers.iter().collect();
        for (pages, file) in self.pages.iter().zip(files) {
            pages.set("/gossip", json(gossip_body(file, &servers)));
        }
    }

    fn set_all(&self, path: &str, response: &Response<Bytes>) {
        self.pages.iter().for_each(|pages| pages.set(path, response.clone()));
    }

    fn builder(&self) -> KurrentDbBuilder {
        let urls: Vec<String> = self.servers.iter().map(Server::url).collect();
        KurrentDb::builder("orders").with_nodes(urls).without_metrics().with_clock(ManualClock::new())
    }

    async fn open(&self) -> Intakes {
        Intakes::open(self.builder()).await
    }
}

/// The stream of an open source.
struct Intakes(BoxStream<'static, Result<Intake, SourceError>>);

impl Intakes {
    async fn open(builder: KurrentDbBuilder) -> Self {
        Self::open_from(&builder.build().expect("valid settings"), None).await
    }

    async fn open_from(source: &KurrentDb, cursor: Option<Cursor>) -> Self {
        Self(source.open(cursor).await.expect("opened"))
    }

    async fn next(&mut self) -> Intake {
        self.0.next().await.expect("no end").expect("no error")
    }

    /// Returns the next round of gossip.
    async fn views(&mut self) -> ClusterViews {
        loop {
            let mut signals = self.next().await.signals.into_iter();
            let views = |signal| if let Signal::Views(views) = signal { Some(views) } else { None };
            if let Some(views) = signals.find_map(views) {
                return views;
            }
        }
    }

    /// Returns the view of a node in the next round, by index.
    async fn view(&mut self, index: usize) -> Result<View, ViewError> {
        self.views().await.nodes.swap_remove(index).view
    }
}

fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}
