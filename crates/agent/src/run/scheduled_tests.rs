//! Scheduled test messages (`test_every`): they find a broken integration before an incident does.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};
use tidegate::base::{Clock, SystemClock};
use tidegate::config::{Plan, TEST_FAILED};
use tidegate::detect::{Condition, Detector, Finding, Inputs, IssueDetails};
use tidegate::event::{Event, IssueKey, Resource, Severity, Signal, time};
use tidegate::router::{Integration, send_test};
use tidegate::store::{Change, Space, StateStore, StoreError};

use crate::program::command;
use crate::state_files;

/// The file in the state folder with the results of the last tests.
const FILE: &str = "last-tests.json";
/// The record with these results in the state of a shard.
const KEY: &str = "agent/last-tests";
const POLL: Duration = Duration::from_secs(1);
/// The time until a failed test is repeated. An issue opens if it fails again.
const FIRST_RETRY: TimeDelta = TimeDelta::minutes(1);
/// The longest time until it is repeated again.
const RETRY: TimeDelta = TimeDelta::hours(1);

/// The schedule and the last results, which outlive a reload. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct ScheduledTests {
    shared: Arc<Mutex<Shared>>,
}

/// The integrations to test, with their intervals.
pub(crate) type Schedule = Vec<(Integration, TimeDelta)>;

/// Returns the schedule of a configuration. A muted integration is not tested.
pub(crate) fn schedule(plan: &Plan) -> Schedule {
    let planned = plan.integrations().iter().filter(|planned| !planned.integration().subscription().is_muted());
    let interval = |interval| TimeDelta::from_std(interval).unwrap_or(TimeDelta::MAX);
    planned.filter_map(|one| Some((one.integration().clone(), interval(one.test_every()?)))).collect()
}

#[derive(Default)]
struct Shared {
    dir: Option<PathBuf>,
    /// The state of the shard, while this agent is active.
    shard: Option<Arc<dyn StateStore>>,
    schedule: Schedule,
    /// The last test of each integration in the schedule; for a new one, the time when it was added.
    last: BTreeMap<String, LastTest>,
}

#[derive(Clone, Serialize, Deserialize)]
struct LastTest {
    #[serde(with = "time")]
    at: DateTime<Utc>,
    /// The number of failures in a row.
    failures: u32,
    /// The last error.
    error: String,
}

impl LastTest {
    fn due_at(&self, interval: TimeDelta) -> DateTime<Utc> {
        let wait = match self.failures {
            0 => interval,
            1 => interval.min(FIRST_RETRY),
            _ => interval.min(RETRY),
        };
        self.at.checked_add_signed(wait).unwrap_or(DateTime::<Utc>::MAX_UTC)
    }
}

impl ScheduledTests {
    /// Creates a schedule, with the last results from the state folder.
    pub(crate) fn new(dir: Option<&Path>, schedule: Schedule) -> Self {
        let text = dir.and_then(|dir| state_files::read(dir, FILE).ok()).unwrap_or_default();
        let dir = dir.map(Path::to_path_buf);
        let last = serde_json::from_str(&text).unwrap_or_default();
        let tests = Self { shared: Arc::new(Mutex::new(Shared { dir, shard: None, schedule: Vec::new(), last })) };
        tests.replace(schedule);
        tests
    }

    /// Replaces the schedule.
    pub(crate) fn replace(&self, schedule: Schedule) {
        let now = SystemClock::new().now();
        let mut shared = self.lock();
        let is_used = !(schedule.is_empty() && shared.last.is_empty());
        let new = || LastTest { at: now, failures: 0, error: String::new() };
        let mut before = std::mem::take(&mut shared.last);
        let names = schedule.iter().map(|(integration, _)| integration.name().to_string());
        shared.last = names.map(|name| (name.clone(), before.remove(&name).unwrap_or_else(new))).collect();
        shared.schedule = schedule;
        if is_used {
            shared.save();
        }
    }

