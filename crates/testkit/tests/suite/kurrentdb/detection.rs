//! The issues that the standard detector opens for the cluster, polled like by the KurrentDB source.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use serde_json::Value;
use tidegate_base::Random;
use tidegate_detect::{ClusterConsensus, Condition, ConsensusCheck, Detector as _, Finding};
use tidegate_event::{ClusterViews, Member, MemberRole, NodeView, Resource, Signal, View, ViewError, ViewErrorKind};
use tidegate_testkit::kurrentdb::{Cluster, Reply};

use super::SECOND;
use super::view::TIMEOUT;

/// The seconds between two rounds.
const INTERVAL: u64 = 30;
/// The seconds from a bad round to the one that confirms it.
const CONFIRMATION: u64 = 15;

/// Polls a cluster, and records when issues open and close.
struct Poller<'a> {
    cluster: &'a Cluster,
    detector: ClusterConsensus,
    start: DateTime<Utc>,
    /// With the summary.
    opened: Vec<(TimeDelta, String)>,
    closed: Vec<TimeDelta>,
    bad_rounds: usize,
}

impl<'a> Poller<'a> {
    fn new(cluster: &'a Cluster) -> Self {
        let detector = ClusterConsensus::builder().build().expect("valid settings");
        Self { cluster, detector, start: cluster.now(), opened: Vec::new(), closed: Vec::new(), bad_rounds: 0 }
    }

    /// Polls for `seconds`. Calls `change` at the start of each second, with its number.
    fn run(&mut self, seconds: u64, mut change: impl FnMut(&Cluster, u64)) {
        let mut confirm_at = None;
        for second in 0..seconds {
            change(self.cluster, second);
            if second % INTERVAL == 0 {
                confirm_at = self.round().then_some(second + CONFIRMATION);
            } else if confirm_at == Some(second) {
                self.round();
            }
            self.cluster.advance(SECOND);
            let mut findings = Vec::new();
            self.detector.tick(self.cluster.now(), &mut findings);
            self.record(findings);
        }
    }

    /// Queries all nodes once. Returns whether there is a problem.
    fn round(&mut self) -> bool {
        let views = views(self.cluster);
        let is_bad = ConsensusCheck::of(&views).is_bad();
        self.bad_rounds += usize::from(is_bad);
        let mut findings = Vec::new();
        self.detector.observe(&Signal::Views(views), &mut findings);
        self.record(findings);
        is_bad
    }

    fn record(&mut self, findings: Vec<Finding>) {
        for finding in findings {
            let at = self.cluster.now() - self.start;
            match finding.condition {
                Condition::Met(symptom) if self.opened.len() == self.closed.len() => {
                    self.opened.push((at, symptom.summary));
                }
                Condition::Cleared { .. } => self.closed.push(at),
                _ => {}
            }
        }
    }
}

fn views(cluster: &Cluster) -> ClusterViews {
    let node = |number: usize| {
        let error = |kind, message: &str| Err(ViewError { kind, message: message.to_owned() });
        let view = match cluster.get(number, "/gossip") {
            Reply::Answer { after, response } if after <= TIMEOUT && response.status() == 200 => {
                Ok(read(&serde_json::from_slice(response.body()).expect("JSON")))
            }
            Reply::Answer { after, response } if after <= TIMEOUT => {
                error(ViewErrorKind::Unavailable, response.status().as_str())
            }
            Reply::Answer { .. } | Reply::Hangs => error(ViewErrorKind::TimedOut, "no response within 5 s"),
            Reply::Refused => error(ViewErrorKind::Refused, "connection refused"),
        };
        NodeView { node: cluster.address(number).into(), view }
    };
    let expected = u32::try_from(cluster.size()).ok();
    let nodes = (1..=cluster.size()).map(node).collect();
    ClusterViews { resource: Resource::new().with_cluster("orders"), at: cluster.now(), expected, nodes }
}

