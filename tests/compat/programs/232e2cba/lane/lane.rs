//! A program for commit 232e2cba that drives an `AlertLane` itself, with scripted time.

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use futures::executor::block_on;
use tidegate::base::Random;
use tidegate::detect::{Condition, Finding, IssueDetails, Ledger};
use tidegate::event::Severity::{self, Critical, Warning};
use tidegate::event::{Event, EventKind, IssueEvent, IssueKey};
use tidegate::sink::{Delivery, Outcome, Reason, sink_fn};
use tidegate::store::{Change, MemoryState, StateStore};
use tidegate_delivery::{
    AlertLane, DeadLetter, Gate, InhibitRule, Inhibitions, Integration, Mute, MuteMatcher, Next, Pipeline, Policy,
    Recipient, Records, RemovedIntegrations, RouteSettings, SavedEvents, SavedGroups, SavedLanes, Subscription,
    Unsaved, alert_key, save_issue,
};
use tidegate_testkit::sample;

const NOTHING: [&str; 0] = [];

struct Program {
    integration: Integration,
    state: Arc<MemoryState>,
    ledger: Ledger,
    lane: AlertLane,
    gate: Gate,
    now: DateTime<Utc>,
    saves: u64,
    outcome: Outcome,
    received: Vec<Delivery>,
}

impl Program {
    fn new(settings: RouteSettings) -> Self {
        Self::with_policy(settings, Policy::new())
    }

    fn with_policy(settings: RouteSettings, policy: Policy) -> Self {
        let subscription = Subscription::new([EventKind::Issue]).with_route_defaults(settings);
        let integration = Integration::new("ops", sink_fn("chat", |_| async { Ok(()) }), subscription);
        let integration = integration.with_policy(policy);
        let state = Arc::new(MemoryState::new());
        let mut ledger = Ledger::new(Random::seeded(1)).with_update_interval(Duration::ZERO);
        ledger.set_steady_issues(false);
        let now = sample::at();
        let lane = load(&state, &integration, now).alerts;
        let gate = Gate::new(integration.sink().profile(), integration.policy(), Random::seeded(1));
        let outcome = Outcome::Accepted(None);
        Self { integration, state, ledger, lane, gate, now, saves: 0, outcome, received: Vec::new() }
    }

    /// Loads the lane again. Returns the dead letters whose retry was requested.
    fn restart(&mut self) -> Vec<DeadLetter> {
        let saved = load(&self.state, &self.integration, self.now);
        self.lane = saved.alerts;
        saved.letters
    }

    /// Returns the saved event for a finding, without offering it.
    fn find(&mut self, key: &IssueKey, condition: Condition) -> IssueEvent {
        let issue = self.ledger.apply(Finding::new(key.clone(), condition, self.now)).expect("a change");
        self.save(vec![save_issue(&issue)]);
        issue
    }

    fn raise(&mut self, key: &IssueKey, severity: Severity, summary: &str) -> IssueEvent {
        let issue = self.find(key, met(severity, summary));
        self.lane.offer(&event(&issue), self.now);
        issue
    }

    fn clear(&mut self, key: &IssueKey) -> IssueEvent {
        let issue = self.find(key, Condition::cleared("Ended."));
        self.lane.offer(&event(&issue), self.now);
        issue
    }

    fn save(&mut self, mut changes: Vec<Change>) {
        self.saves += 1;
        self.lane.take_changes(self.saves, &mut changes);
        block_on(self.state.save(&changes)).expect("saved");
    }

    /// Runs the lane until `second`, waking only when it requests that. Returns a line for each delivery.
    fn run_until(&mut self, second: i64) -> Vec<String> {
        let end = sample::at() + TimeDelta::seconds(second);
        let mut lines = Vec::new();
        for _ in 0..100 {
            self.save(Vec::new());
            match self.lane.next(&mut self.gate, self.saves, Unsaved::Wait, self.now) {
                Next::Deliver(ticket, batch) => {
                    lines.extend(batch.iter().map(|delivery| self.receive(delivery)));
                    let outcomes = vec![self.outcome.clone(); batch.len()];
                    let changes = self.lane.settle(ticket, Ok(outcomes), &mut self.gate, self.now);
                    self.save(changes);
                }
                Next::Wait(_) if self.lane.take_save_request() => {}
                Next::Wait(Some(at)) if at <= end => self.now = at.max(self.now),
                Next::Wait(_) => {
                    self.now = end;
                    return lines;
                }
            }
        }
        panic!("the lane does not become idle: {lines:#?}");
    }

