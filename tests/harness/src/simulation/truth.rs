use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, Utc};
use tidegate_event::{EpisodeId, Event, IssueEvent, IssueKey};
use tidegate_router::{SINK_UNAVAILABLE, SOURCE_UNAVAILABLE, STORE_FAILING};

use super::clock::SimulatedClock;
use super::stores::Durable;
use super::world::{KINDS, LIMIT, NODES, RETIRED, World, resource};

/// The history of all issues and notifications, from the saved events.
#[derive(Default)]
pub struct Truth {
    /// The first and the last event of each episode, in the order in which they opened.
    pub episodes: Vec<(IssueEvent, IssueEvent)>,
    indexes: BTreeMap<EpisodeId, usize>,
    ids: BTreeSet<String>,
    /// The episodes with an event during an outage of the state.
    unsaved: BTreeSet<EpisodeId>,
    /// The episodes whose severity has risen.
    risen: BTreeSet<EpisodeId>,
    open: BTreeMap<IssueKey, usize>,
    /// For each closed episode, the number of saved events up to the close.
    closed_at: BTreeMap<EpisodeId, usize>,
    pub notifications: BTreeMap<String, u32>,
    durable: Durable,
    clock: Option<SimulatedClock>,
}

impl Truth {
    /// Reads the saved events, and checks that their order is valid and each close has a reason.
    pub fn read(world: &World) -> Result<Self, String> {
        let durable = world.stores.durable().clone();
        let mut truth = Self { clock: Some(world.clock), durable, ..Self::default() };
        for (number, event) in truth.durable.events().iter().enumerate() {
            match &**event {
                Event::Issue(issue) => {
                    truth.ids.insert(issue.episode.to_string());
                    if truth.was_unsaved(issue.at) {
                        truth.unsaved.insert(issue.episode);
                    }
                    truth.add(issue).map_err(|error| format!("{error}: {issue:?}"))?;
                    if issue.is_closed() {
                        truth.closed_at.entry(issue.episode).or_insert(number + 1);
                        check_close(world, &truth, issue).map_err(|error| format!("{error}: {issue:?}"))?;
                    }
                }
                Event::Notification(notification) => {
                    let last = truth.notifications.entry(notification.id.clone()).or_insert(notification.revision);
                    *last = notification.revision.max(*last);
                }
                Event::Log(_) | Event::Metric(_) => return Err("the state contains a log line or metric".to_owned()),
            }
        }
        Ok(truth)
    }

    /// Returns the last event of each open issue.
    pub fn open(&self) -> impl Iterator<Item = &IssueEvent> {
        self.open.values().map(|index| &self.episodes[*index].1)
    }

    /// Returns the last event of each open issue that `integration` receives.
    pub fn open_for<'a>(&'a self, integration: &'a str) -> impl Iterator<Item = &'a IssueEvent> {
        self.open().filter(move |issue| is_sent_to(issue, integration))
    }

    /// Returns the open issues of the detectors.
    pub fn detected(&self) -> BTreeSet<IssueKey> {
        self.open.keys().filter(|key| KINDS.contains(&&**key.kind())).cloned().collect()
    }

    /// Returns whether an episode was sent during an outage of the state, and then lost in a crash.
    pub fn has_lost_episode(&self, episode: &str) -> bool {
        // The id starts with the time in milliseconds.
        let digits: String = episode.chars().filter(|letter| *letter != '-').take(12).collect();
        let opened_at = i64::from_str_radix(&digits, 16).ok().and_then(DateTime::from_timestamp_millis);
        !self.ids.contains(episode) && opened_at.is_some_and(|at| self.was_unsaved(at))
    }

    /// Returns whether the episode has an event during an outage of the state. After a crash it is sent again.
    pub fn may_repeat(&self, episode: EpisodeId) -> bool {
        self.unsaved.contains(&episode)
    }

    /// Returns whether the severity of the episode has risen. Some services get a new alert then.
    pub fn has_risen(&self, episode: EpisodeId) -> bool {
        self.risen.contains(&episode)
    }

