use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_base::Random;
use tidegate_event::internal::{Kind, Machine, Need, Shortage, Supply};
use tidegate_event::{
    ClusterViews, IssueEvent, LogLevel, NodeView, Resource, Sample, Severity, Signal, View, ViewError, ViewErrorKind,
};

use super::CoverageTracker;
use crate::not_measured::NotMeasured;
use crate::test_util::leader;
use crate::{Detector, Ledger, Threshold};

mod missing;

const MEMORY: Need = Need::Machine(Machine::Memory);
const LOG: Need = Need::Log(LogLevel::Error);

/// The tracker with the detector and the ledger, as in the router.
struct Run {
    tracker: CoverageTracker,
    detector: NotMeasured,
    ledger: Ledger,
    now: DateTime<Utc>,
    source: &'static str,
}

impl Run {
    fn new() -> Self {
        Self::without("")
    }

    fn without(disabled: &str) -> Self {
        Self {
            tracker: CoverageTracker::new(Kind::ALL.iter().map(|kind| kind.name).filter(|name| *name != disabled)),
            detector: NotMeasured::new(Threshold::not_measured().build().unwrap()),
            ledger: Ledger::new(Random::seeded(1)),
            now: DateTime::UNIX_EPOCH,
            source: "first",
        }
    }

    /// Repeats the signals every 10 s. Returns the open issue.
    fn play(&mut self, seconds: u32, signals: &[Signal]) -> Option<IssueEvent> {
        for second in 0..seconds {
            self.now += TimeDelta::seconds(1);
            if second % 10 == 0 {
                self.tracker.observe(&self.source.into(), signals);
            }
            let mut findings = Vec::new();
            self.detector.tick(self.now, &mut findings);
            for sample in self.tracker.tick(self.now, |_| false).0 {
                self.detector.observe(&sample.into(), &mut findings);
            }
            for finding in findings {
                self.ledger.apply(finding);
            }
        }
        assert!(self.ledger.open().count() <= 1);
        self.ledger.open().next().cloned()
    }

    /// Restarts with only the current source.
    fn restart(&mut self, disabled: &str) {
        let mut next =
            Self { ledger: self.ledger.clone(), now: self.now, source: self.source, ..Self::without(disabled) };
        for issue in self.ledger.open() {
            next.detector.observe(&issue.clone().into(), &mut Vec::new());
        }
        next.detector.restore_progress(&self.detector.save_progress().unwrap_or_default(), Duration::ZERO);
        next.tracker.restore_progress(&self.tracker.save_progress().unwrap_or_default(), &[self.source.into()].into());
        *self = next;
    }

    /// Returns the result of a kind with its nodes.
    fn result(&self, kind: &str) -> String {
        let coverage = self.tracker.list().remove(0);
        let line = coverage.lines.iter().find(|line| line.kinds.contains(&kind.into())).unwrap();
        format!("{} {}", line.label(), line.nodes.join(" ")).trim().to_owned()
    }
}

fn node(name: &str) -> Resource {
    Resource::new().with_cluster("orders").with_node(name)
}

fn has(name: &str, need: Need) -> Signal {
    Supply::Available.report(need, &node(name), DateTime::UNIX_EPOCH).unwrap()
}

fn lacks(name: &str, need: Need, shortage: Shortage) -> Signal {
    shortage.because("no total", "set physical_memory").report(need, &node(name), DateTime::UNIX_EPOCH).unwrap()
}

fn gossip(nodes: &[(&str, bool)]) -> Signal {
    let view = |&(name, is_up): &(&str, bool)| {
        let view = is_up.then(|| View { digest: 0, own: None, seeds: 0, members: Vec::new() });
        NodeView {
            node: name.into(),
            view: view.ok_or(ViewError { kind: ViewErrorKind::Refused, message: String::new() }),
        }
    };
    let resource = Resource::new().with_cluster("orders");
    Signal::Views(ClusterViews {
        resource,
        at: DateTime::UNIX_EPOCH,
        expected: None,
        nodes: nodes.iter().map(view).collect(),
    })
}

fn sample(name: &str, resource: Resource) -> Signal {
    Sample::new(name, resource, 1.0, "1", DateTime::UNIX_EPOCH).unwrap().into()
}

