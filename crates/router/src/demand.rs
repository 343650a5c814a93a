//! Decides which metrics the sources must send.
//!
//! Sources skip the metrics that no detector or integration selects. The KurrentDB source always converts those that tidegate
//! itself reads, which its `metrics/inputs.rs` lists.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use foldhash::HashMap;
use tidegate_delivery::MetricSelection;
use tidegate_detect::Inputs;
use tidegate_event::Name;
use tidegate_source::MetricDemand;

/// The most metric names that a cache keeps.
pub(crate) const MAX_METRICS: usize = 20_000;

/// The metrics that the detectors and integrations select. Clones share their state.
#[derive(Clone)]
pub(crate) struct Demand(Arc<Mutex<State>>);

struct State {
    inputs: Vec<Inputs>,
    selections: Vec<MetricSelection>,
    /// Whether each metric that a source has offered is selected.
    offered: HashMap<Name, bool>,
}

impl Demand {
    pub(crate) fn new(inputs: Vec<Inputs>) -> Self {
        Self(Arc::new(Mutex::new(State { inputs, selections: Vec::new(), offered: HashMap::default() })))
    }

    /// Sets the metrics that the integrations select.
    pub(crate) fn set_selections(&self, selections: Vec<MetricSelection>) {
        let mut state = self.lock();
        state.selections = selections;
        for name in std::mem::take(&mut state.offered).keys() {
            state.includes(name);
        }
    }

    pub(crate) fn for_source(&self) -> MetricDemand {
        let demand = self.clone();
        MetricDemand::new(move |name| demand.lock().includes(name))
    }

    /// Returns the metrics that sources have skipped, to suggest them for a typo in a rule.
    pub(crate) fn skipped(&self) -> Vec<Name> {
        self.lock().offered.iter().filter(|(_, is_selected)| !**is_selected).map(|(name, _)| name.clone()).collect()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn includes(&mut self, name: &str) -> bool {
        if let Some(is_selected) = self.offered.get(name) {
            return *is_selected;
        }
        let is_selected = self.selections.iter().any(|selection| selection.includes(name))
            || self.inputs.iter().any(|inputs| inputs.requires_metric(name));
        if self.offered.len() < MAX_METRICS {
            self.offered.insert(name.into(), is_selected);
        }
        is_selected
    }
}
