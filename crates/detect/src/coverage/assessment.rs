//! Decides whether a kind is watched, from its needs, the data of the sources and the limits of its detector.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use tidegate_event::internal::{Kind, Need, Request, Shortage, Supply, is_name_of};
use tidegate_event::{Name, Resource};

use super::part::{Entry, Part, Role};
use super::result::NO_DATA_YET;
use super::result::{CoverageLine, CoverageState};
use super::scope::{Outage, Scope};

pub(super) const POLL_ALL: &str = "list all nodes in `nodes`, or set `discover = true`";
pub(super) const UNREACHABLE: &str = "the advertised addresses cannot be reached from here";

/// The usual supply of a log.
static UNREAD_LOG: LazyLock<Supply> = LazyLock::new(|| {
    Shortage::Off.because(
        "the sources of this cluster do not read the log",
        "add a source `tail` with `cluster` and `node`, or run a node agent on each node",
    )
});

/// The supply of a kind on each resource where it can open.
type Supplies = BTreeMap<Resource, Supply>;

/// Returns the coverage of a cluster or machine, and records its losses. `detector` returns whether a detector works there.
pub(super) fn assess(
    name: &Resource,
    scope: &mut Scope,
    detector: impl Fn(&Kind, &Resource) -> Supply,
) -> Vec<CoverageLine> {
    let mut lines = Vec::new();
    for kind in Kind::ALL.iter().filter(|kind| !kind.needs.is_empty()) {
        let mut supplies = supplies(name, scope, kind.needs);
        let fallback = kind.fallback.and_then(|need| usable_supply(name, scope, need));
        let uses_fallback = fallback.is_some_and(|fallback| replace_missing(&mut supplies, &fallback));
        for (resource, supply) in &mut supplies {
            let detector = detector(kind, resource);
            if supply.shortage() < detector.shortage() {
                *supply = detector;
            }
        }
        record(scope, kind, &supplies, uses_fallback);
        let lacks_list = kind.needs.iter().any(|need| is_unread_list(name, scope, *need));
        for line in describe(scope, kind, &supplies) {
            CoverageLine { lacks_list, ..line }.merge_into(&mut lines);
        }
    }
    lines.sort_by_key(|line| (line.state, !line.is_lost));
    lines
}

fn is_unread_list(name: &Resource, scope: &Scope, need: Need) -> bool {
    matches!(need, Need::Request(Request::Projections | Request::Subscriptions))
        && matches!(supply(name, scope, name, need).shortage(), Some(Shortage::Missing | Shortage::Interrupted))
}

/// Returns the worst supply of a need, unless a resource lacks the data completely.
fn usable_supply(name: &Resource, scope: &Scope, need: Need) -> Option<Supply> {
    let worst = supplies(name, scope, &[need]).into_values().max_by_key(Supply::shortage)?;
    (worst.shortage() <= Some(Shortage::Partial)).then_some(worst)
}

/// Replaces missing data by the `fallback`. Returns whether there was any.
fn replace_missing(supplies: &mut Supplies, fallback: &Supply) -> bool {
    let mut has_replaced = false;
    for supply in supplies.values_mut().filter(|one| matches!(one.shortage(), Some(Shortage::Missing | Shortage::Off)))
    {
        *supply = fallback.clone();
        has_replaced = true;
    }
    has_replaced
}

fn supplies(name: &Resource, scope: &Scope, needs: &[Need]) -> Supplies {
    let worst = |resource: &Resource| {
        // Of several with the same shortage, the first counts.
        let all = needs.iter().rev().map(|need| supply(name, scope, resource, *need));
        (resource.clone(), all.max_by_key(Supply::shortage).unwrap_or(Supply::Available))
    };
    resources(name, scope, needs).into_iter().map(worst).collect()
}

/// Returns the resources that have or should have the data.
fn resources<'a>(name: &'a Resource, scope: &'a Scope, needs: &[Need]) -> Vec<&'a Resource> {
    let is_of_database = !needs.iter().any(|need| matches!(need, Need::NamedVolumes | Need::Target | Need::Checkpoint));
    let is_of_nodes = !needs.iter().all(|need| need.is_of_cluster());
    let is_expected = |part: &Part| is_of_database && is_of_nodes && part.role != Role::Other;
    let has_data = |part: &Part| needs.iter().any(|need| part.supply(*need).is_some());
    let parts =
        scope.parts.iter().filter(|(resource, part)| *resource != name && (is_expected(part) || has_data(part)));
    let mut resources: Vec<&Resource> = parts.map(|(resource, _)| resource).collect();
    let has_logs = || name.cluster.is_some() && scope.parts.values().flat_map(Part::entries).any(Entry::is_of_log);
    let is_cluster_expected = is_of_database && (scope.has_nodes() || has_logs());
    let has_own_data = scope.parts.get(name).is_some_and(has_data);
    if (has_own_data && name.node.is_some()) || (resources.is_empty() && (has_own_data || is_cluster_expected)) {
        resources.push(name);
    }
    resources
}

fn supply(name: &Resource, scope: &Scope, resource: &Resource, need: Need) -> Supply {
    let own = supply_of_sources(name, scope, resource, need);
    scope.server_supply(resource, need, own.shortage()).unwrap_or(own)
}

