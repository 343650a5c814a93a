//! Items for the other crates of tidegate. They can change in any version.

use chrono::{DateTime, TimeDelta, Utc};

pub use crate::addressee::Addressee;
pub use crate::circumstances::Circumstances;
pub use crate::cluster::Replication;
pub use crate::encoded_labels::EncodedLabels;
pub use crate::facts::{Composed, Escalation, Memo, Reported, SteadyTimes};
pub use crate::handover::{is_without_text, to_moved, without_text};
pub use crate::host_path::{has_host_path, without_host_paths};
pub use crate::kind::{
    API_INTEGRATIONS_FAILING, Incident, Kind, Machine, Metric, NOT_MEASURED, Need, Part, Request, SETTING_UNUSABLE,
    TITLE,
};
pub use crate::label_details::label_details;
pub use crate::level_names::{parse_level, parse_level_number};
pub use crate::log::{NAMESPACE_FIELD, POD_FIELD};
pub use crate::loss::LossReport;
pub use crate::machine::system;
pub use crate::node_name::{NodeAgent, Pod, has_port, host, is_name_of, is_same_node, may_be_same_node, short_host};
pub use crate::onset::Onset;
pub use crate::origin::BASE_LABELS;
pub use crate::plain::{full, to_plain};
pub use crate::problem::{ProblemTimes, WorstState, magnitude, map_times, set_times};
pub use crate::remarks::{Comeback, PagerText, Remark};
pub use crate::resource_labels::{ResourceLabels, TENANT_LABEL};
pub use crate::responses::{Given, GivenFor, Owner};
pub use crate::sample::Audience;
pub use crate::short_title::with_short_names;
pub use crate::signal::{LOGS_PART, LOGS_READABLE, METRICS_PART, NODE_AGENT_PART};
pub use crate::stated::{Hints, Stated};
pub use crate::supply::{Lack, SUPPLY, Shortage, Supply};
pub use crate::trace::{Resolution, Trace};
pub use crate::wording::{has_same_counts, has_same_wording};
use crate::{IssueEvent, IssueKey, Labels, Name, Resource, Sample};

/// Returns an address as it is safe in a link; `None` unless it is one of HTTP or HTTPS.
pub fn web_address(text: &str) -> Option<String> {
    if text.trim().contains(char::is_whitespace) {
        return None;
    }
    crate::Link::new("", text).map(|link| link.url)
}

/// Returns the 64-bit FNV-1a hash, which is the same in all versions and can be saved.
pub fn stable_hash(bytes: impl Iterator<Item = u8>) -> u64 {
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3))
}

/// Returns the approximate memory of an issue in bytes.
pub fn issue_bytes(issue: &IssueEvent) -> usize {
    size_of::<IssueEvent>() + issue.text_bytes()
}

/// Returns whether an issue has a [permanent](Kind::is_permanent) kind, so that a person must close it.
pub fn is_permanent(key: &IssueKey) -> bool {
    Kind::of(key).is_some_and(|kind| kind.is_permanent)
}

/// Returns what a key states next to its identity.
pub fn stated(key: &IssueKey) -> &Stated {
    key.stated()
}

/// Replaces what a key [states](stated).
pub fn with_stated(mut key: IssueKey, stated: Stated) -> IssueKey {
    if *key.stated() != stated {
        *key.stated_mut() = stated;
    }
    key
}

/// Returns a key with the [reason](Stated::reason) for the issues that it explains.
pub fn with_reason(mut key: IssueKey, reason: &str) -> IssueKey {
    key.stated_mut().reason = Some(reason.into());
    key
}

/// Returns a key with its [source labels](Stated::source_labels).
pub fn with_source_labels(mut key: IssueKey, labels: Labels) -> IssueKey {
    if key.stated().source_labels != labels {
        key.stated_mut().source_labels = labels;
    }
    key
}

/// Returns the key of an issue that the program [has raised](Stated::raised).
pub fn as_raised(mut key: IssueKey) -> IssueKey {
    if key.origin() == crate::Origin::Alert {
        key.stated_mut().raised = true;
    }
    key
}

