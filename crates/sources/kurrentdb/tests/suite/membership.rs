//! The size and the members over resizes, removals and restarts of the source. The gossip is written by hand.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tidegate_base::Secret;
use tidegate_event::{ClusterChange, ClusterState, Cursor, Event, Presence, Sample, Signal, SizeSource};
use tidegate_source_kurrentdb::{KurrentDb, KurrentDbBuilder};
use tidegate_testkit::ManualClock;
use tidegate_testkit::acceptance::Log;
use tidegate_testkit::server::{Server, text};

use super::{Intakes, Pages, seconds};

mod changes;

/// Servers whose gossip a test sets, and a source that discovers them from the first one.
struct Scene {
    servers: Vec<Server>,
    pages: Vec<Pages>,
    /// The number of starts of each node.
    starts: Vec<u32>,
    clock: ManualClock,
    intakes: Option<Intakes>,
    cursor: Option<Cursor>,
    samples: Vec<Sample>,
    retired: Vec<String>,
}

impl Scene {
    async fn start(layout: &str) -> Self {
        let pages: Vec<Pages> = layout.chars().map(|_| Pages::default()).collect();
        let mut servers = Vec::new();
        for node in pages.clone() {
            servers.push(Server::start(move |request| node.get(request)).await);
        }
        let (starts, clock) = (vec![1; layout.len()], ManualClock::new());
        let mut scene = Self {
            servers,
            pages,
            starts,
            clock,
            intakes: None,
            cursor: None,
            samples: Vec::new(),
            retired: Vec::new(),
        };
        scene.set(layout);
        scene.reopen(|source| source).await;
        scene
    }

    /// Sets the gossip, with a letter for each node: `L`eader, `F`ollower, `R`eplica or `S`eed, in lower case if it is dead.
    /// A node with `-` is not listed.
    fn set(&self, layout: &str) {
        let port = |index: usize| self.servers[index].address().port();
        let member = |(index, letter): (usize, char)| {
            let state = match letter.to_ascii_uppercase() {
                'L' => "Leader",
                'F' => "Follower",
                'R' => "ReadOnlyReplica",
                'S' => "Manager",
                _ => return None,
            };
            Some(json!({
                "instanceId": format!("{index}-{}", self.starts[index]), "state": state, "isAlive": letter.is_uppercase(),
                "httpEndPointIp": "127.0.0.1", "httpEndPointPort": port(index), "isReadOnlyReplica": "Rr".contains(letter),
                "epochNumber": 1, "epochId": format!("{}", port(0)),
            }))
        };
        let members: Vec<Value> = layout.chars().enumerate().filter_map(member).collect();
        for (index, letter) in layout.chars().enumerate() {
            let gossip = json!({ "members": members, "serverIp": "127.0.0.1", "serverPort": port(index) });
            let response = if "LFR".contains(letter) { super::json(gossip.to_string().into()) } else { text(503, "") };
            self.pages[index].set("/gossip", response);
        }
    }

    /// Restarts nodes with this `ClusterSize`. The next gossip has their new processes.
    fn resize(&mut self, nodes: Range<usize>, size: usize) {
        let options = json!([{ "name": "ClusterSize", "value": size.to_string() }]).to_string();
        for node in nodes {
            self.starts[node] += 1;
            self.pages[node].set("/info/options", super::json(options.clone().into()));
        }
    }

    /// Lets a node respond as the single node of another cluster.
    fn reassign(&self, node: usize) {
        let port = self.servers[node].address().port();
        let member = json!({
            "instanceId": "other", "state": "Leader", "isAlive": true, "httpEndPointIp": "127.0.0.1", "httpEndPointPort": port,
        });
        let gossip = json!({ "members": [member], "serverIp": "127.0.0.1", "serverPort": port });
        self.pages[node].set("/gossip", super::json(gossip.to_string().into()));
    }

    /// Lets the server `alias` respond like a node, as a DNS name or a forwarded port does.
    fn forward(&self, alias: usize, node: usize) {
        self.pages[alias].set("/gossip", self.pages[node].get(&tidegate_testkit::kurrentdb::get("/gossip")));
    }

