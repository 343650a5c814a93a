//! A scripted cluster with the detectors that state troubles, and a ledger.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_base::Random;
use tidegate_event::{
    ClusterState, ClusterViews, Detail, EventLoss, Fields, IssueEvent, LogLevel, LogRecord, Member, MemberRole, Name,
    NodeView, Signal, View, ViewError, ViewErrorKind,
};

use crate::test_util::{at, cluster, node};
use crate::{ClusterConsensus, ClusterRounds, Detector, Finding, Ledger, LogTruncation, NodeFatal, StorageErrors};

pub(super) const TRUNCATION: &str = "OFFLINE TRUNCATION IS NEEDED. SHUTTING DOWN NODE.";
pub(super) const CRASH: &str = "Host terminated unexpectedly";
pub(super) const FULL_DISK: &str = "Failed to create a chunk because the disk was full.";
pub(super) const REFUSAL: &str = "MaxTruncation is set, so the node does not truncate.";
pub(super) const DAMAGE: &str = "Verification of chunk #0-0 failed, terminating server...";

pub(super) struct Site {
    detectors: Vec<Box<dyn Detector>>,
    pub(super) ledger: Ledger,
    /// The change that a wrapper makes to each finding.
    pub(super) wrap: fn(Finding) -> Finding,
    /// Whether each node runs.
    pub(super) runs: Vec<bool>,
    /// Whether the running nodes elect no leader, even if they are a majority.
    pub(super) is_electing: bool,
    /// Whether the last running node leads, even without a majority.
    pub(super) leads_alone: bool,
    pub(super) former_lone_leader: Option<usize>,
    /// The nodes that a loss names; `None` without a loss.
    pub(super) last_copies: Option<Vec<usize>>,
    pub(super) state: Arc<ClusterState>,
    pub(super) events: Vec<IssueEvent>,
    second: i64,
}

pub(super) fn name(index: usize) -> Name {
    format!("{}:2113", &"abcde"[index..=index]).into()
}

fn detectors() -> Vec<Box<dyn Detector>> {
    vec![
        Box::new(ClusterConsensus::availability().build().expect("valid")),
        Box::new(ClusterConsensus::builder().build().expect("valid")),
        Box::new(NodeFatal::builder().build().expect("valid")),
        Box::new(LogTruncation::builder().build().expect("valid")),
        Box::new(StorageErrors::builder().build().expect("valid")),
    ]
}

impl Site {
    pub(super) fn new(voters: usize) -> Self {
        let mut site = Self {
            detectors: detectors(),
            ledger: Ledger::new(Random::seeded(1)),
            wrap: |finding| finding,
            runs: vec![true; voters],
            is_electing: false,
            leads_alone: false,
            former_lone_leader: None,
            last_copies: None,
            state: Arc::default(),
            events: Vec::new(),
            second: 0,
        };
        site.run(10);
        site
    }

    pub(super) fn now(&self) -> DateTime<Utc> {
        at(self.second)
    }

    /// Lets a node log a line and stop.
    pub(super) fn end(&mut self, index: usize, line: &str) {
        let level = if line == TRUNCATION { LogLevel::Information } else { LogLevel::Fatal };
        let record = LogRecord::new(node(&name(index)), line, self.now()).with_level(level);
        self.observe(&record.with_fields(Fields::from_iter([("SourceContext", "KurrentDB.Core")])).into());
        self.runs[index] = false;
    }

    /// Makes a random change, and lets some time pass.
    pub(super) fn change(&mut self, random: &mut Random) {
        let mut pick = |count: usize| usize::try_from(random.below(count as u64)).expect("small");
        let index = pick(self.runs.len());
        match pick(16) {
            line @ 0..5 => self.end(index, [TRUNCATION, CRASH, FULL_DISK, REFUSAL, DAMAGE][line]),
            5 => self.end(index, TRUNCATION),
            6 | 7 => self.runs[index] = false,
            8 => self.is_electing ^= true,
            9 => self.leads_alone ^= true,
            10 => self.former_lone_leader = self.former_lone_leader.xor(Some(index)),
            11 => self.last_copies = Some((0..self.runs.len()).filter(|_| pick(3) == 0).collect()),
            _ => self.runs[index] = true,
        }
        self.run([6, 11, 41][pick(3)] + 4 - (self.second + 4) % 5);
    }

