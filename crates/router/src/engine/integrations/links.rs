//! The links of an alert. They are added to each delivery and not stored, so a changed address applies at once.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_delivery::Integration;
use tidegate_detect::internal::Invocation;
use tidegate_event::{Escalation, Event, Guide, IssueEvent, Name};
use tidegate_sink::Delivery;

pub(super) struct Links {
    pub(super) guide: Option<Guide>,
    pub(super) external_url: Option<String>,
    pub(super) acknowledge_command: Option<String>,
    pub(super) invocation: Invocation,
}

impl Links {
    /// Adds the links to the issues, and the escalation to those that have `next_steps`.
    ///
    /// An event is copied only if it changes.
    pub(super) fn add_to(
        &self,
        mut batch: Vec<Delivery>,
        to: &Integration,
        next_steps: impl Fn(&IssueEvent) -> Option<Vec<(DateTime<Utc>, Name)>>,
    ) -> Vec<Delivery> {
        let command = self.command_for(to);
        for delivery in &mut batch {
            let Event::Issue(issue) = &*delivery.event else { continue };
            // A link may be the reason for a rejection.
            if issue.is_plain() {
                if let Some(remedy) = self.invocation.adapt(&issue.remedy) {
                    delivery.event = Arc::new(IssueEvent { remedy: remedy.into(), ..IssueEvent::clone(issue) }.into());
                }
                continue;
            }
            let guide = self.guide.as_ref().filter(|_| Guide::explains(&issue.key));
            let steps = if issue.is_closed() { None } else { next_steps(issue) };
            if guide.is_none() && steps.is_none() && self.external_url.is_none() {
                continue;
            }
            let mut issue = IssueEvent::clone(issue);
            if let Some(steps) = steps {
                let command = command.map(|start| self.invocation.adapt_command(&format!("{start} {}", issue.episode)));
                issue = issue.with_escalation(Some(Escalation::new(steps, command)));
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
