//! The alerts about crashes and truncations in a scripted cluster of three nodes.

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Random;
use tidegate_detect::{ClusterConsensus, ClusterRounds, Detector, Ledger, LogTruncation, NodeFatal, StorageErrors};
use tidegate_event::{
    ClusterViews, Detail, Fields, IssueEvent, LogLevel, LogRecord, Member, MemberRole, NodeView, Resource, Signal,
    View, ViewError, ViewErrorKind,
};

use crate::agreeing::contradictions;

const NAMES: [&str; 3] = ["a:2113", "b:2113", "c:2113"];
const OFFLINE: &str = "OFFLINE TRUNCATION IS NEEDED (SubscribedAt 1 <= LastCommitPosition 2). SHUTTING DOWN NODE.";
const ONLINE: &str = "ONLINE TRUNCATION IS NEEDED. NOT IMPLEMENTED.";
const FULL_DISK: &str = "Failed to create a chunk because the disk was full.";
const VERIFICATION: &str = "Verification of chunk #0-0 failed, terminating server...";
const SHUTTING_DOWN: &str = "========== [a:2113] IS SHUTTING DOWN...";

struct Site {
    detectors: Vec<Box<dyn Detector>>,
    ledger: Ledger,
    /// The process of each running node.
    processes: [Option<u32>; 3],
    starts: u32,
    second: i64,
    events: Vec<IssueEvent>,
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
    fn new() -> Self {
        let ledger = Ledger::new(Random::seeded(1));
        let mut site =
            Self { detectors: detectors(), ledger, processes: [Some(0); 3], starts: 0, second: 0, events: Vec::new() };
        site.run(10);
        site
    }

    fn now(&self) -> DateTime<Utc> {
        DateTime::UNIX_EPOCH + TimeDelta::days(20_000) + TimeDelta::seconds(self.second)
    }

    fn start(&mut self, node: usize) {
        self.starts += 1;
        self.processes[node].get_or_insert(self.starts);
    }

    fn log(&mut self, node: usize, level: LogLevel, message: &str) {
        let resource = Resource::new().with_cluster("orders").with_node(NAMES[node]);
        let record = LogRecord::new(resource, message, self.now()).with_level(level);
        self.observe(&record.with_fields(Fields::from_iter([("SourceContext", "KurrentDB.Core")])).into());
    }

    /// Lets a node log a line and stop.
    fn end(&mut self, node: usize, message: &str) {
        self.log(node, if message.contains("TRUNCATION") { LogLevel::Information } else { LogLevel::Fatal }, message);
        self.processes[node] = None;
    }

    fn observe(&mut self, signal: &Signal) {
        if let Some(round) = ClusterRounds::default().observe(signal) {
            self.events.extend(self.ledger.observe_round(&round));
        }
        let mut findings = Vec::new();
        self.detectors.iter_mut().for_each(|detector| detector.observe(signal, &mut findings));
        self.events.extend(findings.into_iter().filter_map(|finding| self.ledger.apply(finding)));
    }

    /// Lets time pass, with a gossip round every 5 s.
    fn run(&mut self, seconds: i64) {
        for _ in 0..seconds {
            self.second += 1;
            if self.second % 5 == 0 {
                self.observe(&Signal::Views(self.views()));
            }
            self.events.extend(self.ledger.tick(self.now()));
        }
    }

    fn views(&self) -> ClusterViews {
        let has_majority = self.processes.iter().flatten().count() > 1;
        let leader = self.processes.iter().rposition(Option::is_some);
        let member = |node: usize| {
            let (state, role) = match () {
                () if !has_majority => ("Unknown", MemberRole::Leaderless),
                () if leader == Some(node) => ("Leader", MemberRole::Leader),
                () => ("Follower", MemberRole::Follower),
            };
            let process = self.processes[node];
            let details = process.map(|id| Detail { name: Detail::INSTANCE.into(), value: id.to_string().into() });
            let (node, alive, details) = (NAMES[node].into(), process.is_some(), details.into_iter().collect());
            Member { node, state: state.into(), role, alive, read_only: false, written: None, details }
        };
        let view = |node: usize| match self.processes[node] {
            Some(_) => {
                Ok(View { digest: 1, own: Some(NAMES[node].into()), seeds: 0, members: (0..3).map(member).collect() })
            }
            None => Err(ViewError { kind: ViewErrorKind::Refused, message: "connection refused".to_owned() }),
        };
        let nodes = (0..3).map(|node| NodeView { node: NAMES[node].into(), view: view(node) }).collect();
        ClusterViews { resource: Resource::new().with_cluster("orders"), at: self.now(), expected: Some(3), nodes }
    }

    fn restart_agent(&mut self) {
        let open: Vec<IssueEvent> = self.ledger.open().cloned().collect();
        (self.detectors, self.ledger) = (detectors(), Ledger::new(Random::seeded(2)));
        self.ledger.restore(open.clone());
        for detector in &mut self.detectors {
            for issue in open.iter().filter(|issue| **issue.key.kind() == *detector.kind()).collect::<Vec<_>>() {
                detector.observe(&issue.clone().into(), &mut Vec::new());
            }
        }
    }

