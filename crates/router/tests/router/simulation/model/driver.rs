//! Runs a schedule on a real router.
//!
//! The clock stands still during a round, so all times are exact, and a failed request is retried in the next round.

use std::collections::BTreeMap;
use std::time::Duration;

use chrono::TimeDelta;
use tidegate_base::{Clock, Random};
use tidegate_detect::IssueDetails;
use tidegate_event::internal::set_within_limit;
use tidegate_event::{Acknowledgement, EpisodeId, Event, IssueEvent, IssueKey, IssueState, Labels, Notice, Severity};
use tidegate_router::{
    Alert, AlertSettings, Handle, ISSUE_DIGEST, InhibitRule, Integration, Mute, MuteMatcher, Policy, Route,
    RouteSettings, RouterBuilder, RouterError, RouterErrorKind, Selector, Subscription, is_group,
};
use tidegate_sink::{Keeps, Profile, SinkErrorKind};
use tokio::time::sleep;

use super::schedule::{self, Extra, GroupBy, Issue, LogHealth, LogService, QuietHours, Schedule, Service, Step, issue};
use super::trace::{OpenIssue, Request, Trace};
use super::{Action, Message};
use crate::alerts::matchers;
use crate::mock_sink::{Call, MockSink, Response};
use crate::simulation::clock::{Round, RoundClock};
use crate::simulation::search::in_simulated_time;
use crate::world::{self, Running, World, issues_and_notifications, resource, settle};

/// The time to save some receipts, one after another. A new episode waits for that of the last close.
pub(super) const SAVES: Duration = Duration::from_millis(350);

struct Driver<'a> {
    schedule: &'a Schedule,
    world: World,
    clock: RoundClock,
    /// One for each destination.
    sinks: Vec<MockSink>,
    log_sink: Option<MockSink>,
    renames: u32,
    starts: u64,
    is_reversed: bool,
    outages_until: Vec<Round>,
}

