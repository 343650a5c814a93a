//! Passes notifications to the integrations, and reports those that nobody receives.

use std::sync::Arc;

use tidegate_delivery::needs_recipient;
use tidegate_event::{Event, Notification};

use super::Engine;

/// The most integrations whose filters a reason names.
const MAX_NAMED: usize = 3;

impl Engine {
    pub(super) fn deliver_notification(&mut self, notification: Box<Notification>) {
        let event = Arc::new(Event::Notification(notification));
        let Event::Notification(notification) = &*event else { return };
        // An integration that is added again after the start still receives it.
        let lacks_recipient = needs_recipient(notification)
            && !self.additions.awaits_integration()
            && self.integrations.exclusions(&event).all(|(_, rule)| rule.is_some());
        let (changes, forgotten) = self.issues.take_notification(notification, lacks_recipient);
        self.storage.add(changes);
        self.additions.keep(&event, self.issues.latest().notifications);
        self.storage.add_later(self.integrations.offer(&event, forgotten, self.clocks.steady.now()));
    }

    /// Returns why no integration has received a notification that needs one. The reason names no integration of a tenant.
    pub(super) fn missing_recipient(&self, mut notification: Box<Notification>) -> Option<String> {
        let known = self.issues.latest().notifications;
        known.distinguish(&mut notification);
        if !known.lacks_recipient(&notification) {
            return None;
        }
        let event = Arc::new(Event::Notification(notification));
        let of_operator = self.integrations.exclusions(&event).filter(|(one, _)| one.subscription().tenant().is_none());
        let mut rules: Vec<_> =
            of_operator.filter_map(|(one, rule)| Some(format!("{}: {}", one.name(), rule?))).collect();
        if rules.len() > MAX_NAMED {
            let more = rules.len() - MAX_NAMED;
            rules.splice(MAX_NAMED.., [format!("and {more} more")]);
        }
        let rules = if rules.is_empty() { String::new() } else { format!(" ({})", rules.join("; ")) };
        Some(format!("no integration subscribes to this notification{rules}"))
    }
}