    /// Returns whether an event of that time may have been sent without being saved.
    pub fn was_unsaved(&self, at: DateTime<Utc>) -> bool {
        self.clock.is_some_and(|clock| self.durable.may_be_lost(clock.instant(at)))
    }

    pub fn last(&self, episode: EpisodeId) -> Option<&IssueEvent> {
        self.indexes.get(&episode).map(|index| &self.episodes[*index].1)
    }

    /// Returns whether `event` is the last of its episode or notification.
    pub fn is_last(&self, event: &Event) -> bool {
        match event {
            Event::Issue(issue) => self.last(issue.episode).is_some_and(|last| last.sequence == issue.sequence),
            Event::Notification(notification) => {
                self.notifications.get(&notification.id) == Some(&notification.revision)
            }
            Event::Log(_) | Event::Metric(_) => false,
        }
    }

    /// Returns whether `episode` was closed within the first `count` saved events.
    pub fn was_closed_within(&self, episode: EpisodeId, count: usize) -> bool {
        self.closed_at.get(&episode).is_some_and(|closed| *closed <= count)
    }

    fn add(&mut self, issue: &IssueEvent) -> Result<(), String> {
        if let Some(index) = self.indexes.get(&issue.episode) {
            let last = &mut self.episodes[*index].1;
            if issue.sequence <= last.sequence {
                // A repeated save must contain the same event.
                let differs = issue.sequence == last.sequence && issue != last;
                return if differs {
                    Err("two different events with the same sequence number".to_owned())
                } else {
                    Ok(())
                };
            }
            if last.is_closed() {
                return Err("an event after the close of its episode".to_owned());
            }
            if issue.severity > last.severity {
                self.risen.insert(issue.episode);
            }
            *last = issue.clone();
            if issue.is_closed() {
                self.open.remove(&issue.key);
            }
            return Ok(());
        }
        // Of several events in one save, only the last one is kept.
        let index = self.episodes.len();
        self.episodes.push((issue.clone(), issue.clone()));
        self.indexes.insert(issue.episode, index);
        if issue.is_closed() {
            return Ok(());
        }
        match self.open.insert(issue.key.clone(), index) {
            Some(_) => Err("a second open episode of the same issue".to_owned()),
            None => Ok(()),
        }
    }
}

/// Returns whether `integration` receives `issue`: all but the issue about its own outage.
pub fn is_sent_to(issue: &IssueEvent, integration: &str) -> bool {
    &**issue.key.kind() != SINK_UNAVAILABLE || issue.key.resource().part.as_deref() != Some(integration)
}

/// Checks the reason for a close: a normal value, a retired node, or a changed configuration.
fn check_close(world: &World, truth: &Truth, closed: &IssueEvent) -> Result<(), String> {
    let kind = &**closed.key.kind();
    if [SINK_UNAVAILABLE, SOURCE_UNAVAILABLE, STORE_FAILING].contains(&kind) {
        return Ok(());
    }
    let node = (0..NODES).find(|node| resource(*node) == *closed.key.resource()).ok_or("an unknown node")?;
    let by_operator = (closed.cause == RETIRED && world.ever_retired.contains(&node))
        || (closed.cause.contains("does not name") && world.removed_nodes.contains(&node))
        || (closed.cause.contains("is not configured") && kind == KINDS[1]);
    if by_operator {
        return Ok(());
    }
    // It opened and closed within one save.
    let is_short = truth.indexes.get(&closed.episode).is_some_and(|index| truth.episodes[*index].0.is_closed());
    if is_short {
        return Ok(());
    }
    let value = closed.evidence.first().map(|reading| reading.value).ok_or("closed without a value")?;
    let opened = truth.indexes.get(&closed.episode).map(|index| &truth.episodes[*index].0).ok_or("never opened")?;
    let high = opened.evidence.first().and_then(|reading| world.value_intakes.get(&reading.value.to_bits()));
    let normal = world.value_intakes.get(&value.to_bits());
    match (high, normal) {
        (Some((first_high, _)), Some((_, last_normal)))
            if value < LIMIT && (world.feed.is_in_order(*first_high, *last_normal) || first_high == last_normal) =>
        {
            Ok(())
        }
        _ => Err("closed without a later normal value".to_owned()),
    }
}