/// Returns a run with an open issue for a lost need of node `a`.
fn with_loss(need: Need) -> Run {
    let mut run = Run::new();
    run.play(10, &[gossip(&[("a", true)]), has("a", need)]);
    assert!(run.play(310, &[lacks("a", need, Shortage::Missing)]).is_some());
    run
}

#[test]
fn loss_opens_one_warning_after_five_minutes_and_closes_with_the_data() {
    let mut run = Run::new();
    let healthy = ["a", "b", "c"].map(|name| has(name, MEMORY));
    let lost = ["a", "b"].map(|name| lacks(name, MEMORY, Shortage::Missing));
    run.play(10, &healthy);
    assert_eq!(run.play(300, &lost), None);
    let issue = run.play(1, &lost).unwrap();
    assert_eq!((issue.severity, issue.key.id()), (Severity::Warning, "not-measured_c.orders".to_owned()));
    assert_eq!(issue.summary, "tidegate no longer watches memory-usage on cluster orders");
    assert_eq!(issue.cause, "Not watched: memory-usage on a, b. No total.");
    assert!(issue.remedy.starts_with("Set physical_memory. "));
    assert_eq!(run.play(1, &healthy), None);
    assert_eq!(run.result("memory-usage"), "watched");
}

#[test]
fn only_missing_data_that_was_watched_opens_an_issue() {
    for shortage in [Shortage::Partial, Shortage::Interrupted, Shortage::Off] {
        let mut run = Run::new();
        run.play(10, &[has("a", MEMORY), has("c", MEMORY)]);
        assert_eq!(run.play(600, &[lacks("a", MEMORY, shortage), lacks("b", MEMORY, Shortage::Missing)]), None);
        assert_eq!(run.result("memory-usage"), "not watched a b");
    }
}

#[test]
fn loss_is_found_and_stays_open_across_restarts() {
    let mut run = Run::new();
    let lost = [lacks("a", MEMORY, Shortage::Missing)];
    run.play(10, &[has("a", MEMORY)]);
    run.restart("");
    run.play(200, &lost);
    run.restart("");
    let episode = run.play(130, &lost).unwrap().episode;
    run.restart("");
    assert_eq!(run.play(600, &[gossip(&[("a", false), ("b", true)]), has("b", MEMORY)]).unwrap().episode, episode);
    assert_eq!(run.play(1, &[has("a", MEMORY)]), None);
}

#[test]
fn loss_closes_when_the_file_turns_the_detector_or_the_source_off() {
    let mut run = with_loss(MEMORY);
    run.restart("memory-usage");
    assert_eq!(run.play(1, &[lacks("a", MEMORY, Shortage::Missing)]), None);
    assert_eq!(run.result("memory-usage"), "does not apply");
    assert_eq!(with_loss(MEMORY).play(1, &[lacks("a", MEMORY, Shortage::Off)]), None);

    let mut run = with_loss(LOG);
    run.restart("");
    assert!(run.play(600, &[gossip(&[("a", true)])]).is_some(), "the source may still report");
    run.source = "second";
    run.restart("");
    assert_eq!(run.play(20, &[gossip(&[("a", true)])]), None);
    assert_eq!(run.result("node-fatal"), "not watched");
}

#[test]
fn time_in_which_a_node_is_down_does_not_count() {
    let mut run = Run::new();
    let down = [gossip(&[("a", false)])];
    run.play(10, &[has("a", MEMORY)]);
    run.play(7_200, &down);
    assert_eq!(run.result("memory-usage"), "not watched");
    run.play(10, &[lacks("a", MEMORY, Shortage::Missing)]);
    run.play(600, &down);
    assert_eq!(run.play(30, &[lacks("a", MEMORY, Shortage::Missing)]), None);
}

#[test]
fn each_node_needs_a_log_that_its_source_keeps_reporting() {
    let nodes = gossip(&[("a:1", true), ("b:1", true), ("c:1", true)]);
    for (logs, result) in [(&["a:1", "b"][..], "not watched c:1"), (&["x", "y", "z"], "watched")] {
        let mut run = Run::new();
        run.play(100, &logs.iter().map(|name| has(name, LOG)).chain([nodes.clone()]).collect::<Vec<_>>());
        assert_eq!(run.result("node-fatal"), result);
        run.play(70, std::slice::from_ref(&nodes));
        assert!(run.result("node-fatal").starts_with("not watched"));
    }
}

