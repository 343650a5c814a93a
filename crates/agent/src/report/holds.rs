//! The mutes and inhibitions that delay issues, for `explain` and `route`.

use chrono::{DateTime, Utc};
use tidegate::base::{Clock, SystemClock};
use tidegate::event::internal::is_subsiding;
use tidegate::event::{IssueEvent, Origin};
use tidegate::router::{Hold, Holds, Inhibitions, Integration, Mute, MuteWindow};

/// Returns the active mutes. There are no inhibitions, because it is unknown which alerts still fire.
pub(crate) fn of_stopped_agent(mut mutes: Vec<Mute>, windows: &[MuteWindow]) -> Holds {
    let now = SystemClock::new().now();
    mutes.extend(windows.iter().filter_map(|window| window.current(now)));
    mutes.retain(|mute| mute.is_active(now));
    mutes.sort_by_key(|mute| mute.end);
    Holds::new(mutes, Inhibitions::default())
}

/// Returns the hold of `escalate_after` by the configuration, for an issue that no running router has. It counts from `start`.
pub(crate) fn escalation(integration: &Integration, issue: &IssueEvent, start: DateTime<Utc>) -> Option<Hold<'static>> {
    if issue.is_closed() || issue.key.origin() == Origin::Group {
        return None;
    }
    let due = integration.select(issue).ok()?.escalates_from(start)?;
    match issue.acknowledgement() {
        Some(_) => Some(Hold::Acknowledged),
        None if is_subsiding(issue) => Some(Hold::Recovering),
        None => (due > SystemClock::new().now()).then_some(Hold::Escalation(due)),
    }
}

/// Returns the mute or inhibition that holds an issue in all integrations.
pub(crate) fn for_all<'a>(holds: &'a Holds, issue: &IssueEvent) -> Option<Hold<'a>> {
    // No integration has the empty name.
    holds.reason(issue, "").filter(|_| issue.key.origin() != Origin::Group)
}

/// Describes a hold, with the ID that ends a mute.
pub(crate) fn describe(hold: Hold<'_>) -> String {
    match hold {
        Hold::Mute(mute) => format!("muted {hold} (mute {})", mute.id),
        _ => hold.to_string(),
    }
}