/// Returns the supply of a resource, or else that of its whole cluster.
fn supply_of_sources(name: &Resource, scope: &Scope, resource: &Resource, need: Need) -> Supply {
    if let Some(supply) = scope.supply(resource, need).or_else(|| scope.supply(name, need)) {
        let outage = scope.outage.filter(|outage| *supply == Supply::Available && outage.interrupts(need));
        return outage.map_or_else(|| supply.clone(), Outage::supply);
    }
    let role = scope.parts.get(resource).map(|part| part.role).unwrap_or_default();
    let had_log = || scope.parts.get(resource).is_some_and(|part| part.watched.iter().any(Kind::needs_log));
    match need {
        Need::Log(_) if has_log_with_other_name(scope, resource, need) => Supply::Available,
        Need::Log(_) if scope.is_past_startup || !had_log() => UNREAD_LOG.clone(),
        _ if role == Role::Unpolled => Shortage::Off.because("the source does not poll all nodes", POLL_ALL),
        _ if role == Role::Unreachable => Shortage::Interrupted.because(UNREACHABLE, ""),
        _ if role == Role::Down => Shortage::Interrupted.because("the node does not respond", ""),
        _ if scope.has_nodes() || name.cluster.is_none() => Shortage::Interrupted.because(NO_DATA_YET, ""),
        _ => Shortage::Interrupted.because("no source `kurrentdb` has sent data for this cluster", ""),
    }
}

/// Returns whether a log under another name is that of a node, or each node without a log can have one of the others.
fn has_log_with_other_name(scope: &Scope, node: &Resource, need: Need) -> bool {
    let parts = |is_log: bool| {
        let is_selected =
            move |part: &Part| (part.role == Role::Other) == is_log && part.supply(need).is_some() == is_log;
        scope.parts.iter().filter(move |(_, part)| is_selected(part)).filter_map(|(resource, _)| resource.node.as_ref())
    };
    let (logs, nodes) = (|| parts(true), || parts(false));
    let is_log_of = |log: &Name, node: &Name| is_name_of(log, node) || scope.machines.get(node) == Some(log);
    let has_log = |node: &Name| logs().any(|log| is_log_of(log, node));
    // A pod shows its machine only with its first line.
    let unassigned = || logs().filter(|log| !nodes().any(|node| is_log_of(log, node))).count();
    node.node.as_ref().is_some_and(has_log) || unassigned() >= nodes().filter(|node| !has_log(node)).count()
}

/// Records where the kind is watched, and where it has lost its data. The kinds that need a fallback report its loss.
fn record(scope: &mut Scope, kind: &Kind, supplies: &Supplies, uses_fallback: bool) {
    for (resource, part) in &mut scope.parts {
        let supply = supplies.get(resource);
        let has_ended = supply.and_then(Supply::lack).is_some_and(|lack| lack.has_ended);
        let lacks_own =
            |need: &Need| matches!(need, Need::Machine(_)) && part.supply(*need) != Some(&Supply::Available);
        match supply.map(Supply::shortage) {
            // Only the server measures it. That ends whenever the node stops, which is no loss.
            Some(None | Some(Shortage::Partial)) if kind.needs.iter().any(lacks_own) => part.lost.set(kind, false),
            Some(None | Some(Shortage::Partial)) => {
                part.watched.set(kind, !uses_fallback);
                part.lost.set(kind, false);
            }
            Some(Some(Shortage::Missing))
                if (has_ended || part.watched.contains(kind)) && !part.lost.contains(kind) =>
            {
                part.watched.set(kind, true);
                part.lost.set(kind, true);
                scope.is_loss_confirmed = true;
            }
            Some(Some(Shortage::Off | Shortage::NotApplicable)) => part.lost.set(kind, false),
            // Its source no longer reports it.
            None if scope.is_past_startup && part.role != Role::Down && !part.lost.is_empty() => {
                part.lost.set(kind, false);
            }
            _ => {}
        }
    }
}

/// Returns a line for each reason why the kind is not watched, or else one line.
fn describe(scope: &Scope, kind: &Kind, supplies: &Supplies) -> Vec<CoverageLine> {
    let mut lacking: BTreeMap<_, Vec<&Resource>> = BTreeMap::new();
    for (resource, supply) in supplies {
        if let Some(lack) = supply.lack().filter(|lack| lack.shortage != Shortage::NotApplicable) {
            let is_lost = scope.parts.get(resource).is_some_and(|part| part.lost.contains(kind));
            lacking.entry((&lack.reason, &lack.fix, is_lost)).or_default().push(resource);
        }
    }
    if lacking.is_empty() {
        return vec![describe_complete(kind, supplies)];
    }
    let all_nodes = nodes(supplies.keys());
    let mut lines = Vec::new();
    for ((reason, fix, is_lost), resources) in lacking {
        let nodes = Some(nodes(resources.into_iter())).filter(|nodes| *nodes != all_nodes).unwrap_or_default();
        lines.push(CoverageLine {
            nodes,
            is_lost,
            ..CoverageLine::new(CoverageState::NotWatched, kind.name, reason, fix)
        });
    }
    lines
}

fn describe_complete(kind: &Kind, supplies: &Supplies) -> CoverageLine {
    if supplies.values().any(|supply| *supply == Supply::Available) {
        return CoverageLine::new(CoverageState::Watched, kind.name, "", "");
    }
    let reason =
        supplies.values().find_map(Supply::lack).map_or("no source has data of this kind", |lack| &lack.reason);
    CoverageLine::new(CoverageState::NotApplicable, kind.name, reason, "")
}

/// Returns the nodes of sorted resources, each once.
fn nodes<'a>(resources: impl Iterator<Item = &'a Resource>) -> Vec<Name> {
    let mut nodes: Vec<Name> = resources.filter_map(|resource| resource.node.clone()).collect();
    nodes.dedup();
    nodes
}
