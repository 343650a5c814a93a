//! Decides what to do with the nodes of a cluster. No other code says to start, stop, copy or empty a node that is down.
//!
//! The gossip rarely shows the cause of a problem, so a plan must be safe for every cause that fits the gossip. It never stops a
//! node of a working cluster or chooses whose data is kept, except by referring to the guide *Recover a cluster*. The order of the
//! steps was tried on real servers.
//!
//! Detectors state [troubles](Trouble), [`plan`] orders the [steps](Step), and `words` writes them. In an outage or under a ban,
//! each alert that would start a node has the steps for all troubles. Otherwise it has those for its own nodes.

mod hazards;
#[cfg(test)]
mod properties;
#[cfg(test)]
mod site;
mod statement;
mod step;
#[cfg(test)]
mod tests;
mod words;

use std::collections::BTreeSet;

use tidegate_event::internal::{Sign, Trouble, is_name_of};
use tidegate_event::{ClusterState, Name};

use self::hazards::{Outage, has_running_copy, lacks_leader, lone_leader_ban};
pub(crate) use self::hazards::{Scope, former_copies, has_other_outage, needs_order, running_voters};
pub use self::hazards::{has_other_bans, leader_without_follower};
pub(crate) use self::statement::Statement;
pub(crate) use self::step::Plan;
use self::step::{Ban, Condition, Danger, Recovery, Start, Step};

/// Returns the remedy for a trouble in a cluster that has no other problem.
pub(crate) fn remedy(trouble: &Trouble) -> Name {
    alone(&Statement::built_in(trouble)).words().into()
}

/// Returns the plan for a statement in a cluster that has no other problem.
pub(crate) fn alone(own: &Statement) -> Plan {
    plan(&ClusterState::default(), &Scope::default(), own, &[])
}

/// Returns the plan for a scope, whatever the open issues state.
pub(crate) fn without_troubles(cluster: &ClusterState, scope: &Scope) -> Plan {
    plan(cluster, scope, &Statement::default(), &[])
}

/// Returns the advice about the members, the dead seeds and the outdated addresses; `None` if all may start.
pub fn for_members(cluster: &ClusterState) -> Option<String> {
    without_troubles(cluster, &Scope::members(cluster)).form().map(|mut form| form.finish())
}

/// Returns the advice for the nodes, under any of their names, that may have the last copy of lost events. It is one line.
pub fn for_copies<'a>(cluster: &ClusterState, names: impl IntoIterator<Item = &'a Name>) -> Option<String> {
    without_troubles(cluster, &Scope::nodes(names)).form().map(|mut form| form.finish())
}

/// Returns the steps for an alert. `own`: the statement of its issue. `others`: those of the other open issues of the cluster.
pub(crate) fn plan(cluster: &ClusterState, scope: &Scope, own: &Statement, others: &[Statement]) -> Plan {
    let near = || std::iter::once(own).chain(others.iter().filter(|other| other.is_near));
    let starts = near().any(Statement::would_start);
    // The round that shows a new leader can also show a loss, while the issue about the outage is still open.
    let has_ended_in_loss =
        own.trouble.sign == Sign::Outage && cluster.leader().is_some() && !cluster.last_copies().is_empty();
    let outage = Outage::of(cluster).or_else(|| Outage::stated(&own.trouble)).filter(|_| starts && !has_ended_in_loss);
    let ban = ban(cluster, scope, own, others, starts, outage.is_some());
    let is_whole = starts && (ban.is_some() || outage.is_some());
    let statements: Vec<&Statement> =
        if is_whole { std::iter::once(own).chain(others).collect() } else { near().collect() };

    let names = || scope.names.iter().chain(statements.iter().flat_map(|statement| statement.names()));
    let unknown = unknown_nodes(cluster, &statements);
    let shows_all = is_whole || ban.is_some() || has_ended_in_loss || !unknown.is_empty();
    let is_shown = |copy: &&Name| shows_all || names().any(|name| is_name_of(name, copy));
    let last_copies = cluster.last_copies().into_iter().filter(is_shown).chain(unknown).cloned().collect();
    let mut planner = Planner::new(statements, last_copies, ban.is_some());
    if let Some(ban) = ban {
        planner.under_ban(ban);
    } else {
        let former = cluster.former_lone_leader.clone().filter(|_| leader_without_follower(cluster).is_none());
        let former = former.filter(|_| starts || scope.is_about_starts).map(Condition::RanAlone);
        let foreign = outage.as_ref().map_or(&own.trouble.foreign, |outage| &outage.foreign);
        let recovered = (starts && !foreign.is_empty()).then(|| Condition::RecoveredOn(foreign.clone()));
        planner.steps.extend(former.into_iter().chain(recovered).map(Step::StartNoNodeIf));
        planner.with_starts(outage);
    }
    Plan { steps: planner.steps, is_whole }
}

