//! `type = "host"`: the machine that tidegate runs on.

use std::time::Duration;

use serde::Deserialize;
use tidegate_event::figure::{bytes, number};
use tidegate_event::internal::system;
use tidegate_event::{Event, Sample, Signal};
use tidegate_source::SourceError;
use tidegate_source_host::{Basis, Host, HostErrorKind};

use crate::{ConfiguredSource, DurationConfig, Refused, Registry, Section};

/// The shortest interval, 100 ms: measuring more often would load the machine noticeably.
const MIN_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Deserialize)]
struct HostKeys {
    cluster: Option<String>,
    node: Option<String>,
    interval: Option<DurationConfig>,
    #[serde(default)]
    volumes: Vec<String>,
    cgroup: Option<bool>,
}

pub(crate) fn register(registry: Registry) -> Registry {
    registry.with_source("host", build)
}

fn build(section: &Section<'_>) -> Result<ConfiguredSource, Refused> {
    let keys: HostKeys = section.parse()?;
    let mut builder = Host::builder().with_name(section.name()).with_volumes(keys.volumes);
    if let Some(cluster) = keys.cluster {
        builder = builder.with_cluster(cluster);
    }
    if let Some(node) = keys.node {
        builder = builder.with_node(node);
    }
    if let Some(cgroup) = keys.cgroup {
        builder = builder.with_cgroup(cgroup);
    }
    if let Some(interval) = keys.interval.map(DurationConfig::get) {
        if interval < MIN_INTERVAL {
            return Err(section.refuse_at("interval", "interval is too short; it must be at least 100ms"));
        }
        builder = builder.with_interval(interval);
    }
    let host = builder.build().map_err(|error| match error.kind() {
        HostErrorKind::InvalidVolume => section.refuse_at("volumes", error),
        _ => section.refuse(error),
    })?;
    let (resources, interval, node) = (host.resources(), host.interval(), host.node().clone());
    let mut source = ConfiguredSource::new(host.clone()).without_logs().with_resources(resources).with_measured([node]);
    source.has_coverage = true;
    Ok(source.with_measure_interval(interval).with_details(move || details(host.clone())))
}

/// Measures once, and describes the cores, the memory and the volumes.
async fn details(host: Host) -> Result<String, SourceError> {
    let (signals, basis) = (host.measure().await?, host.basis().await?);
    let samples = signals.iter().filter_map(|signal| match signal {
        Signal::Event(Event::Metric(sample)) => Some(sample),
        _ => None,
    });
    Ok(samples.filter_map(|sample| describe(sample, basis)).collect::<Vec<_>>().join(", "))
}

fn describe(sample: &Sample, basis: Basis) -> Option<String> {
    Some(match (&*sample.name, &sample.resource.part, basis.machine_memory) {
        (system::CORES, ..) => {
            let logical = if basis.logical_cores { "logical " } else { "" };
            let noun = if sample.value() > 1.0 { "cores" } else { "core" };
            format!("{} {logical}{noun}", number(sample.value()))
        }
        (system::MEMORY_TOTAL, _, None) => format!("{} of memory", bytes(sample.value())),
        (system::MEMORY_TOTAL, _, Some(machine)) => {
            let (limit, machine) = (bytes(sample.value()), bytes(machine as f64));
            format!("{limit} of memory (control group limit; the machine has {machine})")
        }
        (system::VOLUME_SIZE, Some(volume), _) => format!("{volume} with {}", bytes(sample.value())),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use tidegate_event::Resource;

    use super::*;

    #[test]
    fn describes_control_group_limits_and_logical_cores() {
        let describe = |name: &str, value: f64, basis: Basis| {
            let at = "2026-11-24T03:00:00Z".parse().expect("a time");
            describe(&Sample::new(name, Resource::new(), value, "1", at).expect("finite"), basis)
        };
        let physical = Basis::default();
        let mut limited = physical;
        limited.logical_cores = true;
        limited.machine_memory = Some(25_232_932_864);
        for (name, value, basis, expected) in [
            ("system.cpu.physical.count", 4.0, physical, "4 cores"),
            ("system.cpu.physical.count", 1.0, limited, "1 logical core"),
            ("system.memory.total", 209_715_200.0, physical, "200.0 MiB of memory"),
            (
                "system.memory.total",
                209_715_200.0,
                limited,
                "200.0 MiB of memory (control group limit; the machine has 23.5 GiB)",
            ),
        ] {
            assert_eq!(describe(name, value, basis).as_deref(), Some(expected));
        }
    }
}