    /// Returns the second, the kind, the sequence, the state and the notice, such as `60: A #1 open Reminder`.
    fn receive(&mut self, delivery: &Delivery) -> String {
        let Event::Issue(issue) = &*delivery.event else { panic!("not an issue: {delivery:?}") };
        self.received.push(delivery.clone());
        let second = (self.now - sample::at()).num_seconds();
        let notice = issue.notice().map(|notice| format!(" {notice:?}")).unwrap_or_default();
        format!("{second}: {} #{} {}{notice}", issue.key.kind(), issue.sequence, issue.state.as_str())
    }
}

fn load(state: &MemoryState, integration: &Integration, now: DateTime<Utc>) -> SavedLanes {
    let events = block_on(SavedEvents::load(state)).expect("readable").events;
    let mut removed = RemovedIntegrations::default();
    let mut changes = Vec::new();
    let saved = block_on(SavedLanes::load(state, integration, &events, &mut removed, false, now, &mut changes));
    block_on(state.save(&changes)).expect("saved");
    saved.expect("readable")
}

fn alert(name: &str) -> IssueKey {
    alert_key(name.into(), [("alertname", name), ("team", "db")].into_iter().collect())
}

fn met(severity: Severity, summary: &str) -> Condition {
    Condition::Met(IssueDetails::new(severity, summary))
}

fn event(issue: &IssueEvent) -> Arc<Event> {
    Arc::new(issue.clone().into())
}

fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

#[test]
fn an_update_waits_for_its_interval_unless_the_severity_rises() {
    let mut program = Program::with_policy(RouteSettings::new(), Policy::new().with_update_interval(seconds(60)));
    program.raise(&alert("A"), Warning, "first");
    assert_eq!(program.run_until(10), ["0: A #1 open"]);
    program.raise(&alert("A"), Warning, "second");
    program.raise(&alert("A"), Warning, "third");
    assert_eq!(program.run_until(70), ["60: A #3 open"]);
    program.raise(&alert("A"), Critical, "third");
    assert_eq!(program.run_until(80), ["70: A #4 open"]);
    program.clear(&alert("A"));
    assert_eq!(program.run_until(999), ["80: A #5 closed"]);
}

#[test]
fn group_wait_delays_alerts_and_drops_a_brief_one() {
    let mut program = Program::new(RouteSettings::new().with_group_wait(seconds(30)));
    program.raise(&alert("A"), Warning, "lasts");
    program.raise(&alert("B"), Warning, "brief");
    program.raise(&sample::key("core-load"), Warning, "an own issue");
    assert_eq!(program.run_until(10), ["0: core-load #1 open"]);
    program.clear(&alert("B"));
    assert_eq!(program.run_until(999), ["30: A #1 open"]);
}

#[test]
fn reminders_continue_after_a_restart() {
    let mut program = Program::new(RouteSettings::new().with_repeat_interval(seconds(100)));
    program.raise(&alert("A"), Warning, "first");
    assert_eq!(program.run_until(150), ["0: A #1 open", "100: A #1 open Reminder"]);
    program.restart();
    assert_eq!(program.run_until(250), ["200: A #1 open Reminder"]);
    program.raise(&alert("A"), Warning, "second");
    assert_eq!(program.run_until(310), ["250: A #2 open", "300: A #2 open Reminder"]);
    program.clear(&alert("A"));
    assert_eq!(program.run_until(999), ["310: A #3 closed"]);
}

#[test]
fn a_recovering_issue_has_no_reminders() {
    let mut program = Program::new(RouteSettings::new().with_repeat_interval(seconds(100)));
    program.ledger.set_steady_issues(true);
    let load = sample::key("core-load");
    program.find(&load, met(Warning, "first episode"));
    program.find(&load, Condition::cleared("Ended."));
    program.raise(&load, Warning, "unstable");
    assert_eq!(program.run_until(110), ["0: core-load #1 open", "100: core-load #1 open Reminder"]);
    program.clear(&load);
    assert_eq!(program.run_until(500), ["110: core-load #2 open"]);
    program.restart();
    assert_eq!(program.run_until(999), NOTHING);
}

#[test]
fn a_return_within_group_interval_continues_the_alert() {
    let mut program = Program::new(RouteSettings::new().with_group_interval(seconds(60)));
    let first = program.raise(&alert("A"), Warning, "first");
    assert_eq!(program.run_until(10), ["0: A #1 open"]);
    program.clear(&alert("A"));
    assert_eq!(program.run_until(20), NOTHING);
    let second = program.raise(&alert("A"), Warning, "first");
    assert_eq!(program.run_until(100), NOTHING);
    assert_eq!(program.lane.continuation(first.episode), Some(second.episode));
    program.restart();
    program.clear(&alert("A"));
    assert_eq!(program.run_until(200), ["160: A #4 closed"]);
    assert!(matches!(&*program.received[1].event, Event::Issue(closed) if closed.episode == first.episode));
    program.raise(&alert("A"), Warning, "first");
    assert_eq!(program.run_until(999), ["200: A #1 open"]);
}

