//! The checks of promise 12: nothing of a lower severity delays a page.

use tidegate_event::Severity;
use tidegate_router::ISSUE_DIGEST;

use super::super::schedule::{Extra, GroupBy, QuietHours, Schedule, Service, Step, issue};
use super::super::trace::{Moment, Request, Run, moments};
use super::super::{Action, driver};
use super::{Case, case, check_promises, steps};

/// A minute ends in the next round. Only another critical issue of the same round can take the place of its own alert.
pub(super) fn critical_alert_does_not_wait(run: &Run<'_>) -> Vec<Case> {
    let mut cases = Vec::new();
    for (at, id, _) in
        run.issues().filter(|(at, id, open)| open.severity == Severity::Critical && run.start(id, *at) == *at)
    {
        let route = run.schedule.route(issue(id));
        let follows_route = issue(id).severity.is_some() || run.schedule.groups_own_issues;
        let must_wait = route.group_interval.is_some() || (follows_route && route.group_wait.is_some());
        if must_wait || !run.works(0, 0..=at + 1) || !run.is_steady(id, at..=at + 1) {
            continue;
        }
        let is_new_alert = |request: &&Request| {
            request.message.as_ref().is_some_and(|message| message.action == Action::Open)
                && **request.key.kind() != *ISSUE_DIGEST
                && request.listed.values().any(|severity| *severity == Severity::Critical)
        };
        let new_alerts = || run.accepted(0, at - 1..=at).filter(is_new_alert);
        let is_grouped = follows_route && route.group_by != GroupBy::NoGroups;
        if !is_grouped && new_alerts().all(|request| request.listed.contains_key(id)) {
            cases.push(case(new_alerts().next().is_some(), at, 0, id));
        } else if run.schedule.is_default_interval {
            let rings = |request: &Request| request.rings() && request.listed.contains_key(id);
            cases.push(case(run.accepted(0, at..=at + 1).any(rings), at, 0, id));
        }
    }
    cases
}

/// A round of these schedules is a minute.
fn critical_member_pages(run: &Run<'_>) -> Vec<Case> {
    let mut cases = Vec::new();
    for (at, id, open) in run.issues().filter(|(at, id, _)| run.start(id, *at) == *at) {
        let two_minutes = at..=at - 1 + moments(2);
        if open.severity == Severity::Critical
            && run.is_steady(id, two_minutes.clone())
            && run.works(0, two_minutes.clone())
        {
            let pages = |request: &Request| request.rings() && request.listed.get(id) == Some(&Severity::Critical);
            cases.push(case(run.accepted(0, two_minutes).any(pages), at, 0, id));
        }
    }
    cases
}

#[test]
fn critical_member_pages_within_two_minutes_by_default() {
    check_promises(
        Schedule::with_default_timers,
        &[("12: a critical member pages within two minutes", critical_member_pages)],
    );
}

/// The limit is one new issue in a round, so only another critical one can keep it in the digest.
pub(super) fn critical_issue_leaves_the_digest(run: &Run<'_>) -> Vec<Case> {
    let mut cases = Vec::new();
    let is_digest = |request: &Request| **request.key.kind() == *ISSUE_DIGEST;
    for (at, id, open) in run.issues().filter(|(at, _, open)| *at > 0 && open.severity == Severity::Critical) {
        let has_risen = run.issue(id, at - 1).is_some_and(|before| before.severity < open.severity);
        for (destination, _) in steps(run).filter(|_| has_risen && run.is_steady(id, at..=at)) {
            if run.showing(destination, id, at - 1).is_some_and(is_digest) && run.works(destination, 0..=at) {
                let is_own_page = |request: &Request| {
                    request.message.as_ref().is_some_and(|message| message.action == Action::Open)
                        && !is_digest(request)
                        && request.listed.values().any(|severity| *severity == Severity::Critical)
                };
                cases.push(case(run.accepted(destination, at - 1..=at).any(is_own_page), at, destination, id));
            }
        }
    }
    cases
}

/// Runs the schedule with a mute of warnings, and with `min_severity`. An issue that rises must arrive in the same rounds.
///
/// There are two differences: a muted chat restarts no timer, so the issue can arrive sooner, and muted steps keep their distance.
pub(super) fn mute_of_warnings_delays_nothing(run: &Run<'_>) -> Vec<Case> {
    let severity = |id, at: Moment| run.issue(id, at).map(|open| open.severity);
    // The two treat an issue differently after it has fallen or closed.
    let falls = |at: &Moment| ["own-b", "own-c", "own-d"].iter().any(|id| severity(id, *at) < severity(id, at - 1));
    let end = (1..run.trace.moments.len()).find(falls).unwrap_or(run.trace.moments.len());
    let rises = run.issues().filter(|(at, id, open)| {
        (1..end).contains(at) && severity(id, at - 1) == Some(Severity::Warning) && open.severity > Severity::Warning
    });
    let rises: Vec<_> = rises.collect();
    if rises.is_empty() {
        return Vec::new();
    }
    // A mute names its integration, and a failure or another mute moves only the steps that select the issue.
    let plain = run.schedule.steps.iter().take(end / 2).map(|step| match step {
        Step::Rename => Step::Crash,
        Step::Outage(..) | Step::Mute(..) | Step::Extra(Extra::Reject(..)) => Step::Wait,
        step => *step,
    });
    let schedule = Schedule { steps: plain.collect(), ..run.schedule.clone() };
    let traces = [QuietHours::Mute, QuietHours::MinSeverity]
        .map(|way| driver::trace(&Schedule { quiet_hours: Some(way), ..schedule.clone() }));
    let mut cases = Vec::new();
    for (at, id, _) in rises {
        // A further step shortens `group_wait`, so a click may find a message in only one of the runs.
        let [one, other] = traces
            .each_ref()
            .map(|trace| Run { schedule: &schedule, trace }.issue(id, at - 1).map(|open| open.is_acknowledged));
        if one != other {
            continue;
        }
        for (destination, _) in steps(run) {
            let is_page = |it: &&Request| it.destination == destination && it.listed.get(id) > Some(&Severity::Warning);
            let [muted, filtered] =
                traces.each_ref().map(|trace| trace.requests.iter().find(is_page).map(|it| it.moment / 2));
            let [muted, filtered] = [muted, filtered].map(|round| round.unwrap_or(usize::MAX));
            let is_kept = match (schedule.quiet_destinations, destination) {
                (0b001, _) if schedule.destinations[0].service != Service::Pager => muted <= filtered,
                (0b110, 2) => muted >= filtered,
                _ => muted == filtered,
            };
            cases.push(case(is_kept, at, destination, id));
        }
    }
    cases
}

#[test]
fn issue_in_its_group_wait_keeps_no_critical_one_in_the_digest() {
    for schedule in &[8_922, 13_579, 15_496, 17_354].map(Schedule::with_backlogs) {
        let cases = critical_issue_leaves_the_digest(&Run { schedule, trace: &driver::trace(schedule) });
        assert!(!cases.is_empty() && cases.iter().all(|case| case.is_kept), "{cases:?}");
    }
}
