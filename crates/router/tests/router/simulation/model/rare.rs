//! Schedules that are too rare for the default number of seeds.

use tidegate_event::Severity::Warning;
use tidegate_sink::SinkErrorKind;

use super::schedule::Step::{Crash, Fire, Mute, Outage, Reload, Resolve, Wait};
use super::schedule::{Destination, GroupBy, Route, Schedule, Service, Step};
use super::{agrees, report};

const A: Step = Fire("slow-a", Warning);
const B: Step = Fire("slow-b", Warning);

fn group(group_interval: Option<u32>) -> Route {
    Route { group_by: GroupBy::OneGroup, group_interval, ..Route::default() }
}

fn check(service: Service, route: Route, steps: &[Step]) {
    let failure = SinkErrorKind::Unreachable;
    let destinations = vec![Destination { service, escalate_after: 0 }];
    let schedule = Schedule {
        destinations,
        failure,
        update_interval: 0,
        routes: vec![route],
        steps: steps.to_vec(),
        ..Schedule::random(0)
    };
    assert!(agrees(&schedule), "{}", report(&schedule));
}

#[test]
fn group_whose_last_member_is_held_closes_once_through_a_restart() {
    check(Service::ChatWithoutEdits, group(None), &[A, B, Resolve("slow-b"), Mute("a", 4), Crash]);
}

#[test]
fn close_waits_for_the_second_end_of_a_member_after_a_restart() {
    check(Service::ChatWithoutEdits, group(Some(4)), &[A, Resolve("slow-a"), A, Resolve("slow-a"), Crash, Wait, A]);
}

#[test]
fn reminders_of_a_group_continue_after_a_crash_during_one() {
    check(Service::ChatWithoutEdits, Route { repeat_interval: Some(3), ..group(None) }, &[A, Wait, Wait, Crash]);
}

#[test]
fn edit_that_waits_for_a_retry_becomes_the_reminder() {
    check(Service::Chat, Route { repeat_interval: Some(5), ..group(None) }, &[A, Outage(0, 4), A, Crash]);
}

#[test]
fn issue_returns_silently_without_send_resolved() {
    let route = Route { group_interval: Some(2), omits_resolved: true, ..Route::default() };
    check(Service::Pager, route, &[A, Resolve("slow-a"), A]);
}

#[test]
fn member_returns_silently_after_its_route_has_changed() {
    check(Service::Pager, group(Some(4)), &[A, Resolve("slow-a"), Reload, A]);
}

#[test]
fn member_that_returns_under_a_hold_stays_in_its_group() {
    let down = Fire("down-a", Warning);
    check(Service::Chat, group(None), &[down, A, Mute("a", 6), Resolve("down-a"), down, Reload]);
}
