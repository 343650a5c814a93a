use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::figure::time;
use tidegate_event::fleet;
use tidegate_event::{ClusterState, ClusterViews, IssueEvent, Name, Reading, Severity, Signal};

use crate::clock::to_ms;
use crate::common::{Common, common_settings};
use crate::figure::duration;
use crate::resources::{Resources, State, Tracked};
use crate::{
    BlindSpot, ClusterRound, ClusterRounds, Condition, DetectError, DetectErrorKind, Detector, Finding, Inputs,
    IssueDetails,
};

#[cfg(test)]
mod tests;

/// Three rounds of gossip at the usual two a minute, with some margin.
const STALE_AFTER: Duration = Duration::from_secs(100);
const INTERVAL: Duration = Duration::from_secs(30);
/// The default period for counting changes, and the longest rolling restart.
const WITHIN: Duration = Duration::from_mins(15);
const MAX_CLUSTERS: usize = fleet::MAX_CLUSTERS;
const REMEDY: &str = "Search the logs of the nodes for ELECTIONS to see why the leader was lost, and check the network \
                      between them, their disks and long pauses (gc-pause).";
/// The most leaders that an alert names.
const MAX_NAMED: usize = 5;

/// The `unstable-leadership` detector: finds clusters whose leader changes again and again.
///
/// Each change interrupts writes for some seconds and starts projections and persistent subscriptions again. Only another
/// node counts as a change, not another election of the same one. Rounds of gossip without a leader, with several,
/// or with one that reports another state itself, are ignored.
///
/// - **Opens** after 3 changes within 15 minutes. **Closes** after 15 minutes without one. Changes within two polling intervals
///   count once: whether the rounds show each of them is chance.
/// - **A rolling restart** does not open it: with the default threshold or a more tolerant one, the first change after which
///   a former leader has restarted does not count.
/// - **Missing data**: after 100 s without gossip, the state is unknown, and the 15 minutes for closing begin again.
///
/// **Inputs**: [gossip rounds](tidegate_event::ClusterViews).
#[derive(Debug)]
pub struct UnstableLeadership {
    settings: UnstableLeadershipBuilder,
    rounds: ClusterRounds,
    clusters: Resources<Leadership>,
}

/// The settings of an [`UnstableLeadership`] detector.
#[derive(Debug, Clone)]
#[must_use]
pub struct UnstableLeadershipBuilder {
    changes: u32,
    within: Duration,
    allows_restarts: bool,
    common: Common<Severity, Name>,
}

/// The leaders of a cluster. Times are in milliseconds.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Leadership {
    /// The leader, and when it was last seen.
    leader: Option<(Name, i64)>,
    /// The recent changes, each with its time and the former leader.
    changes: Vec<(i64, Name)>,
    /// The instance of the leader, and of each former one before its first recent change. A restart changes it.
    #[serde(default)]
    instances: BTreeMap<Name, Name>,
    /// The last change in the period before the recent ones. Restarts that go on for so long are crashes.
    earlier_change: Option<i64>,
    /// The last change, or the first round after missing data.
    quiet_since: Option<i64>,
}

/// The effect of a round.
enum LeadershipChange {
    Met { changes: usize, leaders: Vec<Name> },
    Cleared { leader: Name },
}

impl State for Leadership {
    fn reset(&mut self) {
        self.quiet_since = None;
    }

    fn skip(&mut self, pause: i64) {
        self.quiet_since = self.quiet_since.map(|since| since + pause);
    }

    fn rewind(&mut self, step: i64) {
        self.skip(step);
        let changes = self.changes.iter_mut().map(|(at, _)| at).chain(&mut self.earlier_change);
        changes.chain(self.leader.as_mut().map(|(_, at)| at)).for_each(|at| *at += step);
    }
}

impl Leadership {
    fn last_change(&self) -> Option<i64> {
        self.changes.last().map(|(at, _)| *at).or(self.earlier_change)
    }

    fn note_instance(&mut self, leader: &Name, cluster: &ClusterState) {
        self.instances.retain(|node, _| self.changes.iter().any(|(_, former)| former == node));
        if let Some(instance) = cluster.leader().and_then(|leader| leader.instance.as_ref()) {
            self.instances.entry(leader.clone()).or_insert_with(|| instance.clone());
        }
    }

