//! Finds the detectors that read a signal, so that a sample does not cost a call of each detector.

use foldhash::HashMap;
use tidegate_detect::internal::markers;
use tidegate_detect::{Detector, Inputs};
use tidegate_event::{Event, Name, Signal};

use crate::demand::MAX_METRICS;

/// The positions of detectors in their list, by the signals that they read. Each list is in ascending order.
pub(super) struct Readers {
    all: Vec<usize>,
    of_logs: Vec<usize>,
    /// Also has the other metrics that were received, to suggest them for a typo.
    of_metric: HashMap<Name, Metric>,
    /// For the metrics that no detector names.
    of_other_metrics: Vec<usize>,
    inputs: Vec<Inputs>,
}

/// How a sample differs from those that a source sends.
#[derive(Clone, Copy, Default)]
pub(super) struct Provenance {
    /// The router has computed it. A detector that reads all samples expects only those of the sources.
    pub(super) is_derived: bool,
    /// It is a server's figure that replaces one of the host source.
    pub(super) is_fallback: bool,
}

struct Metric {
    readers: Vec<usize>,
    was_received: bool,
}

impl Readers {
    pub(super) fn new(detectors: &[Box<dyn Detector>]) -> Self {
        let inputs: Vec<Inputs> = detectors.iter().map(Detector::inputs).collect();
        let positions = |reads: &dyn Fn(&Inputs) -> bool| -> Vec<usize> {
            inputs.iter().enumerate().filter(|(_, inputs)| reads(inputs)).map(|(position, _)| position).collect()
        };
        let markers: Vec<Name> = inputs.iter().flat_map(markers).map(Name::from).collect();
        let names = inputs.iter().filter_map(Inputs::metrics).flatten().chain(&markers);
        let metric =
            |name: &Name| Metric { readers: positions(&|inputs| inputs.has_metric(name)), was_received: false };
        Self {
            all: positions(&|_| true),
            of_logs: positions(&Inputs::has_logs),
            of_metric: names.map(|name| (name.clone(), metric(name))).collect(),
            of_other_metrics: positions(&|inputs| inputs.metrics().is_none()),
            inputs,
        }
    }

    pub(super) fn all(&self) -> &[usize] {
        &self.all
    }

    /// Returns whether a detector reads such samples.
    pub(super) fn accepts(&self, position: usize, provenance: Provenance) -> bool {
        (!provenance.is_derived || self.inputs[position].metrics().is_some())
            && (!provenance.is_fallback || self.inputs[position].has_fallback())
    }

    pub(super) fn received_metrics(&self) -> impl Iterator<Item = &str> {
        self.of_metric.iter().filter(|(_, metric)| metric.was_received).map(|(name, _)| &**name)
    }

    /// Returns whether a detector needs all samples of a metric.
    pub(super) fn require(&self, name: &str) -> bool {
        let readers = self.of_metric.get(name).map_or(&self.of_other_metrics, |metric| &metric.readers);
        readers.iter().any(|position| self.inputs[*position].requires_metric(name))
    }

    /// Records the name of a metric that is new.
    #[cold]
    pub(super) fn receive(&mut self, name: &Name) {
        if let Some(metric) = self.of_metric.get_mut(name) {
            metric.was_received = true;
        } else {
            self.of_metric.insert(name.clone(), Metric { readers: self.of_other_metrics.clone(), was_received: true });
        }
    }

    /// Returns the readers of a signal, and its metric if that must be [received](Self::receive).
    pub(super) fn of<'a>(&self, signal: &'a Signal) -> (&[usize], Option<&'a Name>) {
        match signal {
            Signal::Event(Event::Metric(sample)) => match self.of_metric.get(&sample.name) {
                Some(metric) => (&metric.readers, (!metric.was_received).then_some(&sample.name)),
                None => (&self.of_other_metrics, (self.of_metric.len() < MAX_METRICS).then_some(&sample.name)),
            },
            Signal::Event(Event::Log(_)) => (&self.of_logs, None),
            _ => (&self.all, None),
        }
    }
}
