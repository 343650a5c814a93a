//! Who was notified of an issue, who is next, or why nobody is. The status page, the API and the commands all show this.
//!
//! This is the *reach* of an issue. It has one *standing* for each integration.

mod standing;
mod text;

use std::collections::{BTreeMap, HashMap};
use std::sync::OnceLock;

use tidegate_event::{EpisodeId, IssueEvent, IssueKey, Name};

pub use self::standing::{Stage, Standing};
use crate::{Attempt, HoldReason, Holds, Integration, OpenDeliveries, OpenDelivery, Recap, is_group};

/// The deliveries of an issue, or of several together. `Display` writes them as a few sentences.
#[derive(Debug, Clone, Default)]
#[doc(hidden)]
pub struct Reach {
    /// The result in one word.
    pub verdict: ReachState,
    /// In the order of the integrations. For several issues, an integration has one for each stage that occurs.
    pub standings: Vec<Standing>,
    /// The number of issues.
    pub count: usize,
    is_closed: bool,
}

/// The deliveries in one word. For several issues, the highest variant applies, with one exception: if some are
/// delivered and none fails, it is `Partial`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
#[doc(hidden)]
pub enum ReachState {
    /// Nobody was notified, and nobody will be.
    #[default]
    NotSent,
    /// Nobody was notified, because of a mute or another hold.
    Muted,
    /// The deliveries are not recorded.
    Unknown,
    /// Somebody was notified, and no integration fails.
    Delivered,
    /// Somebody was notified, but an integration fails, or some of several issues are not sent.
    Partial,
    /// Nobody was notified yet.
    Waiting,
    /// An integration fails, and nobody was notified of the issue, or of one of several.
    Failed,
}

impl ReachState {
    /// Returns the word for people.
    pub fn label(self) -> &'static str {
        match self {
            Self::NotSent => "not sent",
            Self::Muted => "muted",
            Self::Unknown => "unknown",
            Self::Delivered => "delivered",
            Self::Partial => "partial",
            Self::Waiting => "waiting",
            Self::Failed => "failed",
        }
    }

    fn of(stages: &[Stage]) -> Self {
        let has = |stage| stages.contains(&stage);
        match (has(Stage::Delivered), has(Stage::Failing)) {
            (true, true) => Self::Partial,
            (true, false) => Self::Delivered,
            (false, true) => Self::Failed,
            _ if has(Stage::Waiting) || has(Stage::Escalating) => Self::Waiting,
            _ if has(Stage::Unknown) => Self::Unknown,
            _ if has(Stage::Held) => Self::Muted,
            _ => Self::NotSent,
        }
    }

    /// Several issues are delivered only if each is.
    fn combine(self, other: Self) -> Self {
        let is_notified = |verdict| matches!(verdict, Self::Delivered | Self::Partial);
        match self.max(other) {
            Self::Delivered | Self::Waiting if self != other && (is_notified(self) || is_notified(other)) => {
                Self::Partial
            }
            last => last,
        }
    }
}

/// Computes the [`Reach`] of issues.
#[derive(Debug)]
#[doc(hidden)]
pub struct Recipients<'a> {
    integrations: &'a [Integration],
    holds: &'a Holds,
    /// `None` without a running router.
    deliveries: Option<&'a BTreeMap<Name, OpenDeliveries>>,
    open: &'a [IssueEvent],
    by_episode: OnceLock<HashMap<EpisodeId, &'a IssueEvent>>,
    by_key: OnceLock<HashMap<IssueKey, &'a IssueEvent>>,
}

impl<'a> Recipients<'a> {
    /// Creates it for a router that is stopped.
    pub fn new(integrations: &'a [Integration], holds: &'a Holds) -> Self {
        Self { integrations, holds, deliveries: None, open: &[], by_episode: OnceLock::new(), by_key: OnceLock::new() }
    }

    /// Adds the open issues of a running router, and their deliveries.
    pub fn with_open(self, open: &'a [IssueEvent], deliveries: &'a BTreeMap<Name, OpenDeliveries>) -> Self {
        Self { open, deliveries: Some(deliveries), ..self }
    }