#[test]
fn without_send_resolved_no_close_is_sent() {
    let mut program = Program::new(RouteSettings::new().with_send_resolved(false));
    program.raise(&alert("A"), Warning, "first");
    assert_eq!(program.run_until(10), ["0: A #1 open"]);
    let closed = program.clear(&alert("A"));
    assert_eq!(program.run_until(20), NOTHING);
    assert!(!program.lane.has_issue(&closed.key, closed.episode));
    program.raise(&alert("A"), Warning, "first");
    assert_eq!(program.run_until(999), ["20: A #1 open"]);
}

#[test]
fn a_mute_holds_everything_but_closes_until_it_ends() {
    let mut program = Program::new(RouteSettings::new().with_repeat_interval(seconds(100)));
    program.raise(&alert("Reminds"), Warning, "first");
    program.raise(&alert("Closes"), Warning, "first");
    assert_eq!(program.run_until(10), ["0: Reminds #1 open", "0: Closes #1 open"]);
    program.lane.set_mutes(vec![MuteMatcher::new().with_integration("ops")], program.now);
    assert!(program.lane.mutes_issue(&alert("New")));
    program.raise(&alert("New"), Warning, "first");
    program.raise(&alert("Brief"), Warning, "first");
    program.clear(&alert("Brief"));
    program.clear(&alert("Closes"));
    assert_eq!(program.run_until(150), ["10: Closes #2 closed"]);
    program.lane.set_mutes(Vec::new(), program.now);
    assert!(!program.lane.mutes_issue(&alert("New")));
    let mut released = program.run_until(200);
    released.sort();
    assert_eq!(released, ["150: New #1 open", "150: Reminds #1 open Reminder"]);
}

#[test]
fn an_inhibited_alert_is_sent_when_its_source_closes() {
    let mut program = Program::new(RouteSettings::new());
    let [source, target] = ["alertname=Down", "alertname=Slow"].map(|text| text.parse().expect("matchers"));
    let mut inhibitions = Inhibitions::new(vec![InhibitRule::new(source, target)]);
    inhibitions.observe(&program.raise(&alert("Down"), Critical, "first"));
    program.lane.set_inhibitions(inhibitions.clone(), program.now);
    program.raise(&alert("Slow"), Warning, "first");
    assert!(program.lane.mutes_issue(&alert("Slow")));
    assert_eq!(program.run_until(10), ["0: Down #1 open"]);
    inhibitions.observe(&program.clear(&alert("Down")));
    assert_eq!(program.run_until(20), ["10: Down #2 closed"]);
    program.lane.set_inhibitions(inhibitions, program.now);
    assert_eq!(program.run_until(999), ["20: Slow #1 open"]);
}

#[test]
fn clean_up_releases_a_duplicate_after_the_other_alert_has_closed() {
    let mut program = Program::new(RouteSettings::new());
    program.raise(&sample::key("disk-full-soon"), Warning, "first");
    program.raise(&sample::key("disk-usage"), Warning, "first");
    program.lane.clean_up(program.now);
    assert_eq!(program.run_until(10), ["0: disk-full-soon #1 open"]);
    program.clear(&sample::key("disk-full-soon"));
    assert_eq!(program.run_until(10), ["10: disk-full-soon #2 closed"]);
    program.lane.clean_up(program.now);
    assert_eq!(program.run_until(999), ["10: disk-usage #1 open"]);
}

#[test]
fn the_storm_limit_moves_the_least_severe_issue_into_the_digest() {
    let mut program = Program::with_policy(RouteSettings::new(), Policy::new().with_new_issues_per_minute(1));
    let minor = program.raise(&sample::key("core-load"), Warning, "first");
    program.raise(&sample::key("memory-usage"), Critical, "first");
    assert_eq!(program.run_until(100), ["0: memory-usage #1 open"]);
    program.restart();
    assert_eq!(Vec::from_iter(program.lane.digest()), [&minor.episode]);
    program.raise(&minor.key, Warning, "second");
    program.clear(&minor.key);
    program.raise(&sample::key("gc-pause"), Warning, "first");
    assert_eq!(program.run_until(999), ["100: gc-pause #1 open"]);
    assert!(program.lane.digest().is_empty());
}

#[test]
fn the_program_forms_a_group_itself() {
    let mut program = Program::new(RouteSettings::new().with_group_by(["team"]));
    let [first, second] = ["A", "B"].map(|name| event(&program.find(&alert(name), met(Warning, "first"))));
    let group = program.lane.group_of(&first).expect("a group");
    assert_eq!(program.lane.group_of(&second).as_ref(), Some(&group));
    program.lane.set_mutes(vec![MuteMatcher::new().with_kind("B")], program.now);
    assert_eq!(program.lane.group_of(&second), None);

    program.raise(&group, Warning, "1 alert");
    assert!(program.lane.is_unsent(&group));
    program.lane.withdraw(&group, program.now);
    program.clear(&group);
    assert_eq!(program.run_until(10), NOTHING);

    program.raise(&group, Warning, "1 alert");
    assert_eq!(program.run_until(20), ["10: alert-group #1 open"]);
    assert!(!program.lane.is_unsent(&group));
    program.raise(&group, Warning, "2 alerts");
    assert_eq!(program.run_until(30), ["20: alert-group #2 open"]);
    program.clear(&group);
    assert_eq!(program.run_until(999), ["30: alert-group #3 closed"]);
}

