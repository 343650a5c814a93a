//! Rejects the responses of other clusters, or follows the cluster that the configured addresses lead to.

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_detect::internal::NO_LONGER_MONITORED;
use tidegate_event::{ClusterChange, ClusterSetup, Name, ViewError, ViewErrorKind};

use super::ClusterTracker;
use crate::gossip::comparison::Comparison;
use crate::gossip::entries::{self, merge_superseded};
use crate::gossip::identity::{Group, Identification, Identity};
use crate::gossip::members::{KnownMember, Members, Standby, Turnover};
use crate::gossip::response::Gossip;
use crate::gossip::{NODE_LIMIT, NodeGossip, successes};

/// The regular intervals for which the configured addresses must lead to another cluster. Rounds are not exactly on time.
const LASTING: f64 = 1.9;
/// How long the warning about a move stays open.
const MOVE_WARNING: Duration = Duration::from_mins(15);

/// The results of the latest screenings.
#[derive(Debug, Default)]
pub(in crate::gossip) struct Screening {
    /// The configured addresses that lead to another cluster, and the shared ones that fail.
    pub(in crate::gossip) foreign: Vec<Name>,
    silent: Vec<Name>,
    /// The addresses of this round that certainly lead to the cluster.
    pub(super) own: Vec<Name>,
    /// Since when the configured addresses choose another cluster.
    elsewhere_since: Option<DateTime<Utc>>,
    /// The effects of a move in this round.
    pub(super) turnover: Turnover,
}

/// A move of the configured addresses to another cluster.
#[derive(Debug, Hash, Serialize, Deserialize)]
pub(in crate::gossip) struct Move {
    /// In seconds since 1970.
    at: i64,
    former_voters: Vec<Name>,
}

impl ClusterTracker {
    /// Returns the verdict on the responses that a round has so far.
    pub(in crate::gossip) fn judge(&self, responses: &[NodeGossip]) -> Identification {
        let settings = &*self.settings;
        if self.members.is_known() {
            return Identity { settings, members: &self.members, added: &self.added, strangers: &self.strangers }
                .judge(responses);
        }
        let verdict =
            Identity { settings, members: &likeliest_members(responses), added: &[], strangers: &[] }.judge(responses);
        Identification { successor: Vec::new(), ..verdict }
    }

    /// Leaves one entry for each member, and replaces the responses of other clusters by an error.
    pub(crate) fn screen(&mut self, responses: &mut Vec<NodeGossip>, now: DateTime<Utc>) {
        for gossip in responses.iter_mut().flat_map(|(_, gossip)| gossip) {
            merge_superseded(gossip, &self.members);
        }
        let mut verdict = self.judge(responses);
        if self.follow(&verdict, now) {
            responses.retain(|(name, _)| self.settings.lists(name));
            verdict = self.judge(responses);
        }
        self.added.retain(|name| !verdict.own.contains(name));
        self.remember_strangers(&verdict, responses);
        for (name, response) in responses {
            // An address that is no node must not add a stranger to the members.
            let is_stranger =
                verdict.has_known_voters && self.members.standby(name).is_some() && !verdict.own.contains(name);
            let is_foreign = response.is_ok() && (is_stranger || verdict.foreign.contains(name));
            let is_silent = response.is_err() && self.members.standby(name) == Some(Standby::Shared);
            set(&mut self.screening.foreign, name, is_foreign && self.settings.lists(name));
            set(&mut self.screening.silent, name, is_silent);
            if is_foreign {
                reject(response);
            }
        }
        self.screening.own = verdict.own;
    }

    /// Records the processes of a cluster that has its own leader while the known one has a leader too.
    fn remember_strangers(&mut self, verdict: &Identification, responses: &[NodeGossip]) {
        let led = |names: &[Name]| -> Vec<&Gossip> {
            let views = responses.iter().filter(|(name, _)| names.contains(name)).flat_map(|(_, gossip)| gossip);
            views.filter(|view| view.follows_leader()).collect()
        };
        if let Some(other) = led(&verdict.foreign).first().filter(|_| !led(&verdict.own).is_empty()) {
            self.strangers = other.members.iter().take(NODE_LIMIT).map(|entry| entry.instance.clone()).collect();
        }
    }

