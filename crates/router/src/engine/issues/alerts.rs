//! Opens and closes the issues for alerts of other programs.

mod addresses;
mod limits;
mod open;
mod record;
mod refusals;
mod reload;
mod senders;

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, TimeDelta, Utc};
use foldhash::HashMap;
use tidegate_delivery::{Record, later};
use tidegate_detect::Ledger;
use tidegate_event::internal::{SteadyTimes, set_steady_times, steady_times};
use tidegate_event::{IssueEvent, IssueKey, Name, Origin, figure, text, time};
use tidegate_store::{StateStore, StoreError};

use self::addresses::Addresses;
pub(crate) use self::limits::{Limit, Refusal, size};
use self::limits::{MAX_ALERTS, MAX_BYTES, MAX_GROWN_BYTES, shorten};
use self::open::{OpenAlert, Report, SKEW};
use self::record::{ALERTS, AlertRecord};
pub(super) use self::reload::Unsaved;
use self::senders::{SenderId, Senders};
use crate::alert::cause;
use crate::engine::effects::Effects;
use crate::{Alert, AlertSettings, AlertStatus, RefusedPosts};

/// How long an alert is recognised after its end. Prometheus repeats a resolved alert for 15 minutes.
const REMEMBERED: TimeDelta = TimeDelta::hours(1);
/// The longest time without a call that is not a freeze of the process. The engine calls every second.
const LONGEST_GAP: TimeDelta = TimeDelta::seconds(5);
/// How long the requests that have waited during a freeze may take to arrive.
const BACKLOG: TimeDelta = TimeDelta::seconds(10);
/// The cause of the close if an alert was not sent again. Such a close is also [stale](IssueEvent::stale).
const EXPIRED: &str = "The alert is no longer reported. If its sender is down, the problem may persist.";
/// The most unknown values of the label `severity` that are logged.
const MAX_UNKNOWN_SEVERITIES: usize = 100;

/// The alerts that are open or have ended recently.
pub(super) struct Alerts {
    settings: AlertSettings,
    /// Whether the state at the start may be from a backup.
    may_be_restored: bool,
    open: HashMap<IssueKey, OpenAlert>,
    /// The [`size`] of all open alerts.
    bytes: usize,
    /// When each open alert may expire. A repetition does not move its entry; the check does.
    checks: BTreeSet<(DateTime<Utc>, IssueKey)>,
    /// By the ID of the issue, because a record does not contain the key.
    ended: BTreeMap<String, AlertRecord>,
    /// The same IDs, by the end.
    ends: BTreeSet<(DateTime<Utc>, String)>,
    /// The alerts that ended up to this time are no longer known.
    forgotten: DateTime<Utc>,
    /// The time of the last call.
    called_at: DateTime<Utc>,
    freeze: Option<Freeze>,
    /// The unknown values of the label `severity` that were logged.
    unknown_severities: BTreeSet<Name>,
    addresses: Addresses,
    refused_posts: RefusedPosts,
}

/// The reason for a close.
#[derive(Clone, Copy)]
enum End {
    /// A sender has reported this end.
    Resolved(DateTime<Utc>),
    Expired,
    Replaced,
}

/// A time in which the process did not run.
#[derive(Clone, Copy)]
struct Freeze {
    from: DateTime<Utc>,
    until: DateTime<Utc>,
}

impl Alerts {
    pub(super) fn new(settings: AlertSettings, may_be_restored: bool, refused_posts: RefusedPosts) -> Self {
        Self {
            settings,
            may_be_restored,
            open: HashMap::default(),
            bytes: 0,
            checks: BTreeSet::new(),
            ended: BTreeMap::new(),
            ends: BTreeSet::new(),
            forgotten: DateTime::UNIX_EPOCH,
            called_at: DateTime::UNIX_EPOCH,
            freeze: None,
            unknown_severities: BTreeSet::new(),
            addresses: Addresses::default(),
            refused_posts,
        }
    }

