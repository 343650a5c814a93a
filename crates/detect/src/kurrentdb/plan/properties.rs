//! The promises of all plans, in random clusters with random troubles.

use std::collections::BTreeSet;

use tidegate_base::Random;
use tidegate_event::internal::{Comeback, Precaution};
use tidegate_event::{IssueEvent, IssueKey, Name, NodeState};

use super::site::Site;
use super::step::{Danger, Plan, Step};
use crate::compose::troubles::is_logged_stop;
use crate::{Condition, Finding};

const RESTART: &str = "Restart the node.";

fn reword(mut finding: Finding, words: fn(&str) -> String) -> Finding {
    if let Condition::Met(details) = &mut finding.condition {
        details.remedy = words(&details.remedy).into();
    }
    finding
}

/// Returns the nodes that a step starts, or may start. `earlier`: those of the steps before it.
fn started(step: &Step, site: &Site, earlier: &BTreeSet<Name>) -> Vec<Name> {
    match step {
        Step::Start { nodes, .. } => nodes.clone(),
        Step::Repair { nodes, text, .. } if text.contains(RESTART) => nodes.clone(),
        Step::ReplaceData { node, .. } => vec![node.clone()],
        Step::StartOthers { except } => {
            let all = site.state.nodes.iter().map(|node| node.name.clone());
            all.filter(|node| !except.contains(node) && !earlier.contains(node)).collect()
        }
        _ => Vec::new(),
    }
}

/// The effects of a plan.
#[derive(Debug, Default)]
struct Reading {
    has_ban: bool,
    copied: BTreeSet<Name>,
    kept_stopped: BTreeSet<Name>,
    started: BTreeSet<Name>,
    started_without_copy: BTreeSet<Name>,
    starts_without_order: bool,
}

fn read(plan: &Plan, site: &Site) -> Reading {
    let (mut reading, mut has_order) = (Reading::default(), false);
    for step in &plan.steps {
        let nodes = started(step, site, &reading.started);
        // The check of a replacement refuses without a leader.
        let is_checked = matches!(step, Step::ReplaceData { .. } | Step::Repair { is_logged: false, .. });
        reading.starts_without_order |= !has_order && !is_checked && !nodes.is_empty();
        reading.started_without_copy.extend(nodes.iter().filter(|node| !reading.copied.contains(*node)).cloned());
        reading.started.extend(nodes);
        match step {
            Step::StartNoNode(_) => reading.has_ban = true,
            Step::StopEmptyNodes => has_order = true,
            Step::StartOthers { except } => reading.kept_stopped.extend(except.iter().cloned()),
            Step::Copy { nodes, why } => {
                reading.copied.extend(nodes.iter().cloned());
                reading.kept_stopped.extend(nodes.iter().filter(|_| *why == Danger::LastCopy).cloned());
            }
            _ => {}
        }
    }
    reading
}

fn check(site: &Site, are_texts_built_in: bool) -> Result<(), String> {
    let state = &site.state;
    let plans = site.ledger.plans();
    let is_back = |issue: &IssueEvent| issue.facts.circumstances().comeback == Some(Comeback::IsBack);
    let readings: Vec<_> =
        plans.iter().filter(|(issue, _)| !is_back(issue)).map(|it| (it, read(&it.1, site))).collect();
    for ((issue, plan), own) in &readings {
        let fail = |fault: &str| Err(format!("{fault}: {}\n{}\n{plan:?}", issue.key.id(), issue.remedy));
        let (needed, for_pager) = (plan.circumstances(), issue.for_pager());
        let lacks = |sent: &IssueEvent| {
            let sent = sent.facts.circumstances();
            sent.forbids_start != needed.forbids_start || !needed.precautions.is_subset(&sent.precautions)
        };
        let runs =
            issue.key.resource().node.as_ref().and_then(|node| state.node(node)).is_some_and(NodeState::is_alive);
        let may_keep_text = issue.facts.circumstances().comeback.is_some()
            || (runs && is_logged_stop(&issue.key) && needed.precautions.contains(&Precaution::SafeOrder));
        if lacks(issue) || (lacks(&for_pager) && !may_keep_text) {
            return fail("the alert lacks a step of its plan");
        } else if state.last_copies().into_iter().any(|copy| own.started.contains(copy)) {
            return fail("it starts a last copy");
        } else if (own.has_ban || state.lone_leader.is_some()) && !own.started.is_empty() && are_texts_built_in {
            return fail("it starts a node under a ban");
        } else if own.has_ban && (!own.started.is_empty() || issue.remedy.contains(RESTART)) {
            return fail("a custom text outlasts a ban");
        } else if state.leaders.is_empty()
            && state.size.voters > 1
            && site.runs.contains(&false)
            && own.starts_without_order
        {
            return fail("it starts a node before the empty ones are stopped");
        }
        for ((other, _), theirs) in &readings {
            // The custom text of a running node is the operator's choice, and no step of a plan.
            let is_planned = are_texts_built_in || plan.steps.len() > 1;
            let skips_copy = is_planned && !own.started_without_copy.is_disjoint(&theirs.copied);
            let starts_too_much = !own.started.is_disjoint(&theirs.kept_stopped) && are_texts_built_in;
            if skips_copy || starts_too_much || (theirs.has_ban && is_planned && !own.started.is_empty()) {
                return fail(&format!("it disagrees with {}\n{}\n", other.key.id(), other.remedy));
            }
        }
    }
    Ok(())
}

fn holds_with(wrap: fn(Finding) -> Finding, are_texts_built_in: bool) {
    let mut seen = BTreeSet::new();
    for seed in 0..80 {
        let mut random = Random::seeded(seed);
        let mut site = Site::new([1, 3, 3, 5][usize::try_from(seed % 4).expect("small")]);
        site.wrap = wrap;
        for step in 0..14 {
            site.change(&mut random);
            if let Err(fault) = check(&site, are_texts_built_in) {
                panic!("seed {seed}, step {step}: {fault}");
            }
            let steps = site.ledger.plans().into_iter().flat_map(|(_, plan)| plan.steps);
            seen.extend(steps.map(|step| format!("{step:?}").split([' ', '(']).next().map(str::to_owned)));
        }
    }
    // A custom text takes the place of some steps.
    assert!(seen.len() >= if are_texts_built_in { 12 } else { 9 }, "{seen:?}");
}

#[test]
fn no_plan_is_unsafe_and_all_agree() {
    holds_with(|finding| finding, true);
}

#[test]
fn that_holds_if_a_wrapper_adds_to_each_remedy() {
    holds_with(|finding| reword(finding, |remedy| format!("See the wiki. {remedy} {RESTART}")), false);
}

#[test]
fn that_holds_if_a_wrapper_replaces_each_remedy() {
    holds_with(|finding| reword(finding, |_| RESTART.to_owned()), false);
}

#[test]
fn that_holds_if_a_wrapper_creates_new_keys() {
    let with_new_key = |finding: Finding| {
        let key = IssueKey::new(finding.key.kind().clone(), finding.key.resource().clone());
        reword(Finding { key, ..finding }, |_| RESTART.to_owned())
    };
    holds_with(with_new_key, false);
}
