//! The issue for an integration that is unavailable, or drops logs or metrics.

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_delivery::{BatchLane, dropped_events};
use tidegate_detect::{Condition, IssueDetails};
use tidegate_event::internal::{TENANT_LABEL, as_catching_up, with_hints, with_source_labels};
use tidegate_event::{EpisodeId, EventKind, IssueEvent, IssueKey, Name, Resource, Severity};

use super::drops::{DropCount, Drops, SavedDrops};
use super::state::IntegrationState;
use crate::{Health, SECRET_DELAY, SINK_UNAVAILABLE};

/// The state of the issue of one integration.
#[derive(Default)]
pub(super) struct SinkIssue {
    /// The last finding; `None` before the first check.
    reported: Option<Report>,
    pub(super) drops: Option<Drops>,
    /// The lane's count of lost events at the last check.
    lost: u64,
    /// The lane's count of discarded events at the last check.
    discarded: u64,
}

#[derive(Clone, PartialEq)]
enum Report {
    Working,
    Dropping(Drops),
    Unavailable(Health, Severity, Option<Drops>),
    /// It was unavailable before a restart.
    WasUnavailable,
}

impl SinkIssue {
    /// Continues the `open` issue at the first check, after the `lane` has counted its losses.
    pub(super) fn restore<'a>(
        &mut self,
        open: impl FnOnce() -> Option<&'a IssueEvent>,
        saved: &SavedDrops,
        lane: Option<&BatchLane>,
        now: DateTime<Utc>,
    ) {
        if self.reported.is_some() {
            return;
        }
        let Some(open) = open() else {
            self.reported = Some(Report::Working);
            return;
        };
        let (saved, counted) =
            Some(open).filter(|open| !open.waits_to_close()).and_then(|open| saved.of_issue(open, now)).unzip();
        // The new lane may have found the saved losses again, and they must not count twice.
        let found = lane.map(BatchLane::loss_totals).unwrap_or_default();
        for (id, counted) in counted.unwrap_or_default() {
            self.lost += found.iter().find(|(known, _)| *known == id).map_or(0, |(_, total)| counted.min(*total));
        }
        // After a reload, it has the drops with their exact times.
        self.drops = self.drops.or(saved);
        let shown = saved.and(self.drops).filter(|_| dropped_events(open).is_some());
        self.reported = Some(shown.map_or(Report::WasUnavailable, Report::Dropping));
    }
}

/// Adds the new drops of an integration.
fn add_drops(state: &mut IntegrationState, now: DateTime<Utc>) {
    let (issue, lane) = (&mut state.issue, state.batch.as_ref());
    let (lost, discarded) = lane.map_or((0, 0), |lane| (lane.lost(), lane.discarded().0));
    // The alert of an outage keeps the count of all its drops.
    let of_outage = issue.drops.filter(|_| state.gate.is_unavailable(now)).map(|drops| drops.prolonged(now));
    let drops = Drops::after(issue.drops, lost.saturating_sub(issue.lost), now).or(of_outage);
    issue.drops = Drops::after_discard(drops, discarded.saturating_sub(issue.discarded), now);
    (issue.lost, issue.discarded) = (lost, discarded);
}

/// Returns the drops of an integration; `None` if it has none.
pub(super) fn drop_count(state: &IntegrationState) -> Option<DropCount> {
    let drops = state.issue.drops?;
    let totals = state.batch.as_ref().map(BatchLane::loss_totals).unwrap_or_default();
    Some(DropCount { key: issue_key(state.integration.name()), drops, totals })
}