#[test]
fn reconcile_adds_only_the_missing_issues() {
    let mut program = Program::new(RouteSettings::new());
    program.raise(&alert("A"), Warning, "first");
    assert_eq!(program.run_until(10), ["0: A #1 open"]);
    program.find(&alert("B"), met(Warning, "first"));
    program.lane.reconcile(program.ledger.open(), false, program.now);
    assert_eq!(program.run_until(20), ["10: B #1 open"]);
    program.find(&alert("C"), met(Warning, "first"));
    program.lane.reconcile(program.ledger.open(), true, program.now);
    assert_eq!(program.run_until(999), ["20: C #1 open"]);
    assert!(!program.received[1].maybe_applied && program.received[2].maybe_applied);
}

#[test]
fn offer_again_repeats_only_the_latest_event() {
    let mut program = Program::with_policy(RouteSettings::new(), Policy::new().with_update_interval(seconds(60)));
    let first = program.raise(&alert("A"), Warning, "first");
    let second = program.raise(&alert("A"), Warning, "second");
    assert_eq!(program.run_until(10), ["0: A #2 open"]);
    program.lane.offer_again(&event(&first), 7, program.now);
    assert_eq!(program.run_until(20), NOTHING);
    program.lane.offer_again(&event(&second), 7, program.now);
    assert_eq!(program.run_until(999), ["20: A #2 open"]);
    assert_ne!(program.received[0].id, program.received[1].id);
}

#[test]
fn a_dead_letter_is_delivered_again() {
    let mut program = Program::new(RouteSettings::new());
    program.outcome = Outcome::Rejected(Reason::new("too long"));
    program.raise(&alert("A"), Warning, "first");
    assert_eq!(program.run_until(10), ["0: A #1 open"]);
    let records = Records::new(Arc::clone(&program.state));
    let letters = || block_on(records.dead_letters(None)).expect("readable").letters;
    block_on(records.redeliver(&letters(), &mut Random::seeded(1))).expect("saved");

    program.outcome = Outcome::Accepted(None);
    for letter in program.restart() {
        assert!(program.lane.offer_letter(letter, false, program.now).is_none());
    }
    assert_eq!(program.run_until(999), ["10: A #1 open"]);
    assert_ne!(program.received[0].id, program.received[1].id);
    assert!(letters().is_empty());
}

#[test]
fn a_pipeline_groups_alerts_and_holds_a_muted_issue() {
    let settings = RouteSettings::new().with_group_by(["team"]).with_group_wait(seconds(30));
    let mut program = Program::new(settings.with_repeat_interval(seconds(100)));
    let mut pipeline = Pipeline::new(Vec::new(), &program.ledger, Random::seeded(2));
    let mut state = SavedGroups::default().claim(&program.integration, &program.lane, false, &program.ledger);
    let mut run_until = |program: &mut Program, pipeline: &mut Pipeline, end: i64| {
        let mut lines = Vec::new();
        for second in (program.now - sample::at()).num_seconds()..end {
            let recipient = Recipient::new(&program.integration, &mut program.lane, &mut state);
            let mut effects = pipeline.run(&mut [recipient], &program.ledger, program.saves, program.now);
            effects.changes.extend(effects.events.iter().map(save_issue));
            program.save(effects.changes);
            lines.extend(program.run_until(second + 1));
        }
        lines
    };

    let mute = Mute::new("1", MuteMatcher::new().with_kind("core-load"), program.now, program.now + seconds(40));
    pipeline.set_mutes(vec![mute], &program.ledger);
    for key in [alert("A"), alert("B"), sample::key("core-load")] {
        pipeline.observe(program.find(&key, met(Warning, "first")));
    }
    assert_eq!(run_until(&mut program, &mut pipeline, 40), ["30: alert-group #1 open"]);
    pipeline.set_mutes(Vec::new(), &program.ledger);
    let expected = ["40: core-load #1 open", "130: alert-group #1 open Reminder", "140: core-load #1 open Reminder"];
    assert_eq!(run_until(&mut program, &mut pipeline, 150), expected);
    for key in [alert("A"), alert("B")] {
        pipeline.observe(program.find(&key, Condition::cleared("Ended.")));
    }
    assert_eq!(run_until(&mut program, &mut pipeline, 160), ["150: alert-group #2 closed"]);
}