#[test]
fn unreadable_volume_is_lost_and_an_unmounted_one_ends() {
    let mut run = Run::new();
    let [root, data] = ["/", "/data"].map(|path| sample("system.filesystem.used", node("a").with_part(path)));
    let gap = Signal::Gap { resource: node("a").with_part("/data"), why: "/data hangs".to_owned() };
    run.play(10, &[root.clone(), data]);
    assert!(run.play(310, &[root.clone(), gap]).unwrap().cause.contains("/data hangs"));
    run.restart("");
    let count = sample("system.filesystem.count", node("a"));
    run.play(1, &[root.clone(), sample("system.filesystem.listed", node("a").with_part("/data")), count.clone()]);
    assert!(run.play(300, std::slice::from_ref(&root)).is_some(), "it is still mounted");
    assert_eq!(run.play(10, &[root, count]), None);
    assert_eq!(run.result("disk-usage"), "watched");
}

#[test]
fn detector_at_its_limit_or_after_a_panic_does_not_watch() {
    let mut run = Run::new();
    let signals = ["a", "b"].map(|name| sample("system.memory.used", node(name)));
    let mut detector = Threshold::memory_usage().with_max_series(1).build().unwrap();
    detector.observe(&sample("system.memory.total", node("a")), &mut Vec::new());
    for signal in &signals {
        detector.observe(signal, &mut Vec::new());
    }
    run.play(1, &signals);
    run.tracker.set_blind_spots([(&"memory-usage".into(), &detector.blind_spot().unwrap(), "")].into_iter());
    run.play(1, &[]);
    assert_eq!(run.result("memory-usage"), "no longer watched");
    run.tracker.set_blind_spots(std::iter::empty());
    run.play(1, &[]);
    assert_eq!(run.result("memory-usage"), "watched");
    run.tracker.set_failed("memory-usage");
    run.play(1, &[]);
    assert_eq!(run.result("memory-usage"), "not watched");
}

#[test]
fn best_source_counts_until_it_fails_and_its_removal_is_no_loss() {
    let mut run = Run::new();
    let missing = [lacks("a", MEMORY, Shortage::Missing)];
    run.play(10, &[has("a", MEMORY)]);
    run.source = "second";
    run.play(10, &missing);
    assert_eq!(run.result("memory-usage"), "watched");
    run.tracker.set_unavailable(&"first".into());
    assert_eq!(run.play(600, &missing), None);
    assert_eq!(run.result("memory-usage"), "not watched");

    let mut run = with_loss(MEMORY);
    run.source = "second";
    run.restart("");
    assert_eq!(run.play(600, &missing), None);
}

#[test]
fn loss_is_found_after_an_empty_list() {
    let mut run = Run::new();
    run.play(10, &[has("a", MEMORY)]);
    run.play(10, &[lacks("a", MEMORY, Shortage::NotApplicable)]);
    assert!(run.play(310, &[lacks("a", MEMORY, Shortage::Missing)]).is_some());
}

fn of_cluster(kind: &str, supply: &Supply) -> Signal {
    let need = Kind::named(kind).unwrap().needs[0];
    supply.report(need, &Resource::new().with_cluster("orders"), DateTime::UNIX_EPOCH).unwrap()
}

#[test]
fn interrupted_fallback_is_no_loss_of_the_metric() {
    let mut run = Run::new();
    let old_server = of_cluster("projection-state-size", &Shortage::Missing.because("too old", ""));
    run.play(10, &[gossip(&[("a", true)]), old_server.clone(), has("a", Need::Log(LogLevel::Warning))]);
    assert_eq!(run.result("projection-state-size"), "watched");
    assert_eq!(run.play(600, &[old_server]), None);
    assert_eq!(run.result("projection-state-size"), "not watched");
}

#[test]
fn consumers_are_lost_when_the_leader_is_not_polled() {
    let mut run = Run::new();
    let Signal::Views(mut views) = gossip(&[("a", true)]) else { unreachable!() };
    let view = views.nodes[0].view.as_mut().unwrap();
    view.own = Some("a".into());
    view.members.push(leader("b"));
    run.play(10, &[of_cluster("subscription-parked", &Supply::Available), has("a", MEMORY)]);
    let cause = run.play(310, &[Signal::Views(views)]).unwrap().cause;
    assert_eq!(cause, "Not watched: subscription-parked. The source does not poll the leader, b.");
    assert_eq!(run.result("memory-usage"), "not watched b");

    run.play(60, &[gossip(&[("a", false)])]);
    assert_eq!(run.result("memory-usage"), "not watched b", "an outage does not improve the coverage");
    run.play(60, &[gossip(&[("a", true)]), has("a", MEMORY)]);
    assert_eq!(run.result("memory-usage"), "watched", "the member has left");
}