    /// Forgets the cluster for its successor. That waits while the known voters respond, unless the addresses were edited.
    fn follow(&mut self, verdict: &Identification, now: DateTime<Utc>) -> bool {
        let successor = &verdict.successor;
        if successor.is_empty() {
            self.screening.elsewhere_since = None;
            return false;
        }
        let since = *self.screening.elsewhere_since.get_or_insert(now);
        let interval = self.settings.intervals.real(self.settings.intervals.regular);
        let is_edit = successor.iter().any(|name| self.added.contains(name));
        if !is_edit && verdict.has_known_voters && (now - since).as_seconds_f64() < LASTING * interval.as_secs_f64() {
            return false;
        }
        let former = std::mem::replace(self, Self::new(Arc::clone(&self.settings), None));
        self.size.configured = former.size.configured;
        self.losses = former.losses.without_positions();
        let former_voters = former.members.voters().map(|voter| voter.address.name()).collect();
        self.moved = (!is_edit).then_some(Move { at: now.timestamp(), former_voters });
        let names = former
            .members
            .iter()
            .map(KnownMember::name)
            .chain(former.members.standby_names())
            .chain(former.starts.names());
        let turnover = &mut self.screening.turnover;
        turnover.ended.extend(names.map(|name| (name, NO_LONGER_MONITORED.to_owned())));
        turnover.changes.push(ClusterChange::Moved);
        true
    }

    /// Returns the differences between the configuration and the cluster.
    pub(super) fn setup(&mut self, now: DateTime<Utc>) -> ClusterSetup {
        let shown_for = self.settings.intervals.real(MOVE_WARNING).as_secs();
        self.moved.take_if(|moved| now.timestamp().abs_diff(moved.at) > shown_for);
        let mut setup = ClusterSetup::default();
        setup.configured = self.settings.sorted_names();
        setup.is_plain = self.settings.is_plain();
        setup.foreign.clone_from(&self.screening.foreign);
        setup.silent.clone_from(&self.screening.silent);
        let is_outdated = |name: &&Name| self.members.standby(name) == Some(Standby::Removed);
        setup.outdated = setup.configured.iter().filter(is_outdated).cloned().collect();
        setup.returned = self.members.returned();
        setup.former_cluster = self.moved.iter().flat_map(|moved| moved.former_voters.clone()).collect();
        setup
    }
}

/// Returns the members of the cluster that a source without any memory monitors.
fn likeliest_members(responses: &[NodeGossip]) -> Members {
    let group = Group::likeliest(responses).into_iter().flat_map(|group| group.0);
    let responses: Vec<NodeGossip> = group.map(|(name, gossip)| (name.clone(), Ok(gossip.clone()))).collect();
    let comparison = Comparison::new(successes(&responses));
    let entries = entries::collect(&comparison, &responses);
    let mut members = Members::default();
    members.update(&entries, 0, &mut Turnover::default());
    members.record(&entries, &successes(&responses).collect::<Vec<_>>());
    members
}

fn set(names: &mut Vec<Name>, name: &Name, is_included: bool) {
    names.retain(|other| other != name);
    names.extend(is_included.then(|| name.clone()));
}

/// Replaces a response by an error that describes its cluster.
fn reject(response: &mut Result<Gossip, ViewError>) {
    let Ok(gossip) = response else { return };
    let leader = gossip.members.iter().find(|member| member.is_live_leader());
    let members: Vec<String> = gossip.members.iter().take(9).map(|member| member.client.to_string()).collect();
    let leader = leader.map_or_else(|| "no leader".to_owned(), |leader| format!("leader {}", leader.client));
    let message = format!(
        "its members are {} with {leader}, which tidegate does not recognise as this cluster",
        members.join(", ")
    );
    *response = Err(ViewError { kind: ViewErrorKind::ForeignCluster, message });
}
