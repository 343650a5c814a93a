//! Restores the open groups after a restart.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_base::Random;
use tidegate_detect::Ledger;
use tidegate_event::{EpisodeId, Event, IssueEvent, IssueKey};
use tidegate_store::{Change, Space, StateStore, StoreError};

use super::chains::Chains;
use super::ends::{ENDS, Ends};
use super::escalations::Escalations;
use super::group::Group;
use super::groups::Groups;
use super::listings::{LISTED, Listing};
use super::recipient::Outage;
use super::releases::{RELEASED, ReleaseRecord, Releases};
use super::{Effects, RecipientState, Singles, as_issue, is_group};
use crate::lane::ISSUES;
use crate::saved::record::Record;
use crate::{AlertLane, Events, Integration};

/// The start of the record names of [`OldMember`].
const OLD_MEMBERS: &str = "member/";

/// A member of a group, as earlier versions saved it.
#[derive(Serialize, Deserialize)]
struct OldMember {
    group: IssueKey,
    episode: EpisodeId,
}

impl Record for OldMember {
    const SPACE: Space = Space::Catalog;
}

/// The open groups in the state, until their integrations claim them.
#[derive(Debug, Default)]
pub struct SavedGroups {
    groups: BTreeMap<EpisodeId, SavedGroup>,
    /// With the name of the record, and whether an integration has claimed it.
    releases: Vec<(String, ReleaseRecord, bool)>,
    pub(super) chains: Chains,
    changes: Vec<Change>,
}

#[derive(Debug)]
struct SavedGroup {
    group: Group,
    /// The last events of the listed members that have closed.
    ended: Vec<Arc<Event>>,
}