    /// Continues with the results of the previous active agent, so that a takeover causes no test.
    pub(crate) async fn share(&self, state: Arc<dyn StateStore>) -> Result<(), StoreError> {
        let records = state.load(Space::Catalog, KEY).await?;
        let mut shared = self.lock();
        if let Some(last) = records.first().and_then(|(_, text)| serde_json::from_slice(text).ok()) {
            shared.last = last;
        }
        shared.shard = Some(state);
        Ok(())
    }

    /// Closes the state of the shard.
    pub(crate) fn unshare(&self) {
        self.lock().shard = None;
    }

    /// Saves the results in the shard, unless they equal `saved`. After a failure, the next call tries again.
    async fn save_in_shard(&self, saved: &mut Vec<u8>) {
        let Some(shard) = self.lock().shard.clone() else { return };
        let text = serde_json::to_vec(&self.lock().last).unwrap_or_default();
        if text != *saved && shard.save(&[Change::put(Space::Catalog, KEY, text.clone())]).await.is_ok() {
            *saved = text;
        }
    }

    /// Sends each test message when it is due.
    pub(crate) async fn run(self) -> Infallible {
        let clock = SystemClock::new();
        let mut saved = b"{}".to_vec();
        loop {
            self.save_in_shard(&mut saved).await;
            tokio::time::sleep(POLL).await;
            let Some(integration) = self.lock().due(clock.system_time()) else { continue };
            let mut error = None;
            let passed = send_test(&integration, None, |_, result| error = error.take().or(result.err())).await;
            // A repeated request may have succeeded after an error.
            let result = if passed { Ok(()) } else { Err(error.map(|error| error.message).unwrap_or_default()) };
            self.lock().record(integration.name(), result, clock.system_time());
        }
    }

    /// Returns a detector that opens an issue when the test of an integration fails.
    pub(crate) fn detector(&self) -> impl Detector + use<> {
        TestWatch { tests: self.clone(), open: BTreeMap::new() }
    }

