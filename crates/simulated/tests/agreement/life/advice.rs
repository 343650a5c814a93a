//! Follows the remedies that ask for an edit. Their issues must then close.

use std::time::Duration;

use super::picture::{Picture, Problem};
use super::site::{Site, hosts_in};
use crate::oracle::Judgement;

pub(super) async fn follow(site: &mut Site, before: &Picture, result: &mut Judgement) {
    let is_complete = site.members.keys().all(|member| site.runs(*member));
    let is_about_file = |problem: &Problem| match problem {
        Problem::Node(machine) => site.retired.contains(machine),
        other => *other == Problem::File,
    };
    let followed: Vec<_> = before.problems.iter().filter(|(problem, _)| is_about_file(problem)).collect();
    if followed.is_empty() || !is_complete || before.has(&Problem::Outage) {
        return;
    }
    let (mut file, voters) = (site.file.clone(), site.voters());
    let is_size_right = file.expected_nodes == Some(voters.len());
    let mut restarts = false;
    for clause in followed.iter().flat_map(|(_, texts)| texts.remedy.split(". ")).flat_map(|text| text.split(", ")) {
        if clause.contains("from `nodes`") {
            file.nodes.retain(|host| !hosts_in(clause).contains(host));
        } else if clause.contains("to `nodes`") {
            file.nodes.extend(hosts_in(clause));
        } else if let Some((_, value)) = clause.split_once("`expected_nodes` to ") {
            let advised = value.trim_end_matches('.').parse().ok().filter(|_| !is_size_right);
            file.expected_nodes = Some(advised.unwrap_or(voters.len()));
        }
        restarts |= clause.contains("lower ClusterSize") || (is_size_right && clause.contains("correct ClusterSize"));
    }
    if restarts {
        site.restart_with_size(&voters, voters.len()).await;
    }
    if file.nodes.is_empty() {
        result.errors.insert("the advice leaves no address".to_owned());
        return;
    }
    site.set_file(file).await;
    site.run(Duration::from_secs(65)).await;
    let after = Picture::take(site, &site.agent).await;
    result.remarks.insert("the test has followed the advice".to_owned());
    for (problem, texts) in followed.iter().filter(|(problem, _)| after.has(problem)) {
        println!("  {} {}\n  {:?}", texts.cause, texts.remedy, after.problems[problem]);
        result.errors.insert("the advice does not close its issue".to_owned());
    }
}