    /// Returns the former leaders that have restarted, or were replaced.
    fn restarted(&self, cluster: &ClusterState) -> BTreeSet<&Name> {
        self.instances.iter().filter(|(_, instance)| cluster.has_ended(instance)).map(|(node, _)| node).collect()
    }

    /// Returns the number of recent changes that count towards the limit.
    fn counted_changes(&self, cluster: &ClusterState, settings: &UnstableLeadershipBuilder, now: i64) -> usize {
        let may_be_rolling = settings.allows_restarts && self.earlier_change.is_none();
        let mut excused = if may_be_rolling { self.restarted(cluster) } else { BTreeSet::new() };
        let counted = self.changes.iter().filter(|(_, former)| !excused.remove(former));
        let mut times: Vec<i64> =
            counted.map(|(at, _)| *at).filter(|at| (now - at).abs() < to_ms(settings.within)).collect();
        times.dedup_by(|at, counted| *at - *counted < settings.apart());
        times.len()
    }
}

impl Tracked<Leadership> {
    /// Processes a round in which `leader` leads.
    fn lead(
        &mut self,
        leader: &Name,
        round: &ClusterRound<'_>,
        settings: &UnstableLeadershipBuilder,
    ) -> Option<LeadershipChange> {
        let at = round.views.at.timestamp_millis();
        let limit = usize::try_from(settings.changes).unwrap_or(usize::MAX);
        let within = to_ms(settings.within);
        let was_unknown = self.clear_unknown();
        let state = &mut self.state;
        // A shorter `within` must not shorten the time that a rolling restart may take.
        let kept = if settings.allows_restarts { to_ms(WITHIN) } else { within };
        let old = state.changes.extract_if(.., |(change, _)| (at - *change).abs() >= kept);
        state.earlier_change = old.last().map(|(change, _)| change).or(state.earlier_change);
        if state.earlier_change.is_some_and(|change| (at - change).abs() >= 2 * kept) {
            state.earlier_change = None;
        }
        // After a long gap, the change may be older than `within`.
        let recent = state.leader.replace((leader.clone(), at)).filter(|(_, seen)| (at - seen).abs() < within);
        let former = recent.map(|(former, _)| former).filter(|former| former != leader);
        let has_changed = former.is_some();
        if let Some(former) = former {
            state.changes.push((at, former));
            state.quiet_since = Some(at);
        }
        state.note_instance(leader, &round.state);
        let quiet = at - *state.quiet_since.get_or_insert(at);
        let is_open = self.is_open();
        if is_open && quiet >= within {
            self.close();
            return Some(LeadershipChange::Cleared { leader: leader.clone() });
        }
        if !is_open && self.state.counted_changes(&round.state, settings, at) >= limit {
            let mut times = self.state.changes.iter().map(|(change, _)| *change);
            self.open(times.find(|change| (at - change).abs() < within).unwrap_or(at));
        } else if !is_open || !(has_changed || was_unknown) {
            return None;
        }
        let recent = self.state.changes.iter().filter(|(change, _)| (at - change).abs() < within);
        let changes = recent.clone().count();
        let former = recent.map(|(_, former)| former.clone());
        Some(LeadershipChange::Met { changes, leaders: former.chain([leader.clone()]).collect() })
    }
}

impl UnstableLeadershipBuilder {
    common_settings!(common, severity = "warning", stale_after = "100 s");

    /// Sets how many changes within which time open the issue. Default: 3 within 15 minutes, apart from a rolling restart.
    ///
    /// More changes or a shorter time keep that exception, unless the other value is stricter. Other settings remove it.
    pub fn with_open(mut self, changes: u32, within: Duration) -> Self {
        let is_same = (changes, within) == (self.changes, self.within);
        self.allows_restarts &= changes >= self.changes && within <= self.within && !is_same;
        self.changes = changes;
        self.within = within;
        self
    }

    /// Returns how many changes open the issue.
    pub fn changes(&self) -> u32 {
        self.changes
    }

    /// Returns within which time the changes open the issue.
    pub fn within(&self) -> Duration {
        self.within
    }

    /// Returns the least time between two changes that count separately, in milliseconds. The configured number must fit
    /// into `within`.
    fn apart(&self) -> i64 {
        let two_rounds = to_ms(self.common.source_interval.unwrap_or(INTERVAL)) * 19 / 10;
        two_rounds.min(to_ms(self.within) / (2 * i64::from(self.changes)))
    }