    /// Reads the saved alerts. Those with an issue in `ledger` are open.
    pub(super) async fn restore(
        &mut self,
        state: &dyn StateStore,
        ledger: &Ledger,
        now: DateTime<Utc>,
    ) -> Result<(), StoreError> {
        for (name, bytes) in state.load(AlertRecord::SPACE, ALERTS).await? {
            // The sender repeats the times of a damaged record.
            let record = AlertRecord::read(&name, &bytes).unwrap_or_else(|_| AlertRecord::new(now, now));
            self.ended.insert(name.trim_start_matches(ALERTS).to_owned(), record);
        }
        for issue in ledger.open().filter(|issue| issue.key.origin() == Origin::Alert) {
            if let Some(record) = self.ended.remove(&issue.key.id()) {
                let unconfirmed_since = self.may_be_restored.then_some(record.updated_at);
                self.add_open(OpenAlert { unconfirmed_since, ..OpenAlert::new(issue.key.clone(), record) });
            }
        }
        self.addresses = Addresses::load(state, ledger, now).await?;
        self.forgotten = now - REMEMBERED;
        self.rewind(now);
        Ok(())
    }

    /// Returns whether an alert from a restore has not been repeated yet.
    pub(super) fn has_unconfirmed(&self) -> bool {
        self.may_be_restored && self.open.values().any(|open| open.unconfirmed_since.is_some())
    }

    /// Returns whether an issue is an open alert.
    pub(super) fn contains(&self, key: &IssueKey) -> bool {
        self.open.contains_key(key)
    }

    /// Returns the open alerts, sorted by key.
    pub(super) fn list(&self, ledger: &Ledger) -> Vec<AlertStatus> {
        let status = |issue: &IssueEvent| {
            let OpenAlert { key, record, .. } = self.open.get(&issue.key)?;
            Some(AlertStatus {
                issue: IssueEvent { key: key.clone(), ..issue.clone() },
                starts_at: record.starts_at,
                ends_at: record.ends_at,
                updated_at: record.updated_at,
            })
        };
        ledger.open().filter_map(status).collect()
    }

    /// Gives the senders time to repeat their alerts, after the router could not receive any.
    pub(super) fn postpone(&mut self, now: DateTime<Utc>) {
        let earliest = later(now, self.settings.resolve_timeout);
        self.open.values_mut().for_each(|open| open.record.postpone(earliest));
        self.called_at = now;
    }

    /// Opens, updates and closes the issues of `alerts`. Also returns whether new ones were refused.
    pub(super) fn take(
        &mut self,
        alerts: &[(IssueKey, Alert)],
        ledger: &mut Ledger,
        now: DateTime<Utc>,
    ) -> (Effects, Option<Refusal>) {
        let now = time::truncate(now);
        self.detect_freeze(now);
        let timeout = later(now, self.settings.resolve_timeout);
        let delayed_from = self.freeze.map(|freeze| freeze.from);
        let mut effects = Effects::default();
        self.accept_senders(alerts, now, &mut effects);
        let mut refused: Option<Refusal> = None;
        for (key, alert) in alerts {
            let ends_at = time::truncate(alert.ends_at.unwrap_or(timeout));
            let starts_at = time::truncate(alert.starts_at.unwrap_or(now)).min(ends_at);
            let sender = SenderId::of(alert);
            let has_start = alert.starts_at.is_some();
            let report = Report { key, sender, starts_at, ends_at, has_start, now, timeout, delayed_from };
            let was_open = self.update(report, ledger, &mut effects);
            if was_open {
                continue;
            }
            if let Err(limit) = self.begin(report, ledger, &mut effects) {
                refused.get_or_insert(Refusal { count: 0, limit }).count += 1;
            }
        }
        (effects, refused)
    }

