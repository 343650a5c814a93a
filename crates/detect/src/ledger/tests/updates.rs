//! When a change becomes an event.

use super::*;

#[test]
fn delays_updates_and_sends_the_latest() {
    let mut ledger = ledger().with_update_interval(Duration::from_mins(1));
    ledger.apply(met("a", 2.5, 0));
    assert_eq!(ledger.apply(met("a", 2.6, 10)), None);
    assert_eq!(ledger.apply(met("a", 2.7, 20)), None);
    assert_eq!(ledger.tick(at(59)), []);
    let events = ledger.tick(at(60));
    assert_eq!(events.iter().map(|event| (event.sequence, event.evidence[0].value)).collect::<Vec<_>>(), [(2, 2.7)]);
    assert_eq!(ledger.tick(at(600)), [], "sent once");
    assert!(ledger.apply(met("a", 2.8, 600)).is_some(), "after the interval");
}

#[test]
fn drops_a_delayed_update_that_was_reverted() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 0));
    assert_eq!(ledger.apply(met("a", 2.6, 10)), None);
    assert_eq!(ledger.apply(met("a", 2.5, 20)), None);
    assert_eq!(ledger.tick(at(900)), []);
}

#[test]
fn changed_values_are_an_update_even_with_equal_texts() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 0));
    let mut finding = met("a", 2.5, 300);
    if let Condition::Met(details) = &mut finding.condition {
        details.evidence[0].value = 2.501;
    }
    assert!(ledger.apply(finding).is_some());
}

#[test]
fn severity_rises_at_once_and_falls_after_ten_minutes() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 0));
    let risen = ledger.apply(critical("a", 4.0, 1)).expect("at once");
    assert_eq!((risen.severity, risen.sequence), (Severity::Critical, 2));
    for minute in 0..9 {
        let events =
            [met("a", 2.5, 60 * minute + 2), critical("a", 4.0, 60 * minute + 32)].map(|one| ledger.apply(one));
        assert!(events.iter().flatten().all(|event| event.severity == Severity::Critical), "{events:?}");
    }
    ledger.apply(met("a", 2.5, 600));
    assert!(ledger.tick(at(1_199)).iter().all(|event| event.severity == Severity::Critical));
    let fallen = ledger.tick(at(1_200));
    assert_eq!(fallen.iter().map(|event| event.severity).collect::<Vec<_>>(), [Severity::Warning]);
}

#[test]
fn another_problem_is_sent_sooner_than_other_numbers() {
    for (summary, due) in [("Node a is down, 2 are alive", 300), ("Node a is cut off, 1 are alive", 30)] {
        let mut ledger = ledger();
        ledger.apply(summarized("cluster-consensus", "Node a is down, 1 are alive", 0)).expect("opens");
        assert_eq!(ledger.apply(summarized("cluster-consensus", summary, 3)), None);
        assert_eq!(ledger.tick(at(due - 1)), []);
        assert_eq!(ledger.tick(at(due))[0].summary, summary);
    }
}

#[test]
fn marks_and_unmarks_stale_issues_at_once() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 0));
    let stale = ledger.apply(unknown("a", "No answer.", 1)).expect("stale at once");
    assert_eq!((stale.state, stale.stale, stale.cause.as_str()), (IssueState::Open, true, "No answer."));
    assert_eq!(stale.evidence[0].value, 2.5, "the last measured value");
    assert_eq!(ledger.apply(unknown("a", "No answer.", 2)), None);
    assert_eq!(ledger.apply(unknown("a", "Refused.", 3)), None, "another reason waits for the interval");
    assert_eq!(ledger.tick(at(301)).len(), 1);
    let known = ledger.apply(met("a", 2.5, 302)).expect("known at once");
    assert_eq!((known.stale, known.sequence), (false, 4));
    ledger.apply(unknown("a", "No answer.", 303));
    let closed = ledger.apply(cleared("a", 304)).expect("closes");
    assert!(!closed.stale);
}

#[test]
fn stale_issue_keeps_the_values_of_a_delayed_update() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 0));
    ledger.apply(met("a", 3.5, 1));
    let stale = ledger.apply(unknown("a", "No answer.", 2)).expect("stale");
    assert_eq!(stale.evidence[0].value, 3.5);
    assert_eq!(ledger.tick(at(900)), [], "no update is left");
}

#[test]
fn times_never_decrease_within_an_episode() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 100));
    let update = ledger.apply(critical("a", 4.0, 50)).expect("an update");
    let closed = ledger.apply(cleared("a", 60)).expect("closes");
    assert_eq!((update.at, closed.at, closed.opened_at), (at(100), at(100), at(100)));
}

#[test]
fn updates_continue_after_the_clock_was_set_back() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 7_200));
    assert!(ledger.apply(met("a", 2.6, 0)).is_some());
    assert_eq!(ledger.apply(met("a", 2.7, 10)), None, "the interval still applies");
    assert_eq!(ledger.tick(at(300)).len(), 1);
}

#[test]
fn current_issue_has_the_value_of_a_delayed_update() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 0));
    assert_eq!(ledger.apply(met("a", 7.7, 10)), None);
    let current = ledger.current().next().expect("an issue");
    assert_eq!((current.sequence, &*current.cause, current.value().map(|it| it.value)), (1, "Load 7.7.", Some(7.7)));
}
