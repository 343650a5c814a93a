//! The form in which an integration receives an issue.

use std::borrow::Cow;
use std::sync::Arc;

use tidegate_event::internal::Owner;
use tidegate_event::{Event, IssueEvent};
use tidegate_sink::{Keeps, Profile};

use super::Integration;
use crate::{Events, Subscription, TenantPipeline};

#[doc(hidden)]
impl Integration {
    /// Returns whose acknowledgements it gives and shows, in addition to the operator's.
    pub fn owner(&self) -> &Owner {
        &self.owner
    }

    /// Returns an issue as this integration receives it. Each event passes through here on its way into a lane or a group.
    pub fn view<'a>(&self, issue: &'a IssueEvent) -> Cow<'a, IssueEvent> {
        match issue.seen_by(&self.owner) {
            seen if shows_remarks(self.profile()) => seen,
            Cow::Borrowed(issue) => issue.for_pager(),
            Cow::Owned(issue) => Cow::Owned(issue.for_pager().into_owned()),
        }
    }

    /// Like [`view`](Self::view), for any event.
    pub fn view_event(&self, event: &Arc<Event>) -> Arc<Event> {
        map_issue(Arc::clone(event), |issue| self.view(issue))
    }

    /// Like [`view`](Self::view), for the saved events.
    pub fn view_all<'a>(&self, events: &'a Events) -> Cow<'a, Events> {
        let mut views = Cow::Borrowed(events);
        for (name, event) in events {
            let view = self.view_event(event);
            if !Arc::ptr_eq(&view, event) {
                views.to_mut().insert(name.clone(), view);
            }
        }
        views
    }
}

pub(super) fn owner_of(subscription: &Subscription) -> Owner {
    TenantPipeline::owner(subscription.isolated_tenant().map(|tenant| &**tenant))
}

/// Converts an event if it is an issue. It allocates only for a change.
pub(crate) fn map_issue(event: Arc<Event>, convert: impl FnOnce(&IssueEvent) -> Cow<'_, IssueEvent>) -> Arc<Event> {
    if let Event::Issue(issue) = &*event
        && let Cow::Owned(converted) = convert(issue)
    {
        return Arc::new(converted.into());
    }
    event
}

/// Returns whether a destination can correct a remark without notifying anyone.
pub(crate) fn shows_remarks(profile: &Profile) -> bool {
    profile.can_edit() && profile.keeps() != Keeps::Alerts
}
