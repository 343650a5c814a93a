//! The deliveries of a row as one mark.

use tidegate_event::{IssueEvent, Name};
use tidegate_router::{
    Attempt, Health, Holds, Integration, IntegrationStatus, OpenDeliveries, Records, RouterError, Snapshot,
};

use crate::api::issues::{DeliveryState, delivery};
use crate::monitor::Deliveries;

/// How far a delivery has got. An issue shows the last of these that applies to one of its integrations.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Progress {
    #[default]
    NotSent,
    Muted,
    /// A closed member of a group, whose own delivery is not recorded.
    Grouped,
    Delivered,
    /// Some members of a row were delivered. The others are muted, or no integration selects them.
    Partial,
    Waiting,
    Failed,
}

impl Progress {
    fn label(self) -> &'static str {
        match self {
            Self::NotSent => "not sent",
            Self::Muted => "muted",
            Self::Grouped => "grouped",
            Self::Delivered => "delivered",
            Self::Partial => "partial",
            Self::Waiting => "waiting",
            Self::Failed => "failed",
        }
    }

    /// Adds a member to the progress of the `others` in its row, which is delivered only if all members are.
    fn combine(self, others: Option<Self>) -> Self {
        let others = others.unwrap_or(self);
        match self.max(others) {
            Self::Delivered if self != others => Self::Partial,
            last => last,
        }
    }
}

#[derive(Default)]
pub(super) struct Mark {
    /// `None` for a row of several closed issues: reading the attempts of all would take too long.
    overall: Option<Progress>,
    /// The integrations that receive a member.
    integrations: Vec<(Name, Progress)>,
}

impl Mark {
    pub(super) fn label(&self) -> &'static str {
        self.overall.map_or("", Progress::label)
    }

    pub(super) fn details(&self) -> String {
        let states = self.integrations.iter().map(|(name, progress)| format!("{name}: {}", progress.label()));
        match self.overall {
            None => "Open the row to see the deliveries".to_owned(),
            Some(_) if self.integrations.is_empty() => "No integration receives it".to_owned(),
            Some(_) => states.collect::<Vec<_>>().join(", "),
        }
    }
}

struct Recipient<'a> {
    integration: &'a Integration,
    status: &'a IntegrationStatus,
    deliveries: &'a OpenDeliveries,
}

/// Reads the marks of the visible rows. Only closed issues need the store.
pub(super) struct Marks<'a> {
    records: &'a Records,
    holds: &'a Holds,
    recipients: Vec<Recipient<'a>>,
}

impl<'a> Marks<'a> {
    pub(super) fn new(
        records: &'a Records,
        integrations: &'a [Integration],
        snapshot: &'a Snapshot,
        deliveries: &'a Deliveries,
        holds: &'a Holds,
    ) -> Self {
        let recipient = |integration: &'a Integration| {
            let status = snapshot.integrations.iter().find(|status| status.name == *integration.name())?;
            Some(Recipient { integration, status, deliveries: deliveries.get(integration.name())? })
        };
        Self { records, holds, recipients: integrations.iter().filter_map(recipient).collect() }
    }

    pub(super) async fn read(&self, issues: &[&IssueEvent]) -> Result<Mark, RouterError> {
        if issues.len() > 1 && issues.iter().any(|issue| issue.is_closed()) {
            return Ok(Mark::default());
        }
        let mut overall = None;
        let mut by_recipient = vec![None; self.recipients.len()];
        for issue in issues {
            let mut of_issue = Progress::NotSent;
            for (recipient, of_recipient) in self.recipients.iter().zip(&mut by_recipient) {
                let progress = if issue.is_closed() {
                    self.of_closed(recipient, issue).await?
                } else {
                    self.of_open(recipient, issue)
                };
                if progress != Progress::NotSent {
                    *of_recipient = Some(progress.combine(*of_recipient));
                }
                of_issue = of_issue.max(progress);
            }
            overall = Some(of_issue.combine(overall));
        }
        let named = self.recipients.iter().zip(by_recipient);
        let named = named.filter_map(|(recipient, progress)| Some((recipient.status.name.clone(), progress?)));
        Ok(Mark { overall, integrations: named.collect() })
    }

    fn of_open(&self, recipient: &Recipient<'_>, issue: &IssueEvent) -> Progress {
        let delivery = recipient.deliveries.get(issue.episode);
        // A failed update does not count once the issue was delivered with its severity.
        if delivery.accepted >= Some(issue.severity) {
            Progress::Delivered
        } else if delivery.is_held {
            Progress::Muted
        } else if delivery.has_failed {
            Progress::Failed
        } else if recipient.status.escalations.contains_key(&issue.episode) {
            // An escalation is not due yet, so nobody has missed it.
            if self.holds.suspension(issue).is_some() { Progress::NotSent } else { Progress::Waiting }
        } else if recipient.integration.select(issue).is_err() {
            Progress::NotSent
        } else {
            recipient.undelivered()
        }
    }

    async fn of_closed(&self, recipient: &Recipient<'_>, issue: &IssueEvent) -> Result<Progress, RouterError> {
        let (delivery, attempts) =
            delivery(self.records, recipient.integration, self.holds, &issue.clone().into()).await?;
        let is_accepted = |attempt: &Attempt| attempt.outcome == "accepted";
        Ok(match delivery.state {
            DeliveryState::Excluded => Progress::NotSent,
            DeliveryState::Muted => Progress::Muted,
            DeliveryState::Grouped | DeliveryState::Digest => Progress::Grouped,
            _ if attempts.iter().any(|one| is_accepted(one) && one.severity >= issue.severity) => Progress::Delivered,
            _ if attempts.last().is_some_and(|last| !is_accepted(last)) => Progress::Failed,
            _ => recipient.undelivered(),
        })
    }
}

impl Recipient<'_> {
    /// Returns the progress of an issue that waits for its attempt.
    fn undelivered(&self) -> Progress {
        if self.status.health == Health::Working { Progress::Waiting } else { Progress::Failed }
    }
}