    /// Closes the alerts that were not sent again, and forgets old ones.
    pub(super) fn check(&mut self, ledger: &mut Ledger, now: DateTime<Utc>) -> Effects {
        self.detect_freeze(now);
        let mut effects = Effects::default();
        self.take_refusals(now, &mut effects);
        self.addresses.check(now, &mut effects);
        while let Some((_, key)) = pop_until(&mut self.checks, now) {
            let Some(open) = self.open.get_mut(&key) else { continue };
            if open.record.ends_at <= now {
                open.hold_if_refused(&mut self.addresses, now, later(now, self.settings.resolve_timeout));
            }
            if open.record.ends_at > now {
                open.check_at = open.record.ends_at;
                self.checks.insert((open.check_at, key));
            } else {
                let end = open.resolved_by_one.map_or(End::Expired, End::Resolved);
                self.close(&key, end, ledger, now, &mut effects);
            }
        }
        // Near the limit, ended alerts make room for new ones.
        let is_filling = self.len() >= MAX_ALERTS * 9 / 10;
        self.forgotten = if is_filling { now } else { self.forgotten.clamp(now - REMEMBERED, now) };
        while let Some((_, id)) = pop_until(&mut self.ends, self.forgotten) {
            self.ended.remove(&id);
            effects.changes.push(AlertRecord::delete(&id));
        }
        effects
    }

    fn len(&self) -> usize {
        self.open.len() + self.ended.len()
    }

    /// Corrects the records from before the machine's clock was set back. They would make each new report look outdated.
    fn rewind(&mut self, now: DateTime<Utc>) {
        for record in self.open.values_mut().map(|open| &mut open.record).chain(self.ended.values_mut()) {
            if record.updated_at > now + SKEW {
                record.rewind(now);
            }
        }
        self.postpone(now);
        self.schedule_checks();
        self.ends = self.ended.iter().map(|(id, record)| (record.ends_at, id.clone())).collect();
    }

    fn schedule_checks(&mut self) {
        self.checks.clear();
        for open in self.open.values_mut() {
            open.check_at = open.record.ends_at;
            self.checks.insert((open.check_at, open.key.clone()));
        }
    }

    /// Detects a freeze of the process, or a step of the clock.
    fn detect_freeze(&mut self, now: DateTime<Utc>) {
        if now < self.called_at - SKEW {
            self.rewind(now);
        }
        if now - self.called_at > LONGEST_GAP {
            self.freeze = Some(Freeze { from: self.called_at, until: now });
            self.postpone(now);
        }
        self.freeze.take_if(|freeze| (now - freeze.until).abs() > BACKLOG);
        self.called_at = now;
    }

    /// Applies a report to its open alert. Returns `false` if there is none.
    fn update(&mut self, report: Report<'_>, ledger: &mut Ledger, effects: &mut Effects) -> bool {
        let Some(open) = self.open.get_mut(report.key) else { return false };
        if report.has_start && open.record.supersedes(report.starts_at, report.ends_at) {
            return true;
        }
        let has_ended = open.is_ended_by(report);
        if !has_ended && open.has_started_again(report) {
            self.close(report.key, End::Replaced, ledger, report.now, effects);
            return false;
        }
        if has_ended && open.may_be_repeated_by(report) {
            return true;
        }
        let bytes_of_others = self.bytes - size(&open.key);
        let is_too_large = bytes_of_others + size(report.key) > MAX_GROWN_BYTES;
        let shortened = is_too_large.then(|| shorten(report.key, &open.key));
        let key = shortened.as_ref().unwrap_or(report.key);
        let must_save = if has_ended { open.resolve(report) } else { open.fire(report) };
        let Some(ends_at) = open.record.senders.end() else {
            open.render(key, &self.settings, ledger, report.now, effects);
            self.bytes = bytes_of_others + size(&open.key);
            self.close(report.key, End::Resolved(report.ends_at), ledger, report.now, effects);
            return true;
        };
        open.record.ends_at = ends_at;
        if ends_at < open.check_at {
            self.checks.remove(&(open.check_at, open.key.clone()));
            self.checks.insert((ends_at, open.key.clone()));
            open.check_at = ends_at;
        }
        if must_save {
            effects.changes.push(open.record.save(&open.key.id()));
        }
        if !has_ended {
            open.render(key, &self.settings, ledger, report.now, effects);
            self.bytes = bytes_of_others + size(&open.key);
        }
        true
    }