    /// Reopens the source with the addresses of these servers.
    async fn configure(&mut self, nodes: Range<usize>, change: impl FnOnce(KurrentDbBuilder) -> KurrentDbBuilder) {
        let urls: Vec<String> = self.servers[nodes].iter().map(Server::url).collect();
        self.reopen(|source| change(source.with_nodes(urls))).await;
    }

    async fn reopen(&mut self, change: impl FnOnce(KurrentDbBuilder) -> KurrentDbBuilder) {
        let source = KurrentDb::builder("orders").with_nodes([self.servers[0].url()]).with_discover(true);
        let source = source.with_credentials("ops", Secret::literal("s3cret")).with_clock(self.clock.clone());
        self.intakes = Some(Intakes::open_from(&change(source).build().expect("valid"), self.cursor.clone()).await);
    }

    /// Returns the state after the next round.
    async fn round(&mut self) -> Arc<ClusterState> {
        self.round_after(seconds(10)).await
    }

    async fn round_after(&mut self, time: Duration) -> Arc<ClusterState> {
        self.clock.advance(time);
        let mut state = None;
        while state.is_none() {
            let intake = self.intakes.as_mut().expect("open").next().await;
            self.cursor = intake.cursor.or(self.cursor.take());
            for signal in intake.signals {
                match signal {
                    Signal::Event(Event::Metric(sample)) => {
                        state = state.or(sample.cluster_state().cloned());
                        self.samples.push(sample);
                    }
                    Signal::Retired { resource, .. } => self.retired.extend(resource.node.map(|node| node.to_string())),
                    _ => {}
                }
            }
        }
        state.expect("a state")
    }

    /// Sets the gossip, and returns the state after enough rounds to learn a size.
    async fn play(&mut self, layout: &str) -> Arc<ClusterState> {
        self.set(layout);
        for _ in 0..3 {
            self.round().await;
        }
        self.round().await
    }

    fn name(&self, node: usize) -> String {
        self.servers[node].address().to_string()
    }

    fn presence(&self, state: &ClusterState, node: usize) -> Option<Presence> {
        state.node(&self.name(node)).map(|node| node.presence)
    }

    fn logins(&self, node: usize) -> usize {
        self.servers[node].received().iter().filter(|one| one.request.headers().contains_key("authorization")).count()
    }
}

#[tokio::test(start_paused = true)]
async fn dead_nodes_are_removed_when_all_others_have_a_smaller_size() {
    let mut scene = Scene::start("LFFFF").await;
    scene.resize(0..5, 5);
    assert_eq!(scene.play("LFFFF").await.size.source, SizeSource::Reported);
    scene.resize(0..2, 3);
    let state = scene.play("LFFff").await;
    assert_eq!((state.size.voters, state.nodes.len(), scene.retired.len()), (5, 5, 0));
    scene.resize(2..3, 3);
    let state = scene.play("LFFff").await;
    assert_eq!((state.size.voters, state.nodes.len(), scene.retired.len()), (3, 3, 2));
    scene.resize(0..5, 5);
    let state = scene.play("LFFFF").await;
    assert_eq!((state.size.voters, scene.presence(&state, 4)), (5, Some(Presence::Up)));
}

#[tokio::test(start_paused = true)]
async fn dead_seeds_stay_a_doubt_until_they_join() {
    let mut scene = Scene::start("LFFss").await;
    scene.round().await;
    scene.set("LFF--");
    scene.reopen(|source| source).await;
    let state = scene.play("LFF--").await;
    assert_eq!((state.size.is_in_doubt, state.size.suspects.len()), (true, 2));
    let state = scene.play("LFfF-").await;
    assert_eq!((state.size.is_in_doubt, scene.presence(&state, 2)), (true, Some(Presence::Dead)), "no replacement");
    let state = scene.play("LFFFF").await;
    assert_eq!((state.size.is_in_doubt, state.size.voters), (false, 5));
}

#[tokio::test(start_paused = true)]
async fn a_lasting_leader_or_the_configuration_explains_an_outdated_seed() {
    let mut scene = Scene::start("LFFs").await;
    assert!(scene.play("LFFs").await.size.is_in_doubt);
    scene.reopen(|source| source.with_expected_nodes(3)).await;
    assert!(!scene.round().await.size.is_in_doubt);
    scene.reopen(|source| source).await;
    scene.set("LFfs");
    scene.round().await;
    assert!(scene.play("LFFs").await.size.is_in_doubt, "one round does not prove a majority");
    scene.play("LFfs").await;
    assert!(!scene.play("LFFs").await.size.is_in_doubt);
}

