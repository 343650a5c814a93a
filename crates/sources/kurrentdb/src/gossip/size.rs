//! Decides how many voting nodes a cluster should have.
//!
//! Only users in `$ops` can read the size. For others, the only sign of a missing node can be a dead seed, which leaves the
//! gossip after 30 minutes. So such addresses are saved until something explains them.
//!
//! The size is the configured one, or else the one that the server reports, or else the [assumed](Assumed) one.

mod memory;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use tidegate_detect::internal::LEADER_PROOF;
use tidegate_event::{ClusterSize, ClusterState, Name, Presence, SizeSource};

pub(super) use self::memory::SizeMemory;
use self::memory::{Assumed, Excess};
use super::entries::Entries;
use super::members::{KnownMember, Members, NOTICE_TIME};
use super::response::{Gossip, GossipMember};
use crate::address::Address;

/// The number of consecutive rounds with the same number of live voters after which that number is expected.
const ROUNDS_TO_LEARN: u32 = 3;
/// The seconds after which more live voters show a larger cluster. The gossip lists a replaced pod as alive for a moment.
const GROWN: f64 = 2.0 * NOTICE_TIME as f64;
/// The uptime in seconds up to which a member can be a replacement. The gossip drops a dead one after 30 minutes.
const NEW_MEMBER: f64 = 3_600.0;

#[derive(Debug, Default)]
pub(super) struct SizeTracker {
    pub(super) saved: SizeMemory,
    pub(super) configured: Option<usize>,
    reported: Option<usize>,
    /// The seeds that were alive in the last round.
    live_seeds: Vec<Address>,
    steady: Steady,
}

/// The latest rounds with a leader and the same number of live voters.
#[derive(Debug, Default)]
struct Steady {
    voters: usize,
    /// The time of the first one, in seconds.
    since: f64,
    rounds: u32,
    healthy_rounds: u32,
    /// Since when the leader has responded, in seconds.
    led_since: Option<f64>,
}

impl SizeTracker {
    pub(super) fn new(mut saved: SizeMemory, configured: Option<usize>) -> Self {
        saved.excess.take_if(|excess| Some(excess.configured) != configured);
        Self { saved, configured, ..Self::default() }
    }

    /// Records the server's size. It is also learned, so it still counts if it becomes unreadable.
    pub(super) fn set_reported(&mut self, reported: Option<usize>) {
        self.reported = reported;
        match reported {
            // A survivor may run with `ClusterSize=1` during a recovery. The other nodes are still missing then.
            Some(0 | 1) if self.saved.voters().is_some() => {}
            Some(voters) => self.saved.learn(voters),
            None => {}
        }
    }

    /// Returns the number of voters beyond which dead ones count as retired.
    ///
    /// The size that the nodes report takes precedence over the configured size. But directly after the configured size was
    /// lowered, it applies, and retires the voters that are dead at that time.
    pub(super) fn retired_beyond(&self, size: &ClusterSize) -> Option<usize> {
        let is_lowered = |now: &usize| self.saved.configured.is_some_and(|before| before == 0 || before > *now);
        match (self.configured.filter(is_lowered), self.reported) {
            (Some(lowered), _) => Some(lowered),
            (_, Some(1)) => self.configured.or(self.saved.voters()),
            (_, Some(_)) => self.reported.max(size.of_processes),
            _ => self.limit().map(|limit| limit.max(size.voters)),
        }
    }

    /// Records that the members reflect the configured size.
    pub(super) fn settle(&mut self) {
        self.saved.configured = Some(self.configured.unwrap_or_default());
    }

    /// Returns the [certain](Self::certain) size, or else the assumed one.
    pub(super) fn limit(&self) -> Option<usize> {
        self.certain().or(self.saved.voters())
    }

    /// Returns the largest of the configured, the reported and the proven size.
    fn certain(&self) -> Option<usize> {
        self.configured.max(self.reported).max(self.proven())
    }

    /// Returns the number of voters that have run together beyond the configured size, unless the server reports its size.
    fn proven(&self) -> Option<usize> {
        match self.reported {
            Some(_) => None,
            None => self.saved.excess.as_ref().map(|excess| excess.instances.len()),
        }
    }