    /// Opens an alert, unless the report is about one that has ended. The error is the limit that it exceeds.
    fn begin(&mut self, report: Report<'_>, ledger: &mut Ledger, effects: &mut Effects) -> Result<(), Limit> {
        let Report { key, starts_at, ends_at, now, .. } = report;
        let id = key.id();
        let before = self.ended.get(&id);
        let has_ended = ends_at <= now;
        // An alert that began and ended unnoticed is reported, but only once.
        let is_new = before.is_none_or(|before| before.ends_at < starts_at);
        let is_missed = is_new && starts_at < ends_at && self.forgotten < ends_at && !report.may_be_delayed();
        let is_outdated =
            |before: &AlertRecord| before.supersedes(starts_at, ends_at) || before.is_lagging(starts_at, now);
        if (report.has_start && before.is_some_and(is_outdated)) || (has_ended && !is_missed) {
            return Ok(());
        }
        if before.is_none() && self.len() >= MAX_ALERTS {
            return Err(Limit::Number);
        }
        if self.bytes + size(key) > MAX_BYTES {
            return Err(Limit::Size);
        }
        let mut record = AlertRecord::new(starts_at.min(now), now);
        if let Some(before) = self.ended.remove(&id) {
            self.ends.remove(&(before.ends_at, id.clone()));
            record.resolved_at = before.resolved_at;
        }
        record.ends_at = report.expires_at();
        record.senders.fire(report.sender, ends_at, record.ends_at);
        // An alert that has ended is saved when it closes, below.
        if !has_ended {
            effects.changes.push(record.save(&id));
        }
        self.log_unknown_severity(key);
        let mut open = OpenAlert::new(key.clone(), record);
        open.render(key, &self.settings, ledger, now, effects);
        self.add_open(open);
        if has_ended {
            self.close(key, End::Resolved(ends_at), ledger, now, effects);
        }
        Ok(())
    }

    fn log_unknown_severity(&mut self, key: &IssueKey) {
        let Some(value) = key.labels().value("severity") else { return };
        let has_room = self.unknown_severities.len() < MAX_UNKNOWN_SEVERITIES;
        if has_room && self.settings.severity(value).is_none() && self.unknown_severities.insert(value.clone()) {
            tracing::warn!(
                severity = text::line(value, 60),
                alert = text::line(key.kind(), 60),
                "this severity counts as a warning; to change that, add it to `severities` of the source `alertmanager`"
            );
        }
    }

    fn add_open(&mut self, open: OpenAlert) {
        self.bytes += size(&open.key);
        self.checks.insert((open.check_at, open.key.clone()));
        self.open.insert(open.key.clone(), open);
    }

    fn close(&mut self, key: &IssueKey, end: End, ledger: &mut Ledger, now: DateTime<Utc>, effects: &mut Effects) {
        let Some(OpenAlert { key, mut record, check_at, .. }) = self.open.remove(key) else { return };
        self.bytes -= size(&key);
        self.checks.remove(&(check_at, key.clone()));
        record.senders = Senders::default();
        let reason = match end {
            End::Resolved(end) => {
                record.ends_at = end;
                record.resolved_at = Some(end);
                let duration = figure::span(end - record.starts_at);
                format!("The alert is resolved. It fired for {duration}, from {}.", figure::time(record.starts_at))
            }
            End::Expired => EXPIRED.to_owned(),
            End::Replaced => "The alert has started again; see the new alert.".to_owned(),
        };
        // The close can be the only message about an alert, so it repeats the description.
        let mut event = ledger.close(&key, format!("{reason}\n{}", cause(&key)).trim_end(), now);
        if let (Some(event), End::Replaced) = (&mut event, end) {
            // Its real end is unknown. After a recent one, the next episode would continue this alert without a page.
            set_steady_times(event, SteadyTimes { at: DateTime::UNIX_EPOCH, ..steady_times(event) });
        }
        effects.events.extend(event.map(|event| IssueEvent { stale: matches!(end, End::Expired), ..event }));
        let id = key.id();
        effects.changes.push(record.save(&id));
        self.ends.insert((record.ends_at, id.clone()));
        self.ended.insert(id, record);
    }
}

/// Removes the first entry, unless it is later than `time`.
fn pop_until<T: Ord>(entries: &mut BTreeSet<(DateTime<Utc>, T)>, time: DateTime<Utc>) -> Option<(DateTime<Utc>, T)> {
    entries.first().filter(|(at, _)| *at <= time)?;
    entries.pop_first()
}