    /// Returns the open members of a group, also the held ones.
    pub fn members(&self, group: EpisodeId) -> Vec<&'a IssueEvent> {
        let open = || self.by_episode.get_or_init(|| self.open.iter().map(|issue| (issue.episode, issue)).collect());
        let members = self.deliveries.into_iter().flat_map(BTreeMap::values).flat_map(|one| one.members(group));
        members.filter_map(|member| open().get(member).copied()).collect()
    }

    /// Returns the reach of open issues together. It needs a [running router](Self::with_open), and reads no store.
    pub fn of_open(&self, issues: &[&IssueEvent]) -> Reach {
        let running = |integration: &'a Integration| Some((integration, self.deliveries?.get(integration.name())?));
        let integrations: Vec<_> = self.integrations.iter().filter_map(running).collect();
        let is_removed = |name: &Name| self.integrations.iter().all(|integration| integration.name() != name);
        let removed: Vec<_> = self.deliveries.into_iter().flatten().filter(|(name, _)| is_removed(name)).collect();
        let mut standings: BTreeMap<(usize, Stage), Standing> = BTreeMap::new();
        let mut verdict: Option<ReachState> = None;
        let mut stages = Vec::new();
        for issue in issues {
            stages.clear();
            for (index, (integration, deliveries)) in integrations.iter().enumerate() {
                let delivery = &self.predict(integration, issue, deliveries);
                let stage = Stage::of(integration, issue, delivery, deliveries.error().is_some(), self.holds);
                stages.push(stage);
                // Only the first issue gets a reason, because there can be many thousands.
                let first = || Standing::of(integration, issue, delivery, deliveries.error(), self.holds);
                standings.entry((index, stage)).and_modify(|standing| standing.add(delivery)).or_insert_with(first);
            }
            for (index, (name, deliveries)) in (integrations.len()..).zip(&removed) {
                let delivery = &deliveries.get(issue.episode);
                if delivery.accepted.is_some() {
                    stages.push(Stage::Delivered);
                    let first =
                        || Standing::new(name, Stage::Delivered).with_reason("the integration was removed since");
                    standings
                        .entry((index, Stage::Delivered))
                        .and_modify(|one| one.add(delivery))
                        .or_insert_with(first);
                }
            }
            let of_issue = ReachState::of(&stages);
            verdict = Some(verdict.map_or(of_issue, |others| others.combine(of_issue)));
        }
        let standings = standings.into_values().collect();
        Reach { verdict: verdict.unwrap_or_default(), standings, count: issues.len(), is_closed: false }
    }

    /// Returns the delivery state of an issue. A planned mute can delay its escalation, and another alert can replace it.
    fn predict(&self, integration: &Integration, issue: &IssueEvent, deliveries: &OpenDeliveries) -> OpenDelivery {
        let mut delivery = deliveries.get(issue.episode);
        let Some(at) = delivery.escalates_at.filter(|_| delivery.hold.is_none()) else { return delivery };
        let Ok(selection) = integration.select(issue) else { return delivery };
        let by_key = || self.by_key.get_or_init(|| self.open.iter().map(|issue| (issue.key.clone(), issue)).collect());
        let is_sent_before = |key: &IssueKey| {
            let other = by_key().get(key).filter(|other| self.holds.suspension(other).is_none())?;
            let state = deliveries.get(other.episode);
            let is_earlier = state.accepted.is_some() || state.escalates_at.is_some_and(|other| other < at);
            let is_single = integration.select(other).is_ok_and(|selection| selection.group.is_none());
            (is_earlier && is_single && state.hold.is_none()).then_some((other.episode, other.severity))
        };
        let can_be_covered = selection.group.is_none() && self.holds.suspension(issue).is_none();
        delivery.hold =
            self.holds.cover(issue, is_sent_before).filter(|_| can_be_covered).cloned().map(HoldReason::Duplicate);
        delivery.escalates_at =
            Some(self.holds.postpone(issue, integration.name(), at, selection.timing.escalate_after));
        delivery
    }

    /// Returns the reach of an issue, or of the members of a group. `attempts`: those for this episode, by integration.
    pub fn of(&self, issue: &IssueEvent, recap: Option<&Recap>, attempts: &BTreeMap<&str, Vec<&Attempt>>) -> Reach {
        let members = if is_group(&issue.key) { self.members(issue.episode) } else { vec![issue] };
        // A group without members stays open until its next message.
        let is_running = self.deliveries.is_some() && !issue.is_closed() && !members.is_empty();
        let mut standings = match (is_running, is_group(&issue.key)) {
            (true, true) => return self.of_open(&members),
            (true, false) => self.of_open(&members).standings,
            (false, _) => self.saved(issue, recap, attempts),
        };
        for standing in &mut standings {
            let attempts = attempts.get(&*standing.integration).map_or(&[][..], Vec::as_slice);
            standing.add_attempts(attempts, is_running);
        }
        let stages: Vec<Stage> = standings.iter().map(|standing| standing.stage).collect();
        Reach { verdict: ReachState::of(&stages), standings, count: 1, is_closed: issue.is_closed() }
    }

    /// Returns the standings without a running router, or after the close. Removed integrations are included.
    fn saved(
        &self,
        issue: &IssueEvent,
        recap: Option<&Recap>,
        attempts: &BTreeMap<&str, Vec<&Attempt>>,
    ) -> Vec<Standing> {
        let mut standings = recap.map(|recap| recap.deliveries.clone()).unwrap_or_default();
        // A group has no statement about the other integrations of its members.
        for integration in self.integrations.iter().filter(|_| !is_group(&issue.key)) {
            if standings.iter().all(|saved| saved.integration != *integration.name()) {
                standings.push(self.estimate(integration, issue, recap.is_some()));
            }
        }
        for name in attempts.keys() {
            if standings.iter().all(|saved| *saved.integration != **name) {
                standings.push(Standing::new(&Name::from(*name), Stage::Unknown));
            }
        }
        standings.sort_by(|one, other| one.integration.cmp(&other.integration));
        standings
    }

    /// Returns the standing in an integration by its present settings.
    fn estimate(&self, integration: &Integration, issue: &IssueEvent, has_recap: bool) -> Standing {
        let unknown = |reason: &str| Standing::new(integration.name(), Stage::Unknown).with_reason(reason);
        match integration.select(issue) {
            Err(rule) => Standing::new(integration.name(), Stage::Excluded).with_reason(rule),
            Ok(_) if issue.is_closed() && has_recap => Standing::new(integration.name(), Stage::Excluded)
                .with_reason("it did not select this issue at the time"),
            Ok(_) if issue.is_closed() => unknown("no attempt is recorded"),
            Ok(selection) if selection.group.is_some() => unknown("only a running agent shows the members of a group"),
            Ok(_) => {
                let delivery = &OpenDelivery::estimate(issue, self.holds.reason(issue, integration.name()));
                Standing::of(integration, issue, delivery, None, self.holds)
            }
        }
    }
}