/// Returns the severity of an integration's issue. It is critical if a person must act, and nobody would receive an error.
///
/// The issue of an isolated integration is never critical, because a tenant could page the operator at will.
pub(super) fn severity<'a>(
    state: &IntegrationState,
    all: impl Iterator<Item = &'a IntegrationState>,
    now: DateTime<Utc>,
) -> Severity {
    if !state.integration.needs_failure_report()
        || state.integration.subscription().isolated_tenant().is_some()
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

/// Returns the findings about an integration, if anything has changed. `has_commands`: remedies can name a command.
pub(super) fn check(
    state: &mut IntegrationState,
    severity: Severity,
    has_commands: bool,
    now: DateTime<Utc>,
    clock_offset: TimeDelta,
) -> Vec<(IssueKey, Condition)> {
    add_drops(state, now);
    let Some(report) = assess(state, severity, now).filter(|report| state.issue.reported.as_ref() != Some(report))
    else {
        return Vec::new();
    };
    let before = state.issue.reported.replace(report.clone());
    let name = state.integration.name();
    let key = issue_key(name);
    let cleared = |how: &str| Condition::cleared(format!("Integration {name} {how}."));
    match (report, before) {
        (Report::Unavailable(health, severity, drops), before) => {
            let mut findings = Vec::new();
            // Alerts are at stake now, so people are notified again, even if they have acknowledged the drops.
            if matches!(before, Some(Report::Dropping(_)))
                && state.integration.subscription().kinds().contains(EventKind::Issue)
            {
                findings.push((
                    with_hints(key.clone(), |hints| hints.is_replaced = true),
                    cleared("has stopped delivering, so a new issue replaces this one"),
                ));
            }
            let key = match health {
                Health::Working => key,
                Health::Failing { since, .. } | Health::Paused { since, .. } | Health::Stopped { since, .. } => {
                    key.with_began_at(since + clock_offset)
                }
            };
            let details = unavailable(name, &health, state.gate.is_rejecting(), drops, has_commands, clock_offset);
            findings.push((key, Condition::Met(IssueDetails { severity, ..details })));
            findings
        }
        (Report::Dropping(drops), _) => {
            let response = state.batch.as_ref().map_or("", |lane| lane.discarded().1);
            let key = if drops.is_ongoing { key } else { as_catching_up(key) };
            vec![(
                key.with_began_at(drops.since + clock_offset),
                Condition::Met(drops.details(name, has_commands, response)),
            )]
        }
        (_, Some(Report::Dropping(drops))) => {
            vec![(key, drops.cleared(&format!("Integration {name} has dropped nothing")))]
        }
        _ if state.has_accepted => vec![(key, cleared("works again"))],
        _ => vec![(key, cleared("has no current error and nothing to send"))],
    }
}

/// Returns `None` while it is unknown whether an unavailable integration works again.
fn assess(state: &IntegrationState, severity: Severity, now: DateTime<Utc>) -> Option<Report> {
    let health = state.gate.health();
    let is_starting = state.integration.failure().is_some()
        && matches!(health, Health::Paused { since, .. } if now < since + SECRET_DELAY);
    if state.gate.is_unavailable(now) && !is_starting {
        return Some(Report::Unavailable(health, severity, state.issue.drops));
    }
    let was_unavailable = matches!(state.issue.reported, Some(Report::Unavailable(..) | Report::WasUnavailable));
    let works = health == Health::Working && (state.has_accepted || state.is_idle());
    (works || !was_unavailable).then(|| state.issue.drops.map_or(Report::Working, Report::Dropping))
}

/// Returns the key of the issue of an unavailable integration.
pub(crate) fn issue_key(name: &Name) -> IssueKey {
    IssueKey::new(SINK_UNAVAILABLE, Resource::new().with_part(name.clone()))
}

fn unavailable(
    name: &Name,
    health: &Health,
    is_rejecting: bool,
    drops: Option<Drops>,
    has_commands: bool,
    clock_offset: TimeDelta,
) -> IssueDetails {
    let minute = |at: &DateTime<Utc>| (*at + clock_offset).format("%Y-%m-%d %H:%M UTC").to_string();
    let retry = if drops.is_some() { "tidegate tries again" } else { "tidegate keeps the events and tries again" };
    let (mut cause, remedy) = match health {
        Health::Working => (format!("Integration {name} is unavailable."), "Check its service.".to_owned()),
        Health::Failing { since, why } if is_rejecting => (
            format!("The service of integration {name} has rejected all events since {}: {why}.", minute(since)),
            format!("Check the account and its quota. {retry}."),
        ),
        Health::Failing { since, why } => (
            format!("Integration {name} has failed since {}: {why}.", minute(since)),
            format!("Check that the service works and can be reached from here. {retry}."),
        ),
        Health::Paused { since, why } => (
            format!("Integration {name} has been paused since {}: {why}.", minute(since)),
            format!("Correct its credentials or destination. {retry} once a minute."),
        ),
        Health::Stopped { since, why } => (
            format!("Integration {name} has been stopped since {}: {why}.", minute(since)),
            "The receiver no longer accepts events. Change or remove the integration.".to_owned(),
        ),
    };
    cause.extend(drops.map(|drops| format!(" {}", drops.cause())));
    let summary = format!("Integration {name} does not deliver");
    // The name has only characters that are safe in a shell.
    let remedy = if has_commands { format!("{remedy} To test it, run: `tidegate test {name}`") } else { remedy };
    IssueDetails { severity: Severity::Error, summary, cause, remedy: remedy.into(), evidence: Vec::new() }
}