impl Driver<'_> {
    async fn start(&mut self) -> Running {
        self.starts += 1;
        let rule = InhibitRule::new(matchers("alertname=Down"), matchers("alertname=Slow")).with_equal(["instance"]);
        let builder = self
            .world
            .router_without_detector()
            .with_clock(self.clock.clone())
            .with_random(Random::seeded(self.starts))
            .with_steady_issues(false)
            .with_alert_settings(AlertSettings::new().with_resolve_timeout(Duration::from_hours(240)))
            .with_inhibit_rules([rule]);
        world::run(self.integrations().fold(builder, RouterBuilder::with_integration)).await
    }

    fn integrations(&self) -> impl Iterator<Item = Integration> {
        self.with_quiet_hours().map(|(integration, _)| integration)
    }

    /// Returns the integrations of the destinations and the log service, each with its quiet hours.
    fn with_quiet_hours(&self) -> impl Iterator<Item = (Integration, Option<QuietHours>)> {
        let destinations = self.sinks.iter().zip(&self.schedule.destinations).enumerate();
        let destinations = destinations.map(|(index, (sink, destination))| {
            (sink, destination.escalate_after, self.schedule.quiet_hours_of(index))
        });
        let logs = self.log_sink.iter().zip(self.schedule.log_service);
        let all = destinations.chain(logs.map(|(sink, service)| (sink, service.escalate_after, service.quiet_hours)));
        all.enumerate()
            .map(|(index, (sink, delay, quiet_hours))| (self.integration(index, sink, delay, quiet_hours), quiet_hours))
    }

    fn integration(&self, index: usize, sink: &MockSink, delay: Round, quiet_hours: Option<QuietHours>) -> Integration {
        let round = self.schedule.round;
        let selectors = match (self.schedule.routes.len(), self.is_reversed) {
            (1, false) => vec!["id!=none"],
            (1, true) => vec!["id!=other"],
            (_, false) => vec!["route=0", "route!=0"],
            (_, true) => vec!["route=0,id!=none", "route!=0"],
        };
        let escalate_after = round * delay;
        let route = |(text, route)| {
            // The model has no issue for an outage.
            let selector = Selector::new(matchers(&format!("{text},alertname!=sink-unavailable")));
            let settings = settings(route, round).with_own_issues(self.schedule.groups_own_issues);
            Route::new(selector).with_settings(settings.with_escalate_after(escalate_after))
        };
        let mut routes: Vec<Route> = selectors.into_iter().zip(&self.schedule.routes).map(route).collect();
        if self.is_reversed {
            routes.reverse();
        }
        let mut subscription = routes.into_iter().fold(issues_and_notifications(), Subscription::with_route);
        if quiet_hours == Some(QuietHours::MinSeverity) {
            subscription = subscription.with_min_severity(Severity::Error);
        }
        let mut policy = Policy::new().with_backoff(round / 2, round / 2);
        if !self.schedule.is_default_interval {
            policy = policy.with_update_interval(round * self.schedule.update_interval);
        }
        let policy = if self.schedule.has_digest { policy.with_new_issues_per_minute(1) } else { policy };
        let name = format!("ops-{index}-{}", self.renames);
        Integration::new(name, sink.clone(), subscription).with_policy(policy)
    }

    /// Advances the clock, and waits for the router's next tick.
    async fn begin(&mut self, round: Round) {
        for (sink, until) in self.sinks.iter().zip(&self.outages_until) {
            if round >= *until {
                sink.always(Response::Accept);
            }
        }
        self.clock.set_round(round);
        tokio::time::advance(Duration::from_secs(1)).await;
        settle().await;
    }

    async fn apply(&mut self, mut router: Running, step: Step, round: Round) -> Running {
        let now = self.clock.system_time();
        if !matches!(step, Step::Crash | Step::Wait) {
            sleep(SAVES).await;
        }
        let handle = &router.handle;
        match step {
            Step::Wait => {}
            Step::Fire(id, severity) if issue(id).severity.is_none() => raise(handle, id, severity, round).await,
            Step::Resolve(id) if issue(id).severity.is_none() => {
                handle.clear(own_key(issue(id)), "Resolved.").await.expect("a valid issue");
            }
            Step::Fire(id, _) => {
                let mut alert = Alert::new(labels(issue(id)));
                alert.annotations = [("summary", format!("text {round}"))].into_iter().collect();
                handle.submit_alerts(vec![alert]).await.expect("a valid alert");
            }
            Step::Resolve(id) => {
                let mut alert = Alert::new(labels(issue(id)));
                alert.ends_at = Some(now);
                handle.submit_alerts(vec![alert]).await.expect("a valid alert");
            }
            Step::Mute(node, rounds) => {
                let selector = Selector::new(matchers(&format!("instance={node}")));
                let matcher = MuteMatcher::new().with_labels(selector).with_own_issues(true);
                handle
                    .mute(Mute::new(node, matcher, now, now + self.schedule.round * rounds))
                    .await
                    .expect("a valid mute");
            }
            Step::Unmute(node) => allow_not_found(handle.unmute(node).await),
            Step::Acknowledge(id, rounds) => {
                let mut acknowledgement = Acknowledgement::new("anna", now);
                acknowledgement.until = rounds.map(|rounds| now + self.schedule.round * rounds);
                if let Some(episode) = open_episode(handle, id).await {
                    handle.acknowledge(episode, acknowledgement).await.expect("an open episode");
                }
            }
            Step::Unacknowledge(id) => {
                if let Some(episode) = open_episode(handle, id).await {
                    handle.unacknowledge(episode, "anna").await.expect("an open episode");
                }
            }
            Step::Click(id) => {
                if let Some(episode) = delivered_episode(&self.sinks[0], id) {
                    allow_not_found(handle.acknowledge(episode, Acknowledgement::new("anna", now)).await);
                }
            }
            Step::Outage(index, rounds) => {
                if let Some(sink) = self.sinks.get(index) {
                    self.outages_until[index] = round + rounds;
                    sink.always(Response::Fail(self.schedule.failure));
                }
            }
            Step::Reload => {
                self.is_reversed = !self.is_reversed;
                for integration in self.integrations() {
                    handle.replace(integration).await.expect("a known integration");
                }
            }
            Step::Rename => {
                self.renames += 1;
                router.crash().await;
                router = self.start().await;
            }
            Step::Crash => {
                router.crash().await;
                router = self.start().await;
            }
            Step::Extra(extra) => self.apply_extra(handle, extra, round).await,
        }
        sleep(SAVES).await;
        router
    }

    async fn apply_extra(&mut self, handle: &Handle, extra: Extra, round: Round) {
        let now = self.clock.system_time();
        match extra {
            Extra::Storm => {
                for id in ["own-b", "own-c", "own-d"] {
                    raise(handle, id, Severity::Warning, round).await;
                }
            }
            Extra::Backlog(second) => {
                for (id, severity) in [("own-b", Severity::Warning), ("own-c", second), ("own-d", Severity::Critical)] {
                    raise(handle, id, severity, round).await;
                }
            }
            Extra::Recover(id) => {
                let Some(open) = observe(handle).await.remove(id) else { return };
                let mut key = own_key(issue(id));
                set_within_limit(&mut key, true);
                let details = IssueDetails::new(open.severity, format!("{id} {} before", open.severity));
                handle.raise(key, details).await.expect("a valid issue");
            }
            Extra::SetClock(rounds) => self.clock.step(rounds),
            Extra::Reject(index, _) if index >= self.sinks.len() => {}
            Extra::Reject(index, rounds) => {
                self.outages_until[index] = round + rounds;
                self.sinks[index].always(Response::Reject);
            }
            Extra::Button(id) => {
                if let Some(episode) = delivered_episode(&self.sinks[0], id) {
                    let acknowledgement = Acknowledgement::new("anna", now).with_origin("destination-0");
                    // The router may refuse it. The checks look at what is acknowledged afterwards.
                    _ = handle.acknowledge(episode, acknowledgement).await;
                }
            }
            Extra::Together(id) => {
                let mut alerts = vec![Alert::new(labels(issue(id))), Alert::new(labels(issue("down-a")))];
                alerts[0].ends_at = Some(now);
                if self.schedule.has_inhibitor_first {
                    alerts.reverse();
                }
                handle.submit_alerts(alerts).await.expect("valid alerts");
            }
        }
    }
}

