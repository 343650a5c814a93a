//! The body of `POST /v1/forward`, and the samples that carry the state of a node agent.

use std::collections::BTreeSet;
use std::time::Duration;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::internal::{LOGS_READABLE, LossReport, SUPPLY};
use tidegate_event::{Event, Labels, Name, Resource, Sample, Signal, text, time};

use crate::volumes::VolumeList;

pub(crate) const PATH: &str = "/v1/forward";
/// The most events in a batch.
pub(crate) const MAX_ITEMS: usize = 1000;
/// The largest body that the central agent accepts.
pub(crate) const MAX_BYTES: usize = 8 * 1024 * 1024;

/// The longest name of a cluster or node, in bytes.
pub(crate) const MAX_NAME: usize = 255;

/// The placeholder for the pod of an agent up to version 0.1.6, which does not send it.
pub(crate) const UNKNOWN_POD: &str = "POD";

const PULSE: &str = "tidegate.node.pulse";
const GAP: &str = "tidegate.node.gap";
/// The longest text in a label, in characters.
const MAX_TEXT: usize = 500;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Batch<E = Event> {
    /// The time of the request by the node's clock. The age of a sample follows from it, even if that clock is wrong.
    #[serde(with = "time")]
    pub(crate) sent_at: DateTime<Utc>,
    /// The clusters in the node's present configuration. Version 0.1.7 sends none.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) clusters: BTreeSet<Option<Name>>,
    pub(crate) items: Vec<Item<E>>,
    /// Items that follow unsaved ones, instead of `items`. Version 0.1.7 ignores them, and so does not save them out of order.
    /// Its node agents send no such list, and cannot repeat lines.
    #[serde(default = "Option::default")]
    pub(crate) ahead: Option<Vec<Item<E>>>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Item<E = Event> {
    /// The identity of the node's log, and the position in it; `None` for a live sample and for a replay.
    pub(crate) position: Option<(u64, u64)>,
    pub(crate) event: E,
}

/// The state of the node agent that has sent a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sender {
    InOrder,
    /// It has kept earlier lines that are not saved.
    Ahead,
    /// Version 0.1.7 sends its next lines only after a confirmation.
    NeedsConfirmation,
}

impl Batch {
    pub(crate) fn parse(body: &[u8]) -> Result<(Self, Sender), String> {
        let invalid = |error: serde_json::Error| format!("invalid batch: {}", text::line(&error.to_string(), MAX_TEXT));
        let mut batch: Self = serde_json::from_slice(body).map_err(invalid)?;
        let sender = match batch.ahead.take() {
            None => Sender::NeedsConfirmation,
            Some(ahead) if ahead.is_empty() => Sender::InOrder,
            Some(ahead) => {
                batch.items.extend(ahead);
                Sender::Ahead
            }
        };
        if batch.items.len() > MAX_ITEMS {
            return Err(format!("the batch has {} events; the maximum is {MAX_ITEMS}", batch.items.len()));
        }
        match batch.items.iter().find(|item| !matches!(item.event, Event::Log(_) | Event::Metric(_))) {
            Some(item) => Err(format!("the batch has the type `{}`; valid: log, metric", item.event.kind())),
            None => Ok((batch, sender)),
        }
    }

    /// Leaves only events of `cluster`, for which the sender has its token. The error names the other cluster.
    ///
    /// If the node is configured for that cluster alone, other events have waited since before a rename. Refusing them would
    /// block all later ones, so its lines get the new name.
    pub(crate) fn limit_to(&mut self, cluster: &str) -> Result<(), String> {
        let is_own = |name: &Option<Name>| name.as_deref() == Some(cluster);
        let mut named = self.items.iter().map(|item| &item.event.resource().cluster);
        let Some(other) = named.clone().find(|name| !is_own(name)) else { return Ok(()) };
        let is_renamed = if self.clusters.is_empty() { named.any(is_own) } else { self.clusters.iter().all(is_own) };
        if !is_renamed {
            let other = other
                .as_ref()
                .map_or("no cluster".to_owned(), |name| format!("cluster {}", text::line(name, MAX_NAME)));
            let advice = if self.clusters.is_empty() { "upgrade the node agent, and run" } else { "run" };
            return Err(format!(
                "the token is valid only for cluster {cluster}, and the node reports for {other}; {advice} `tidegate check` there"
            ));
        }
        self.items.retain_mut(|item| match &mut item.event {
            Event::Log(record) => {
                record.resource.cluster = Some(cluster.into());
                true
            }
            event => is_own(&event.resource().cluster),
        });
        Ok(())
    }

    /// Returns whether the batch has only samples without a position. The node does not repeat those.
    pub(crate) fn is_live(&self) -> bool {
        let is_live = |event: &Event| matches!(event, Event::Metric(_)) && !is_report_of_lost_lines(event);
        self.items.iter().all(|item| item.position.is_none() && is_live(&item.event))
    }
}

/// Returns whether the central agent accepts the names of the cluster and the node: each has at most 255 bytes.
#[doc(hidden)]
pub fn has_valid_names(resource: &Resource) -> bool {
    [&resource.cluster, &resource.node].into_iter().flatten().all(|name| name.len() <= MAX_NAME)
}

/// The regular sign of life of a node agent.
#[derive(Debug, Clone)]
pub(crate) struct Pulse {
    pub(crate) node: Resource,
    pub(crate) at: DateTime<Utc>,
    /// The time until the next pulse.
    pub(crate) period: Duration,
    /// The interval at which the agent measures its machine; `None` if it only reads logs.
    pub(crate) interval: Option<Duration>,
    /// The error of a source that fails.
    pub(crate) problem: Option<String>,
    /// The agent's pod, as `NAMESPACE/POD` or `POD`; `None` outside of Kubernetes.
    pub(crate) pod: Option<String>,
    /// The last list of its host source. Only a live pulse has it.
    pub(crate) volumes: Option<VolumeList>,
}

