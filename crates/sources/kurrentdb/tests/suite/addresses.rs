//! Addresses that lead to any node, and discovered nodes that leave.

use std::collections::BTreeSet;

use tidegate_event::{ClusterViews, Event, Signal};
use tidegate_testkit::server::{Server, text};
use tokio::time::timeout;

use super::{HEALTHY, Intakes, Pages, ThreeNodes, gossip_body, json, seconds};

/// An address such as that of a Kubernetes Service.
struct Service {
    server: Server,
    pages: Pages,
}

impl Service {
    async fn start(nodes: &ThreeNodes) -> Self {
        let pages = Pages::default();
        let served = pages.clone();
        let service = Self { server: Server::start(move |request| served.get(request)).await, pages };
        service.lead_to(nodes, 0);
        service
    }

    fn lead_to(&self, nodes: &ThreeNodes, index: usize) {
        let servers: Vec<&Server> = nodes.servers.iter().collect();
        self.pages.set("/gossip", json(gossip_body(HEALTHY[index], &servers)));
    }
}

fn names(views: &ClusterViews) -> BTreeSet<String> {
    views.nodes.iter().map(|node| node.node.to_string()).collect()
}

fn addresses(servers: &[Server]) -> BTreeSet<String> {
    servers.iter().map(|server| server.address().to_string()).collect()
}

/// Returns the signals of the next two minutes.
async fn signals(intakes: &mut Intakes) -> Vec<Signal> {
    let mut signals = Vec::new();
    let collect = async {
        loop {
            signals.extend(intakes.next().await.signals);
        }
    };
    let _: Result<(), _> = timeout(seconds(120), collect).await;
    signals
}

fn retired(signals: &[Signal]) -> BTreeSet<String> {
    let node = |pair: &[Signal]| match pair {
        [Signal::Retired { resource, .. }, Signal::Restored { .. }] => resource.node.as_deref().map(str::to_owned),
        _ => None,
    };
    signals.windows(2).filter_map(node).collect()
}

#[tokio::test(start_paused = true)]
async fn nodes_behind_a_service_are_measured_once_under_their_own_names() {
    for discover in [true, false] {
        let nodes = ThreeNodes::start().await;
        let service = Service::start(&nodes).await;
        let direct = nodes.servers.iter().filter(|_| !discover);
        let urls = std::iter::once(&service.server).chain(direct).map(Server::url);
        let builder = nodes.builder().with_nodes(urls).with_discover(discover).with_metrics_interval(seconds(15));
        let mut intakes = Intakes::open(builder).await;
        let signals = signals(&mut intakes).await;
        let measured = signals.iter().filter_map(|signal| match signal {
            Signal::Event(Event::Metric(sample)) => sample.resource.node.as_deref().map(str::to_owned),
            _ => None,
        });
        assert_eq!(measured.collect::<BTreeSet<_>>(), addresses(&nodes.servers));
        assert_eq!(names(&intakes.views().await), addresses(&nodes.servers));
        assert_eq!(
            retired(&signals),
            [service.server.address().to_string()].into(),
            "issues of earlier versions close"
        );
        let paths: Vec<_> = service.server.received().iter().map(|one| one.request.uri().to_string()).collect();
        assert_eq!(paths, ["/gossip"; 6], "once in each round");
    }
}

#[tokio::test(start_paused = true)]
async fn service_is_polled_again_when_no_node_responds() {
    let (old, new) = (ThreeNodes::start().await, ThreeNodes::start().await);
    let service = Service::start(&old).await;
    let mut intakes = Intakes::open(old.builder().with_nodes([service.server.url()]).with_discover(true)).await;
    signals(&mut intakes).await;
    old.set_all("/gossip", &text(503, ""));
    service.lead_to(&new, 1);
    assert_eq!(retired(&signals(&mut intakes).await), addresses(&old.servers));
    assert_eq!(names(&intakes.views().await), addresses(&new.servers));
}

#[tokio::test(start_paused = true)]
async fn configured_address_stays_if_the_advertised_one_does_not_work() {
    let nodes = ThreeNodes::start().await;
    let alias = Service::start(&nodes).await;
    nodes.pages[0].set("/gossip", text(503, ""));
    let mut intakes = Intakes::open(nodes.builder().with_nodes([alias.server.url()]).with_discover(true)).await;
    signals(&mut intakes).await;
    let mut expected = addresses(&nodes.servers[1..]);
    expected.insert(alias.server.address().to_string());
    assert_eq!(names(&intakes.views().await), expected);
    assert_eq!(nodes.servers[0].received().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn node_stays_polled_after_its_address_has_led_to_another_one() {
    let nodes = ThreeNodes::start().await;
    nodes.set_gossip(&[HEALTHY[0], HEALTHY[0]]);
    let mut intakes = nodes.open().await;
    assert_eq!(retired(&intakes.next().await.signals), BTreeSet::new());
    nodes.set_gossip(&HEALTHY);
    assert_eq!(names(&intakes.views().await), addresses(&nodes.servers));
}

#[tokio::test(start_paused = true)]
async fn address_keeps_its_name_if_another_source_uses_it() {
    let nodes = ThreeNodes::start().await;
    let alias = Service::start(&nodes).await;
    let name = alias.server.address().to_string();
    let source = nodes.builder().with_nodes([alias.server.url()]).with_discover(true).build().expect("valid");
    let mut intakes = Intakes::open_from(&source.yielding([name.clone()]), None).await;
    assert_eq!(retired(&signals(&mut intakes).await), BTreeSet::new());
    assert!(names(&intakes.views().await).contains(&name));
}

#[tokio::test(start_paused = true)]
async fn another_node_behind_the_only_address_is_no_restart() {
    let nodes = ThreeNodes::start().await;
    let service = Service::start(&nodes).await;
    let mut intakes = Intakes::open(nodes.builder().with_nodes([service.server.url()])).await;
    intakes.next().await;
    for index in [1, 2, 0, 1] {
        service.lead_to(&nodes, index);
        let signals = intakes.next().await.signals;
        let [_state, Signal::Views(views)] = &*signals else { panic!("more than a round: {signals:?}") };
        assert_eq!(names(views), addresses(&nodes.servers[index..=index]));
    }
}

#[tokio::test(start_paused = true)]
async fn issues_of_a_discovered_node_close_when_it_has_left_but_not_while_it_is_missing() {
    let without_third = ["dead-node-removed.node1", "dead-node-removed.node2"];
    for (voters, restarts) in [(2, false), (2, true), (3, false), (3, true)] {
        let nodes = ThreeNodes::start().await;
        let builder = nodes.builder().with_nodes([nodes.servers[0].url()]).with_discover(true);
        let source = builder.with_expected_nodes(voters).build().expect("valid");
        let mut intakes = Intakes::open_from(&source, None).await;
        let cursor = intakes.next().await.cursor;
        nodes.set_gossip(&without_third);
        nodes.pages[2].set("/gossip", text(503, ""));
        if restarts {
            intakes = Intakes::open_from(&source, cursor).await;
        }
        let expected = if voters == 2 { addresses(&nodes.servers[2..]) } else { BTreeSet::new() };
        assert_eq!(retired(&signals(&mut intakes).await), expected, "{voters} voters, restart: {restarts}");
    }
}
