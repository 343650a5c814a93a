//! The issue for a failing store.

use std::collections::BTreeSet;
use std::fmt;
use std::path::PathBuf;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::{Condition, IssueDetails};
use tidegate_event::{IssueKey, Resource, Severity};
use tidegate_store::{StoreError, StoreErrorKind};

use crate::STORE_FAILING;
use crate::engine::error_text::store_error_text;

/// How long a store must fail or not respond until the issue opens.
pub(super) const LASTING: TimeDelta = TimeDelta::seconds(10);
/// How long a store must return errors until nothing waits for it any more. A single error is over by then.
const OUTAGE: TimeDelta = TimeDelta::seconds(2);
/// How long all stores must work until the issue closes.
const STEADY: TimeDelta = TimeDelta::seconds(5);
const DATABASE_REMEDY: &str = "Check that the database runs, has free space, and accepts connections and writes from this \
    agent. tidegate then continues by itself. Do not restart it: it has unsaved changes.";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Store {
    Bulk,
    State,
    /// The state, in a database.
    SharedState,
}

impl fmt::Display for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Bulk => "store for logs and metrics",
            Self::State => "store for issues and notifications",
            Self::SharedState => "database for issues and notifications",
        })
    }
}

/// The location of the stores, as far as it is known.
#[derive(Debug, Clone, Default)]
pub(crate) struct StoreLocation {
    pub(crate) machine: Option<String>,
    pub(crate) directory: Option<PathBuf>,
}

impl StoreLocation {
    /// Returns the cause with which a stop closes the issue.
    pub(crate) fn cause_of_stop(&self) -> String {
        format!(
            "The last write to the store did not succeed. {} has stopped, and no longer checks it.{}",
            self.program(),
            self.note()
        )
    }

    fn program(&self) -> String {
        self.machine.as_ref().map_or_else(|| "tidegate".to_owned(), |machine| format!("tidegate on {machine}"))
    }

    /// Returns the sentence with the directory, after a space.
    fn note(&self) -> String {
        self.directory.as_ref().map(|path| format!(" The state directory is {}.", path.display())).unwrap_or_default()
    }
}

/// The error of a store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StoreFault {
    store: Store,
    pub(crate) since: DateTime<Utc>,
    /// `None` if it does not respond.
    pub(super) kind: Option<StoreErrorKind>,
    pub(crate) why: String,
}

impl StoreFault {
    pub(crate) fn new(store: Store, error: &StoreError, since: DateTime<Utc>) -> Self {
        Self { store, since, kind: Some(error.kind()), why: store_error_text(error) }
    }

    pub(super) fn late(store: Store, since: DateTime<Utc>) -> Self {
        Self { store, since, kind: None, why: format!("the {store} does not respond") }
    }

    /// Returns whether it has lasted for a while. The clock may have been set back.
    pub(super) fn has_lasted(&self, now: DateTime<Utc>) -> bool {
        (now - self.since).abs() >= LASTING
    }

    /// Returns whether the store is down, so that clients should not wait for it.
    pub(super) fn is_outage(&self, now: DateTime<Utc>) -> bool {
        self.is_failure(now) && (now - self.since).abs() >= OUTAGE
    }

    pub(super) fn is_shared(&self) -> bool {
        self.store == Store::SharedState
    }

    /// Returns whether it is more than a slow call.
    pub(super) fn is_failure(&self, now: DateTime<Utc>) -> bool {
        self.kind.is_some() || self.has_lasted(now)
    }
}

/// Returns the key of the issue. There is one for all stores, because they usually fail together.
pub(crate) fn key() -> IssueKey {
    IssueKey::new(STORE_FAILING, Resource::new().with_part("stores"))
}