    /// Creates the detector.
    ///
    /// # Errors
    /// If the number of changes or a duration is zero, or `stale_after` is less than three times the polling interval.
    pub fn build(self) -> Result<UnstableLeadership, DetectError> {
        for (field, is_zero) in [("open.changes", self.changes == 0), ("open.within", to_ms(self.within) == 0)] {
            if is_zero {
                return Err(DetectError::new(DetectErrorKind::Missing, format!("{field} is 0; it must be above 0")));
            }
        }
        self.common.check()?;
        let clusters = Resources::new(UnstableLeadership::KIND, self.common.stale_after, MAX_CLUSTERS);
        Ok(UnstableLeadership { settings: self, rounds: ClusterRounds::default(), clusters })
    }
}

impl UnstableLeadership {
    /// The kind of issue.
    pub const KIND: &'static str = "unstable-leadership";

    /// Returns the default settings.
    pub fn builder() -> UnstableLeadershipBuilder {
        UnstableLeadershipBuilder {
            changes: 3,
            within: WITHIN,
            allows_restarts: true,
            common: Common::new(Severity::Warning, REMEDY.into(), STALE_AFTER),
        }
    }

    fn round(&mut self, round: &ClusterRound<'_>, findings: &mut Vec<Finding>) {
        let ClusterRound { views, state, .. } = round;
        if state.is_leader_disputed {
            return;
        }
        let Some(leader) = state.leader() else { return };
        let settings = &self.settings;
        let at = views.at.timestamp_millis();
        let verdict = self.clusters.update(&views.resource, at, |cluster, times| {
            if cluster.advance(times) { cluster.lead(&leader.member, round, settings) } else { None }
        });
        let condition = match verdict {
            None => return,
            Some(LeadershipChange::Met { changes, leaders }) => Condition::Met(self.details(views, changes, &leaders)),
            Some(LeadershipChange::Cleared { leader }) => {
                let cause =
                    format!("The leader is {leader}, and no change was seen for {}.", duration(settings.within));
                Condition::Cleared { cause, evidence: Vec::new() }
            }
        };
        let last_change = self.clusters.get(&views.resource).and_then(|cluster| cluster.state.last_change());
        findings.push(self.clusters.finding(&views.resource, condition, views.at).last_seen(last_change));
    }

    fn details(&self, views: &ClusterViews, changes: usize, leaders: &[Name]) -> IssueDetails {
        let within = duration(self.settings.within);
        let limit = self.settings.changes;
        let omitted = leaders.len().saturating_sub(MAX_NAMED);
        let leaders = format!("{}{}", if omitted > 0 { "…, " } else { "" }, leaders[omitted..].join(", "));
        // The alert is not updated when a change becomes older than `within`, so the text names its time.
        let cause = match changes {
            0 => format!("The leader is {leaders}. The issue closes after {within} without a change."),
            _ => format!(
                "Changes of the leader in the {within} up to {}: {changes} (limit {limit}). Leaders: {leaders}.",
                time(views.at)
            ),
        };
        IssueDetails {
            severity: self.settings.common.severity,
            summary: format!("The leader of {} changes again and again", views.resource),
            cause,
            remedy: self.settings.common.remedy.clone(),
            evidence: vec![
                Reading::new("tidegate.leader_changes", changes as f64, "{change}").with_limit(f64::from(limit)),
            ],
        }
    }
}

impl Detector for UnstableLeadership {
    fn kind(&self) -> &str {
        Self::KIND
    }

    fn inputs(&self) -> Inputs {
        ClusterRounds::inputs()
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match self.rounds.observe(signal) {
            Some(round) => self.round(&round, findings),
            None => self.clusters.observe(signal, findings),
        }
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let why = || {
            format!(
                "No round of gossip has shown exactly one leader for {}.",
                duration(self.settings.common.stale_after)
            )
        };
        self.clusters.tick(now, why, findings);
    }

    fn blind_spot(&self) -> Option<BlindSpot> {
        self.clusters.blind_spot()
    }

    fn save_progress(&self) -> Option<String> {
        self.clusters.save_progress("")
    }

    fn restore_progress(&mut self, saved: &str, pause: Duration) {
        self.clusters.restore_progress("", saved, pause);
    }

    fn forget_issue(&mut self, issue: &IssueEvent) {
        self.clusters.remove(issue.key.resource());
    }
}