impl SavedGroups {
    /// Reads the records. Unreadable ones are deleted: a member without a record is announced again.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn load(state: &dyn StateStore, events: &Events) -> Result<Self, StoreError> {
        let mut saved = Self::default();
        let issues = events.values().filter_map(|event| as_issue(event));
        for last in issues.filter(|issue| is_group(&issue.key) && !issue.is_closed()) {
            saved.groups.insert(last.episode, SavedGroup { group: Group::resume(last.clone()), ended: Vec::new() });
        }
        for (name, bytes) in state.load(Listing::SPACE, LISTED).await? {
            if !Listing::read(&name, &bytes).is_ok_and(|listing| saved.add_listing(listing, events)) {
                saved.changes.push(Change::delete(Listing::SPACE, name));
            }
        }
        saved.convert_members(state, events).await?;
        saved.load_ends(state).await?;
        saved.chains = Chains::load(state, &mut saved.changes).await?;
        for (name, bytes) in state.load(ReleaseRecord::SPACE, RELEASED).await? {
            match ReleaseRecord::read(&name, &bytes) {
                Ok(record) => saved.releases.push((name, record, false)),
                Err(_) => saved.changes.push(Change::delete(ReleaseRecord::SPACE, name)),
            }
        }
        Ok(saved)
    }

    async fn load_ends(&mut self, state: &dyn StateStore) -> Result<(), StoreError> {
        let mut groups: BTreeMap<String, &mut Group> =
            self.groups.iter_mut().map(|(episode, saved)| (Ends::name(*episode), &mut saved.group)).collect();
        for (name, bytes) in state.load(Ends::SPACE, ENDS).await? {
            if let (Some(group), Ok(ends)) = (groups.get_mut(&name), Ends::read(&name, &bytes)) {
                group.ends = ends;
                group.ends.has_record = true;
            } else {
                self.changes.push(Change::delete(Ends::SPACE, name));
            }
        }
        Ok(())
    }

    /// Replaces the records of earlier versions.
    async fn convert_members(&mut self, state: &dyn StateStore, events: &Events) -> Result<(), StoreError> {
        let episodes: BTreeMap<IssueKey, EpisodeId> =
            self.groups.iter().map(|(episode, saved)| (saved.group.key.clone(), *episode)).collect();
        for (name, bytes) in state.load(OldMember::SPACE, OLD_MEMBERS).await? {
            if let Ok(old) = OldMember::read(&name, &bytes)
                && let Some(group) = episodes.get(&old.group)
            {
                self.add_listing(Listing::new(*group, old.episode, 0), events);
            }
            self.changes.push(Change::delete(OldMember::SPACE, name));
        }
        Ok(())
    }

    /// Returns whether the group and the member are known. It saves a listing of an earlier version with its severity.
    fn add_listing(&mut self, mut listing: Listing, events: &Events) -> bool {
        let event = events.get(&format!("{ISSUES}{}", listing.member));
        let (Some(saved), Some(event)) = (self.groups.get_mut(&listing.group), event) else { return false };
        let Some(member) = as_issue(event) else { return false };
        // Earlier versions kept several episodes of a member. The records are in the order of their episodes.
        self.changes.extend(saved.group.listings.forget(&member.key));
        let ended_at = member.is_closed().then_some(member.at);
        listing.ended_at = ended_at;
        listing.address = listing.moved_from.take().or(listing.address);
        if listing.severity.is_none() {
            listing.severity = Some(member.severity);
            self.changes.push(listing.save());
        }
        saved.group.listings.restore(member.key.clone(), listing);
        saved.ended.extend(member.is_closed().then(|| Arc::clone(event)));
        true
    }

    /// Records the close of a member while its group is unclaimed.
    pub fn observe(&mut self, member: &IssueEvent) {
        for saved in self.groups.values_mut().take_while(|_| member.is_closed()) {
            if let Some(listing) = saved.group.listings.get_mut(&member.key).filter(|it| it.member == member.episode) {
                listing.ended_at = Some(member.at);
                saved.ended.push(Arc::new(member.clone().into()));
            }
        }
    }

    /// Returns the state of an integration, with the groups that its lane has. `may_know`: its destination may have received
    /// issues from a router that could not save.
    pub fn claim(
        &mut self,
        integration: &Integration,
        lane: &AlertLane,
        may_know: bool,
        ledger: &Ledger,
    ) -> RecipientState {
        let mut state = RecipientState {
            singles: Singles::default(),
            groups: Groups::default(),
            releases: Releases::new(lane.destination()),
            escalations: Escalations::default(),
            failure: (false, false),
            outage: Outage::Unknown,
            ended: Vec::new(),
            holds: HashMap::default(),
            // After an edit, the issues that the lane lacks are new to it.
            may_know: may_know && lane.is_edited != Some(true),
            is_upgraded: lane.is_edited.is_none(),
            logged_severities: BTreeSet::new(),
        };
        for (_, mut saved) in self.groups.extract_if(.., |episode, saved| lane.has_issue(&saved.group.key, *episode)) {
            if saved.group.key.is_digest() && saved.group.listings.keys().next().is_none() {
                list_digest(&mut saved.group, lane, ledger, &mut self.changes);
            }
            saved.group.convert_addresses(integration, ledger, &lane.outbox, &mut self.changes);
            // A member that has returned is open.
            saved.ended.retain(|event| as_issue(event).is_some_and(|member| ledger.find(&member.key).is_none()));
            state.ended.extend(saved.ended);
            state.groups.resume(saved.group);
        }
        state.ended.sort_by_key(|event| as_issue(event).map(|member| member.at));
        for (name, record, is_claimed) in &mut self.releases {
            *is_claimed |= state.releases.restore(name, record);
        }
        state.configure(integration, ledger);
        state
    }

    /// Returns the changes that the load has caused. The unclaimed groups stay open.
    pub fn take_changes(&mut self) -> Vec<Change> {
        std::mem::take(&mut self.changes)
    }

    /// Closes the groups that no integration has claimed.
    pub fn finish(self, random: &mut Random, now: DateTime<Utc>) -> Effects {
        let mut effects = close_abandoned(self.groups.into_values().map(|saved| saved.group), random, now);
        let unclaimed = self.releases.into_iter().filter(|(.., is_claimed)| !is_claimed);
        let deletions = unclaimed.map(|(name, ..)| Change::delete(ReleaseRecord::SPACE, name));
        // The conversions come first, because a close deletes their records.
        effects.changes = self.changes.into_iter().chain(deletions).chain(effects.changes).collect();
        effects
    }
}

/// Lists the members of a digest of an earlier version, which saved none.
fn list_digest(digest: &mut Group, lane: &AlertLane, ledger: &Ledger, changes: &mut Vec<Change>) {
    let Some(episode) = digest.last.as_ref().map(|last| last.episode) else { return };
    for member in ledger.open().filter(|issue| lane.digest().contains(&issue.episode)) {
        let mut listing = Listing::new(episode, member.episode, 0);
        listing.severity = Some(member.severity);
        changes.push(listing.save());
        digest.listings.restore(member.key.clone(), listing);
    }
}

/// Closes groups that have no integration any more.
pub(super) fn close_abandoned(groups: impl Iterator<Item = Group>, random: &mut Random, now: DateTime<Utc>) -> Effects {
    let mut effects = Effects::default();
    for mut group in groups {
        let summary = group.last.as_ref().map(|last| last.summary.clone()).unwrap_or_default();
        if let Some(mut event) = group.closing(random, now, &mut effects) {
            event.summary = summary;
            "The integration is not configured any more.".clone_into(&mut event.cause);
            effects.events.push(event);
        }
    }
    effects
}