#[tokio::test(start_paused = true)]
async fn a_second_address_of_a_member_is_no_doubt() {
    for layouts in [["LFFS", "LFFs"], ["LFfs", "LFFS"]] {
        let mut scene = Scene::start(layouts[0]).await;
        for layout in layouts {
            assert!(!scene.play(layout).await.size.is_in_doubt, "{layout} of {layouts:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_dead_replica_stays_until_it_is_removed_or_replaced() {
    let mut scene = Scene::start("LFFR-").await;
    scene.round().await;
    scene.play("LFF--").await;
    scene.reopen(|source| source).await;
    let state = scene.round().await;
    assert_eq!((scene.presence(&state, 3), scene.retired.len()), (Some(Presence::Missing), 0));

    let name = scene.name(3);
    scene.reopen(|source| source.with_removed([&name])).await;
    assert_eq!(scene.round().await.nodes.len(), 3);
    assert_eq!(scene.retired, [name]);
    scene.reopen(|source| source).await;
    scene.play("LFFR-").await;
    let state = scene.play("LFFr-").await;
    assert_eq!(scene.presence(&state, 3), Some(Presence::Dead), "it is monitored again after its return");
    assert!(scene.play("LFFrR").await.nodes.iter().all(|node| node.presence == Presence::Up));
}

#[tokio::test(start_paused = true)]
async fn replacements_count_under_one_name_across_restarts() {
    let mut scene = Scene::start("LFF----").await;
    scene.round().await;
    scene.set("LFfF---");
    let (node, by) = (scene.name(2).into(), scene.name(3).into());
    assert_eq!(scene.round().await.changes, [ClusterChange::Replaced { node, by }]);
    scene.play("LFffF--").await;
    scene.reopen(|source| source).await;
    // No round has seen the sixth address alive.
    let state = scene.play("LFffffF").await;
    let node = state.node(&scene.name(2)).expect("found by its first address");
    assert_eq!((&*node.name, node.recent_starts), (&*scene.name(6), 4));
    let mut counts = scene.samples.iter().filter(|sample| &*sample.name == "kurrentdb.recent_starts");
    assert!(counts.all(|sample| sample.resource.node.as_deref() == Some(&scene.name(2))));

    scene.clock.advance(seconds(900));
    scene.samples.clear();
    scene.play("LFffffF").await;
    let counts = scene.samples.iter().filter(|sample| &*sample.name == "kurrentdb.recent_starts");
    assert_eq!(counts.map(Sample::value).collect::<Vec<_>>(), [0.0], "once, to close the issue");
}

#[tokio::test(start_paused = true)]
async fn another_server_at_an_advertised_address_receives_no_credentials() {
    let mut scene = Scene::start("LFF").await;
    scene.reassign(2);
    scene.round().await;
    let state = scene.round().await;
    assert_eq!((scene.presence(&state, 2), scene.logins(2)), (Some(Presence::NotReachableFromHere), 0));

    scene.play("LFF").await;
    scene.play("LFf").await;
    let logins = scene.logins(2);
    assert!(logins > 0);
    scene.reassign(2);
    for _ in 0..2 {
        for _ in 0..12 {
            scene.round().await;
        }
        scene.reopen(|source| source).await;
    }
    assert_eq!(scene.logins(2), logins, "the address was reassigned");

    scene.pages[2].set("/gossip", text(401, ""));
    scene.reopen(KurrentDbBuilder::with_http_allowed).await;
    scene.round().await;
    scene.round().await;
    assert_eq!(scene.logins(2), logins, "the gossip of the cluster needs no credentials");
}

#[tokio::test(start_paused = true)]
async fn the_configured_address_decides_the_cluster() {
    let mut scene = Scene::start("LFF").await;
    scene.round().await;
    let mut other = Scene::start("LFF").await;
    other.starts.fill(9);
    other.set("LFF");
    scene.reopen(|source| source.with_nodes([other.servers[0].url()])).await;
    let state = scene.round().await;
    assert!((0..3).all(|node| other.presence(&state, node) == Some(Presence::Up)), "{state:?}");
    assert_eq!((state.nodes.len(), scene.retired.len()), (3, 3));
}

#[tokio::test(start_paused = true)]
async fn nodes_beyond_the_limit_are_logged_once() {
    let (log, _guard) = Log::capture();
    let mut scene = Scene::start(&format!("L{}", "R".repeat(34))).await;
    scene.round().await;
    assert_eq!(scene.round().await.nodes.iter().filter(|node| node.is_polled()).count(), 32);
    assert_eq!(log.text().matches("more than 32 nodes").count(), 1);
}

#[test]
fn an_invalid_removed_address_is_an_error_without_its_password() {
    let source = KurrentDb::builder("orders").with_nodes(["http://127.0.0.1"]).with_removed(["ops:s3cret@node4:x"]);
    let error = source.build().expect_err("invalid");
    assert_eq!(error.to_string(), "removed has the invalid address `node4:x`; expected one such as `10.0.0.4:2113`");
}

#[tokio::test(start_paused = true)]
async fn the_doubt_survives_another_address_and_ends_when_enough_nodes_run() {
    let mut scene = Scene::start("LFFss---").await;
    scene.round().await;
    scene.set("LFF-----");
    scene.forward(7, 1);
    scene.configure(7..8, |source| source).await;
    let state = scene.round().await;
    assert!(state.size.is_in_doubt);
    assert_eq!(state.node(&scene.name(7)).map(|node| &*node.name), Some(&*scene.name(1)), "the alias is a name");
    assert!(!scene.play("LFFssFF-").await.size.is_in_doubt);
}

#[tokio::test(start_paused = true)]
async fn voters_that_are_only_deleted_from_the_configuration_are_a_doubt() {
    let mut scene = Scene::start("LFFFF").await;
    scene.configure(0..5, |source| source.with_discover(false)).await;
    scene.play("LFFFF").await;
    scene.play("LFFff").await;
    scene.configure(0..3, |source| source.with_discover(false)).await;
    let state = scene.play("LFF--").await;
    assert_eq!((state.nodes.len(), state.size.is_in_doubt), (3, true));
}

#[tokio::test(start_paused = true)]
async fn a_lower_size_keeps_the_node_that_has_died_last() {
    let mut scene = Scene::start("LFFFF").await;
    for layout in ["LFFFF", "LFFff"] {
        scene.play(layout).await;
    }
    scene.set("LFfff");
    scene.reopen(|source| source.with_expected_nodes(3)).await;
    let state = scene.round().await;
    assert_eq!((state.nodes.len(), scene.presence(&state, 2)), (3, Some(Presence::Dead)));
}

#[tokio::test(start_paused = true)]
async fn a_configured_size_that_is_too_small_hides_no_death() {
    let mut scene = Scene::start("LFFFF").await;
    scene.reopen(|source| source.with_expected_nodes(3)).await;
    scene.play("LFFFF").await;
    let state = scene.play("LFFff").await;
    assert_eq!((state.nodes.len(), state.size.for_stop_check()), (5, 5));
    scene.starts[..3].fill(2);
    assert_eq!(scene.play("LFFff").await.nodes.len(), 3, "all nodes have restarted, as for a resize");
}

#[tokio::test(start_paused = true)]
async fn a_pod_that_starts_before_the_old_one_counts_as_dead_does_not_raise_the_size() {
    let mut scene = Scene::start("LFF-").await;
    scene.play("LFF-").await;
    scene.set("LFFF");
    for _ in 0..4 {
        scene.round_after(seconds(3)).await;
    }
    let state = scene.play("LFfF").await;
    assert_eq!((state.size.voters, state.size.is_in_doubt, scene.retired.clone()), (3, false, vec![scene.name(2)]));
}

#[tokio::test(start_paused = true)]
async fn a_new_pod_does_not_replace_an_older_dead_node_at_once() {
    let mut scene = Scene::start("LFFFF-").await;
    for layout in ["LFFFF-", "LFFFf-", "LFFFf-"] {
        scene.play(layout).await;
    }
    scene.set("LFFFfF");
    scene.round().await;
    let state = scene.play("LFFffF").await;
    assert_eq!((scene.presence(&state, 4), scene.retired.clone()), (Some(Presence::Dead), vec![scene.name(3)]));
}

#[tokio::test(start_paused = true)]
async fn an_additional_replica_replaces_no_other() {
    let mut scene = Scene::start("LR-").await;
    scene.round().await;
    scene.play("LRR").await;
    let state = scene.play("LrR").await;
    assert_eq!(scene.presence(&state, 1), Some(Presence::Dead));
}

#[tokio::test(start_paused = true)]
async fn aliases_stay_the_names_of_nodes_after_they_have_led_to_others() {
    let mut scene = Scene::start("LFF---").await;
    scene.configure(3..6, |source| source.with_discover(false)).await;
    for (nodes, read) in [([0, 1, 2], 3), ([0, 1, 1], 2), ([0, 1, 2], 3), ([0, 2, 1], 3)] {
        (3..6).zip(nodes).for_each(|(alias, node)| scene.forward(alias, node));
        let state = scene.round().await;
        assert_eq!((state.voters().count(), state.voters().filter(|node| node.is_polled()).count()), (3, read));
        assert!((3..6).all(|alias| state.nodes.iter().any(|node| *node.name == *scene.name(alias))), "{state:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_pod_waits_for_its_name_if_two_are_dead() {
    let mut scene = Scene::start("LFFFF------").await;
    scene.configure(6..11, |source| source.with_discover(false)).await;
    for (layout, fourth) in [("LFFFF-", 3), ("LFFfF-", 3), ("LFFff-", 3), ("LFFffF", 3), ("LFFffF", 5)] {
        scene.set(layout);
        (6..11).zip([0, 1, 2, fourth, 4]).for_each(|(alias, node)| scene.forward(alias, node));
        let state = scene.round().await;
        assert_eq!(scene.presence(&state, 10) == Some(Presence::Dead), layout.contains("ff"), "{layout}");
    }
    let state = scene.round().await;
    assert_eq!((state.nodes.len(), scene.presence(&state, 9), scene.retired.len()), (5, Some(Presence::Up), 0));
}

#[tokio::test(start_paused = true)]
async fn a_dead_node_is_not_hidden_by_its_address_leading_to_a_neighbour() {
    let mut scene = Scene::start("LFF").await;
    scene.round().await;
    scene.set("LFf");
    scene.forward(2, 1);
    let state = scene.round().await;
    assert_eq!(scene.presence(&state, 2), Some(Presence::Dead));
}

/// The cursor is a stored format. Add new formats, and keep these.
#[tokio::test(start_paused = true)]
async fn stored_cursors_keep_the_size_and_the_members() {
    let lists = "voters=5 nodes=HASH discovered=@1,@2 replaced=old:1 started=60/1f/@1";
    let json = r#"voters=5 nodes=HASH started= {"configured":["@0"],"members":{"list":[
        {"address":"@0","others":[],"is_read_only":false,"polled_as":"@0","responded":"0-1","dead_since":60},
        {"address":"@1","others":["old:2"],"is_read_only":false,"polled_as":"@1","responded":"1-1","joined_at":60},
        {"address":"@2","others":[],"is_read_only":false,"polled_as":"@2","responded":"2-1","unused_alias":null}],
        "removed":["old:1"],"standby":{"old:1":"removed","old:3":"outdated"}},
        "size":{"assumed":5,"is_learned":true,"suspects":[],"possible":0,"harmless":[],"excess":{"configured":1,"instances":[]}},
        "history":{"leader":{"node":"@1","address":null},"nodes":["@1"],"instances":["1-1"],"versions":{"@1":"26.0.3"}},
        "starts":[{"name":"@1","node":"@1","times":[60000]}]}"#;
    for stored in [lists, json] {
        let mut scene = Scene::start("LFF").await;
        scene.round().await;
        let saved = scene.cursor.take().expect("a cursor");
        let hash = saved.as_str().split(' ').find_map(|field| field.strip_prefix("nodes=")).expect("a hash");
        let stored = (0..3)
            .fold(stored.replace("HASH", hash), |text, node| text.replace(&format!("@{node}"), &scene.name(node)));
        scene.cursor = Some(Cursor::new(stored.clone()));
        scene.set("fLF");
        scene.reopen(|source| source).await;
        let state = scene.round().await;
        assert_eq!((state.size.voters, scene.presence(&state, 1)), (5, Some(Presence::Up)), "{stored}");
    }
}
