//! Decides when a pager's former key may close its alert.
//!
//! The close must not end the only page for a problem. Within one account, the alert of a new key can merge into the former one.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use tidegate_detect::Ledger;
use tidegate_event::internal::to_moved;
use tidegate_event::{EpisodeId, IssueEvent, IssueKey};
use tidegate_sink::{Delivery, DeliveryId, Receipt};

use super::owner::differs;
use crate::lane::{Progress, closed_by_hand};
use crate::{AlertLane, Integration, RecipientState, is_group};

/// An open alert of a pager that was replaced or removed.
#[derive(Debug)]
pub struct FormerAlert {
    /// The pager, with the key that has created the alert.
    pub integration: Integration,
    /// Its close, with the key under which the service has it.
    close: IssueEvent,
    receipt: Option<Receipt>,
    /// The key of its entry in a lane.
    subject: IssueKey,
    /// Its issue, or the members that its group lists.
    issues: Vec<IssueKey>,
    sends_resolved: bool,
}

/// A present integration with its deliveries.
#[derive(Debug, Clone, Copy)]
pub struct Deliveries<'a> {
    /// The integration.
    pub integration: &'a Integration,
    /// Its lane.
    pub lane: &'a AlertLane,
    /// Its groups and holds.
    pub state: &'a RecipientState,
}

/// The end of a [`FormerAlert`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    /// Other alerts have paged for its open issues.
    Replaced,
    /// Its issues have closed.
    Resolved,
    /// It needs no close: a present integration continues it, or its route sends no closes.
    Left,
}

/// How an alert of a present pager with the same ID relates to a former one.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Relation {
    Other,
    MaybeSame,
    Continued,
}

impl Integration {
    /// Returns whether another integration has the same destination, and is not known to have another key.
    #[doc(hidden)]
    pub fn has_key_of(&self, other: &Self) -> bool {
        let (own, other) = (self.profile(), other.profile());
        own.destination() == other.destination() && !differs(own.address_hash(), other.address_hash())
    }
}

impl Deliveries<'_> {
    /// Returns the alerts that the key may have created. `former` is the integration that will close them.
    pub fn alerts(self, former: &Integration, ledger: &Ledger, now: DateTime<Utc>) -> Vec<FormerAlert> {
        let alert = |progress: Progress<'_>| {
            let subject = progress.key()?.clone();
            let mut open = ledger.find(&subject).into_iter().chain(self.state.open_groups());
            let last = progress.outgoing().or_else(|| open.find(|issue| issue.episode == progress.episode()))?;
            let issues: Vec<IssueKey> = if is_group(&subject) {
                self.state.listed_members(&subject).cloned().collect()
            } else {
                vec![subject.clone()]
            };
            let mut routes = issues.iter().filter_map(|issue| self.integration.select(ledger.find(issue)?).ok());
            let sends_resolved = routes.all(|route| route.timing.send_resolved);
            let close = IssueEvent {
                key: progress.delivered().alert_key(&last.key),
                ..closed_by_hand(&former.view(last), now)
            };
            let receipt = progress.delivered().receipt.clone();
            Some(FormerAlert { integration: former.clone(), close, receipt, subject, issues, sends_resolved })
        };
        let sent = self.lane.outbox.all_episodes().filter(|it| !it.is_unseen() && !it.delivered().is_inherited);
        sent.filter_map(alert).collect()
    }

    /// Returns whether the present key has paged for an issue, with its present severity.
    fn has_paged(self, issue: &IssueEvent) -> bool {
        let is_shown = self.state.delivery(issue, self.lane).accepted.is_some_and(|shown| shown >= issue.severity);
        is_shown && !issue.waits_to_close() && self.state.progress(issue, self.lane).is_some_and(is_confirmed)
    }
}

/// Returns whether the present key has accepted the last event that was sent.
fn is_confirmed(progress: Progress<'_>) -> bool {
    let delivered = progress.delivered();
    let is_unsure = delivered.is_inherited || delivered.is_in_doubt || progress.is_in_flight() || progress.has_failed();
    delivered.severity().is_some() && !delivered.is_recovered && !is_unsure
}

impl FormerAlert {
    /// Returns its episode.
    pub fn episode(&self) -> EpisodeId {
        self.close.episode
    }

    /// Returns its fate; `None` while it must stay open. `pagers` are the present ones.
    pub fn fate(&self, pagers: &[Deliveries<'_>], ledger: &Ledger) -> Option<Fate> {
        let relations: Vec<Relation> = pagers.iter().flat_map(|pager| self.relations(*pager)).collect();
        if relations.contains(&Relation::Continued) {
            return Some(Fate::Left);
        }
        if relations.contains(&Relation::MaybeSame) {
            return None;
        }
        let tenant = self.integration.subscription().tenant();
        let own = || pagers.iter().filter(|pager| pager.integration.subscription().tenant() == tenant);
        let mut open = self.issues.iter().filter_map(|issue| ledger.find(issue)).peekable();
        match open.peek() {
            None if self.sends_resolved => Some(Fate::Resolved),
            None => Some(Fate::Left),
            Some(_) => open.all(|issue| own().any(|pager| pager.has_paged(issue))).then_some(Fate::Replaced),
        }
    }

    /// Compares it with each alert of a present pager that has its ID, or will get it.
    fn relations(&self, pager: Deliveries<'_>) -> impl Iterator<Item = Relation> {
        let subjects = [&self.subject, &self.close.key].into_iter();
        let alerts = subjects.flat_map(move |key| pager.lane.outbox.episodes(key).map(move |progress| (key, progress)));
        let has_id = |(key, progress): &(&IssueKey, Progress<'_>)| {
            progress.delivered().alert_key(key).pager_id() == self.close.key.pager_id()
        };
        alerts.filter(has_id).map(move |(_, progress)| self.relation(pager.integration, progress))
    }

    fn relation(&self, pager: &Integration, progress: Progress<'_>) -> Relation {
        let shares_ids = pager.profile().has_shared_ids() && self.integration.profile().has_shared_ids();
        let ids = [&self.receipt, &progress.delivered().receipt].map(|it| it.as_ref().and_then(Receipt::alert_id));
        match (pager.has_key_of(&self.integration), ids) {
            (true, _) if progress.is_unseen() => Relation::MaybeSame,
            (true, _) => Relation::Continued,
            (false, _) if !shares_ids => Relation::Other,
            (false, [Some(former), Some(present)]) if is_confirmed(progress) && former == present => {
                Relation::Continued
            }
            (false, [Some(_), Some(_)]) if is_confirmed(progress) => Relation::Other,
            (false, _) => Relation::MaybeSame,
        }
    }

    /// Returns the delivery that closes it; `None` if it needs none.
    pub fn close(&self, fate: Fate) -> Option<Delivery> {
        let close = match fate {
            Fate::Replaced => to_moved(&self.close),
            Fate::Resolved => {
                IssueEvent { cause: "tidegate no longer reports this issue.".to_owned(), ..self.close.clone() }
            }
            Fate::Left => return None,
        };
        let id = DeliveryId::new(self.integration.name(), &format!("former/{}", close.episode));
        // In doubt, a sink also closes a later alert with this ID, which can be the one that has replaced it.
        let maybe_applied = fate == Fate::Resolved;
        Some(Delivery { id, event: Arc::new(close.into()), prior: self.receipt.clone(), maybe_applied })
    }

    /// Returns the title of its alert.
    pub fn summary(&self) -> &str {
        &self.close.summary
    }
}
