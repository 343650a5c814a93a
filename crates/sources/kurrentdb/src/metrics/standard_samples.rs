use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use tidegate_detect::internal::{ServerFigures, Usage};
use tidegate_event::internal::system;
use tidegate_event::{Sample, figure};
use tidegate_exposition::Sample as ServerSample;

use super::live_volumes::LiveVolumes;
use super::memory::{ContainerDetector, MemoryValues};
use super::names::Metric;
use super::{Figure, MissingFigure, ReaderOptions};
use crate::replica_memory::ReplicaScale;
use crate::texts;
use crate::version::Version;

/// The periods of the load averages.
const PERIODS: [&str; 3] = ["1m", "5m", "15m"];

/// The most volumes accepted in one response. Servers report one or two.
const VOLUME_LIMIT: usize = 64;

/// Collects the values of one response from which the standard samples are made.
#[derive(Debug, Default)]
pub(crate) struct MachineValues {
    load: [Option<f64>; 3],
    pub(crate) memory: MemoryValues,
    /// The used and total bytes, by mount point.
    volumes: BTreeMap<String, [Option<f64>; 2]>,
    /// The server reports that it cannot find its volume.
    is_volume_unknown: bool,
}

/// What a reader remembers of earlier responses.
#[derive(Debug, Clone, Default)]
pub(crate) struct History {
    volumes: LiveVolumes,
    container: ContainerDetector,
    pub(crate) replica: ReplicaScale,
}

/// The standard samples of one response.
pub(crate) struct StandardSamples<'a> {
    pub(crate) options: &'a ReaderOptions,
    at: DateTime<Utc>,
    pub(crate) samples: Vec<Sample>,
    pub(crate) missing: Vec<MissingFigure>,
    pub(crate) figures: ServerFigures,
}

impl MachineValues {
    /// Adds a sample of the server. Returns whether standard samples replace it.
    pub(crate) fn add(&mut self, metric: &Metric<'_>, sample: &ServerSample<'_>) -> bool {
        if !metric.is_own {
            return false;
        }
        let value = Some(sample.value).filter(|value| value.is_finite() && *value >= 0.0);
        let label = |name| sample.labels.get(name).unwrap_or_default();
        match metric.name {
            "sys_load_avg" => {
                let period = label("period");
                if let Some(index) = PERIODS.iter().position(|name| *name == period) {
                    self.load[index] = value;
                }
            }
            "sys_mem_bytes" => match &*label("kind") {
                "free" => self.memory.free = value,
                "total" => {
                    // It is 0 until the first garbage collection.
                    self.memory.total = value.filter(|total| *total > 0.0);
                    self.memory.is_legacy = metric.is_legacy && sample.labels.get("otel_scope_name").is_none();
                }
                _ => {}
            },
            "proc_mem_bytes" => {
                if label("kind") == "working-set" {
                    self.memory.working_set = value;
                }
                return false;
            }
            "gc_heap_size_bytes" => {
                self.memory.heap_size = value;
                return false;
            }
            "gc_collection_count" => {
                if label("generation") == "gen2" {
                    self.memory.collections = value;
                }
                return false;
            }
            "sys_disk_bytes" => self.add_volume(&label("disk"), &label("kind"), value),
            _ => return false,
        }
        true
    }

    fn add_volume(&mut self, mount_point: &str, kind: &str, value: Option<f64>) {
        if mount_point == "Unknown" {
            self.is_volume_unknown = true;
        } else if !mount_point.is_empty()
            && let Some(index) = ["used", "total"].iter().position(|name| *name == kind)
            && (self.volumes.len() < VOLUME_LIMIT || self.volumes.contains_key(mount_point))
        {
            self.volumes.entry(mount_point.to_owned()).or_default()[index] = value;
        }
    }