fn log_sink(service: LogService) -> MockSink {
    let sink = MockSink::with(Profile::new("logs").for_log_service().with_keeps(service.keeps));
    sink.always(match service.health {
        LogHealth::Working => Response::Accept,
        LogHealth::Failing => Response::Fail(SinkErrorKind::Unreachable),
        LogHealth::Rejecting => Response::Reject,
        LogHealth::Hanging => Response::Hang,
    });
    sink
}

async fn raise(handle: &Handle, id: &str, severity: Severity, round: Round) {
    let details = IssueDetails::new(severity, format!("{id} in round {round}"));
    handle.raise(own_key(issue(id)), details).await.expect("a valid issue");
}

fn allow_not_found<T>(result: Result<T, RouterError>) {
    assert!(result.err().is_none_or(|error| error.kind() == RouterErrorKind::NotFound));
}

async fn open_episode(handle: &Handle, id: &str) -> Option<EpisodeId> {
    let snapshot = handle.snapshot().await.expect("the router runs");
    let is_named = |issue: &&IssueEvent| !is_group(&issue.key) && name(&issue.label_view()) == id;
    snapshot.issues.iter().find(is_named).map(|issue| issue.episode)
}

/// Returns the episode of the last message that has listed an issue as firing.
fn delivered_episode(sink: &MockSink, id: &'static str) -> Option<EpisodeId> {
    let calls = sink.calls();
    let mut events = calls.iter().filter(|call| call.accepted).map(event_of);
    events.rfind(|event| !event.is_closed() && firing(event).contains_key(id)).map(|event| event.episode)
}

