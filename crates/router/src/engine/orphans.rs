//! Closes the issues that nothing else would close: their detector, source or integration was removed, or the
//! configuration no longer names their resource.

use std::collections::{BTreeSet, HashSet};

use tidegate_event::{IssueKey, Resource};

use super::shard::plain;
use super::sink_issue::issue_key;
use super::{Engine, SourceState};
use crate::{
    ALERTS_REFUSED, DETECTOR_FAILING, LISTENER_UNAVAILABLE, SINK_UNAVAILABLE, SOURCE_UNAVAILABLE, STORE_FAILING,
};

/// The present configuration, computed once for all issues.
struct Configured {
    /// The keys of the issues for its sources and integrations.
    keys: HashSet<IssueKey>,
    /// The resources of open issues that it no longer names.
    lost: BTreeSet<Resource>,
}

impl Engine {
    /// Closes the issues for detectors that had panicked before the start.
    pub(super) fn close_detector_issues(&mut self) {
        self.close_issues(|engine, key| {
            let is_running = || key.resource().part.as_ref().is_some_and(|kind| engine.handle.detected.contains(kind));
            let is_over = **key.kind() == *DETECTOR_FAILING && !engine.alerts.contains(key) && is_running();
            is_over.then(|| "The detector was started again.".to_owned())
        });
    }

    /// Closes the issues and groups that the configuration no longer covers, and ends a takeover.
    pub(super) fn close_orphans(&mut self) {
        self.is_takeover = false;
        let abandoned = std::mem::take(&mut self.unclaimed_groups).finish(&mut self.random, self.stores.clock.now());
        self.save_effects(abandoned);
        let configured = self.configured();
        self.close_issues(|engine, key| engine.orphaned(key, &configured));
        let known = self.catalog.raised.len();
        let open: HashSet<_> = self.ledger.open().map(|issue| issue.key.kind()).collect();
        self.catalog.raised.retain(|kind| !self.handle.detected.contains(kind) && open.contains(kind));
        if self.catalog.raised.len() < known || self.catalog.watched != self.named_resources() {
            self.catalog.watched = self.named_resources();
            self.save_catalog();
        }
    }

    /// Adds the configured resources to those of the router before, so that a later start can close the issues of both.
    pub(super) fn keep_orphans(&mut self) {
        let changes = self.unclaimed_groups.take_changes();
        self.state.next().add(changes);
        let named = self.named_resources();
        if !named.is_subset(&self.catalog.watched) {
            self.catalog.watched.extend(named);
            self.save_catalog();
        }
    }

    /// Closes the open issues for which `cause` returns one.
    fn close_issues(&mut self, cause: impl Fn(&Self, &IssueKey) -> Option<String>) {
        let keys = self.ledger.open().map(|issue| &issue.key);
        let closing: Vec<(IssueKey, String)> =
            keys.filter_map(|key| Some((key, cause(self, key)?))).map(|(key, cause)| (key.clone(), cause)).collect();
        for (key, cause) in closing {
            let event = self.ledger.close(&key, &cause, self.now());
            self.emit(event);
        }
    }

    fn configured(&self) -> Configured {
        let keys = self.integrations.keys().map(issue_key).chain(self.sources.iter().map(SourceState::issue_key));
        let named = self.named_resources();
        let dropped: Vec<&Resource> = self.catalog.watched.difference(&named).collect();
        let resources = self.ledger.open().map(|issue| issue.key.resource());
        let affected: BTreeSet<&Resource> =
            resources.filter(|resource| dropped.iter().any(|name| name.covers(resource))).collect();
        let lost = affected.into_iter().filter(|resource| self.catalog.has_lost(resource, &named));
        Configured { keys: keys.collect(), lost: lost.cloned().collect() }
    }

    fn orphaned(&self, key: &IssueKey, configured: &Configured) -> Option<String> {
        let resource = key.resource();
        let detected = &self.handle.detected;
        let (is_known, what) = match &**key.kind() {
            _ if self.alerts.contains(key) => return None,
            ALERTS_REFUSED | LISTENER_UNAVAILABLE | STORE_FAILING => return None,
            _ if super::is_about_unloaded_integrations(key) && self.shard.is_shared() => return None,
            SINK_UNAVAILABLE => (configured.keys.contains(&plain(key)), "integration"),
            SOURCE_UNAVAILABLE => (configured.keys.contains(&plain(key)), "source"),
            DETECTOR_FAILING => (resource.part.as_ref().is_some_and(|kind| detected.contains(kind)), "detector"),
            kind if !detected.contains(kind) => {
                let is_raised = self.catalog.raised.contains(kind);
                return (!is_raised).then(|| format!("The detector {kind} is not configured any more."));
            }
            _ => {
                let is_lost = configured.lost.contains(resource);
                return is_lost.then(|| format!("The configuration does not name {resource} any more."));
            }
        };
        (!is_known).then(|| format!("The {what} is not configured any more."))
    }

    fn named_resources(&self) -> BTreeSet<Resource> {
        self.sources.iter().flat_map(|source| source.resources.iter().cloned()).collect()
    }
}
