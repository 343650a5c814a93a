//! The status line of `tidegate run` without a file: the current readings next to their limits.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use tidegate::detect::{Detector, Finding, Ratios, Threshold};
use tidegate::event::figure::number;
use tidegate::event::{Event, Name, Resource, Sample, Signal};
use tidegate::sinks::console::{Screen, escape};

use crate::args::RuleArgs;

/// A detector without issues that updates the status line.
pub(crate) struct Readings {
    screen: Screen,
    core_load_limit: f64,
    memory_limit: f64,
    disk_limit: f64,
    ratios: Ratios,
    completed: Vec<Sample>,
    measured_at: Option<DateTime<Utc>>,
    /// `None` if there is no current measurement.
    values: BTreeMap<Figure, Option<f64>>,
}

/// The displayed figures, in order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Figure {
    CoreLoad,
    Memory,
    /// By mount point.
    Disk(Name),
}

impl Readings {
    pub(crate) fn new(screen: Screen, rules: &RuleArgs) -> Self {
        Self {
            screen,
            core_load_limit: rules.core_load_limit.unwrap_or(Threshold::core_load().open().limit()),
            memory_limit: rules.memory_limit.unwrap_or(Threshold::memory_usage().open().limit()),
            disk_limit: rules.disk_limit.unwrap_or(Threshold::disk_usage().open().limit()),
            ratios: Ratios::standard(),
            completed: Vec::new(),
            measured_at: None,
            values: BTreeMap::from([(Figure::CoreLoad, None), (Figure::Memory, None)]),
        }
    }

    /// Clears the figures that `resource` concerns. The host source uses parts such as `memory` for missing measurements of
    /// the node itself, and mount points for volumes.
    fn gap(&mut self, resource: &Resource) {
        let part = resource.part.as_deref();
        if let Some(volume) = part.filter(|part| part.starts_with('/')) {
            self.values.insert(Figure::Disk(volume.into()), None);
        }
        for (figure, value) in &mut self.values {
            let is_missing = match (part, figure) {
                (None, _)
                | (Some("load" | "cpu"), Figure::CoreLoad)
                | (Some("memory"), Figure::Memory)
                | (Some("filesystems"), Figure::Disk(_)) => true,
                (Some(_), _) => false,
            };
            if is_missing {
                *value = None;
            }
        }
    }

    fn sample(&mut self, signal: &Signal, sample: &Sample) {
        self.measured_at = Some(sample.at);
        self.ratios.observe(signal, &mut self.completed);
        for ratio in self.completed.drain(..) {
            let figure = match (&*ratio.name, &ratio.resource.part) {
                ("tidegate.core_load", _) => Figure::CoreLoad,
                ("tidegate.memory_usage", _) => Figure::Memory,
                ("tidegate.disk_usage", Some(part)) => Figure::Disk(part.clone()),
                _ => continue,
            };
            self.values.insert(figure, Some(ratio.value()));
        }
    }

    fn line(&self) -> String {
        let Some(at) = self.measured_at else { return "Measuring…".to_owned() };
        let mut line = at.format("%H:%M:%S UTC").to_string();
        // Exceeded limits come first: a narrow terminal cuts the end.
        let mut values: Vec<_> = self.values.iter().collect();
        values.sort_by_cached_key(|(figure, value)| match value {
            Some(value) if *value > self.limit(figure) => 0,
            None => 1,
            Some(_) => 2,
        });
        for (figure, value) in values {
            line.push_str(" │ ");
            line.push_str(&self.describe(figure, *value));
        }
        line
    }

    fn limit(&self, figure: &Figure) -> f64 {
        match figure {
            Figure::CoreLoad => self.core_load_limit,
            Figure::Memory => self.memory_limit,
            Figure::Disk(_) => self.disk_limit,
        }
    }

