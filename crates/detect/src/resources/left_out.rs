//! The resources that a detector has ignored, for example at its limit.

use std::collections::BTreeMap;

use tidegate_event::Resource;

use crate::BlindSpot;
use crate::coverage::scope_of;

/// How long a resource counts as ignored, in milliseconds. Some are measured only once an hour.
const KEEP: i64 = 3_600_000;

/// The clusters and machines with such a resource, each with the last time in milliseconds.
#[derive(Debug, Default)]
pub(crate) struct LeftOut(BTreeMap<Resource, i64>);

impl LeftOut {
    pub(crate) fn add(&mut self, resource: &Resource, now: i64) {
        self.0.insert(scope_of(resource), now);
    }

    pub(crate) fn expire(&mut self, now: i64) {
        self.0.retain(|_, at| now - *at <= KEEP);
    }

    pub(crate) fn blind_spot(&self) -> Option<BlindSpot> {
        let why =
            "It ignores further resources, so their problems open no issue. Divide the clusters among more agents.";
        self.because(why).map(|spot| BlindSpot { is_at_limit: true, ..spot })
    }

    /// Returns the blind spot with this reason, if there are any resources.
    pub(crate) fn because(&self, why: impl Into<String>) -> Option<BlindSpot> {
        let scopes: Vec<Resource> = self.0.keys().cloned().collect();
        (!scopes.is_empty()).then(|| BlindSpot { scopes, ..BlindSpot::new(why) })
    }
}