/// Returns the names in logs that the gossip does not resolve, while one of them can be a member with a last copy.
fn unknown_nodes<'a>(cluster: &ClusterState, statements: &[&'a Statement]) -> BTreeSet<&'a Name> {
    let has_copy = cluster.last_copies().into_iter().any(|copy| cluster.resolve(copy).is_some());
    let logged = statements.iter().filter(|statement| has_copy && statement.is_logged());
    logged.flat_map(|statement| statement.names()).filter(|name| cluster.resolve(name).is_none()).collect()
}

fn ban(
    cluster: &ClusterState,
    scope: &Scope,
    own: &Statement,
    others: &[Statement],
    starts: bool,
    has_outage: bool,
) -> Option<Ban> {
    let of_lone_leader = lone_leader_ban(cluster).filter(|_| starts || scope.is_under_bans);
    // An election can show such leaders for a moment, so they count only once an issue states them.
    let stating = std::iter::once(own).chain(others.iter().filter(|_| starts && cluster.leader().is_none()));
    let stated = stating.map(|statement| &statement.trouble).find_map(|trouble| match trouble.sign {
        Sign::Leaders { may_have_shrunk } => Some(Ban::Leaders { nodes: trouble.nodes.clone(), may_have_shrunk }),
        _ => None,
    });
    // A running node with lost events takes part in the next election, and the side that loses it truncates its log.
    let may_elect =
        has_outage || scope.is_outage || (starts && (lacks_leader(cluster) || hazards::commits_wait(cluster)));
    of_lone_leader.or(stated).or_else(|| (may_elect && has_running_copy(cluster)).then_some(Ban::RunningCopy))
}

/// Collects the steps for the statements of one alert.
struct Planner {
    statements: Vec<Statement>,
    /// The nodes that stay stopped, because they may have the last copy of lost events.
    last_copies: Vec<Name>,
    steps: Vec<Step>,
}

impl Planner {
    fn new(statements: Vec<&Statement>, last_copies: Vec<Name>, has_ban: bool) -> Self {
        let statements = statements.into_iter().cloned().collect();
        let mut planner = Self { statements, last_copies, steps: Vec::new() };
        // A node that refuses its truncation keeps those events.
        let truncating = planner.nodes(|sign| *sign == Sign::Truncation);
        let mut refusing = planner.nodes(|sign| *sign == Sign::Refusal);
        refusing.retain(|node| truncating.contains(node) && !planner.is_last_copy(node));
        planner.last_copies.extend(refusing);
        let Self { statements, last_copies, .. } = &mut planner;
        for statement in statements {
            let is_about_copy = || last_copies.iter().any(|copy| statement.names().any(|name| is_name_of(name, copy)));
            let is_restricted = if statement.is_logged() { is_about_copy() } else { !last_copies.is_empty() };
            statement.settle(has_ban || is_restricted);
        }
        planner
    }

