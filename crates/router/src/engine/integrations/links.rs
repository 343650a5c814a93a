//! The links of an alert. They are added to each delivery and not stored, so a changed address applies at once.

use std::sync::Arc;

use tidegate_delivery::Integration;
use tidegate_event::internal::set_acknowledge_command;
use tidegate_event::{Event, Guide, IssueEvent};
use tidegate_sink::Delivery;

pub(super) struct Links {
    pub(super) guide: Option<Guide>,
    pub(super) external_url: Option<String>,
    pub(super) acknowledge_command: Option<String>,
}

impl Links {
    /// Adds the links to the issues. Events without links are not copied.
    pub(super) fn add_to(&self, mut batch: Vec<Delivery>) -> Vec<Delivery> {
        for delivery in &mut batch {
            let Event::Issue(issue) = &*delivery.event else { continue };
            let guide = self.guide.as_ref().filter(|_| Guide::explains(&issue.key));
            // A link may be the reason for a rejection.
            if issue.is_plain() || (guide.is_none() && self.external_url.is_none()) {
                continue;
            }
            let mut issue = IssueEvent::clone(issue);
            if let Some(guide) = guide {
                issue = issue.with_guide(guide.clone());
            }
            if let Some(url) = &self.external_url {
                issue = issue.with_external_url(url);
            }
            delivery.event = Arc::new(issue.into());
        }
        batch
    }

    /// Adds the command that acknowledges an issue, if it `will_escalate` and its readers have no other way to stop that.
    pub(super) fn add_command(
        &self,
        batch: &mut [Delivery],
        to: &Integration,
        will_escalate: impl Fn(&IssueEvent) -> bool,
    ) {
        let Some(command) = &self.acknowledge_command else { return };
        // A tenant cannot run commands.
        if self.external_url.is_some() || to.sink().listener().is_some() || to.subscription().tenant().is_some() {
            return;
        }
        for delivery in batch {
            let Event::Issue(issue) = &*delivery.event else { continue };
            if !issue.is_closed() && !issue.is_plain() && will_escalate(issue) {
                let command = format!("{command} {}", issue.episode);
                let mut issue = IssueEvent::clone(issue);
                set_acknowledge_command(&mut issue, Some(command.into()));
                delivery.event = Arc::new(issue.into());
            }
        }
    }
}