/// Returns the condition of the issue, if there is a new one. `well_since`: since when all stores work.
pub(super) fn condition(
    mut store_faults: Vec<StoreFault>,
    location: &StoreLocation,
    is_open: bool,
    well_since: &mut Option<DateTime<Utc>>,
    now: DateTime<Utc>,
) -> Option<Condition> {
    store_faults.retain(|fault| fault.is_failure(now));
    // Each integration that reads a store has its own error. The first one stands for all.
    let mut stores = BTreeSet::new();
    let lasting = store_faults.iter().filter(|fault| fault.has_lasted(now) && stores.insert(fault.store));
    let lasting: Vec<StoreFault> = lasting.cloned().collect();
    if lasting.is_empty() && store_faults.is_empty() && is_open {
        let since = *well_since.get_or_insert(now);
        return ((now - since).abs() >= STEADY).then(|| Condition::cleared("All stores accept writes again."));
    }
    *well_since = None;
    (!lasting.is_empty()).then(|| Condition::Met(details(&lasting, location)))
}

fn details(lasting: &[StoreFault], location: &StoreLocation) -> IssueDetails {
    let sentence = |fault: &StoreFault| {
        let store = fault.store;
        let since = fault.since.format("%Y-%m-%d %H:%M UTC");
        match fault.kind {
            None => format!("The {store} has not responded since {since}."),
            Some(_) => format!("The {store} has failed since {since}: {}.", fault.why),
        }
    };
    let cause: Vec<String> = lasting.iter().map(sentence).collect();
    let summary = match lasting {
        [only] => format!("{} cannot use its {}", location.program(), only.store),
        _ => format!("{} cannot use its stores", location.program()),
    };
    let (shared, local): (Vec<_>, Vec<_>) = lasting.iter().partition(|fault| fault.store == Store::SharedState);
    let kinds: Vec<StoreErrorKind> = local.iter().filter_map(|fault| fault.kind).collect();
    let remedies = [(!shared.is_empty()).then_some(DATABASE_REMEDY), (!local.is_empty()).then(|| remedy(&kinds))];
    let remedies: Vec<&str> = remedies.into_iter().flatten().collect();
    let is_only_bulk = lasting.iter().all(|fault| fault.store == Store::Bulk);
    IssueDetails {
        severity: if is_only_bulk { Severity::Warning } else { Severity::Error },
        summary,
        cause: cause.join(" ") + &if local.is_empty() { String::new() } else { location.note() },
        remedy: remedies.join(" ").into(),
        evidence: Vec::new(),
    }
}

fn remedy(kinds: &[StoreErrorKind]) -> &'static str {
    if kinds.contains(&StoreErrorKind::Damaged) {
        "Stop tidegate and run `tidegate repair`. It shows the damage, and removes it if you confirm."
    } else if kinds.contains(&StoreErrorKind::Replaced) {
        "Move the state directory back, and tidegate continues by itself. If it is lost, restart tidegate: it then starts \
         without its earlier state, and sends the open issues again."
    } else if kinds.contains(&StoreErrorKind::Full) {
        "Free some space in the state directory's volume. tidegate then continues by itself. Do not restart it: it has unsaved changes."
    } else if kinds.contains(&StoreErrorKind::Denied) {
        "Check that the state directory is writable for tidegate. It then continues by itself."
    } else {
        "Check the disk of the state directory. tidegate continues by itself. Do not restart it: it has unsaved changes."
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cause_has_one_sentence_for_each_store() {
        let since = DateTime::UNIX_EPOCH;
        let store_faults = vec![StoreFault::late(Store::Bulk, since); 5];
        let location = StoreLocation { machine: Some("db1".into()), directory: Some("/state".into()) };
        let Some(Condition::Met(details)) = condition(store_faults, &location, false, &mut None, since + LASTING)
        else {
            panic!("met")
        };
        assert_eq!(details.summary, "tidegate on db1 cannot use its store for logs and metrics");
        assert_eq!(
            details.cause,
            "The store for logs and metrics has not responded since 1970-01-01 00:00 UTC. The state directory is /state."
        );
    }
}
