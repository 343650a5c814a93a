//! Counts the series that each integration would receive, for `tidegate check --probe`.

use std::collections::BTreeSet;

use chrono::TimeDelta;
use tidegate::config::{Plan, PlannedIntegration};
use tidegate::detect::Ratios;
use tidegate::detect::internal::Essentials;
use tidegate::event::internal::is_only_for_detectors;
use tidegate::event::text::nearest;
use tidegate::event::{Event, EventKind, Name, Sample, SampleKind, Signal};
use tidegate::router::{Integration, MetricSelection, SeriesCount};
use tidegate::sinks::console::{Screen, escape};

pub(super) struct Series {
    counts: Vec<(Integration, SeriesCount)>,
    /// The names of all metrics.
    names: BTreeSet<Name>,
    /// Whether a source has `include`.
    has_includes: bool,
    has_node_agents: bool,
    ratios: Ratios,
    essentials: Essentials,
}

impl Series {
    pub(super) fn new(plan: &Plan) -> Self {
        let has_includes = plan.sources().iter().any(|source| !source.included_metrics().is_empty());
        let integrations = plan.integrations().iter().map(PlannedIntegration::integration);
        let with_metrics = integrations.filter(|one| one.subscription().kinds().contains(EventKind::Metric));
        // A node agent may forward only logs.
        let is_expected = !plan.is_node_agent() || crate::measure::sources(plan).next().is_some();
        let counts = with_metrics.filter(|_| is_expected).map(|one| (one.clone(), SeriesCount::default())).collect();
        Self {
            counts,
            names: BTreeSet::new(),
            has_includes,
            has_node_agents: plan.agents_source().is_some(),
            ratios: Ratios::standard(),
            essentials: Essentials::default(),
        }
    }

    pub(super) fn is_needed(&self) -> bool {
        !self.counts.is_empty() || self.has_includes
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
        if sample.cluster_state().is_some() {
            essentials.extend(Essentials::open_issues(&sample.resource, |_| 0, sample.at));
        }
        self.names.extend(samples.iter().chain(&essentials).map(|sample| sample.name.clone()));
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

    /// Returns a warning for each pattern in `metrics` and `include` that matches no metric.
    pub(super) fn unused_patterns(&self, plan: &Plan) -> String {
        let mut warnings = String::new();
        for (integration, _) in &self.counts {
            let owner = format!("`metrics` of integration {}", integration.name());
            warnings.extend(integration.subscription().metrics().patterns().filter_map(|one| self.unused(one, &owner)));
        }
        for source in plan.sources() {
            let owner = format!("`include` of source {}", source.source().name());
            warnings.extend(source.included_metrics().iter().filter_map(|one| self.unused(one, &owner)));
        }
        warnings
    }

    fn unused(&self, pattern: &str, owner: &str) -> Option<String> {
        let selection = MetricSelection::new([pattern]);
        if self.names.iter().any(|name| selection.includes(name)) {
            return None;
        }
        // A prefix is compared with the starts of the names.
        let text = pattern.trim_end_matches('*');
        let starts = self.names.iter().flat_map(|name| {
            let ends = name.match_indices(['.', '_']).map(|(index, _)| index + 1).filter(|_| text != pattern);
            ends.chain([name.len()]).filter_map(|end| name.get(..end))
        });
        let star = if text == pattern { "" } else { "*" };
        let hint = nearest(text, starts).map(|name| format!("; did you mean \"{}{star}\"?", escape(name)));
        Some(format!(
            "warning: the pattern {pattern:?} in {owner} matches no metric at present{}\n",
            hint.unwrap_or_default()
        ))
    }

    /// Prints the count and the cost of an integration. Returns its warning.
    pub(super) fn report(&self, integration: &Integration, screen: &Screen) -> Option<String> {
        let (name, profile) = (integration.name(), integration.sink().profile());
        let (_, count) = self.counts.iter().find(|(one, _)| one.name() == name)?;
        let series = count.get();
        let cost = profile.series_price().map(|price| price.monthly_cost(series));
        let note = match cost {
            _ if series == 0 && !self.has_node_agents => "; check the sources, `metrics` and `cluster_ids`".to_owned(),
            Some(cost) => format!(", which cost about ${cost:.2} a month at the list price"),
            None => String::new(),
        };
        let rest = if self.has_node_agents { "; those of node agents are not counted" } else { "" };
        screen.print(format!("  metrics      {series} series{note}{rest}\n"));
        Some(format!("warning: integration {name}: {}\n", count.warning(profile)?))
    }
}