    fn under_ban(&mut self, ban: Ban) {
        self.steps.push(Step::StartNoNode(ban));
        self.copy(self.last_copies.clone(), Danger::LastCopy);
        self.copy(self.free_nodes(|sign| *sign == Sign::Truncation), Danger::Truncation);
        self.checks();
        self.repair(|_| true);
        let why = if self.last_copies.is_empty() { Recovery::NoStartHelps } else { Recovery::LastCopy };
        self.recover([self.last_copies.clone(), self.free_nodes(is_beyond_starts)].concat(), why);
    }

    fn with_starts(&mut self, outage: Option<Outage>) {
        let last_copies = self.last_copies.clone();
        let is_last_copy = |node: Option<&Name>| node.is_some_and(|node| is_among(node, &last_copies));
        self.copy(last_copies.clone(), Danger::LastCopy);
        self.repair(is_last_copy);
        self.recover(last_copies.clone(), Recovery::LastCopy);

        let beyond_starts = self.free_nodes(|sign| is_beyond_starts(sign) || *sign == Sign::Surplus);
        let mut decided = beyond_starts.clone();
        decided.extend(self.statements.iter().flat_map(Statement::nodes_with_custom_start).cloned());
        let own_text = self.statements.iter().find_map(Statement::own_text).cloned();
        let mut take = |has_sign: fn(&Sign) -> bool| {
            let nodes: Vec<Name> = self.free_nodes(has_sign).into_iter().filter(|it| !decided.contains(it)).collect();
            decided.extend(nodes.iter().cloned());
            nodes
        };
        let truncating = take(|sign| matches!(sign, Sign::Truncation | Sign::Truncated));
        let crashed = take(|sign| matches!(sign, Sign::Crash { .. }));
        let (silent, missing) = match own_text {
            Some(_) => Default::default(),
            None => (take(|sign| *sign == Sign::Silent), take(|sign| *sign == Sign::Missing)),
        };

        self.checks();
        if let Some(outage) = &outage {
            let silent = outage.silent.iter().filter(|node| !self.is_last_copy(node)).cloned().collect();
            self.steps.extend([Step::CheckCluster(silent), Step::StopEmptyNodes]);
        } else {
            let mut unsure = self.free_nodes(|sign| *sign == Sign::Crash { may_run: true });
            unsure.retain(|node| crashed.contains(node));
            self.add([silent.clone(), unsure].concat(), Step::CheckServers);
        }
        self.copy(self.free_nodes(|sign| *sign == Sign::Truncation), Danger::Truncation);
        self.repair(|node| !is_last_copy(node));
        self.start(truncating.clone(), Start::Twice);
        self.recover(truncating, Recovery::DeletedEvents);
        self.start(crashed, Start::AfterRepair);
        if let Some(outage) = outage {
            self.recover(self.free_nodes(is_beyond_starts), Recovery::NoStartHelps);
            if own_text.is_none() {
                self.steps.push(Step::StartOthers { except: [last_copies.clone(), beyond_starts].concat() });
                self.steps.push(Step::Recover { nodes: outage.silent, why: Recovery::NoLeader });
            }
        } else {
            self.start(silent, Start::IfStopped);
            self.start(missing, Start::Missing);
            self.beyond_starts();
            self.afterwards();
        }
        self.steps.extend(own_text.map(Step::Afterwards));
    }

    /// Adds the steps for the nodes that no start helps, while the other nodes may have a leader.
    fn beyond_starts(&mut self) {
        let refusing = self.free_nodes(|sign| *sign == Sign::Refusal);
        let surplus = self.nodes(|sign| *sign == Sign::Surplus);
        let mut replaced: Vec<Name> = [refusing.clone(), surplus].concat();
        for Statement { trouble, .. } in &self.statements {
            let Sign::Damage { stop_check } = &trouble.sign else { continue };
            for node in &trouble.nodes {
                if !replaced.contains(node) && !is_among(node, &self.last_copies) {
                    replaced.push(node.clone());
                    self.steps.push(Step::ReplaceData { node: node.clone(), stop_check: stop_check.clone() });
                }
            }
        }
        self.recover(refusing, Recovery::NoStartHelps);
    }

