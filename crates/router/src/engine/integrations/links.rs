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
    /// Adds the links to the issues, and the acknowledge command to those that `will_escalate`.
    ///
    /// An event is copied only if it changes.
    pub(super) fn add_to(
        &self,
        mut batch: Vec<Delivery>,
        to: &Integration,
        will_escalate: impl Fn(&IssueEvent) -> bool,
    ) -> Vec<Delivery> {
        let command = self.command_for(to);
        for delivery in &mut batch {
            let Event::Issue(issue) = &*delivery.event else { continue };
            // A link may be the reason for a rejection.
            if issue.is_plain() {
                continue;
            }
            let guide = self.guide.as_ref().filter(|_| Guide::explains(&issue.key));
            let command = command.filter(|_| !issue.is_closed() && will_escalate(issue));
            if guide.is_none() && command.is_none() && self.external_url.is_none() {
                continue;
            }
            let mut issue = IssueEvent::clone(issue);
            if let Some(command) = command {
                let command = format!("{command} {}", issue.episode);
                set_acknowledge_command(&mut issue, Some(command.into()));
            }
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

    /// Returns the acknowledge command, if the recipients have no other way to stop an escalation.
    fn command_for(&self, to: &Integration) -> Option<&str> {
        // A tenant cannot run commands.
        self.acknowledge_command.as_deref().filter(|_| {
            self.external_url.is_none() && to.sink().listener().is_none() && to.subscription().tenant().is_none()
        })
    }
}