    /// Lets time pass, with a gossip round every 5 s.
    pub(super) fn run(&mut self, seconds: i64) {
        for _ in 0..seconds {
            self.second += 1;
            if self.second % 5 == 0 {
                self.round();
            }
            self.events.extend(self.ledger.tick(self.now()));
        }
    }

    fn round(&mut self) {
        let views = self.views();
        let signal = Signal::Views(views.clone());
        let mut state = ClusterState::clone(&ClusterRounds::default().observe(&signal).expect("a round").state);
        if let Some(leader) = self.leader().filter(|_| !self.has_majority()) {
            (state.leaders, state.lone_leader) = (vec![name(leader)], Some(name(leader)));
        }
        state.former_lone_leader = self.former_lone_leader.filter(|_| state.lone_leader.is_none()).map(name);
        state.losses.extend(self.last_copies.as_ref().map(|copies| {
            let mut loss = EventLoss::default();
            loss.copies = copies.iter().copied().map(name).collect();
            loss
        }));
        self.state = Arc::new(state);
        let mut rounds = ClusterRounds::default();
        for signal in Arc::clone(&self.state).into_signals(views) {
            if let Some(round) = rounds.observe(&signal) {
                self.events.extend(self.ledger.observe_round(&round));
            }
            self.observe(&signal);
        }
    }

    fn observe(&mut self, signal: &Signal) {
        let mut findings = Vec::new();
        self.detectors.iter_mut().for_each(|detector| detector.observe(signal, &mut findings));
        self.events.extend(findings.into_iter().filter_map(|finding| self.ledger.apply((self.wrap)(finding))));
    }

    fn has_majority(&self) -> bool {
        self.runs.iter().filter(|runs| **runs).count() > self.runs.len() / 2
    }

    fn leader(&self) -> Option<usize> {
        let has_leader = !self.is_electing && (self.has_majority() || self.leads_alone);
        self.runs.iter().rposition(|runs| *runs).filter(|_| has_leader)
    }

    fn views(&self) -> ClusterViews {
        let member = |index: usize| {
            let (state, role) = match self.leader() {
                Some(leader) if leader == index => ("Leader", MemberRole::Leader),
                Some(_) if self.has_majority() => ("Follower", MemberRole::Follower),
                _ => ("Unknown", MemberRole::Leaderless),
            };
            let (node, alive) = (name(index), self.runs[index]);
            let details = vec![Detail { name: Detail::INSTANCE.into(), value: node.clone() }];
            Member { node, state: state.into(), role, alive, read_only: false, written: None, details }
        };
        let all = 0..self.runs.len();
        let view = |index: usize| {
            if self.runs[index] {
                Ok(View { digest: 1, own: Some(name(index)), seeds: 0, members: all.clone().map(member).collect() })
            } else {
                Err(ViewError { kind: ViewErrorKind::Refused, message: "connection refused".to_owned() })
            }
        };
        let nodes = all.clone().map(|index| NodeView { node: name(index), view: view(index) }).collect();
        ClusterViews { resource: cluster(), at: self.now(), expected: self.runs.len().try_into().ok(), nodes }
    }

    /// Restarts the agent with these open issues.
    pub(super) fn restore(&mut self, open: &[IssueEvent]) {
        (self.detectors, self.ledger) = (detectors(), Ledger::new(Random::seeded(2)));
        self.ledger.restore(open.iter().cloned());
        for issue in open {
            let detector = self.detectors.iter_mut().find(|detector| *detector.kind() == **issue.key.kind());
            detector.expect("a detector").observe(&issue.clone().into(), &mut Vec::new());
        }
    }
}
