//! Checks the files of node agents and of their central agent, and makes a node agent report the state of its sources.

use std::sync::Arc;

use tidegate_base::Secret;
use tidegate_event::{EventKind, Resource};
use tidegate_forward::{NodeReporter, has_valid_names};

use super::Builder;
use super::server::{Status, is_same};
use crate::forward::AGENTS;
use crate::registry::ALERTMANAGER;
use crate::{ConfiguredSource, PlannedIntegration, Section, SharedState};

impl Builder<'_> {
    /// Returns the sources, in a node agent with their reporter.
    pub(super) fn node_agents(
        &self,
        mut sources: Vec<ConfiguredSource>,
        integrations: &[PlannedIntegration],
        status: &Status,
    ) -> Vec<ConfiguredSource> {
        self.check_central_agent(&sources, status);
        share_monitored(&mut sources);
        let Some(section) = self.forwarding().next() else { return sources };
        self.check_node_agent(&section, integrations);
        let (central, others): (Vec<_>, Vec<_>) = integrations.iter().partition(|one| one.forwards());
        let sinks = central.iter().map(|one| Arc::clone(one.integration.sink()));
        let mut reporter = NodeReporter::new(sinks).with_local_samples(!others.is_empty());
        let mut watched = Vec::new();
        for mut source in sources {
            // A check has a detector of its own.
            let is_check = source.resources.first().is_some_and(|resource| resource.part.is_some());
            match node_of(&source) {
                _ if is_check => {}
                Ok(node) => {
                    let local = source.local.insert(source.source.into());
                    source.source = Box::new(reporter.watch(Arc::clone(local), node, source.measure_interval));
                }
                Err(problem) => {
                    section.refuse_at("sink", format!("source `{}` {problem}", source.source.name().escape_debug()));
                }
            }
            watched.push(source);
        }
        watched.push(ConfiguredSource::new(reporter).without_logs());
        watched
    }

    /// Rejects a token of the source `agents` that also gives other access, because each node has it.
    pub(super) fn check_node_token(
        &self,
        sources: &[ConfiguredSource],
        status: &Status,
        intake: Option<&Secret>,
        shared: Option<&SharedState>,
    ) {
        let Some(section) = self.sections_with("source", "type", AGENTS).next() else { return };
        let token = sources.iter().find_map(ConfiguredSource::agents).map(|(_, token)| token);
        status.refuse_token_of_user(&section, token);
        for (other, name, access) in [
            (status.token.as_ref(), "`token` of `[status]`", "make changes"),
            (status.read_token.as_ref(), "`read_token` of `[status]`", "read the status page"),
            (intake, "`token` of `[intake]`", "post alerts"),
            (shared.map(|shared| &shared.token), "`token` of `[shared_state]`", "act as central agents"),
        ] {
            if is_same(token, other) {
                section.refuse_at("token", format!("`token` equals {name}, so nodes could {access}; use another one"));
            }
        }
    }

    fn check_central_agent(&self, sources: &[ConfiguredSource], status: &Status) {
        let own = sources.iter().find_map(|source| Some(source.node_listener.as_ref()?.address));
        let shares_port = own.zip(status.address).is_some_and(|(own, page)| {
            let overlaps = own.ip() == page.ip() || own.ip().is_unspecified() || page.ip().is_unspecified();
            overlaps && own.port() == page.port() && own.port() != 0
        });
        for (index, section) in self.sections_with("source", "type", AGENTS).enumerate() {
            if index > 0 {
                section.refuse_at("type", "two sources have the type `agents`; use one for all nodes");
            } else if section.has("listen") && self.root.get("shared_state").is_some() {
                let problem = "`listen` does not work with `[shared_state]`; remove it, and send the nodes to the address of `[status]`";
                section.refuse_at("listen", problem);
            } else if shares_port {
                section.refuse_at("listen", "`listen` has the port of `[status]`; use another one, such as 2116");
            } else if !section.has("listen") && self.root.get("status").is_none() {
                let problem = "`agents` needs an address; set `listen`, such as \"0.0.0.0:2116\", or add `[status]`";
                section.refuse_at("type", problem);
            }
        }
    }

    fn check_node_agent(&self, first: &Section<'_>, integrations: &[PlannedIntegration]) {
        for section in self.forwarding() {
            // The central agent would ignore a batch that another one has overtaken.
            let order = ("concurrency", "batches are sent in order");
            let filter = "the central agent needs the samples of all sources";
            for (key, reason) in
                [order, ("source", filter), ("cluster_ids", filter), ("tenant_scope", filter), ("metrics", filter)]
            {
                if section.has(key) {
                    section
                        .refuse_at(key, format!("the sink `tidegate` does not support `{key}`: {reason}; remove it"));
                }
            }
        }
        let has_issues = ["detector", "rule", "check"].into_iter().any(|key| self.root.get(key).is_some())
            || self.sections_with("source", "type", ALERTMANAGER).next().is_some();
        let accepts_issues =
            |one: &PlannedIntegration| one.integration.sink().profile().kinds().contains(EventKind::Issue);
        if has_issues && !integrations.iter().any(accepts_issues) {
            let problem = "the sink `tidegate` forwards no issues; move the detectors, rules, checks and the source \
                           `alertmanager` to the central agent";
            first.refuse_at("sink", problem);
        }
    }
}

/// Passes the resources of the other sources to the source `agents`.
fn share_monitored(sources: &mut [ConfiguredSource]) {
    let (central, others): (Vec<_>, Vec<_>) = sources.iter_mut().partition(|source| source.has_node_agents);
    for source in central {
        let Some((agents, _)) = &source.agents else { continue };
        let monitored = others.iter().flat_map(|other| other.resources.clone()).collect();
        source.source = Box::new(agents.clone().with_monitored(monitored));
    }
}

/// Returns the node that a source reads, or why the central agent could not monitor the source.
fn node_of(source: &ConfiguredSource) -> Result<Resource, &'static str> {
    let is_remote = source.measure_interval.is_some() && source.measured.is_empty();
    if is_remote || source.round_interval.is_some() || source.has_node_agents {
        return Err("cannot be forwarded; move it to the central agent");
    }
    let node = source.resources.first().filter(|resource| resource.node.is_some());
    match node {
        Some(node) if has_valid_names(node) => Ok(node.clone()),
        Some(_) => Err(
            "has a `cluster` or `node` of more than 255 bytes, which the central agent would ignore; shorten that name",
        ),
        None => Err("needs `node`, so that the central agent can distinguish the nodes"),
    }
}
