//! The issue for an integration that is unavailable.

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::{Condition, IssueDetails};
use tidegate_event::internal::{TENANT_LABEL, with_source_labels};
use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Name, Resource, Severity};

use super::state::IntegrationState;
use crate::{Health, SECRET_DELAY, SINK_UNAVAILABLE};

/// Returns the severity of an integration's issue. It is critical if a person must act, and nobody would receive an error.
pub(super) fn severity<'a>(
    state: &IntegrationState,
    all: impl Iterator<Item = &'a IntegrationState>,
    now: DateTime<Utc>,
) -> Severity {
    if !state.integration.needs_failure_report()
        || matches!(state.gate.health(), Health::Working | Health::Failing { .. })
    {
        return Severity::Error;
    }
    let others: Vec<_> =
        all.filter(|other| other.integration.alerts_people() && !other.gate.is_unavailable(now)).collect();
    let tenant = state.integration.subscription().tenant().map(|tenant| (TENANT_LABEL, tenant.clone()));
    let key = with_source_labels(issue_key(state.integration.name()), tenant.into_iter().collect());
    let is_received = |severity: &Severity| {
        let issue = IssueEvent::new(key.clone(), EpisodeId::new(now, [0; 10]), *severity, "", now);
        others.iter().any(|other| other.integration.select(&issue).is_ok())
    };
    [Severity::Error, Severity::Critical].into_iter().find(is_received).unwrap_or(Severity::Error)
}

/// Returns the condition of the issue of an integration, if its health or the severity has changed.
pub(super) fn check(
    state: &mut IntegrationState,
    severity: Severity,
    now: DateTime<Utc>,
    clock_offset: TimeDelta,
) -> Option<(IssueKey, Condition)> {
    let name = state.integration.name();
    let health = state.gate.health();
    let is_starting = state.integration.failure().is_some()
        && matches!(health, Health::Paused { since, .. } if now < since + SECRET_DELAY);
    let is_unavailable = state.gate.is_unavailable(now) && !is_starting;
    let has_worked = state.has_accepted || state.is_idle();
    let works_again = health == Health::Working && has_worked;
    let is_reported = state.reported.as_ref().is_some_and(|reported| (&reported.0, reported.1) == (&health, severity));
    if is_reported || !(is_unavailable || works_again) {
        return None;
    }
    let condition = if is_unavailable {
        Condition::Met(IssueDetails { severity, ..unavailable(name, &health, state.gate.is_rejecting(), clock_offset) })
    } else if state.has_accepted {
        Condition::cleared(format!("Integration {name} works again."))
    } else {
        Condition::cleared(format!("Integration {name} has no current error and nothing to send."))
    };
    let key = match health {
        Health::Working => issue_key(name),
        Health::Failing { since, .. } | Health::Paused { since, .. } | Health::Stopped { since, .. } => {
            issue_key(name).with_began_at(since + clock_offset)
        }
    };
    state.reported = Some((health, severity));
    Some((key, condition))
}

/// Returns the key of the issue of an unavailable integration.
pub(crate) fn issue_key(name: &Name) -> IssueKey {
    IssueKey::new(SINK_UNAVAILABLE, Resource::new().with_part(name.clone()))
}

fn unavailable(name: &Name, health: &Health, is_rejecting: bool, clock_offset: TimeDelta) -> IssueDetails {
    let minute = |at: &DateTime<Utc>| (*at + clock_offset).format("%Y-%m-%d %H:%M UTC").to_string();
    let (cause, remedy) = match health {
        Health::Working => (format!("Integration {name} is unavailable."), "Check its service."),
        Health::Failing { since, why } if is_rejecting => (
            format!("The service of integration {name} has rejected all events since {}: {why}.", minute(since)),
            "Check the account and its quota. tidegate keeps the events and tries again.",
        ),
        Health::Failing { since, why } => (
            format!("Integration {name} has failed since {}: {why}.", minute(since)),
            "Check that the service works and can be reached from here. tidegate keeps the events and tries again.",
        ),
        Health::Paused { since, why } => (
            format!("Integration {name} has been paused since {}: {why}.", minute(since)),
            "Correct its credentials or destination. tidegate keeps the events and tries again once a minute.",
        ),
        Health::Stopped { since, why } => (
            format!("Integration {name} has been stopped since {}: {why}.", minute(since)),
            "The receiver no longer accepts events. Change or remove the integration.",
        ),
    };
    let summary = format!("Integration {name} does not deliver");
    // The name has only characters that are safe in a shell.
    let remedy = format!("{remedy} To test it, run: `tidegate test {name}`");
    IssueDetails { severity: Severity::Error, summary, cause, remedy: remedy.into(), evidence: Vec::new() }
}
