//! Finds the messages that a persistent subscription skips when the server loads it again. Times are in milliseconds.

use std::collections::BTreeMap;
use std::time::Duration;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::fleet;
use tidegate_event::{Event, IssueEvent, IssueKey, Name, Resource, Sample, Severity, Signal};

use self::alert::{LONG_GAP, Sign, Skip};
use crate::internal::replaced;
use crate::kurrentdb::consumer_reading::{Details, Exposure, GroupDetails, LogPosition};
use crate::resources::{Resources, State};
use crate::scope::{Parts, Scope};
use crate::{BlindSpot, Condition, Detector, Finding, Inputs, list};

mod alert;
#[cfg(test)]
mod tests;

const MAX_GROUPS: usize = fleet::MAX_PARTS;
/// The longest time without details across a reload. The restart of a single node can take minutes.
const STALE_AFTER: Duration = Duration::from_mins(30);
/// The details in a row that must show a full buffer before its checkpoint counts as a sign.
const MIN_BEHIND: u32 = 4;

/// The `subscription-skipped` detector: finds persistent subscriptions whose waiting messages have vanished at a reload, such as a
/// change of the leader. The server neither logs nor counts them.
///
/// - **Opens** if a group could lose its waiting messages before the reload, and has had fewer messages since. A busy group
///   on `$all` refills its buffer, so it opens if its checkpoint had passed a full buffer.
/// - **Closes** when a person closes it. A further skip of the group replaces the issue with a new one.
/// - **Missing data**: if the source has missed details before the reload, or the agent was down for more than 40 s
///   at that time, nothing opens.
///
/// **Limits**: it misses the skip of a backlog that is less than a minute old. It also misses some skips in groups with a fast
/// consumer, replayed messages, no deliveries or a truncated checkpoint.
///
/// **Inputs**: the subscription details, which only the KurrentDB source sends.
#[derive(Debug)]
pub struct SubscriptionSkipped {
    severity: Severity,
    remedy: Option<Name>,
    scope: Scope,
    parts: Parts,
    groups: Resources<Group>,
    /// The open issues, each with the checkpoint in its remedy.
    open: BTreeMap<Resource, Option<LogPosition>>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Group {
    /// The last checkpoint in `$all` at which it was not exposed.
    safe: Option<LogPosition>,
    /// Its state if it was exposed or a reload awaits its second details.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    history: Option<Box<History>>,
    /// The last details, unless a request was missed since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    last: Option<Box<GroupDetails>>,
    /// The end of the log in the last details, which are saved without it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    log_end: Option<u64>,
    /// The time since the last details in which the agent was not running.
    #[serde(skip)]
    paused: i64,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum History {
    Exposed(Before),
    /// With the first details after the reload, and their time.
    Reloaded(Before, GroupDetails, i64),
}

/// The state of an exposed group.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct Before {
    details: GroupDetails,
    at: i64,
    exposure: Exposure,
    /// The details before these, and the end of the log at that time.
    earlier: GroupDetails,
    earlier_end: Option<u64>,
    /// The details in a row in which it was exposed and had not read up to the end.
    behind_for: u32,
    safe: Option<LogPosition>,
}

impl Group {
    /// Adds details. Returns the skip that they show.
    fn add(&mut self, details: &GroupDetails, at: i64) -> Option<Skip> {
        let earlier = self.last.replace(Box::new(*details)).filter(|earlier| !details.is_reloaded_since(earlier));
        let earlier_end = std::mem::replace(&mut self.log_end, details.log_end);
        let has_gap = std::mem::take(&mut self.paused) > LONG_GAP;
        let (mut skip, mut behind_for) = (None, 0);
        match self.history.take().map(|history| *history) {
            // The consumers may have finished the messages before the reload.
            Some(History::Exposed(before)) if before.is_reloaded_in(details) && has_gap => {}
            Some(History::Exposed(before)) if before.is_reloaded_in(details) => {
                self.history = Some(Box::new(History::Reloaded(before, *details, at)));
                return None;
            }
            Some(History::Reloaded(before, first, reloaded_at)) => {
                let is_reloaded_again = details.is_reloaded_since(&first);
                let delivered = details.delivered.saturating_add(if is_reloaded_again { first.delivered } else { 0 });
                skip = before.skip(details, delivered, reloaded_at);
            }
            Some(History::Exposed(before)) => behind_for = before.behind_for,
            None => {}
        }
        match (details.exposure(), earlier) {
            (None, _) => self.safe = details.checkpoint_in_all().or(self.safe),
            (Some(exposure), Some(earlier)) => {
                let behind_for = if details.is_live { 0 } else { behind_for.saturating_add(1) };
                let before = Before {
                    details: *details,
                    at,
                    exposure,
                    earlier: *earlier,
                    earlier_end,
                    behind_for,
                    safe: self.safe,
                };
                self.history = Some(Box::new(History::Exposed(before)));
            }
            (Some(_), None) => {}
        }
        skip
    }
}

impl Before {
    /// A group without deliveries shows a reload on the same leader only by forgetting its last event.
    fn is_reloaded_in(&self, later: &GroupDetails) -> bool {
        later.is_reloaded_since(&self.details) || (self.details.last_event.is_some() && later.last_event.is_none())
    }

