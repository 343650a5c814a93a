//! The warnings about issues that no integration receives, or none at once.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use tidegate::base::{Clock, SystemClock};
use tidegate::config::{ConfiguredSource, Plan};
use tidegate::event::internal::API_INTEGRATIONS_FAILING;
use tidegate::event::{Name, Resource, Severity};
use tidegate::router::{
    ALERTS_REFUSED, DETECTOR_FAILING, MONITORING_DOWN, SINK_UNAVAILABLE, SOURCE_UNAVAILABLE, STANDBY_MISSING,
    STORE_FAILING,
};
use tidegate::sinks::console::escape;

use crate::report::chains;
use crate::report::route::{labelled, own_issue};

/// The most kinds, and the most clusters, that a warning names.
const MAX_NAMES: usize = 5;

/// Returns the warnings about kinds of issues that are lost at every severity. Clusters with the same kinds share one.
pub(crate) fn warnings(plan: &Plan) -> String {
    // The central agent reports the problems of a node agent.
    if plan.is_node_agent() && plan.detectors().next().is_none() {
        return String::new();
    }
    let mut clusters: BTreeMap<Option<&Name>, Vec<&Resource>> = BTreeMap::new();
    for resource in plan.sources().iter().flat_map(ConfiguredSource::resources) {
        clusters.entry(resource.cluster.as_ref()).or_default().push(resource);
    }
    let mut text = String::new();
    let mut by_kinds: BTreeMap<BTreeSet<&str>, BTreeSet<&str>> = BTreeMap::new();
    for (cluster, resources) in clusters {
        let kinds = lost(plan, fixed_kinds(plan).chain([SOURCE_UNAVAILABLE]), &resources);
        match cluster {
            Some(name) => _ = by_kinds.entry(kinds).or_default().insert(name),
            None => warn(&mut text, "without a cluster", &kinds),
        }
    }
    for (kinds, clusters) in by_kinds {
        let noun = if clusters.len() == 1 { "cluster" } else { "clusters" };
        warn(&mut text, &format!("of {noun} {}", list(&clusters)), &kinds);
    }
    let refused = plan.accepts_alerts().then_some(ALERTS_REFUSED);
    let of_shard =
        plan.shared_state().into_iter().flat_map(|_| [API_INTEGRATIONS_FAILING, MONITORING_DOWN, STANDBY_MISSING]);
    let own = [DETECTOR_FAILING, SINK_UNAVAILABLE, STORE_FAILING].into_iter().chain(refused).chain(of_shard);
    warn(&mut text, "about tidegate itself", &lost(plan, own, &[&Resource::new()]));
    if !text.is_empty() {
        text.push_str("To receive these issues, add a route with match = 'origin=\"tidegate\"', or an integration without filters.\n");
    }
    text + &chains::warnings(plan)
}

/// Returns the kinds whose labels follow from the resource. A route may select a rule or check by other labels.
pub(crate) fn fixed_kinds(plan: &Plan) -> impl Iterator<Item = &str> {
    plan.detectors().filter(|kind| plan.detector_table(kind) == "detector")
}

/// Returns the kinds that no integration receives for any of the resources.
fn lost<'a>(plan: &Plan, kinds: impl IntoIterator<Item = &'a str>, resources: &[&Resource]) -> BTreeSet<&'a str> {
    let now = SystemClock::new().now();
    let is_received = |kind: &str, resource: &Resource| {
        let issues = Severity::ALL.map(|severity| labelled(plan, own_issue(kind, resource.clone(), severity, now)));
        plan.integrations().iter().any(|one| issues.iter().any(|issue| one.integration().select(issue).is_ok()))
    };
    kinds.into_iter().filter(|kind| !resources.iter().any(|resource| is_received(kind, resource))).collect()
}

fn warn(text: &mut String, subject: &str, kinds: &BTreeSet<&str>) {
    if !kinds.is_empty() {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "warning: no integration receives these issues {}: {}", escape(subject), list(kinds));
    }
}

fn list(names: &BTreeSet<&str>) -> String {
    let first = names.iter().copied().take(MAX_NAMES).collect::<Vec<_>>().join(", ");
    if names.len() > MAX_NAMES { format!("{first} and {} more", names.len() - MAX_NAMES) } else { first }
}
