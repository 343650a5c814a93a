//! The form in which an integration receives an issue.

use std::borrow::Cow;
use std::sync::Arc;

use tidegate_event::{Event, IssueEvent};
use tidegate_sink::{Keeps, Profile};

use super::Integration;

#[doc(hidden)]
impl Integration {
    /// Returns an issue as this integration receives it. Each event passes through here on its way into a lane or a group.
    pub fn view<'a>(&self, issue: &'a IssueEvent) -> Cow<'a, IssueEvent> {
        if shows_remarks(self.profile()) { Cow::Borrowed(issue) } else { issue.for_pager() }
    }

    /// Like [`view`](Self::view), for any event.
    pub fn view_event(&self, event: &Arc<Event>) -> Arc<Event> {
        if let Event::Issue(issue) = &**event
            && let Cow::Owned(view) = self.view(issue)
        {
            return Arc::new(view.into());
        }
        Arc::clone(event)
    }
}

/// Returns whether a destination can correct a remark without notifying anyone.
pub(crate) fn shows_remarks(profile: &Profile) -> bool {
    profile.can_edit() && profile.keeps() != Keeps::Alerts
}