    fn checks(&mut self) {
        let checks = self.statements.iter().flat_map(|statement| &statement.trouble.checks);
        self.steps.extend(checks.cloned().map(Step::Check));
    }

    fn afterwards(&mut self) {
        let has_cause = self.statements.iter().any(Statement::is_logged);
        for Statement { trouble, .. } in &self.statements {
            let guess = trouble.guess.iter().filter(|_| !has_cause);
            self.steps.extend(trouble.afterwards.iter().chain(guess).cloned().map(Step::Afterwards));
        }
    }

    /// Adds the repairs for the selected nodes, each text once. A repair for a whole cluster has no node.
    fn repair(&mut self, is_selected: impl Fn(Option<&Name>) -> bool) {
        let mut statements: Vec<&Statement> = self.statements.iter().collect();
        // The custom text of a truncation can end with the start, which needs the repair of a crash first.
        statements.sort_by_key(|it| (!it.is_logged(), it.trouble.sign == Sign::Truncation, it.node()));
        let mut repairs: Vec<(Vec<Name>, &Name, bool)> = Vec::new();
        for statement in statements.into_iter().filter(|statement| is_selected(statement.node())) {
            for text in statement.repairs() {
                let node = statement.node().cloned();
                match repairs.iter_mut().find(|(_, other, _)| *other == text) {
                    Some((nodes, ..)) => nodes.extend(node.filter(|node| !nodes.contains(node))),
                    None => repairs.push((node.into_iter().collect(), text, statement.is_logged())),
                }
            }
        }
        let step = |(nodes, text, is_logged): (_, &Name, _)| Step::Repair { nodes, text: text.clone(), is_logged };
        self.steps.extend(repairs.into_iter().map(step));
    }

    fn copy(&mut self, nodes: Vec<Name>, why: Danger) {
        self.add(nodes, |nodes| Step::Copy { nodes, why });
    }

    fn start(&mut self, nodes: Vec<Name>, how: Start) {
        self.add(nodes, |nodes| Step::Start { nodes, how });
    }

    fn recover(&mut self, nodes: Vec<Name>, why: Recovery) {
        self.add(nodes, |nodes| Step::Recover { nodes, why });
    }

    fn add(&mut self, nodes: Vec<Name>, step: impl FnOnce(Vec<Name>) -> Step) {
        self.steps.extend((!nodes.is_empty()).then(|| step(nodes)));
    }

    /// Returns the nodes with such a sign, sorted.
    fn nodes(&self, has_sign: impl Fn(&Sign) -> bool) -> Vec<Name> {
        let troubles = self.statements.iter().map(|statement| &statement.trouble).filter(|it| has_sign(&it.sign));
        let mut nodes: Vec<Name> = troubles.flat_map(|trouble| trouble.nodes.iter().cloned()).collect();
        nodes.sort();
        nodes.dedup();
        nodes
    }

    /// Like [`nodes`](Self::nodes), without the last copies.
    fn free_nodes(&self, has_sign: impl Fn(&Sign) -> bool) -> Vec<Name> {
        self.nodes(has_sign).into_iter().filter(|node| !self.is_last_copy(node)).collect()
    }

    fn is_last_copy(&self, node: &Name) -> bool {
        is_among(node, &self.last_copies)
    }
}

fn is_beyond_starts(sign: &Sign) -> bool {
    matches!(sign, Sign::Refusal | Sign::Damage { .. })
}

/// Returns whether a name can mean one of the nodes. The log of a host can be that of any node on it.
fn is_among(name: &Name, nodes: &[Name]) -> bool {
    nodes.iter().any(|node| is_name_of(name, node))
}