#[test]
fn cluster_with_only_a_log_is_not_watched_for_outages() {
    let mut run = Run::new();
    run.play(10, &[has("a", LOG)]);
    assert_eq!(run.result("cluster-unavailable"), "not watched");
}

#[test]
fn an_outage_only_reduces_the_coverage() {
    let mut run = Run::new();
    let Signal::Views(mut views) = gossip(&[("a", true), ("b", true)]) else { unreachable!() };
    views.nodes[0].view.as_mut().unwrap().members.push(leader("a"));
    let healthy = [Signal::Views(views), has("a", LOG)];
    let results = |run: &Run| ["node-fatal", "subscription-parked"].map(|kind| run.result(kind));
    run.play(10, &[of_cluster("subscription-parked", &Supply::Available)]);
    for outage in [[("a", false), ("b", false)], [("a", true), ("b", false)]] {
        run.play(10, &healthy);
        assert_eq!(results(&run), ["not watched b", "watched"]);
        assert_eq!(run.play(600, &[gossip(&outage), has("a", LOG)]), None, "the outage has an issue of its own");
        assert_eq!(results(&run), ["not watched b", "not watched"]);
    }
}

#[test]
fn log_that_ended_before_the_first_start_opens_an_issue() {
    let report = |supply: Supply| [supply.report(LOG, &node("a"), DateTime::UNIX_EPOCH).unwrap()];
    assert_eq!(Run::new().play(900, &report(Shortage::Missing.because("no file", ""))), None);
    let mut run = Run::new();
    let issue = run.play(900, &report(Supply::ended("it has moved", "set `path`"))).unwrap();
    assert!(issue.remedy.contains("`path`"), "{issue:?}");
    assert_eq!(run.play(900, &report(Shortage::Partial.because("it is quiet", ""))), None);
}

#[test]
fn machine_without_a_container_log_counts_only_if_the_cluster_has_too_few_logs() {
    let absent = |name| Supply::absent("no log", "check").report(LOG, &node(name), DateTime::UNIX_EPOCH).unwrap();
    let nodes = |is_second_up| gossip(&[("a:1", true), ("b:1", is_second_up)]);
    let mut run = Run::new();
    assert_eq!(run.play(400, &[nodes(true), has("m1", LOG), has("m2", LOG), absent("m3")]), None);
    assert_eq!(run.play(400, &[nodes(true), absent("m1"), has("m2", LOG), has("m3", LOG)]), None, "a pod has moved");
    assert_eq!(run.result("storage-errors"), "watched");
    assert_eq!(run.tracker.missing_data(), []);
    assert_eq!(run.play(400, &[nodes(false), absent("m1"), has("m2", LOG), absent("m3")]), None, "a pod has stopped");
    let too_few = [nodes(true), absent("m1"), has("m2", LOG), absent("m3")];
    assert!(run.play(400, &too_few).unwrap().cause.contains("No log"));
    let other_is_down = [nodes(false), absent("m1"), has("m2", LOG), absent("m3")];
    assert!(run.play(400, &other_is_down).is_some(), "the log was lost before the node stopped");
    run.restart("");
    assert!(run.play(400, &other_is_down).is_some(), "also after a restart");
    assert_eq!(run.play(30, &[nodes(true), has("m1", LOG), has("m2", LOG), absent("m3")]), None);
    run.play(40, &too_few);
    assert_eq!(run.play(400, &other_is_down), None, "the gossip shows the stop after the loss of the log");
    let unreadable = [nodes(true), has("m1", LOG), has("m2", LOG), lacks("m3", LOG, Shortage::Missing)];
    assert!(run.play(400, &unreadable).is_some());

    let mut without_nodes = Run::new();
    without_nodes.play(10, &[has("m1", LOG)]);
    assert!(without_nodes.play(400, &[absent("m1")]).is_some());
}