    /// Returns whether the checkpoint has followed the end of the log, although the consumers could not.
    fn has_passed_buffer(&self) -> bool {
        let Self { details, earlier, .. } = self;
        details.is_of_all
            && self.behind_for >= MIN_BEHIND
            && self.earlier_end.is_some_and(|end| details.checkpoint >= Some(end))
            && details.delivered.saturating_sub(earlier.delivered) < earlier.waiting()
    }

    fn skip(self, after: &GroupDetails, delivered: u64, reloaded_at: i64) -> Option<Skip> {
        // A shrinking backlog has gone on shrinking until the reload.
        let [earlier, last, unfinished] = [&self.earlier, &self.details, after].map(GroupDetails::unfinished);
        let expected = last.min(earlier).min(last.saturating_mul(2).saturating_sub(earlier));
        let missing = expected.saturating_sub(delivered).saturating_sub(unfinished);
        let sign = if after.is_live && missing > 0 {
            Sign::Fewer { delivered, unfinished, missing }
        } else {
            self.has_passed_buffer().then_some(Sign::PassedBuffer)?
        };
        Some(Skip { before: self, reloaded_at, sign })
    }
}

impl State for Group {
    fn reset(&mut self) {
        (self.history, self.last) = (None, None);
    }

    fn skip(&mut self, pause: i64) {
        self.paused = pause;
    }

    fn has_progress(&self) -> bool {
        self.safe.is_some() || self.history.is_some() || self.last.as_ref().is_some_and(|last| last.unfinished() > 0)
    }
}

impl Default for SubscriptionSkipped {
    fn default() -> Self {
        Self {
            severity: Severity::Error,
            remedy: None,
            scope: Scope { parts: vec![list::SUBSCRIPTION.into()], is_cluster: true },
            parts: Parts::default(),
            groups: Resources::new(Self::KIND, STALE_AFTER, MAX_GROUPS),
            open: BTreeMap::new(),
        }
    }
}

impl SubscriptionSkipped {
    /// The kind of issue.
    pub const KIND: &'static str = "subscription-skipped";

    /// Creates the detector with its default settings.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the severity. Default: error.
    pub fn with_severity(mut self, severity: Severity) -> Self {
        self.severity = severity;
        self
    }

    /// Sets the remedy. The checkpoint for a repair stays in the evidence.
    pub fn with_remedy(mut self, remedy: impl Into<Name>) -> Self {
        self.remedy = Some(remedy.into());
        self
    }

    fn sample(&mut self, sample: &Sample, findings: &mut Vec<Finding>) -> Option<()> {
        let details = sample.payload::<Details>()?;
        let resource = self.scope.resource(sample, &mut self.parts)?;
        let mut skip = self.groups.update(&resource, sample.at.timestamp_millis(), |group, times| match details {
            Details::Read(details) => group.advance(times).then(|| group.state.add(details, times.at))?,
            Details::Missed => {
                if matches!(group.state.history.as_deref(), Some(History::Exposed(_))) {
                    group.state.history = None;
                }
                group.state.last = None;
                None
            }
            Details::Unread | Details::Failed => None,
        })?;
        let key = IssueKey::new(Self::KIND, resource.into_owned());
        if let Some(first) = self.open.get(key.resource()) {
            // A repair must begin before the first skip.
            skip.before.safe = *first;
            findings.push(replaced(key.clone(), alert::REPLACED, sample.at));
        }
        let is_repeated = self.open.insert(key.resource().clone(), skip.before.safe).is_some();
        let mut details = skip.describe(&key, &sample.labels, self.severity, is_repeated);
        details.remedy = self.remedy.clone().unwrap_or(details.remedy);
        findings.push(Finding::new(key, Condition::Met(details), sample.at).since(Some(skip.reloaded_at)));
        Some(())
    }
}

impl Detector for SubscriptionSkipped {
    fn kind(&self) -> &str {
        Self::KIND
    }

    fn inputs(&self) -> Inputs {
        Inputs::none().with_marker(Details::METRIC)
    }

    fn observe(&mut self, signal: &Signal, findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Metric(sample)) => _ = self.sample(sample, findings),
            Signal::Event(Event::Issue(issue)) if **issue.key.kind() == *Self::KIND && !issue.is_closed() => {
                self.open.insert(issue.key.resource().clone(), alert::safe_checkpoint(&issue.evidence));
            }
            Signal::Retired { resource, .. } => {
                self.open.retain(|open, _| !resource.covers(open));
                self.groups.observe(signal, findings);
            }
            Signal::Restored { .. } => self.groups.observe(signal, findings),
            _ => {}
        }
    }

    fn tick(&mut self, now: DateTime<Utc>, _findings: &mut Vec<Finding>) {
        // Missing data changes nothing for an issue about the past.
        self.groups.tick(now, String::new, &mut Vec::new());
    }

    fn blind_spot(&self) -> Option<BlindSpot> {
        self.groups.blind_spot()
    }

    fn save_progress(&self) -> Option<String> {
        self.groups.save_progress("")
    }

    fn restore_progress(&mut self, saved: &str, pause: Duration) {
        self.groups.restore_progress("", saved, pause);
    }

    fn forget_issue(&mut self, issue: &IssueEvent) {
        self.open.remove(issue.key.resource());
    }
}