    /// Returns the last event of a kind.
    fn alert(&self, kind: &str) -> &IssueEvent {
        self.events.iter().rfind(|event| **event.key.kind() == *kind).expect(kind)
    }

    fn is_back(&self, kind: &str) -> bool {
        self.alert(kind).summary.contains("; the node is back")
    }
}

#[test]
fn alerts_agree_after_random_faults() {
    let mut borrowed = 0;
    for seed in 0..200 {
        let (mut site, mut random) = (Site::new(), Random::seeded(seed));
        for _ in 0..25 {
            let node = usize::try_from(random.below(3)).expect("small");
            match random.below(8) {
                0 => site.end(node, OFFLINE),
                1 => site.end(node, FULL_DISK),
                2 => site.processes[node] = None,
                3 => site.restart_agent(),
                _ => site.start(node),
            }
            site.run(i64::try_from(random.below(50)).expect("small") + 5);
        }
        assert_eq!(contradictions(&site.events), [].into(), "seed {seed}");
        borrowed += site.events.iter().filter(|event| event.cause.contains("2113 of cluster orders: ")).count();
    }
    assert!(borrowed > 200, "{borrowed}");
}

#[test]
fn an_outage_gives_the_order_of_the_starts() {
    let mut site = Site::new();
    site.processes[0] = None;
    site.run(20);
    assert!(site.alert("cluster-consensus").remedy.contains("Start it if it has stopped"));
    site.processes[1] = None;
    site.run(20);
    for kind in ["cluster-consensus", "cluster-unavailable"] {
        let remedy = &site.alert(kind).remedy;
        assert!(
            remedy.starts_with("1. Check the server on a and b, and the network: `sudo systemctl status"),
            "{remedy}"
        );
        assert!(remedy.contains("Keep it stopped until there is a leader.\n3. Start all stopped nodes"), "{remedy}");
    }
}

#[test]
fn a_late_truncation_reaches_the_pager_of_the_node_at_once() {
    let mut site = Site::new();
    site.processes[0] = None;
    site.run(21);
    site.end(0, OFFLINE);
    site.run(1);
    let down = site.alert("cluster-consensus");
    assert!(down.remedy.starts_with("1. Disable the automatic restart of a:2113.\n2. Copy"), "{}", down.remedy);
    assert_eq!(down.for_pager().remedy, down.remedy);
}

#[test]
fn a_node_is_back_after_30_s_as_a_member() {
    for (line, kind, left) in [
        (FULL_DISK, "node-fatal", "Check that the node's volume now has enough room"),
        (OFFLINE, "log-truncation", "If the node has deleted its events, they may have been acknowledged"),
        (ONLINE, "log-truncation", "If you have disabled the automatic restart"),
    ] {
        let mut site = Site::new();
        site.end(0, line);
        for _ in 0..5 {
            site.run(10);
            site.start(0);
            site.run(10);
            site.processes[0] = None;
        }
        site.start(0);
        site.run(30);
        assert!(!site.is_back(kind), "{line}");
        site.run(5);
        let back = site.alert(kind);
        assert!(site.is_back(kind) && back.remedy.starts_with(left) && !back.waits_to_close(), "{back:?}");
        assert!(back.for_pager().is_unchanged_since(back.sequence - 1), "a pager needs no edit");
        assert!(!back.for_pager().remedy.starts_with(left));

        site.restart_agent();
        site.processes[0] = None;
        site.run(20);
        let again = site.alert(kind);
        assert!(again.summary.contains("stopped again") && again.remedy.contains(left), "{again:?}");
        assert_eq!(again.remedy.contains("start the node"), kind == "node-fatal");
        let down = site.alert("cluster-consensus");
        assert!(down.remedy.contains("Start it if") && !down.cause.contains("logged"), "{down:?}");

        site.end(0, line);
        site.run(1);
        assert!(!site.alert(kind).remedy.starts_with(left) && site.alert("cluster-consensus").cause.contains("logged"));
    }
}

#[test]
fn a_crash_loop_has_one_comeback_until_a_process_runs_twice_as_long() {
    let mut site = Site::new();
    for _ in 0..23 {
        site.end(0, "Host terminated unexpectedly");
        site.run(10);
        site.start(0);
        site.run(50);
    }
    let crashes = || site.events.iter().filter(|event| **event.key.kind() == *NodeFatal::KIND);
    assert_eq!(crashes().filter(|event| event.summary.contains("is back")).count(), 1);
    // The first event, the leader, the comeback and its end, and a later line every five minutes.
    assert_eq!(crashes().count(), 4 + 4);
    site.run(35);
    assert!(!site.is_back("node-fatal"));
    site.run(15);
    assert!(site.is_back("node-fatal"));
}

#[test]
fn a_node_is_back_again_30_s_after_one_restart() {
    let mut site = Site::new();
    site.end(0, FULL_DISK);
    for run in [240, 40] {
        site.run(10);
        site.start(0);
        site.run(run);
        assert!(site.is_back("node-fatal"), "{run}");
        site.processes[0] = None;
    }
}

