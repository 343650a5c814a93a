//! Tests of gossip responses through the view assembler and the real detector.

mod assembly;
mod comparison;
mod own_cluster;
mod response;
mod situations;

use chrono::{DateTime, Utc};
use tidegate_detect::{ClusterConsensus, Condition, Detector, Finding, IssueDetails};
use tidegate_event::{ClusterViews, Resource, Signal, ViewError, ViewErrorKind};

use super::{AssembledViews, Gossip, NodeGossip, ViewAssembler};

const HEALTHY: [&str; 3] = ["healthy-3.node1", "healthy-3.node2", "healthy-3.node3"];
const REPLICA: [&str; 4] =
    ["read-only-replica.node1", "read-only-replica.node2", "read-only-replica.node3", "read-only-replica.node4"];

/// Returns the response body of a fixture such as `healthy-3.node1`.
fn body(name: &str) -> String {
    let path = format!("{}/tests/fixtures/gossip/{name}.json", env!("CARGO_MANIFEST_DIR"));
    std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{path}: {error}"))
}

fn gossip(name: &str) -> Gossip {
    Gossip::parse(body(name).as_bytes()).unwrap_or_else(|error| panic!("{name}: {error}"))
}

/// Returns the responses of `node1`, `node2` and so on: the gossip of a fixture, or for `-` a refused connection.
fn responses(files: &[&str]) -> Vec<NodeGossip> {
    let refused = || ViewError { kind: ViewErrorKind::Refused, message: "connection refused".to_owned() };
    let response = |(index, file): (usize, &&str)| {
        let node = format!("node{}.kdb.example.net:2113", index + 1);
        (node.into(), if *file == "-" { Err(refused()) } else { Ok(gossip(file)) })
    };
    files.iter().enumerate().map(response).collect()
}

/// The view assembler and the detector `cluster-consensus`.
struct Pipeline {
    assembler: ViewAssembler,
    detector: ClusterConsensus,
    time: DateTime<Utc>,
}

impl Pipeline {
    fn new(expected: Option<u32>) -> Self {
        Self {
            assembler: ViewAssembler::new(Resource::new().with_cluster("orders"), expected, None),
            detector: ClusterConsensus::builder().build().expect("valid"),
            time: DateTime::from_timestamp(1_790_000_000, 0).expect("a time"),
        }
    }

    fn views(&mut self, responses: Vec<NodeGossip>) -> ClusterViews {
        self.assembler.assemble(self.time, responses).views
    }

    /// Runs a round and returns the findings. The next round is 15 s later.
    fn round(&mut self, responses: Vec<NodeGossip>) -> Vec<Finding> {
        let AssembledViews { views, check, .. } = self.assembler.assemble(self.time, responses);
        self.time += std::time::Duration::from_secs(15);
        let mut findings = Vec::new();
        self.detector.observe(&Signal::Views(views), &mut findings);
        let opens = findings.iter().any(|finding| matches!(finding.condition, Condition::Met(_)));
        assert!(!opens || check.is_bad(), "the check agrees with the detector");
        findings
    }

    /// Runs two rounds with the same responses and returns the issues that open.
    fn issues_after_two_rounds(&mut self, responses: impl Fn() -> Vec<NodeGossip>) -> Vec<IssueDetails> {
        assert_eq!(self.round(responses()), [], "one round is not enough");
        let details = |finding: Finding| match finding.condition {
            Condition::Met(details) => details,
            other => panic!("not met: {other:?}"),
        };
        self.round(responses()).into_iter().map(details).collect()
    }

    /// Like [`Self::issues_after_two_rounds`], for at most one issue.
    fn issue_after_two_rounds(&mut self, responses: impl Fn() -> Vec<NodeGossip>) -> Option<IssueDetails> {
        let mut issues = self.issues_after_two_rounds(responses);
        assert!(issues.len() <= 1, "{issues:?}");
        issues.pop()
    }
}
