//! The issue for an integration that is unavailable.

use chrono::{DateTime, Utc};
use tidegate_detect::{Condition, Finding, IssueDetails};
use tidegate_event::{IssueKey, Name, Resource, Severity};

use super::Engine;
use crate::{Health, SINK_UNAVAILABLE};

impl Engine {
    /// Opens and closes the issues of unavailable integrations.
    pub(super) fn check_integrations(&mut self, now: DateTime<Utc>) {
        let mut changed = Vec::new();
        for (name, integration) in &mut self.integrations {
            let health = integration.gate.health();
            let is_unavailable = integration.gate.is_unavailable(now);
            let has_worked = integration.has_answered || integration.is_idle();
            let works_again = health == Health::Working && has_worked;
            if integration.reported.as_ref() == Some(&health) || !(is_unavailable || works_again) {
                continue;
            }
            let condition = if is_unavailable {
                Condition::Met(unavailable(name, &health))
            } else if integration.has_answered {
                Condition::cleared(format!("Integration {name} works again."))
            } else {
                Condition::cleared(format!("Integration {name} has no current error and nothing to send."))
            };
            integration.reported = Some(health);
            changed.push((issue_key(name), condition));
        }
        for (key, condition) in changed {
            self.findings.push(Finding { key: self.own_key(key), condition, at: now });
        }
        self.apply_findings();
    }
}

/// Returns the key of the issue of an unavailable integration.
pub(super) fn issue_key(name: &Name) -> IssueKey {
    IssueKey::new(SINK_UNAVAILABLE, Resource::new().with_part(name.clone()))
}

fn unavailable(name: &Name, health: &Health) -> IssueDetails {
    let minute = |at: &DateTime<Utc>| at.format("%Y-%m-%d %H:%M UTC").to_string();
    let (cause, remedy) = match health {
        Health::Working => (format!("Integration {name} is unavailable."), "Check its service."),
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
    let remedy = format!("{remedy} To test it, run: tidegate test {name}");
    IssueDetails { severity: Severity::Error, summary, cause, remedy: remedy.into(), evidence: Vec::new() }
}
