//! The promises in `docs/internals/alerting.md`, as checks of the requests that the destinations have received.
//!
//! They do not know the rules of the pipeline. Each looks for the situations in which its promise clearly applies.

mod log_services;
mod urgency;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};

use tidegate_harness::extent::runs_all;

use super::schedule::{Extra, GroupBy, Route, Schedule, Service, Step, issue};
use super::trace::{Moment, Request, Run, moments};
use super::{Action, Message, driver, first_failing_seed, lines, minimise};

/// The moments of an hour.
const HOUR: Moment = 24;

/// A situation in which a promise applies.
#[derive(Debug)]
struct Case {
    is_kept: bool,
    #[expect(dead_code, reason = "it is printed")]
    place: (Moment, usize, &'static str),
}

type Check = fn(&Run<'_>) -> Vec<Case>;

const CHECKS: [(&str, Check); 20] = [
    ("1: every rise rings", every_rise_rings),
    ("2: a click covers only what was shown", click_covers_what_was_shown),
    ("3: a rejected page escalates", rejected_page_escalates),
    ("4: steps keep their order", steps_keep_their_order),
    ("4: steps keep their distance", steps_keep_their_distance),
    ("5: an acknowledgement reaches everyone", acknowledgement_reaches_everyone),
    ("5: an expired acknowledgement rings", expired_acknowledgement_rings),
    ("6: the order in a request does not matter", order_does_not_matter),
    ("6: a group closes if the others are held", group_closes_if_the_others_are_held),
    ("7: a returning problem escalates", returning_problem_escalates),
    ("7: a closed issue pages nobody", closed_issue_pages_nobody),
    ("8: each episode rings", each_episode_rings),
    ("8: each close arrives", each_close_arrives),
    ("8: a new member of a rejected group is tried", new_member_is_tried),
    ("9: only news rings", only_news_rings),
    ("10: good news never pages", good_news_never_pages),
    ("10: a recovery keeps the acknowledgement of a pager", recovery_keeps_the_acknowledgement),
    ("12: a critical alert does not wait behind lower ones", urgency::critical_alert_does_not_wait),
    ("12: a critical issue leaves the digest", urgency::critical_issue_leaves_the_digest),
    ("12: a mute of warnings delays no higher severity", urgency::mute_of_warnings_delays_nothing),
];

#[test]
fn router_keeps_its_promises() {
    check_promises(Schedule::with_backlogs, &CHECKS);
}

/// Runs checks on the schedule of each seed. `TIDEGATE_PROMISE=4` selects those whose name starts with this text.
fn check_promises(schedule_of: fn(u64) -> Schedule, checks: &[(&'static str, Check)]) {
    let only = std::env::var("TIDEGATE_PROMISE").unwrap_or_default();
    let checks: Vec<_> = checks.iter().filter(|(name, _)| name.starts_with(&only)).collect();
    if checks.is_empty() {
        return;
    }
    let counts: Vec<AtomicUsize> = checks.iter().map(|_| AtomicUsize::new(0)).collect();
    let first_broken = |schedule: &Schedule| {
        let run = Run { schedule, trace: &driver::trace(schedule) };
        checks.iter().zip(&counts).find_map(|((name, check), count)| {
            let cases = check(&run);
            count.fetch_add(cases.len(), Ordering::Relaxed);
            Some((*name, cases.into_iter().find(|case| !case.is_kept)?))
        })
    };
    if let Some(seed) = first_failing_seed(|seed| first_broken(&schedule_of(seed)).is_none()) {
        let schedule = minimise(schedule_of(seed), |schedule| first_broken(schedule).is_none());
        let requests = lines(driver::trace(&schedule).requests.iter().map(Request::describe));
        panic!("seed {seed} breaks {:?}\n{schedule}{requests}", first_broken(&schedule));
    }
    for ((name, _), count) in checks.iter().zip(counts) {
        let count = count.into_inner();
        println!("promise {name}: kept in {count} situations");
        assert!(count > 0 || !runs_all(), "no schedule has a situation for the promise {name}");
    }
}

#[test]
fn new_members_page_if_the_severity_falls_again_during_an_outage() {
    let schedule = &Schedule::extended(6_749);
    let cases = each_episode_rings(&Run { schedule, trace: &driver::trace(schedule) });
    assert!(!cases.is_empty() && cases.iter().all(|case| case.is_kept), "{cases:?}");
}

#[test]
fn digest_keeps_its_times_if_a_restart_finds_only_ended_members() {
    for schedule in &[934, 8_006].map(Schedule::with_backlogs) {
        let cases = only_news_rings(&Run { schedule, trace: &driver::trace(schedule) });
        assert!(cases.iter().all(|case| case.is_kept), "{cases:?}");
    }
}

impl Request {
    fn describe(&self) -> String {
        let action = self.message.as_ref().map(|message| (message.action, message.is_acknowledged));
        format!(
            "round {}, moment {}, destination {}: {action:?} {:?}",
            self.moment / 2,
            self.moment,
            self.destination,
            self.listed
        )
    }
}

fn case(is_kept: bool, moment: Moment, destination: usize, id: &'static str) -> Case {
    Case { is_kept, place: (moment, destination, id) }
}

/// Returns each destination with its `escalate_after`.
fn steps(run: &Run<'_>) -> impl Iterator<Item = (usize, Moment)> {
    run.schedule.destinations.iter().map(|destination| moments(destination.escalate_after)).enumerate()
}

/// Returns the requests with which a later step first lists an issue.
fn escalations(run: &Run<'_>) -> Vec<(Moment, usize, &'static str)> {
    let mut found = Vec::new();
    for request in run.trace.requests.iter().filter(|request| request.destination > 0 && request.is_accepted) {
        let is_new = |id: &&&str| !run.lists(request.destination, id, request.moment.saturating_sub(1));
        found.extend(request.listed.keys().filter(is_new).map(|id| (request.moment, request.destination, *id)));
    }
    found
}

fn every_rise_rings(run: &Run<'_>) -> Vec<Case> {
    let mut cases = Vec::new();
    for (at, id, open) in run.issues().filter(|(at, ..)| *at > 0) {
        let has_risen = run.issue(id, at - 1).is_some_and(|before| before.severity < open.severity);
        // A group rings for rises once a minute, which is in the next round.
        let during = at..=at + 1;
        for (destination, _) in steps(run).filter(|_| has_risen && run.is_steady(id, during.clone())) {
            let is_lower = run.showing(destination, id, at - 1).is_some_and(|shown| shown.listed[id] < open.severity);
            if is_lower && run.works(destination, 0..=at + 1) {
                let rings = |request: &Request| request.rings() && request.listed.get(id) == Some(&open.severity);
                cases.push(case(run.accepted(destination, during.clone()).any(rings), at, destination, id));
            }
        }
    }
    cases
}

fn click_covers_what_was_shown(run: &Run<'_>) -> Vec<Case> {
    let mut cases = Vec::new();
    for (at, step) in run.steps() {
        let Step::Extra(Extra::Button(clicked)) = step else { continue };
        // An opening that has waited for a close can arrive just before the click.
        let is_new = |message: &Message| {
            message.action == Action::Open && !message.is_acknowledged && message.issues.contains(&clicked)
        };
        let opening = run.accepted(0, at..=at).next().filter(|request| request.message.as_ref().is_some_and(is_new));
        let Some(shown) = opening.or_else(|| run.last_of_alert(0, clicked, at - 1)) else { continue };
        for (id, open) in &run.trace.moments[at] {
            if open.is_acknowledged && run.issue(id, at - 1).is_some_and(|before| !before.is_acknowledged) {
                cases.push(case(shown.listed.get(id) >= Some(&open.severity), at, 0, id));
            }
        }
    }
    cases
}

fn rejected_page_escalates(run: &Run<'_>) -> Vec<Case> {
    let mut cases = Vec::new();
    let has_outage = run.steps().any(|(_, step)| matches!(step, Step::Outage(..) | Step::Extra(Extra::Reject(1.., _))));
    let rejected = run.trace.requests.iter().filter(|request| request.destination == 0 && !request.is_accepted);
    for request in rejected.filter(|_| !has_outage && steps(run).count() > 1) {
        let end = request.moment + run.longest_wait();
        for id in request.listed.keys() {
            let is_unacknowledged = run.issue(id, end).is_some_and(|open| !open.is_acknowledged);
            let was_accepted = run.accepted(0, 0..=end).any(|request| request.listed.contains_key(id));
            if is_unacknowledged && !was_accepted && run.is_steady(id, request.moment..=end) {
                cases.push(case(run.lists(1, id, end), request.moment, 1, id));
            }
        }
    }
    cases
}

fn steps_keep_their_order(run: &Run<'_>) -> Vec<Case> {
    let mut cases = Vec::new();
    for (at, later, id) in escalations(run).into_iter().filter(|(at, ..)| run.all_work(*at)) {
        let delay = moments(run.schedule.destinations[later].escalate_after);
        let earlier = steps(run).filter(|(_, earlier)| *earlier < delay);
        cases.extend(earlier.map(|(earlier, _)| case(run.lists(earlier, id, at), at, later, id)));
    }
    cases
}

fn steps_keep_their_distance(run: &Run<'_>) -> Vec<Case> {
    let mut cases = Vec::new();
    for (at, destination, id) in escalations(run).into_iter().filter(|(at, ..)| run.all_work(*at)) {
        let start = run.start(id, at);
        let had_issue = run.accepted(destination, 0..=at - 1).any(|request| request.listed.contains_key(id));
        let ends_acknowledgement = |moment: Moment| {
            let change = run.issue(id, moment - 1).zip(run.issue(id, moment));
            change.is_some_and(|(before, after)| before.is_acknowledged && before.severity < after.severity)
        };
        let restarts = |moment: &Moment| run.is_muted(id, moment - 1) || ends_acknowledgement(*moment);
        if let Some(restart) = (start + 1..=at).rfind(restarts).filter(|_| !had_issue) {
            // The moments of a round have the same time.
            let waited = at / 2 * 2 - restart / 2 * 2;
            cases.push(case(
                waited >= moments(run.schedule.destinations[destination].escalate_after),
                at,
                destination,
                id,
            ));
        }
    }
    cases
}

/// Returns the moments in which the only open issue becomes acknowledged or not, with each destination that shows just it.
fn changed_acknowledgements(run: &Run<'_>, is_acknowledged: bool) -> Vec<(Moment, usize, &'static str)> {
    let mut found = Vec::new();
    for (at, id, open) in run.issues().filter(|(at, ..)| *at > 0 && run.trace.moments[*at].len() == 1) {
        let has_changed = run.issue(id, at - 1).is_some_and(|before| before.is_acknowledged != is_acknowledged);
        for (destination, _) in steps(run).filter(|_| has_changed && open.is_acknowledged == is_acknowledged) {
            let is_alone = run.showing(destination, id, at - 1).is_some_and(|shown| shown.listed.len() == 1);
            found.extend((is_alone && run.works(destination, 0..=at)).then_some((at, destination, id)));
        }
    }
    found
}

fn acknowledgement_reaches_everyone(run: &Run<'_>) -> Vec<Case> {
    let check = |(at, destination, id)| {
        let last = run.last_of_alert(destination, id, at);
        // An alert that has closed without a message needs none.
        let may_be_closed = run.schedule.route(issue(id)).omits_resolved;
        let is_shown = last.is_some_and(|last| last.message.as_ref().is_none_or(|message| message.is_acknowledged));
        case(is_shown || may_be_closed, at, destination, id)
    };
    changed_acknowledgements(run, true).into_iter().map(check).collect()
}

fn expired_acknowledgement_rings(run: &Run<'_>) -> Vec<Case> {
    let was_shown = |(at, destination, id): &(Moment, usize, &str)| {
        let message = run.showing(*destination, id, at - 1).and_then(|shown| shown.message.as_ref());
        at % 2 == 0 && !run.may_be_held(id, *at) && message.is_some_and(|message| message.is_acknowledged)
    };
    let check =
        |(at, destination, id)| case(run.accepted(destination, at..=at).any(Request::rings), at, destination, id);
    changed_acknowledgements(run, false).into_iter().filter(was_shown).map(check).collect()
}

fn order_does_not_matter(run: &Run<'_>) -> Vec<Case> {
    let resolves = |(at, step)| match step {
        Step::Extra(Extra::Together(id)) => run.issue(id, at - 1).map(|_| (at, id)),
        _ => None,
    };
    let last = run.trace.moments.len();
    // During a failure, the order of the queue decides which request is tried.
    let Some((at, id)) = run.steps().find_map(resolves).filter(|_| run.all_work(last)) else { return Vec::new() };
    let mut messages: Vec<_> = run.trace.requests.iter().filter_map(|request| request.message.clone()).collect();
    messages.sort();
    vec![case(messages == driver::run(&Schedule { has_inhibitor_first: true, ..run.schedule.clone() }), at, 0, id)]
}

fn group_closes_if_the_others_are_held(run: &Run<'_>) -> Vec<Case> {
    let mut cases = Vec::new();
    let closes =
        |id| run.schedule.destinations[0].service == Service::Chat || !run.schedule.route(issue(id)).omits_resolved;
    for (at, id, _) in run.issues().filter(|(at, id, _)| run.issue(id, at + 1).is_none() && closes(id)) {
        let Some(shown) = run.showing(0, id, at).filter(|shown| shown.listed.len() > 1) else { continue };
        let end = at + 1 + run.longest_wait();
        let is_quiet = |moment: Moment| {
            let mut open = run.trace.moments.get(moment).into_iter().flat_map(BTreeMap::keys);
            let is_elsewhere = |other| run.is_steady(other, at + 1..=end) && !run.lists_in(shown, other, end);
            open.all(|other| run.has_hold(other, moment) || is_elsewhere(other))
        };
        let has_held = shown.listed.keys().any(|other| run.issue(other, end).is_some());
        if has_held && (at + 1..=end).all(is_quiet) && run.works(0, 0..=end) && run.issue(id, end).is_none() {
            let is_closed =
                run.accepted(0, at..=end).any(|request| request.alert == shown.alert && request.listed.is_empty());
            cases.push(case(is_closed, at + 1, 0, id));
        }
    }
    cases
}

impl Run<'_> {
    /// Returns whether any request about an alert lists an issue, up to a moment.
    fn lists_in(&self, shown: &Request, id: &str, moment: Moment) -> bool {
        self.accepted(0, 0..=moment).any(|request| request.alert == shown.alert && request.listed.contains_key(id))
    }
}

fn returning_problem_escalates(run: &Run<'_>) -> Vec<Case> {
    let mut cases = Vec::new();
    for (at, id, open) in run.issues().filter(|(at, ..)| at % 2 == 0) {
        let end = at + run.longest_wait();
        let is_untouched =
            |moment| !run.has_hold(id, moment) && run.issue(id, moment).is_none_or(|it| !it.is_acknowledged);
        if open.is_acknowledged || !run.is_steady(id, at..=end) || !(0..=at).all(is_untouched) {
            continue;
        }
        // An issue that is open before a step has been open since the round before.
        let was_open = |moment: &Moment| run.issue(id, *moment).is_some();
        let total = 2 * (at.saturating_sub(HOUR - 2)..=at).step_by(2).filter(was_open).count();
        let has_returned = at - run.start(id, at) + 1 < total;
        for (destination, _) in steps(run).filter(|(_, delay)| (1..=total).contains(delay) && has_returned) {
            if run.all_work(end) {
                cases.push(case(run.lists(destination, id, end), at, destination, id));
            }
        }
    }
    cases
}

fn closed_issue_pages_nobody(run: &Run<'_>) -> Vec<Case> {
    // A request can come just before the step of its moment.
    let is_open = |id, at: Moment| run.issue(id, at).or(run.issue(id, at / 2 * 2)).is_some();
    let check = |(at, destination, id)| case(is_open(id, at), at, destination, id);
    escalations(run).into_iter().map(check).collect()
}

/// A pager opens an incident only if it has none with the same key, so the episode before must be closed first.
fn each_episode_rings(run: &Run<'_>) -> Vec<Case> {
    let mut cases = Vec::new();
    for (at, id, _) in run.issues() {
        let end = at + run.longest_wait();
        if !run.is_steady(id, at..=end) || !run.works(0, at..=end) {
            continue;
        }
        let is_shown_by = |request: &Request| {
            let last = run.accepted(0, 0..=end).rfind(|last| last.alert == request.alert);
            last.is_some_and(|last| last.listed.contains_key(id))
        };
        let rang = run
            .accepted(0, 0..=end)
            .any(|request| request.listed.contains_key(id) && request.rings() && is_shown_by(request));
        let is_single = matches!(
            run.schedule.route(issue(id)),
            Route { group_by: GroupBy::NoGroups, group_interval: None, omits_resolved: false, .. }
        ) && !run.schedule.has_digest;
        let is_swallowed = |request: &Request| request.moment < run.start(id, at) && is_shown_by(request);
        cases.push(case(rang && !(is_single && run.accepted(0, 0..=end).any(is_swallowed)), at, 0, id));
    }
    cases
}

fn each_close_arrives(run: &Run<'_>) -> Vec<Case> {
    let mut cases = Vec::new();
    let end = run.trace.moments.len() - 1;
    let last_moments = end - run.longest_wait() - 2..=end;
    let sends_closes = run.schedule.routes.iter().all(|route| !route.omits_resolved);
    for (destination, _) in steps(run).filter(|(index, _)| sends_closes && run.works(*index, last_moments.clone())) {
        let last: BTreeMap<_, _> = run.accepted(destination, 0..=end).map(|request| (request.alert, request)).collect();
        for request in last.values() {
            let is_replaced = |other: &&Request| {
                other.key == request.key && other.moment > request.moment && !other.listed.is_empty()
            };
            let is_over = run.trace.moments[end].is_empty() || last.values().any(is_replaced);
            cases.extend(is_over.then(|| case(request.listed.is_empty(), request.moment, destination, "")));
        }
    }
    cases
}

/// Only the attempt lets the member escalate. The time of a round stands still, so that can be in the next one.
fn new_member_is_tried(run: &Run<'_>) -> Vec<Case> {
    let mut cases = Vec::new();
    let has_outage = run.steps().any(|(_, step)| matches!(step, Step::Outage(..)));
    for (at, id, _) in run.issues().filter(|(at, id, _)| !has_outage && run.start(id, *at) == *at) {
        let end = at + run.longest_wait();
        if !run.works(0, at..=at) && run.is_steady(id, at..=end) && !run.lists(0, id, at) {
            let is_attempt = |request: &Request| request.destination == 0 && (at..=end).contains(&request.moment);
            let is_tried =
                run.trace.requests.iter().any(|request| is_attempt(request) && request.listed.contains_key(id));
            let has_escalated = run.lists(1, id, end);
            // The close of an acknowledged incident is not overtaken.
            let waits_for_close = run.schedule.destinations[0].service == Service::Pager
                && run.issues().any(|(_, _, open)| open.is_acknowledged);
            cases.push(case(is_tried || has_escalated || waits_for_close, at, 0, id));
        }
    }
    cases
}

fn only_news_rings(run: &Run<'_>) -> Vec<Case> {
    let mut cases = Vec::new();
    for request in &run.trace.requests {
        let Some(message) = &request.message else { continue };
        let Request { moment, destination, .. } = *request;
        let is_certain = !run.has_restarted(moment) && run.works(destination, 0..=moment);
        let wants_end = |id: &&str| !run.schedule.route(issue(id)).omits_resolved;
        let is_news = match (run.schedule.destinations[destination].service, message.action) {
            (Service::ChatWithoutEdits, Action::Edit) => message.is_acknowledged,
            (Service::Gateway, Action::Edit) if is_certain => !request.delivery.maybe_applied,
            (Service::ChatWithoutEdits | Service::Gateway, Action::Close) => message.issues.iter().any(wants_end),
            _ => continue,
        };
        cases.push(case(is_news, moment, destination, ""));
    }
    cases
}

/// Each page must have a cause that has not recovered: an issue that is new or more severe, or one that nobody handles.
fn good_news_never_pages(run: &Run<'_>) -> Vec<Case> {
    let mut cases = Vec::new();
    for (index, request) in run.trace.requests.iter().enumerate().filter(|(_, request)| request.is_accepted) {
        let at = request.moment;
        // A request can come just before the step of its moment.
        let states = |id| [at, at / 2 * 2].map(|moment| run.issue(id, moment));
        let has_recovered = |id| states(id).iter().all(|open| open.is_some_and(|open| open.is_recovered));
        let Some(id) = request.listed.keys().find(|id| has_recovered(**id) || request.is_recovered) else { continue };
        let before = previous(run, index);
        let is_reminder = request.message.as_ref().is_some_and(|message| message.action == Action::Reminder);
        // Promise 5 requires a page when the acknowledgement of a lasting problem ends.
        let was_acknowledged =
            before.and_then(|before| before.message.as_ref()).is_some_and(|message| message.is_acknowledged);
        let is_cause = |(id, severity): (&&'static str, _)| {
            let is_news = before.and_then(|before| before.listed.get(id)) < Some(severity)
                || before.is_some_and(|before| before.moment < run.start(id, at));
            let is_unattended = states(id).iter().flatten().any(|open| !open.is_acknowledged);
            // After a failure or a crash, the last page may be repeated.
            let may_repeat = !run.works(request.destination, 0..=at) || run.has_restarted(at);
            !has_recovered(id)
                && if is_reminder {
                    is_unattended
                } else {
                    is_news || may_repeat || (was_acknowledged && is_unattended)
                }
        };
        let has_cause = !request.is_recovered && request.listed.iter().any(is_cause);
        cases.push(case(!request.rings() || has_cause, at, request.destination, id));
    }
    cases
}

/// A pager replaces its incident when an event ends the acknowledgement.
fn recovery_keeps_the_acknowledgement(run: &Run<'_>) -> Vec<Case> {
    let is_acknowledged = |request: &Request| Some(request.message.as_ref()?.is_acknowledged);
    let check = |(index, request): (usize, &Request)| {
        let was_acknowledged = request.is_recovered && is_acknowledged(previous(run, index)?)?;
        was_acknowledged.then_some(case(is_acknowledged(request)?, request.moment, request.destination, ""))
    };
    run.trace.requests.iter().enumerate().filter_map(check).collect()
}

/// Returns the accepted request about the same alert that precedes the one at `index`.
fn previous<'a>(run: &Run<'a>, index: usize) -> Option<&'a Request> {
    let request = &run.trace.requests[index];
    let is_same = |other: &&Request| (other.destination, other.alert) == (request.destination, request.alert);
    run.trace.requests[..index].iter().filter(is_same).rfind(|other| other.is_accepted)
}