    /// Processes the views that have a leader. `uptimes`: those of the live voters in seconds, as far as they are known.
    pub(super) fn observe(&mut self, views: &[&Gossip], entries: &Entries<'_>, members: &Members, uptimes: &[f64]) {
        let has_joined = |suspect: &mut Address| members.voters().any(|one| one.is_alive() && one.has_address(suspect));
        if self.saved.suspects.extract_if(.., has_joined).count() > 0 && self.certain().is_none() {
            // A suspect has joined, so it was a missing voter and not a replacement.
            let voters = members.voters().count().min(self.saved.possible);
            if self.saved.voters().is_some_and(|assumed| assumed < voters) {
                self.saved.estimate(voters);
            }
        }
        if views.is_empty() {
            return;
        }
        self.observe_seeds(views, members);
        if self.limit().is_none() {
            self.estimate(entries, members, uptimes);
        }
    }

    fn observe_seeds(&mut self, views: &[&Gossip], members: &Members) {
        let mut seeds: BTreeMap<&Address, bool> = BTreeMap::new();
        for seed in views.iter().flat_map(|view| &view.seeds) {
            if let Some(address) = seed.address.as_ref().filter(|address| !members.has_address(address)) {
                *seeds.entry(address).or_default() |= seed.alive;
            }
        }
        seeds.retain(|address, _| !self.saved.harmless.contains(address));
        // A node lists all its seeds as alive for a moment after its start.
        let were_alive = std::mem::take(&mut self.live_seeds);
        let is_alive_for_all = |address: &Address| {
            views.iter().flat_map(|view| &view.seeds).all(|seed| seed.alive || seed.address.as_ref() != Some(address))
        };
        for &address in seeds.keys().filter(|address| is_alive_for_all(address)) {
            if were_alive.contains(address) {
                self.saved.explain(address);
            } else {
                self.live_seeds.push(address.clone());
            }
        }
        seeds.retain(|_, is_alive| !*is_alive);
        // A dead seed may be the second address of a dead member.
        let is_explained = seeds.len() <= members.voters().filter(|member| !member.is_alive()).count();
        if !is_explained && seeds.keys().any(|address| !self.saved.suspects.contains(address)) {
            self.saved.possible = self.saved.possible.max(live_voters(members) + seeds.len());
            for address in seeds.into_keys() {
                self.saved.suspect(address);
            }
        }
    }

    /// Estimates the size in the first round with a leader. Nearly all clusters have an odd size.
    fn estimate(&mut self, entries: &Entries<'_>, members: &Members, uptimes: &[f64]) {
        let is_alive = |member: &&KnownMember| entries.get(&member.address).is_some_and(|entry| entry.is_alive_for_all);
        let (live, dead): (Vec<_>, Vec<_>) = members.voters().partition(is_alive);
        let new: Vec<f64> = uptimes.iter().copied().filter(|uptime| *uptime < NEW_MEMBER).collect();
        let listed = live.len() + dead.len() - count_replaced(&dead, entries, new.clone());
        let size = match () {
            () if dead.is_empty() && self.saved.suspects.is_empty() => listed,
            () if !dead.is_empty() && new.is_empty() && uptimes.len() >= live.len() => listed,
            () => odd_at_least(live.len()),
        };
        self.saved.estimate(size);
        if listed > size {
            self.saved.possible = self.saved.possible.max(listed);
            for member in dead {
                self.saved.suspect(&member.address);
            }
        }
    }

    /// Returns the size. `listed`: the number of configured addresses that lead to a voter, or to an unknown node that is down.
    pub(super) fn size(&self, members: &Members, listed: usize) -> ClusterSize {
        let SizeMemory { possible, suspects, .. } = &self.saved;
        let assumed = self.saved.assumed();
        let live = live_voters(members);
        let mut size = match (self.configured, self.reported, assumed) {
            (Some(voters), ..) => ClusterSize::new(voters, SizeSource::Configured),
            (_, Some(voters), _) => ClusterSize::new(voters, SizeSource::Reported),
            (.., Assumed::Learned(voters)) => ClusterSize::new(voters.max(live), SizeSource::Learned),
            // A node that leads alone has no further voters. An even number of addresses probably includes a replica.
            (.., Assumed::Estimated(1)) => ClusterSize::new(live.max(1), SizeSource::Estimated),
            (.., Assumed::Estimated(voters)) => {
                ClusterSize::new(voters.max(live).max(odd_at_least(listed.saturating_sub(1))), SizeSource::Estimated)
            }
            (.., Assumed::Unknown) => ClusterSize::new(members.voters().count().max(listed), SizeSource::Estimated),
        };
        size.reported = self.reported;
        size.observed = self.proven();
        let suspects: Vec<_> = suspects.iter().filter(|one| members.get(one).is_none()).map(Address::name).collect();
        let is_even = assumed == Assumed::Estimated(size.voters) && size.voters.is_multiple_of(2);
        size.is_in_doubt = size.is_assumed() && (is_even || (*possible > size.voters && !suspects.is_empty()));
        if size.is_in_doubt || members.voters().count() < size.voters {
            size.suspects = suspects;
        }
        size
    }