/// Returns whether an issue comes from this process. It then has the configured labels, and its severity can change.
pub fn is_own_or_raised(key: &IssueKey) -> bool {
    key.origin() == crate::Origin::Own || key.stated().raised
}

/// Returns a key with its [incident](Stated::incident).
pub fn with_incident(mut key: IssueKey, incident: Name) -> IssueKey {
    key.stated_mut().incident = Some(incident);
    key
}

/// Returns the key of an issue whose consumer is [catching up](Stated::catching_up).
pub fn as_catching_up(mut key: IssueKey) -> IssueKey {
    key.stated_mut().catching_up = true;
    key
}

/// Returns whether an open issue is ending by itself. It then neither escalates nor causes reminders.
pub fn is_subsiding(issue: &IssueEvent) -> bool {
    issue.waits_to_close() || issue.key.stated().catching_up
}

/// Returns the hints in the key of a finding.
pub fn hints(key: &IssueKey) -> &Hints {
    key.hints()
}

/// Returns the key of a finding with changed [`hints`].
pub fn with_hints(mut key: IssueKey, change: impl FnOnce(&mut Hints)) -> IssueKey {
    change(key.hints_mut());
    key
}

/// Returns a key with the identity of `other`.
pub fn with_identity(key: &IssueKey, mut other: IssueKey) -> IssueKey {
    other.stated_mut().clone_from(key.stated());
    other.hints_mut().clone_from(key.hints());
    other
}

/// Returns the resource for the line `Where` of a message. The parts that only distinguish built-in issues are left out.
pub fn location(issue: &IssueEvent) -> Resource {
    let key = &issue.key;
    match Kind::of(key).map(|kind| kind.part) {
        Some(Part::Other | Part::Integration) => key.resource().without_part(),
        _ => match key.resource().part.as_deref() {
            Some(part) if issue.facts.composed().is_on_host => {
                key.resource().clone().with_part(without_host_paths(part))
            }
            _ => key.resource().clone(),
        },
    }
}

/// The start of the summary of an issue that [has recovered](IssueEvent::is_recovered).
pub const RECOVERED: &str = "Recovered: ";

/// Sets whether the value of a finding is [back within its limit](Stated::within_limit).
pub fn set_within_limit(key: &mut IssueKey, is_within: bool) {
    if key.stated().within_limit != is_within {
        key.stated_mut().within_limit = is_within;
    }
}

/// Returns a key with the hash for its [ID in a pager](IssueKey::pager_id).
pub fn with_agent(mut key: IssueKey, agent: Option<u32>) -> IssueKey {
    if key.alias().agent != agent {
        key.alias_mut().agent = agent;
    }
    key
}

/// Returns the times from which durations count.
pub fn steady_times(issue: &IssueEvent) -> SteadyTimes {
    let own = || SteadyTimes { received_at: issue.episode.opened_at().unwrap_or(issue.opened_at), at: issue.at };
    issue.facts.presentation().steady.unwrap_or_else(own)
}

/// Sets the [`steady_times`].
pub fn set_steady_times(issue: &mut IssueEvent, times: SteadyTimes) {
    issue.facts.presentation_mut().steady = Some(times);
}

/// Moves the time of an event forward to `at`. Its steady time keeps its distance, which is the offset of the machine's clock.
pub(crate) fn advance_time(issue: &mut IssueEvent, at: DateTime<Utc>) {
    let step = (crate::time::truncate(at) - issue.at).max(TimeDelta::zero());
    issue.at += step;
    if let Some(times) = issue.facts.presentation().steady {
        set_steady_times(issue, SteadyTimes { at: times.at.checked_add_signed(step).unwrap_or(times.at), ..times });
    }
}

/// Returns the key of an issue of a whole cluster, with the nodes that it is about. They are not part of the identity.
pub fn with_nodes(mut key: IssueKey, nodes: Vec<Name>) -> IssueKey {
    key.hints_mut().nodes = Some(nodes.into());
    key
}