/// Returns the messages that the destinations have accepted, sorted.
pub(super) fn run(schedule: &Schedule) -> Vec<Message> {
    let requests = trace(schedule).requests;
    let mut messages: Vec<Message> = requests.iter().filter_map(|request| request.message.clone()).collect();
    messages.sort();
    messages
}

/// Returns the open issues and the requests of each round.
pub(super) fn trace(schedule: &Schedule) -> Trace {
    in_simulated_time(drive(schedule))
}

async fn drive(schedule: &Schedule) -> Trace {
    let sink = |(index, destination): (usize, &schedule::Destination)| {
        let profile = Profile::new(format!("destination-{index}"))
            .with_update_interval(schedule.round * schedule.update_interval);
        MockSink::with(match destination.service {
            Service::Chat => profile,
            Service::Gateway => profile.with_separate_updates(),
            Service::ChatWithoutEdits => profile.without_edits(),
            Service::Pager => profile.with_keeps(Keeps::Alerts),
        })
    };
    let mut driver = Driver {
        schedule,
        world: World::new(),
        clock: RoundClock::new(schedule.round),
        sinks: schedule.destinations.iter().enumerate().map(sink).collect(),
        log_sink: schedule.log_service.map(log_sink),
        renames: 0,
        starts: 0,
        is_reversed: false,
        outages_until: vec![0; schedule.destinations.len()],
    };
    let mut router = driver.start().await;
    for (integration, quiet_hours) in driver.with_quiet_hours() {
        if quiet_hours == Some(QuietHours::Mute) {
            let (name, now) = (integration.name().clone(), driver.clock.now());
            let matcher =
                MuteMatcher::new().with_labels(Selector::new(matchers("severity=warning"))).with_own_issues(true);
            let mute = Mute::new(name.clone(), matcher.with_integration(name), now, now + TimeDelta::days(1));
            router.handle.mute(mute).await.expect("a valid mute");
        }
    }
    let mut trace = Trace::default();
    let mut ends = Vec::new();
    for (round, step) in schedule.rounds() {
        driver.begin(round).await;
        trace.moments.push(observe(&router.handle).await);
        ends.push(tokio::time::Instant::now());
        // The requests of the step have a later time.
        sleep(Duration::from_millis(1)).await;
        router = driver.apply(router, step, round).await;
        trace.moments.push(observe(&router.handle).await);
        ends.push(tokio::time::Instant::now());
    }
    for (destination, calls) in driver.sinks.iter().map(MockSink::calls).enumerate() {
        for (index, call) in calls.iter().enumerate() {
            let moment = ends.iter().position(|end| call.at <= *end).expect("a round");
            let (round, step) = schedule.rounds().nth(moment / 2).expect("a round");
            let is_same = |earlier: &Call| earlier.accepted && earlier.batch[0].id == call.batch[0].id;
            let is_repeated = step == Step::Crash && calls[..index].iter().any(is_same);
            let event = event_of(call);
            trace.requests.push(Request {
                moment,
                destination,
                alert: event.episode,
                key: event.key.clone(),
                is_accepted: call.accepted,
                is_recovered: event.is_recovered(),
                delivery: call.batch[0].clone(),
                listed: if event.is_closed() { BTreeMap::new() } else { firing(event) },
                message: (call.accepted && !is_repeated).then(|| message(call, &calls, round, destination)),
            });
        }
    }
    trace
}

async fn observe(handle: &Handle) -> BTreeMap<&'static str, OpenIssue> {
    let snapshot = handle.snapshot().await.expect("the router runs");
    let is_scheduled = |event: &&IssueEvent| !is_group(&event.key) && **event.key.kind() != *"sink-unavailable";
    let open = |event: &IssueEvent| {
        let is_acknowledged = event.acknowledgement().is_some();
        (
            issue(name(&event.label_view())).id,
            OpenIssue {
                episode: event.episode,
                severity: event.severity,
                is_acknowledged,
                is_recovered: event.is_recovered(),
            },
        )
    };
    snapshot.issues.iter().filter(is_scheduled).map(open).collect()
}

