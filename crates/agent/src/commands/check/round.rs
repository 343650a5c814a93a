//! Runs each source once for all parts of `tidegate check --probe`, because a request for metrics can pause a database.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use futures::future::join_all;
use tidegate::base::{Clock, SystemClock};
use tidegate::config::{ConfiguredSource, Plan};
use tidegate::detect::Detector;
use tidegate::detect::internal::CoverageTracker;
use tidegate::event::internal::{Kind, METRICS_PART, Need, SUPPLY, Shortage, Supply};
use tidegate::event::{Event, Name, Signal};
use tidegate::router::routing::FoundNames;
use tidegate::sinks::console::escape;

use super::overrides::Overrides;
use super::rules::Rules;
use super::series::Series;
use crate::failure::chain;
use crate::measure::{Measured, observe_round};
use crate::program::command;
use crate::report::coverage::describe;

/// The results of one measurement.
pub(super) struct Round {
    pub(super) rules: Rules,
    pub(super) series: Series,
    /// The sources that could not read the metrics of a node.
    pub(super) failing: BTreeSet<Name>,
    /// The sources that lack data for a detector.
    pub(super) incomplete: BTreeSet<Name>,
    /// The failed measurements of each source.
    pub(super) gaps: BTreeMap<Name, BTreeSet<String>>,
    overrides: Overrides,
    coverage: CoverageTracker,
    errors: String,
}

impl Round {
    /// `kinds`: those that are not turned off.
    pub(super) async fn run(plan: &Plan, kinds: &[&str], detectors: Vec<Box<dyn Detector>>, series: Series) -> Self {
        let overrides = Overrides::new(plan, &detectors);
        let coverage = CoverageTracker::new(kinds.iter().copied()).with_overrides(&detectors);
        let rules = Rules::new(plan, detectors);
        let needs_samples = overrides.is_needed() || rules.is_needed() || series.is_needed();
        let is_needed = |source: &&ConfiguredSource| {
            source.kurrentdb().is_some()
                || (!kinds.is_empty() && source.has_coverage())
                || (needs_samples && source.measure_interval().is_some())
        };
        let round = Mutex::new(Self {
            rules,
            series,
            failing: BTreeSet::new(),
            incomplete: BTreeSet::new(),
            gaps: BTreeMap::new(),
            overrides,
            coverage,
            errors: String::new(),
        });
        let lock = || round.lock().unwrap_or_else(PoisonError::into_inner);
        let run = async |source: &ConfiguredSource| {
            let name = Name::from(source.source().name());
            let result = observe_round(source, |signals, results| lock().observe(&name, signals, results)).await;
            let error = format!("The source {name} cannot be read: {}", escape(&chain(&result.err()?)));
            lock().observe(&name, &[], vec![Measured::Missing(error.clone())]);
            Some(error + "\n")
        };
        let errors = join_all(plan.sources().iter().filter(is_needed).map(run)).await.into_iter().flatten().collect();
        Self { errors, ..round.into_inner().unwrap_or_else(PoisonError::into_inner) }
    }

    fn observe(&mut self, source: &Name, signals: &[Signal], results: Vec<Measured>) {
        self.coverage.observe(source, signals);
        self.overrides.observe(signals);
        if self.series.is_needed() {
            for signal in signals {
                self.series.observe(signal);
            }
        }
        if signals.iter().any(reports_missing_data) {
            self.incomplete.insert(source.clone());
        }
        for result in results {
            let has_failed = match &result {
                Measured::Gap(gap) => {
                    self.gaps.entry(source.clone()).or_default().insert(gap.text());
                    gap.resource.part.as_deref() == Some(METRICS_PART)
                }
                Measured::Missing(_) => true,
                Measured::Samples(_) => false,
            };
            self.failing.extend(has_failed.then(|| source.clone()));
            self.rules.observe(result);
        }
    }

    /// Returns whether it has read all data of the agent.
    fn is_complete(&self, plan: &Plan) -> bool {
        self.failing.is_empty() && plan.agents_source().is_none()
    }

    /// Returns the warnings about the overrides that `earlier` warnings do not name.
    pub(super) fn unused_overrides(&self, plan: &Plan, earlier: &str) -> String {
        self.overrides.report(self.is_complete(plan), earlier)
    }

    pub(super) fn unused_patterns(&self, plan: &Plan) -> String {
        if self.is_complete(plan) { self.series.unused_patterns(plan) } else { String::new() }
    }

    /// Returns the names of the nodes, volumes and consumers, unless some may be missing.
    pub(super) fn found_names(&self, plan: &Plan) -> FoundNames {
        if self.is_complete(plan) { self.overrides.names(plan) } else { FoundNames::new() }
    }

    /// Returns the coverage as text.
    pub(super) fn coverage(&mut self, plan: &Plan, verbose: bool) -> String {
        let now = SystemClock::new().now();
        if let Some(agents) = plan.agents_source() {
            // Otherwise the coverage would advise a node agent for these nodes.
            let supply = Shortage::Interrupted.because("only the running agent receives the data of node agents", "");
            let needs = Kind::all_needs().iter().filter(|need| matches!(need, Need::Log(_) | Need::Machine(_)));
            let reports =
                needs.flat_map(|need| agents.measured().iter().filter_map(|node| supply.report(*need, node, now)));
            self.coverage.observe(&agents.source().name().into(), &reports.collect::<Vec<_>>());
        }
        self.coverage.tick(now, |_| false);
        let text = self.errors.clone() + &describe(&self.coverage.list(), verbose, "--verbose");
        if plan.agents_source().is_some() {
            return format!(
                "The coverage below leaves out the data of node agents: the load, memory, disks and logs of their nodes. \
                 `{command}` has the complete coverage.\n{text}",
                command = command("status --all")
            );
        }
        text
    }
}

fn reports_missing_data(signal: &Signal) -> bool {
    let Signal::Event(Event::Metric(sample)) = signal else { return false };
    let shortage = || Supply::read(sample)?.1.shortage();
    *sample.name == *SUPPLY && shortage().is_some_and(|shortage| shortage != Shortage::NotApplicable)
}