    /// Creates the standard samples and lists the missing figures.
    pub(crate) fn into_samples<'a>(
        self,
        options: &'a ReaderOptions,
        version: Option<Version>,
        history: &mut History,
        at: DateTime<Utc>,
    ) -> StandardSamples<'a> {
        let figures = ServerFigures {
            is_fallback: !options.is_standard,
            cores: options.physical_cores.map(f64::from),
            load: self.load,
            ..ServerFigures::default()
        };
        let mut output = StandardSamples { options, at, samples: Vec::new(), missing: Vec::new(), figures };
        match options.physical_cores {
            Some(cores) => output.add(system::CORES, None, f64::from(cores), "1"),
            None => output.missing.push(missing_cores(options)),
        }
        self.add_load(&mut output);
        self.memory.add_to(&mut output, version, &mut history.container, &mut history.replica);
        self.add_filesystems(&mut output, version, &mut history.volumes);
        output.missing.sort_by_key(|missing| missing.figure);
        output
    }

    fn add_load(&self, output: &mut StandardSamples<'_>) {
        if self.load[0].is_none() {
            output.add_missing(
                Figure::Load,
                "the server reports no load average (sys_load_avg)",
                "enable System in metricsconfig.json; the server also needs Linux with a shell",
            );
        }
        for (name, load) in ServerFigures::LOAD.iter().zip(self.load) {
            if let Some(load) = load {
                output.add(name, None, load, "1");
            }
        }
    }

    fn add_filesystems(
        mut self,
        output: &mut StandardSamples<'_>,
        version: Option<Version>,
        volumes: &mut LiveVolumes,
    ) {
        if version.is_some_and(Version::reports_root_volume) && self.volumes.remove("/").is_some() {
            return output.add_missing(
                Figure::Filesystem,
                "versions 24.6.0 to 24.10.1 report the volume / instead of the one with the database",
                "upgrade, or run an agent with a host source on the node",
            );
        }
        let (mut valid, mut invalid) = (BTreeMap::new(), None);
        for (mount_point, values) in self.volumes {
            match values {
                [Some(used), Some(size)] if size > 0.0 && used <= size => {
                    valid.insert(mount_point, Usage { used, size });
                }
                values => {
                    let [used, size] = values.map(|value| value.map_or("no value".to_owned(), figure::bytes));
                    invalid =
                        Some(format!("the server reports invalid values for {mount_point}: used {used}, total {size}"));
                }
            }
        }
        let live = volumes.update(valid);
        if live.is_empty() {
            let host_source = "run an agent with a host source on the node";
            let (reason, fix) = match &invalid {
                Some(reason) => (reason.as_str(), host_source),
                None if self.is_volume_unknown => {
                    ("the server cannot find the volume of its database (disk=\"Unknown\")", host_source)
                }
                None => ("the server reports no volume (sys_disk_bytes)", "enable System in metricsconfig.json"),
            };
            output.add_missing(Figure::Filesystem, reason, fix);
        }
        for (mount_point, space) in live {
            output.add(system::VOLUME_SIZE, Some(&mount_point), space.size, "By");
            output.add(system::VOLUME_USED, Some(&mount_point), space.used, "By");
            output.figures.volumes.push((texts::name(&mount_point), space));
        }
    }
}

impl StandardSamples<'_> {
    pub(crate) fn add(&mut self, name: &str, mount_point: Option<&str>, value: f64, unit: &str) {
        let mut resource = self.options.node.clone();
        resource.part = mount_point.map(texts::name);
        // `Sample::new` fails for values that are not finite; these were checked when read.
        self.samples.extend(Sample::new(texts::name(name), resource, value, texts::name(unit), self.at).ok());
    }

    pub(crate) fn add_missing(&mut self, figure: Figure, reason: &str, fix: &str) {
        self.missing.push(MissingFigure::new(figure, reason, fix));
    }
}

pub(crate) fn missing_cores(options: &ReaderOptions) -> MissingFigure {
    MissingFigure::new(
        Figure::Cores,
        "KurrentDB does not report the number of cores",
        &options.or_host_source("set physical_cores", " to the cores of a pod's machine"),
    )
}