#[test]
fn a_process_that_survives_its_fatal_error_is_not_back() {
    let mut site = Site::new();
    site.log(0, LogLevel::Fatal, "Something has failed");
    site.run(120);
    assert!(!site.is_back("node-fatal"));
}

#[test]
fn a_restart_repairs_no_chunk() {
    let mut site = Site::new();
    site.log(0, LogLevel::Error, "ReadIndex is corrupted");
    site.end(0, VERIFICATION);
    site.run(20);
    site.log(0, LogLevel::Error, "Exiting with exit code: 1.");
    site.run(20);
    site.end(0, "Host terminated unexpectedly");
    site.run(40);
    site.restart_agent();
    site.run(10);
    site.start(0);
    site.run(120);
    assert!(!site.is_back("node-fatal") && !site.is_back("storage-errors"));
    assert!(
        site.alert("node-fatal").remedy.contains("a:2113`\nIf the check approves:\n3. Stop a:2113, and move its data")
    );
}

#[test]
fn a_lack_of_memory_is_no_damage() {
    let mut site = Site::new();
    site.end(0, &format!("{VERIFICATION} System.OutOfMemoryException"));
    site.run(10);
    assert!(site.alert("node-fatal").remedy.contains("). Give the node more memory"));
    site.start(0);
    site.run(40);
    assert!(site.is_back("node-fatal"));
    assert!(site.alert("node-fatal").remedy.contains("again. Give the node more memory"));
}

#[test]
fn more_memory_repairs_no_damage() {
    let mut site = Site::new();
    site.end(0, VERIFICATION);
    site.run(10);
    site.start(0);
    site.run(40);
    site.end(0, "Error in StorageChaser. System.OutOfMemoryException");
    site.run(10);
    assert!(site.alert("node-fatal").remedy.contains("aside"));
}

#[test]
fn a_fatal_line_during_the_shutdown_keeps_the_cause() {
    for (next_start, expected) in [("", "The disk was full"), ("DB VERSION: 26.1.0", "The node logged a fatal error")] {
        let mut site = Site::new();
        site.end(0, FULL_DISK);
        site.log(0, LogLevel::Information, SHUTTING_DOWN);
        site.log(0, LogLevel::Information, next_start);
        site.run(15);
        site.end(0, "Error in StorageChaser");
        site.run(300);
        assert!(site.alert("node-fatal").cause.starts_with(expected), "{:?}", site.alert("node-fatal"));
    }
}

#[test]
fn a_survivor_that_has_flapped_is_not_blamed() {
    let mut site = Site::new();
    for _ in 0..2 {
        site.processes[2] = None;
        site.run(20);
        site.start(2);
        site.run(20);
    }
    site.processes[..2].fill(None);
    site.run(60);
    assert!(site.alert("cluster-consensus").is_recovered() && !site.alert("cluster-unavailable").is_closed());
}

#[test]
fn a_cut_fatal_line_opens_an_alert() {
    let line =
        r#"{"@t":"2027-01-04T03:00:00Z","@mt":"A \"writer\" ends","@l":"Fatal","@x":"No space left on device \u00e4"}"#;
    for end in line.find(r#","@x"#).expect("a field")..line.len() {
        let mut site = Site::new();
        let resource = Resource::new().with_cluster("orders").with_node(NAMES[0]);
        site.observe(&LogRecord::new(resource, &line[..end], site.now()).into());
        let cause = &site.alert("node-fatal").cause;
        assert!(cause.contains("A \"writer\" ends"), "{cause}");
        assert_eq!(cause.starts_with("The disk was full"), line[..end].contains("device"), "{cause}");
    }
}

#[test]
fn an_outage_keeps_the_copy_until_the_node_is_back() {
    let mut site = Site::new();
    site.end(0, OFFLINE);
    site.processes[1..].fill(None);
    site.run(20);
    site.start(0);
    site.run(10);
    assert!(
        site.alert("cluster-unavailable").remedy.contains("In any case:\n3. Disable the automatic restart of a:2113")
    );
}

#[test]
fn the_repair_of_a_crash_comes_between_the_copy_and_the_start() {
    let mut site = Site::new();
    site.end(0, OFFLINE);
    site.end(0, FULL_DISK);
    site.run(20);
    for kind in ["node-fatal", "cluster-consensus"] {
        assert!(
            site.alert(kind).remedy.contains("any earlier copy.\n3. For a:2113: Free space"),
            "{:?}",
            site.alert(kind)
        );
    }
}

#[test]
fn a_second_truncation_keeps_the_cause_that_fits_its_title() {
    let mut site = Site::new();
    site.end(0, "ATTEMPT TO TRUNCATE EPOCH WITH COMMITTED RECORDS. TRUNCATION");
    site.run(20);
    site.end(0, OFFLINE);
    site.run(400);
    let alert = site.alert("log-truncation");
    assert!(alert.summary.contains("committed") && alert.cause.contains("committed"), "{alert:?}");
}