    /// Returns whether the next round can explain a suspect.
    pub(super) fn is_settling(&self) -> bool {
        self.live_seeds.iter().any(|seed| self.saved.suspects.contains(seed))
    }

    /// Learns from the result of a round. `now`: the time of the nodes, in seconds.
    pub(super) fn learn(&mut self, state: &ClusterState, members: &Members, is_healthy: bool, now: f64) {
        let live = live_voters(members);
        if state.leader().is_none() || self.steady.voters != live {
            self.steady = Steady { voters: live, since: now, ..Steady::default() };
        }
        let Some(leader) = state.leader() else { return };
        let is_certain = self.certain().is_some();
        let Self { steady, saved, .. } = self;
        steady.rounds = steady.rounds.saturating_add(1);
        steady.healthy_rounds = if is_healthy { steady.healthy_rounds.saturating_add(1) } else { 0 };
        steady.led_since = (leader.presence == Presence::Up).then(|| steady.led_since.unwrap_or(now));
        if steady.rounds < ROUNDS_TO_LEARN {
            // After an edit, these voters have already proved their number.
            self.learn_excess(state, state.size.of_processes.is_some_and(|proven| proven >= live));
            return;
        }
        // The leader keeps a node beyond the cluster's size in this state.
        let has_clone = state.voters().any(|node| node.is_alive() && node.state.as_deref() == Some("Clone"));
        let may_be_overlap =
            saved.voters().is_some_and(|size| size < live) && (has_clone || now - steady.since < GROWN);
        if !is_certain && !may_be_overlap && saved.voters().is_none_or(|size| size < live) {
            saved.estimate(live);
        }
        let is_plausible = is_certain || (live % 2 == 1 && !state.size.is_in_doubt);
        if steady.healthy_rounds >= ROUNDS_TO_LEARN && is_plausible && !may_be_overlap {
            saved.learn(live);
        }
        // The live voters of a lasting leader are a majority, so with n of them, a size above 2n - 1 is unlikely.
        let has_lasted = live > 1 && steady.led_since.is_some_and(|since| now - since >= LEADER_PROOF.as_secs_f64());
        if has_lasted && !is_certain && state.size.is_in_doubt && saved.voters() == Some(2 * live - 1) {
            saved.explain_all();
        }
        if saved.suspects.is_empty() || live >= saved.possible {
            saved.explain_all();
        }
        self.learn_excess(state, has_lasted);
    }

    fn learn_excess(&mut self, state: &ClusterState, has_lasted: bool) {
        let running = || state.voters().filter(|node| node.is_alive());
        let runs = |instance: &Name| running().any(|node| node.instance.as_ref() == Some(instance));
        self.saved.excess.take_if(|excess| !excess.instances.iter().any(runs));
        let voting = running().filter(|node| node.is_voting());
        let instances: Vec<Name> = voting.filter_map(|node| node.instance.clone()).collect();
        if let Some(configured) = self.configured
            && has_lasted
            && self.certain().is_some_and(|certain| instances.len() > certain)
        {
            self.saved.excess = Some(Excess { configured, instances });
        }
    }
}

/// Returns how many dead members can be the former addresses of the new members with these uptimes.
fn count_replaced(dead: &[&KnownMember], entries: &Entries<'_>, mut uptimes: Vec<f64>) -> usize {
    let now = entries.values().find(|entry| entry.best.is_live_leader()).and_then(|leader| leader.best.stamp);
    let longest_uptime = |entry: &GossipMember| Some((now? - entry.stamp?).as_seconds_f64() + NOTICE_TIME as f64);
    let mut dead: Vec<&GossipMember> =
        dead.iter().filter_map(|member| Some(entries.get(&member.address)?.best)).collect();
    dead.sort_by_key(|entry| std::cmp::Reverse(entry.stamp));
    uptimes.sort_by(f64::total_cmp);
    let mut replaced = 0;
    for entry in dead {
        // An election sets this state and renews the time. The member may then have died before any of the starts.
        let start = uptimes.get(if entry.state == "Unknown" { 0 } else { replaced });
        replaced += usize::from(start.zip(longest_uptime(entry)).is_some_and(|(uptime, longest)| *uptime < longest));
    }
    replaced.min(uptimes.len())
}

fn odd_at_least(number: usize) -> usize {
    number | 1
}

fn live_voters(members: &Members) -> usize {
    members.voters().filter(|member| member.is_alive()).count()
}