    /// Describes a reading and its limit: `memory 41.2 % < 90 %`.
    fn describe(&self, figure: &Figure, value: Option<f64>) -> String {
        let name = escape(match figure {
            Figure::CoreLoad => "load",
            Figure::Memory => "memory",
            Figure::Disk(volume) => volume,
        });
        let limit = self.limit(figure);
        let Some(value) = value else { return format!("{name} not measured") };
        let side = match value.total_cmp(&limit) {
            Ordering::Less => '<',
            Ordering::Equal => '=',
            Ordering::Greater => '>',
        };
        match figure {
            Figure::CoreLoad => format!("{name} {value:.2} {side} {} per core", number(limit)),
            Figure::Memory | Figure::Disk(_) => {
                format!("{name} {:.1} % {side} {} %", value * 100.0, number(limit * 100.0))
            }
        }
    }
}

impl Detector for Readings {
    fn kind(&self) -> &'static str {
        "readings"
    }

    fn observe(&mut self, signal: &Signal, _findings: &mut Vec<Finding>) {
        match signal {
            Signal::Event(Event::Metric(sample)) => self.sample(signal, sample),
            Signal::Gap { resource, .. } => self.gap(resource),
            _ => {}
        }
    }

    fn tick(&mut self, _now: DateTime<Utc>, _findings: &mut Vec<Finding>) {
        if self.screen.shows_status() {
            self.screen.set_status(Some(self.line()));
        }
    }
}

#[cfg(test)]
mod tests {
    use tidegate::sinks::console::Output;

    use super::*;

    fn node() -> Resource {
        Resource::new().with_node("a")
    }

    fn gap(resource: Resource) -> Signal {
        Signal::Gap { resource, why: "gone".to_owned() }
    }

    fn readings() -> Readings {
        let screen = Screen::new(Output::nowhere(), Output::nowhere()).expect("a thread");
        Readings::new(screen, &RuleArgs::default())
    }

    fn observe(readings: &mut Readings, samples: &[(&str, Resource, f64)]) {
        for (name, resource, value) in samples {
            let at = DateTime::from_timestamp(1_700_000_000, 0).expect("a time");
            let sample = Sample::new(*name, resource.clone(), *value, "1", at).expect("finite");
            readings.observe(&Signal::from(sample), &mut Vec::new());
        }
    }

    #[test]
    fn line_shows_readings_limits_and_missing_measurements() {
        let mut readings = readings();
        assert_eq!(readings.line(), "Measuring…");
        let root = node().with_part("/");
        readings.observe(&gap(node().with_part("/data")), &mut Vec::new());
        observe(
            &mut readings,
            &[
                ("system.cpu.physical.count", node(), 4.0),
                ("system.load.1m", node(), 9.2),
                ("system.memory.total", node(), 1000.0),
                ("system.memory.used", node(), 412.0),
                ("system.filesystem.size", root.clone(), 1000.0),
                ("system.filesystem.used", root, 800.4),
            ],
        );
        assert_eq!(
            readings.line(),
            "22:13:20 UTC │ load 2.30 > 2 per core │ / 80.0 % > 80 % │ /data not measured │ memory 41.2 % < 90 %"
        );
    }

    #[test]
    fn gap_clears_only_the_figures_it_concerns() {
        let all = [
            ("system.cpu.physical.count", node(), 4.0),
            ("system.load.1m", node(), 1.0),
            ("system.memory.total", node(), 4.0),
            ("system.memory.used", node(), 1.0),
            ("system.filesystem.size", node().with_part("/"), 4.0),
            ("system.filesystem.used", node().with_part("/"), 1.0),
            ("system.filesystem.size", node().with_part("/data"), 4.0),
            ("system.filesystem.used", node().with_part("/data"), 1.0),
        ];
        let table = [
            (node().with_part("load"), "load "),
            (node().with_part("cpu"), "load "),
            (node().with_part("memory"), "memory "),
            (node().with_part("/data"), "/data "),
            (node().with_part("filesystems"), "/ /data "),
            (node(), "load memory / /data "),
        ];
        for (resource, lost) in table {
            let mut readings = readings();
            observe(&mut readings, &all);
            readings.observe(&gap(resource.clone()), &mut Vec::new());
            let mut names = String::new();
            for part in readings.line().split(" │ ").filter_map(|part| part.strip_suffix("not measured")) {
                names.push_str(part);
            }
            assert_eq!(names, lost, "{resource}");
            observe(&mut readings, &all);
            assert!(!readings.line().contains("not measured"), "{resource}");
        }
    }
}
