//! Advice on the setup of a cluster: its versions, security, size and clocks.

use std::collections::BTreeMap;

use chrono::TimeDelta;
use tidegate_detect::internal::plan;
use tidegate_event::{ClusterState, MemberRole, Name, NodeState};

use super::info::Info;
use super::releases::{FLAWS, Flaw};
use crate::gossip::{Gossip, NodeGossip, Round};
use crate::version::Version;

/// The largest difference between two clocks that gets no advice. The `Date` header has whole seconds, and the server
/// renews it once a second, or later under load.
const CLOCK_TOLERANCE: TimeDelta = TimeDelta::seconds(10);

/// The responses of a configured node. A failed request is `None`.
pub(super) struct Responses {
    pub(super) node: Name,
    pub(super) gossip: Option<Gossip>,
    pub(super) info: Option<Info>,
}

/// The names of the nodes that run each version.
type NodesByVersion = BTreeMap<Version, Vec<String>>;

/// Returns one piece of advice for each finding.
pub(super) fn review(round: &Round, nodes: &[Responses]) -> Vec<String> {
    let cluster = &round.views.resource;
    let versions = versions(nodes);
    let mut findings = vec![mixed_versions(&versions)];
    findings.extend(FLAWS.iter().map(|flaw| flawed_versions(flaw, &versions)));
    findings.extend([insecure_mode(nodes), even_voters(&round.state), dead_replicas(round), different_clocks(nodes)]);
    findings.into_iter().flatten().map(|finding| format!("{cluster} {finding}.")).collect()
}

/// Returns the advice that needs only a round of gossip.
pub(crate) fn review_gossip(round: &Round) -> Vec<String> {
    let responses =
        |(node, gossip): &NodeGossip| Responses { node: node.clone(), gossip: gossip.clone().ok(), info: None };
    review(round, &round.responses.iter().map(responses).collect::<Vec<_>>())
}

/// Returns the known versions of the living members, also of those that are not configured.
fn versions(nodes: &[Responses]) -> NodesByVersion {
    let mut by_node = BTreeMap::new();
    for Responses { node, gossip, info } in nodes {
        // Before 23.6 the gossip has no versions, and it can be turned off.
        if gossip.as_ref().and_then(Gossip::own_version).is_none()
            && let Some(version) = info.as_ref().and_then(|info| info.version)
        {
            let advertised = gossip.as_ref().and_then(|gossip| gossip.server.as_ref());
            by_node.insert(advertised.map_or_else(|| node.to_string(), ToString::to_string), version);
        }
        for member in gossip.iter().flat_map(|gossip| &gossip.members).filter(|member| member.alive) {
            if let Some(version) = member.version.as_deref().and_then(Version::parse) {
                by_node.insert(member.client.to_string(), version);
            }
        }
    }
    let mut versions = NodesByVersion::new();
    for (node, version) in by_node {
        versions.entry(version).or_default().push(node);
    }
    versions
}

/// Formats versions as `24.10.1 on a, b and 24.10.2 on c`.
fn describe<'a>(versions: impl Iterator<Item = (&'a Version, &'a Vec<String>)>) -> String {
    let groups: Vec<String> = versions.map(|(version, nodes)| format!("{version} on {}", nodes.join(", "))).collect();
    groups.join(" and ")
}

fn mixed_versions(versions: &NodesByVersion) -> Option<String> {
    let found = describe(versions.iter());
    let remedy = "Its features and fixes can change with each election, so upgrade all nodes to the same version";
    (versions.len() > 1).then(|| format!("runs different versions: {found}. {remedy}"))
}

fn flawed_versions(flaw: &Flaw, versions: &NodesByVersion) -> Option<String> {
    let found = describe(versions.iter().filter(|(version, _)| flaw.affects(**version)));
    // All nodes should end on one version, and none should be downgraded.
    let newest = *versions.keys().next_back()?;
    (!found.is_empty()).then(|| format!("runs a version {}: {found}. {}", flaw.problem, flaw.remedy(newest)))
}

fn insecure_mode(nodes: &[Responses]) -> Option<String> {
    let insecure = nodes.iter().filter(|one| one.info.as_ref().is_some_and(|info| info.is_insecure));
    let names: Vec<&str> = insecure.map(|one| &*one.node).collect();
    let remedy = "Anyone who can connect can read and delete all data, so in production set up certificates and turn \
                  off `Insecure`";
    (!names.is_empty()).then(|| format!("runs in insecure mode on {}. {remedy}", names.join(", ")))
}

fn even_voters(state: &ClusterState) -> Option<String> {
    // While a node is unavailable or being replaced, the gossip does not show the intended size.
    let is_steady =
        |node: &NodeState| node.error.is_none() && matches!(node.role, Some(MemberRole::Leader | MemberRole::Follower));
    let voters: Vec<&str> = state.voters().map(|node| is_steady(node).then_some(&*node.name)).collect::<Option<_>>()?;
    let count = voters.len();
    let remedy = "It survives no more failures than with one node less, so add a voting node or restore a missing one";
    (count > 0 && count.is_multiple_of(2)).then(|| format!("has {count} voting nodes: {}. {remedy}", voters.join(", ")))
}

fn dead_replicas(round: &Round) -> Option<String> {
    let names = &round.dead_replicas;
    let for_copies = plan::for_copies(&round.state, names);
    let remedy =
        for_copies.as_deref().unwrap_or("Start them, unless they were removed on purpose").trim_end_matches('.');
    (!names.is_empty()).then(|| format!("lists dead read-only replicas: {}. {remedy}", names.join(", ")))
}

fn different_clocks(nodes: &[Responses]) -> Option<String> {
    let clocks = || nodes.iter().filter_map(|one| Some((&one.node, one.info.as_ref()?.clock?)));
    // These bounds give the smallest possible difference, so a slow response never adds to it.
    let (first, ahead) = clocks().max_by_key(|(_, offset)| offset.least)?;
    let (last, behind) = clocks().min_by_key(|(_, offset)| offset.most)?;
    let difference = ahead.least - behind.most;
    let found = format!("{first} is about {} s ahead of {last}", difference.num_seconds());
    let remedy = "The times of new events can jump with each election, so check the time synchronisation of each node";
    (difference > CLOCK_TOLERANCE).then(|| format!("has clocks that differ: {found}. {remedy}"))
}
