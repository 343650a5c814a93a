//! The issue that lists what an integration did not receive one by one.

use chrono::{DateTime, Utc};
use tidegate_detect::{Condition, Finding, IssueDetails};
use tidegate_event::{IssueEvent, IssueKey, Name, Resource, Severity};

use super::Engine;
use crate::ISSUE_DIGEST;

/// The most issues that a digest names.
const MOST: usize = 20;

impl Engine {
    /// Opens, updates and closes the digests.
    pub(super) fn check_digests(&mut self, now: DateTime<Utc>) {
        for (name, integration) in &self.integrations {
            let (episodes, key) = (integration.alerts.digest(), key(name));
            let condition = if !episodes.is_empty() {
                Condition::Met(details(self.ledger.open().filter(|issue| episodes.contains(&issue.episode))))
            } else if self.ledger.find(&key).is_some() {
                Condition::cleared("All issues of the list are closed.")
            } else {
                continue;
            };
            self.findings.push(Finding { key, condition, at: now });
        }
        self.apply_findings();
    }
}

pub(super) fn key(integration: &Name) -> IssueKey {
    IssueKey::new(ISSUE_DIGEST, Resource::new().with_part(integration.clone()))
}

fn details<'a>(issues: impl Iterator<Item = &'a IssueEvent>) -> IssueDetails {
    let mut issues: Vec<&IssueEvent> = issues.collect();
    issues.sort_by_key(|issue| std::cmp::Reverse(issue.severity));
    let mut lines: Vec<String> =
        issues.iter().take(MOST).map(|issue| format!("- {}: {}", issue.severity, issue.summary)).collect();
    if issues.len() > MOST {
        lines.push(format!("- and {} more", issues.len() - MOST));
    }
    IssueDetails {
        severity: issues.first().map_or(Severity::Info, |issue| issue.severity),
        summary: match issues.len() {
            1 => "1 more issue is open".to_owned(),
            count => format!("{count} more issues are open"),
        },
        cause: format!("Many issues opened at once. These have no message of their own:\n{}", lines.join("\n")),
        remedy: "Look for a common cause first, such as the network or a shared disk.".into(),
        evidence: Vec::new(),
    }
}