impl Pulse {
    pub(crate) fn into_signal(self) -> Option<Signal> {
        let interval = self.interval.map(|interval| ("interval_ms", interval.as_millis().to_string()));
        let problem = self.problem.map(|problem| ("problem", text::line(&problem, MAX_TEXT)));
        let platform = self.pod.into_iter().flat_map(|pod| [("runs_on", "kubernetes".to_owned()), ("pod", pod)]);
        let volumes = self.volumes.and_then(|list| Some(("volumes", serde_json::to_string(&list).ok()?)));
        let sample = Sample::new(PULSE, self.node, self.period.as_secs_f64(), "s", self.at).ok()?;
        Some(sample.with_labels(interval.into_iter().chain(problem).chain(platform).chain(volumes).collect()).into())
    }

    pub(crate) fn of(event: &Event) -> Option<Self> {
        let sample = named(event, PULSE)?;
        let interval = sample.labels.value("interval_ms").and_then(|interval| interval.parse().ok());
        let is_in_kubernetes = sample.labels.value("runs_on").is_some_and(|platform| &**platform == "kubernetes");
        Some(Self {
            node: sample.resource.clone(),
            at: sample.at,
            period: Duration::try_from_secs_f64(sample.value()).unwrap_or_default(),
            interval: interval.map(Duration::from_millis),
            problem: sample.labels.value("problem").map(|problem| text::line(problem, MAX_TEXT)),
            pod: is_in_kubernetes
                .then(|| text::line(sample.labels.value("pod").map_or(UNKNOWN_POD, |pod| pod), MAX_TEXT)),
            volumes: sample.labels.value("volumes").and_then(|list| serde_json::from_str(list).ok()),
        })
    }
}

/// Returns the sample that carries a gap or its end, because a sink receives neither.
pub(crate) fn gap_sample(signal: &Signal, at: DateTime<Utc>) -> Option<Signal> {
    if let Signal::Event(event) = signal {
        return Some(Sample::new(GAP, named(event, LOGS_READABLE)?.resource.clone(), 0.0, "1", at).ok()?.into());
    }
    let Signal::Gap { resource, why } = signal else { return None };
    let labels: Labels = [("why", text::line(why, MAX_TEXT))].into_iter().collect();
    Some(Sample::new(GAP, resource.clone(), 1.0, "1", at).ok()?.with_labels(labels).into())
}

/// Returns the gap that a sample carries, or its end.
pub(crate) fn gap_of(event: &Event) -> Option<Signal> {
    let sample = named(event, GAP)?;
    if sample.value() == 0.0 {
        return Some(Sample::new(LOGS_READABLE, sample.resource.clone(), 1.0, "1", sample.at).ok()?.into());
    }
    Some(Signal::Gap { resource: sample.resource.clone(), why: text::line(sample.labels.value("why")?, MAX_TEXT) })
}

/// Returns whether the event is a sample other than a pulse, a gap or a supply.
pub(crate) fn is_measurement(event: &Event) -> bool {
    matches!(event, Event::Metric(sample) if ![PULSE, GAP, LOGS_READABLE, SUPPLY].contains(&&*sample.name))
}

/// Returns whether the event reports lost lines. It has no position, but travels with the lines, and counts at any age.
pub(crate) fn is_report_of_lost_lines(event: &Event) -> bool {
    matches!(event, Event::Metric(sample) if matches!(LossReport::of(sample), Some(LossReport::Lines { .. })))
}

fn named<'a>(event: &'a Event, name: &str) -> Option<&'a Sample> {
    match event {
        Event::Metric(sample) if *sample.name == *name => Some(sample),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use tidegate_event::LogRecord;

    use super::*;

    #[test]
    fn token_of_a_cluster_reports_for_no_other_and_a_former_name_blocks_nothing() {
        let limited = |configured: &[&str], lines: &[&str]| {
            let line = |cluster: &&str| {
                let record = LogRecord::new(Resource::new().with_cluster(*cluster), "a line", DateTime::UNIX_EPOCH);
                Item { position: Some((1, 1)), event: record.into() }
            };
            let clusters = configured.iter().map(|name| Some((*name).into())).collect();
            let mut batch =
                Batch { sent_at: DateTime::UNIX_EPOCH, clusters, items: lines.iter().map(line).collect(), ahead: None };
            batch.limit_to("own").ok()?;
            Some(batch.items.iter().filter(|item| item.event.resource().cluster.as_deref() == Some("own")).count())
        };
        for (configured, lines, expected) in [
            (&["other"][..], &["own"][..], Some(1)),
            (&["other"], &["own", "other"], None),
            (&["own", "other"], &["other"], None),
            (&["own"], &["former", "former"], Some(2)),
            (&[], &["former", "own"], Some(2)),
            (&[], &["other"], None),
        ] {
            assert_eq!(limited(configured, lines), expected, "{configured:?} {lines:?}");
        }
    }

    #[test]
    fn carries_the_end_of_a_gap() {
        let (files, at) = (Resource::new().with_node("a").with_part("logs"), DateTime::UNIX_EPOCH);
        let end = Signal::from(Sample::new(LOGS_READABLE, files, 1.0, "1", at).expect("finite"));
        let Some(Signal::Event(carrier)) = gap_sample(&end, at) else { panic!("no sample") };
        assert_eq!(gap_of(&carrier), Some(end));
    }
}