/// Classifies a call as a sink does: by the event, and by the message that its receipt names.
fn message(call: &Call, calls: &[Call], round: Round, destination: usize) -> Message {
    let event = event_of(call);
    let prior = call.prior().map(|number| event_of(&calls[usize::try_from(number).expect("an index") - 1]));
    let action = match (prior, event.notice()) {
        (None, _) if event.is_closed() => Action::Resolved,
        (None, _) => Action::Open,
        (Some(_), _) if event.is_closed() => Action::Close,
        (Some(prior), _) if event.severity > prior.severity => Action::HigherSeverity,
        (Some(_), Some(Notice::Reminder)) => Action::Reminder,
        (Some(_), Some(_)) => Action::NewMember,
        (Some(_), None) => Action::Edit,
    };
    // A pager finds its incident by the key.
    let is_digest = **event.key.kind() == *ISSUE_DIGEST;
    assert!(
        is_digest || prior.is_none_or(|prior| prior.key.id() == event.key.id()),
        "{prior:?} continues as {event:?}"
    );
    let listing = if event.is_closed() { prior } else { Some(event) };
    let is_acknowledged = !event.is_closed() && event.acknowledgement().is_some();
    let issues = listing.map(firing).unwrap_or_default().into_keys().collect();
    Message { round, destination, action, issues, is_acknowledged }
}

fn event_of(call: &Call) -> &IssueEvent {
    match &*call.batch[0].event {
        Event::Issue(issue) => issue,
        other => panic!("{other:?}"),
    }
}

fn name(labels: &Labels) -> &str {
    labels.value("id").or(labels.value("alertname")).expect("a name")
}

/// Returns the issues that an event lists as firing.
fn firing(event: &IssueEvent) -> BTreeMap<&'static str, Severity> {
    if **event.key.kind() == *ISSUE_DIGEST {
        let member = |line: &str| {
            let (severity, summary) = line.strip_prefix("- ")?.split_once(": ")?;
            let mut words = summary.split(' ');
            let id = issue(words.next()?).id;
            Some((id, if severity == "recovered" { words.next()? } else { severity }.parse().ok()?))
        };
        return event.cause.lines().filter_map(member).collect();
    }
    let id = |labels: &Labels| issue(name(labels)).id;
    let Some(group) = event.key.group() else { return [(id(&event.label_view()), event.severity)].into() };
    let open = group.alerts.iter().filter(|alert| alert.state != IssueState::Closed);
    open.map(|alert| (id(&alert.labels), alert.severity)).collect()
}

fn settings(route: &schedule::Route, round: Duration) -> RouteSettings {
    let mut settings = RouteSettings::new().with_send_resolved(!route.omits_resolved);
    settings = match route.group_by {
        GroupBy::NoGroups => settings,
        GroupBy::OneGroup => settings.with_group_by([""; 0]),
        GroupBy::Name => settings.with_group_by(["alertname"]),
        GroupBy::Node => settings.with_group_by(["instance"]),
    };
    if let Some(rounds) = route.group_wait {
        settings = settings.with_group_wait(round * rounds);
    }
    if let Some(rounds) = route.group_interval {
        settings = settings.with_group_interval(round * rounds);
    }
    if let Some(rounds) = route.repeat_interval {
        settings = settings.with_repeat_interval(round * rounds);
    }
    settings
}

fn own_key(issue: Issue) -> IssueKey {
    IssueKey::new(issue.name, resource(issue.node))
}

fn labels(issue: Issue) -> Labels {
    let severity = issue.severity.map_or("", Severity::as_str);
    let route = issue.route.to_string();
    [("id", issue.id), ("alertname", issue.name), ("instance", issue.node), ("route", &route), ("severity", severity)]
        .into_iter()
        .collect()
}
