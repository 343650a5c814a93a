use std::fmt;
use std::sync::Arc;

use tidegate_event::internal::AtDestination;
use tidegate_event::{Event, IssueEvent, Notice};

use crate::Delivery;

/// The reason why a delivery must page people. See [`Delivery::page_reason`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum PageReason {
    /// Nobody is known to have been paged for this episode.
    ///
    /// It also follows a replay, or a change of the [secret address](crate::Profile::with_secret_address). If the service then
    /// has the alert already, an update is enough.
    NewAlert,
    /// The alert has become more severe.
    HigherSeverity,
    /// An alert has joined the group.
    NewMember,
    /// A member of the group has become more severe, or a critical one has joined. The severity of the group is the same.
    SevereMember,
    /// The acknowledgement has expired, or somebody has taken it back.
    AcknowledgementEnded,
    /// The `repeat_interval` has passed, and nobody has acknowledged the alert.
    Reminder,
}

/// Writes the reason for people, such as `No longer acknowledged`.
impl fmt::Display for PageReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::NewAlert => "New alert",
            Self::HigherSeverity => "Higher severity",
            Self::NewMember => "New alert in the group",
            Self::SevereMember => "More severe alert in the group",
            Self::AcknowledgementEnded => "No longer acknowledged",
            Self::Reminder => "Reminder",
        })
    }
}

impl Delivery {
    /// Returns why this delivery must page people; `None` if it must not. It works with any receipt, and without one.
    ///
    /// | result | a pager |
    /// |---|---|
    /// | a reason | creates or updates the alert, ends its acknowledgement in the service, and pages |
    /// | `None`, for an open issue | updates the text and the [acknowledgement](IssueEvent::acknowledgement) silently, if the alert is open |
    /// | `None`, for a closed issue | resolves the alert |
    ///
    /// An acknowledged issue has no reason, and neither has one that [waits to close](IssueEvent::waits_to_close). If
    /// the service keeps paging until somebody acknowledges, an update is enough for a reminder or a member of a group, as
    /// long as the sink knows that nobody has acknowledged the alert in the service.
    ///
    /// A retry has a reason until the sink accepts it, so a sink must page even with [`maybe_applied`](Self::maybe_applied). To
    /// page only once, let the service deduplicate by [`id`](Self::id), or store that in the alert and search for it.
    ///
    /// ```
    /// # use std::sync::Arc;
    /// # use tidegate_sink::event::{EpisodeId, IssueEvent, IssueKey, Resource, Severity};
    /// # use tidegate_sink::{Delivery, DeliveryId, PageReason};
    /// # let at = Default::default();
    /// # let key = IssueKey::new("disk-usage", Resource::new());
    /// # let warning = IssueEvent::new(key, EpisodeId::new(at, [0; 10]), Severity::Warning, "Disk is filling", at);
    /// # let delivery = |issue: &IssueEvent| Delivery::new(DeliveryId::new("pager", "1"), Arc::new(issue.clone().into()));
    /// assert_eq!(delivery(&warning).page_reason(), Some(PageReason::NewAlert));
    /// assert_eq!(delivery(&warning).with_previous(&warning).page_reason(), None);
    ///
    /// let critical = IssueEvent { severity: Severity::Critical, ..warning.clone() };
    /// assert_eq!(delivery(&critical).with_previous(&warning).page_reason(), Some(PageReason::HigherSeverity));
    /// ```
    pub fn page_reason(&self) -> Option<PageReason> {
        use AtDestination::{Alert, Nothing};
        let Event::Issue(issue) = &*self.event else { return None };
        if issue.is_closed() || issue.waits_to_close() || issue.acknowledgement().is_some() {
            return None;
        }
        match (AtDestination::of(issue).unwrap_or_else(|| self.by_receipt(issue)), issue.notice()) {
            (Nothing, _) => Some(PageReason::NewAlert),
            (Alert { severity, .. }, _) if severity < issue.severity => Some(PageReason::HigherSeverity),
            (_, Some(Notice::HigherSeverity)) => Some(PageReason::SevereMember),
            (_, Some(Notice::NewAlert)) => Some(PageReason::NewMember),
            (Alert { is_acknowledged: true, .. }, _) | (_, Some(Notice::AcknowledgementEnded)) => {
                Some(PageReason::AcknowledgementEnded)
            }
            (Alert { may_be_missing: true, .. }, _) => Some(PageReason::NewAlert),
            (_, Some(_)) => Some(PageReason::Reminder),
            (_, None) => None,
        }
    }

    /// Sets the last event of the episode that the sink has accepted, for [`page_reason`](Self::page_reason) in a test.
    pub fn with_previous(mut self, previous: &IssueEvent) -> Self {
        if let Event::Issue(issue) = Arc::make_mut(&mut self.event) {
            let is_acknowledged = previous.acknowledgement().is_some();
            AtDestination::Alert { severity: previous.severity, is_acknowledged, may_be_missing: false }.attach(issue);
        }
        self
    }

    /// Returns the state of the destination for a first delivery, or for one without a router.
    fn by_receipt(&self, issue: &IssueEvent) -> AtDestination {
        if self.prior.is_none() {
            return AtDestination::Nothing;
        }
        let severity = self.prior_severity().unwrap_or(issue.severity);
        AtDestination::Alert { severity, is_acknowledged: false, may_be_missing: false }
    }
}