/// Returns the nodes that an issue is about: that of its resource, or else those of [`with_nodes`].
pub fn nodes(key: &IssueKey) -> &[Name] {
    match &key.resource().node {
        Some(node) => std::slice::from_ref(node),
        None => key.hints().nodes.as_deref().unwrap_or_default(),
    }
}

/// Returns a key with the [address](Stated::node_address) of its node.
pub fn with_node_address(mut key: IssueKey, address: Option<Name>) -> IssueKey {
    if key.stated().node_address != address {
        key.stated_mut().node_address = address;
    }
    key
}

/// Returns the names of the [`nodes`] of an issue, and the address of one that is named by its log.
pub fn node_names(key: &IssueKey) -> impl Iterator<Item = &Name> {
    nodes(key).iter().chain(&key.stated().node_address)
}

/// Returns the polled node of an issue, or else the node that the issue itself names.
pub fn node(key: &IssueKey) -> Option<&Name> {
    key.stated().node_address.as_ref().or(key.resource().node.as_ref())
}

/// Returns whether two issues are about the same node. Only names that the gossip has not resolved are compared by their form.
pub fn share_node(one: &IssueKey, other: &IssueKey) -> bool {
    let is_resolved = one.stated().node_address.is_some() || other.stated().node_address.is_some();
    let is_same = |name: &Name, other: &Name| name == other || (!is_resolved && may_be_same_node(name, other));
    one.resource().cluster == other.resource().cluster
        && node_names(one).any(|name| node_names(other).any(|other| is_same(name, other)))
}

/// The label with the configured node, in an issue whose resource is a pod.
pub const MACHINE_LABEL: &str = "machine";

/// Returns the resource of an issue as the configuration names it, if that differs. Routes and mutes match this name.
pub fn configured_resource(key: &IssueKey) -> Option<Resource> {
    let machine = key.extra_labels().value(MACHINE_LABEL)?;
    let is_pod = Kind::of(key)?.needs_log() && key.resource().node.as_ref()?.contains('/');
    is_pod.then(|| key.resource().clone().with_node(machine.clone()))
}

/// The metric that marks a series which the last response of its target had, and this one lacks. It has the resource and the
/// labels of that series, and its metric in the label [`METRIC_LABEL`].
pub const SERIES_ENDED: &str = "tidegate.series_ended";
/// The label with the metric of a series that has [ended](SERIES_ENDED).
pub const METRIC_LABEL: &str = "__name__";

/// The metric of each volume in `volumes` of a node agent. Only detectors receive it.
pub const NAMED_VOLUME: &str = "tidegate.named_volume";
/// The metric that follows those of [`NAMED_VOLUME`], with their number.
pub const NAMED_VOLUME_COUNT: &str = "tidegate.named_volume_count";

/// Returns the value of a sample for a measurement. A sample is finite, so the largest number stands for an infinity.
pub fn saturate(value: f64) -> f64 {
    value.clamp(f64::MIN, f64::MAX)
}

/// Reverses [`saturate`].
pub fn desaturate(value: f64) -> f64 {
    if value.abs() >= f64::MAX { f64::INFINITY.copysign(value) } else { value }
}

/// The start of the names of the essential metrics.
pub const ESSENTIAL_PREFIX: &str = "tidegate.essential.";

/// Returns whether a sample is only for detectors, such as an infinity, a [`Supply`], a payload, or the end of a series or a gap.
#[inline]
pub fn is_only_for_detectors(sample: &Sample) -> bool {
    matches!(sample.audience, Audience::Detectors | Audience::Coverage)
        || sample.value().abs() >= f64::MAX
        || matches!(&*sample.name, SERIES_ENDED | LOGS_READABLE | SUPPLY)
}

/// Returns whether a metric is in a namespace that the router reads for ratios, essential metrics and the status page.
#[inline]
pub fn is_built_in_metric(name: &str) -> bool {
    name.starts_with("system.") || name.starts_with("kurrentdb.") || name.starts_with("tidegate.")
}
