//! Counts the series that each integration would receive, for `tidegate check --probe`.

use chrono::TimeDelta;
use tidegate::detect::Ratios;
use tidegate::detect::internal::Essentials;
use tidegate::event::internal::is_only_for_detectors;
use tidegate::event::{Event, EventKind, Sample, SampleKind, Signal};
use tidegate::router::{Integration, SeriesCount};
use tidegate::sinks::console::Screen;

pub(super) struct Series {
    counts: Vec<(Integration, SeriesCount)>,
    ratios: Ratios,
    essentials: Essentials,
}

impl Series {
    pub(super) fn new(integrations: &[Integration]) -> Self {
        let with_metrics = integrations.iter().filter(|one| one.subscription().kinds().contains(EventKind::Metric));
        let counts = with_metrics.map(|one| (one.clone(), SeriesCount::default())).collect();
        Self { counts, ratios: Ratios::standard(), essentials: Essentials::default() }
    }

    pub(super) fn is_needed(&self) -> bool {
        !self.counts.is_empty()
    }

    pub(super) fn observe(&mut self, signal: &Signal) {
        let Signal::Event(Event::Metric(sample)) = signal else { return };
        let mut samples = vec![sample.clone()];
        self.ratios.observe(signal, &mut samples);
        if sample.kind == Some(SampleKind::Counter) {
            // A rate needs a second measurement.
            let mut next = sample.clone();
            next.at += TimeDelta::seconds(1);
            samples.push(next);
        }
        let mut essentials = Vec::new();
        for sample in &samples {
            self.essentials.observe(sample, &mut essentials);
        }
        samples
            .iter()
            .chain(&essentials)
            .filter(|sample| !is_only_for_detectors(sample))
            .for_each(|sample| self.add(sample));
    }

    fn add(&mut self, sample: &Sample) {
        for (integration, count) in &mut self.counts {
            if integration.subscription().selects_sample(sample) {
                count.add([sample], integration.sink().profile());
            }
        }
    }

    /// Prints the count and the cost of an integration. Returns its warning.
    pub(super) fn report(&self, integration: &Integration, screen: &Screen) -> Option<String> {
        let (name, profile) = (integration.name(), integration.sink().profile());
        let (_, count) = self.counts.iter().find(|(one, _)| one.name() == name)?;
        let series = count.get();
        let cost = profile.series_price().map(|price| price.monthly_cost(series));
        let note = match cost {
            _ if series == 0 => "; check the sources, `metrics` and `cluster_ids`".to_owned(),
            Some(cost) => format!(", which cost about ${cost:.2} a month at the list price"),
            None => String::new(),
        };
        screen.say(format!("  metrics      {series} series{note}\n"));
        Some(format!("warning: integration {name}: {}\n", count.warning(profile)?))
    }
}