    fn lock(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Shared {
    fn due(&mut self, now: DateTime<Utc>) -> Option<Integration> {
        // The clock may have been set back.
        for last in self.last.values_mut() {
            last.at = last.at.min(now);
        }
        let is_due = |(integration, interval): &&(Integration, TimeDelta)| {
            self.last.get(&**integration.name()).is_some_and(|last| last.due_at(*interval) <= now)
        };
        self.schedule.iter().find(is_due).map(|(integration, _)| integration.clone())
    }

    fn record(&mut self, integration: &str, result: Result<(), String>, now: DateTime<Utc>) {
        // A reload may have removed it from the schedule.
        let Some(last) = self.last.get_mut(integration) else { return };
        last.at = now;
        match result {
            Ok(()) => last.failures = 0,
            Err(error) => {
                tracing::warn!(integration, error, "the scheduled test message failed");
                (last.failures, last.error) = (last.failures.saturating_add(1), error);
            }
        }
        self.save();
    }

    /// Saves the last tests. Without the file, all intervals start again after a restart.
    fn save(&self) {
        let Some(dir) = &self.dir else { return };
        let saved =
            serde_json::to_vec(&self.last).map_err(Into::into).and_then(|text| state_files::replace(dir, FILE, &text));
        if let Err(error) = saved {
            tracing::warn!(%error, file = %dir.join(FILE).display(), "cannot save the time of the last test message");
        }
    }
}

/// Opens an issue when a test fails twice in a row, and closes it when the test passes or is not scheduled any more.
struct TestWatch {
    tests: ScheduledTests,
    /// The integrations with an open issue, and the reported error; `None` for an issue from before the start.
    open: BTreeMap<String, Option<String>>,
}

impl Detector for TestWatch {
    fn kind(&self) -> &'static str {
        TEST_FAILED
    }

    fn inputs(&self) -> Inputs {
        Inputs::none()
    }

    fn observe(&mut self, signal: &Signal, _findings: &mut Vec<Finding>) {
        // The open issues at the start.
        if let Signal::Event(Event::Issue(issue)) = signal {
            self.open.extend(issue.key.resource().part.as_ref().map(|name| (name.to_string(), None)));
        }
    }

    fn tick(&mut self, now: DateTime<Utc>, findings: &mut Vec<Finding>) {
        let shared = self.tests.lock();
        let failing: BTreeMap<_, _> = shared.last.iter().filter(|(_, last)| last.failures >= 2).collect();
        let mut add = |name: &str, condition| {
            let key = IssueKey::new(TEST_FAILED, Resource::new().with_part(name));
            findings.push(Finding { key, condition, at: now });
        };
        self.open.retain(|name, _| {
            let cause = match shared.last.get(name) {
                _ if failing.contains_key(name) => return true,
                Some(last) if last.failures == 0 && !last.error.is_empty() => "accepted its scheduled test message",
                Some(_) => "has no record of repeated failures of its test message",
                None => "has no scheduled test message any more",
            };
            add(name, Condition::cleared(format!("Integration {name} {cause}.")));
            false
        });
        for (name, last) in failing {
            let error = Some(last.error.clone());
            if self.open.insert(name.clone(), error.clone()) != Some(error) {
                add(name, Condition::Met(failed(name, &last.error)));
            }
        }
    }
}

fn failed(name: &str, error: &str) -> IssueDetails {
    IssueDetails {
        severity: Severity::Error,
        summary: format!("Test message to integration {name} failed"),
        cause: format!("Integration {name} did not accept its scheduled test message: {error}."),
        remedy: format!(
            "Run `{command}`, and correct the error that it prints.",
            command = command(&format!("test {name}"))
        )
        .into(),
        evidence: Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::counter::Counter;

    #[tokio::test]
    async fn a_takeover_continues_with_the_results_in_the_shard() {
        let integration = Counter::new().integration();
        let (name, start) = (integration.name().clone(), SystemClock::new().now());
        let schedule = || vec![(integration.clone(), TimeDelta::days(1))];
        let [active, standby] = [(), ()].map(|()| ScheduledTests::new(None, schedule()));
        let state: Arc<dyn StateStore> = Arc::new(tidegate::store::MemoryState::new());
        active.share(Arc::clone(&state)).await.expect("loaded");
        active.lock().record(&name, Ok(()), start + TimeDelta::hours(48));
        active.save_in_shard(&mut Vec::new()).await;
        standby.share(state).await.expect("loaded");
        standby.replace(schedule());
        let is_due = |hours| standby.lock().due(start + TimeDelta::hours(hours)).is_some();
        assert_eq!((is_due(71), is_due(72)), (false, true));
    }

    #[test]
    fn the_issue_has_the_last_error_and_closes_with_the_reason() {
        let integration = Counter::new().integration();
        let name = integration.name().clone();
        let tests = ScheduledTests::new(None, vec![(integration, TimeDelta::days(1))]);
        let mut detector = tests.detector();
        let mut cause = || {
            let mut findings = Vec::new();
            detector.tick(DateTime::UNIX_EPOCH, &mut findings);
            findings.pop().map(|finding| match finding.condition {
                Condition::Met(IssueDetails { cause, .. }) | Condition::Cleared { cause, .. } => cause,
                Condition::Unknown { why } => why,
            })
        };
        let record =
            |result: Result<(), &str>| tests.lock().record(&name, result.map_err(Into::into), DateTime::UNIX_EPOCH);
        let ends_with = |cause: Option<String>, end: &str| {
            assert!(cause.as_ref().is_some_and(|cause| cause.ends_with(end)), "{cause:?}");
        };
        record(Err("refused"));
        record(Err("refused"));
        ends_with(cause(), ": refused.");
        assert_eq!(cause(), None);
        record(Err("revoked"));
        ends_with(cause(), ": revoked.");
        record(Ok(()));
        ends_with(cause(), "accepted its scheduled test message.");
        record(Err("refused"));
        record(Err("refused"));
        ends_with(cause(), ": refused.");
        tests.replace(Vec::new());
        ends_with(cause(), "has no scheduled test message any more.");
    }
}