/// Reads the gossip of a node, without placeholders.
fn read(gossip: &Value) -> View {
    let text = |value: &Value| value.as_str().expect("a text").to_owned();
    let members = gossip["members"].as_array().expect("members").iter().filter(|member| member["state"] != "Manager");
    let members: BTreeMap<String, &Value> = members
        .map(|member| (format!("{}:{}", text(&member["httpEndPointIp"]), member["httpEndPointPort"]), member))
        .collect();
    let mut hasher = DefaultHasher::new();
    for member in members.values() {
        let mut stable = (*member).clone();
        for changing in ["timeStamp", "lastCommitPosition", "writerCheckpoint", "chaserCheckpoint"] {
            stable[changing] = Value::Null;
        }
        stable.to_string().hash(&mut hasher);
    }
    let member = |(name, member): (&String, &&Value)| {
        let state = text(&member["state"]);
        Member {
            node: name.as_str().into(),
            role: role(&state),
            state: state.into(),
            alive: member["isAlive"] == true,
            read_only: member["isReadOnlyReplica"] == true,
            written: member["writerCheckpoint"].as_u64(),
            details: Vec::new(),
        }
    };
    View {
        digest: hasher.finish().into(),
        own: Some(format!("{}:{}", text(&gossip["serverIp"]), gossip["serverPort"]).into()),
        members: members.iter().map(member).collect(),
        seeds: 0,
    }
}

fn role(state: &str) -> MemberRole {
    match state {
        "Leader" => MemberRole::Leader,
        "Follower" | "ReadOnlyReplica" => MemberRole::Follower,
        "CatchingUp" => MemberRole::CatchingUp,
        "Unknown" | "ReadOnlyLeaderless" => MemberRole::Leaderless,
        "ShuttingDown" => MemberRole::Leaving,
        _ => MemberRole::Converging,
    }
}

#[test]
fn a_restart_or_election_each_minute_for_two_hours_opens_no_issue() {
    let mut opened = Vec::new();
    let mut bad_rounds = 0;
    for seed in 0..3 {
        let cluster = Cluster::builder().with_random(Random::seeded(seed)).build();
        let mut random = Random::seeded(seed + 100);
        let mut poller = Poller::new(&cluster);
        let mut change_at = 0;
        poller.run(7_200, |cluster, second| {
            if second % 60 == 0 {
                // The change is over before the next one.
                change_at = second + random.below(45);
            }
            if second == change_at {
                let minute = usize::try_from(second / 60).expect("a small number");
                if minute.is_multiple_of(2) { cluster.restart(minute / 2 % 3 + 1) } else { cluster.elect() }
            }
        });
        bad_rounds += poller.bad_rounds;
        opened.extend(poller.opened.into_iter().map(|opened| (seed, opened)));
    }
    assert!(bad_rounds > 50, "most changes were not detected: {bad_rounds}");
    assert!(opened.is_empty(), "{opened:#?}");
}

#[test]
fn a_partition_of_a_minute_opens_and_closes_one_issue() {
    for seed in 0..20 {
        let cluster = Cluster::builder().with_random(Random::seeded(seed)).build();
        let mut poller = Poller::new(&cluster);
        poller.run(300, |cluster, second| match second {
            70 if seed % 2 == 0 => cluster.partition(&[&[3]]),
            70 => cluster.partition(&[&[1]]),
            130 => cluster.heal(),
            _ => {}
        });
        assert_eq!((poller.opened.len(), poller.closed.len()), (1, 1), "seed {seed}: {:?}", poller.opened);
    }
}

#[test]
fn each_kind_of_failing_node_opens_one_issue_that_names_it() {
    type Fault = fn(&Cluster);
    let faults: [(&str, Fault); 5] = [
        ("is down", |cluster| cluster.kill(2)),
        ("does not respond", |cluster| cluster.hang(2)),
        ("does not respond", |cluster| cluster.slow(2, Duration::from_secs(8))),
        ("does not respond", |cluster| cluster.block(2)),
        ("responds with an error", |cluster| cluster.unavailable(2)),
    ];
    for (error, fault) in faults {
        let cluster = Cluster::builder().build();
        let mut poller = Poller::new(&cluster);
        poller.run(400, |cluster, second| match second {
            95 => fault(cluster),
            200 => {
                cluster.recover(2);
                cluster.start(2);
            }
            _ => {}
        });
        assert_eq!((poller.opened.len(), poller.closed.len()), (1, 1), "{error}: {:?}", poller.opened);
        let (at, summary) = &poller.opened[0];
        assert!(*at <= TimeDelta::seconds(140), "{at}");
        assert!(summary.contains(error) && summary.contains("node2.kdb.example.net:2113"), "{error}: {summary}");
    }
}
