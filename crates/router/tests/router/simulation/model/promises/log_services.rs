//! The check that an integration for logs or metrics does not change who is notified, or when.

use std::collections::BTreeSet;

use super::super::driver;
use super::super::schedule::Schedule;
use super::super::trace::{Run, Trace};
use super::{Case, case, check_promises};

/// Runs the schedule again without its log service.
fn log_service_changes_no_page(run: &Run<'_>) -> Vec<Case> {
    let pages = |trace: &Trace| -> BTreeSet<_> {
        let pages = trace.requests.iter().filter(|request| request.rings());
        pages.flat_map(|page| page.listed.keys().map(|id| (page.moment, page.destination, *id))).collect()
    };
    let with = pages(run.trace);
    let without = pages(&driver::trace(&Schedule { log_service: None, ..run.schedule.clone() }));
    let check = |page: &(_, _, _)| case(with.contains(page) && without.contains(page), page.0, page.1, page.2);
    with.union(&without).map(check).collect()
}

#[test]
fn timer_of_a_log_service_escalates_no_member_of_a_rejected_group() {
    let schedule = &Schedule::with_log_service(2_939);
    let cases = log_service_changes_no_page(&Run { schedule, trace: &driver::trace(schedule) });
    assert!(!cases.is_empty() && cases.iter().all(|case| case.is_kept), "{cases:?}");
}

#[test]
fn log_service_notifies_the_same_people_as_soon() {
    check_promises(Schedule::with_log_service, &[("4: a log service changes no page", log_service_changes_no_page)]);
}
