#![allow(clippy::float_cmp)] // the values are passed through unchanged

use tidegate_event::{IssueState, Reading, Severity, Signal};

use super::*;
use crate::test_util::{at, cluster, node};
use crate::{ClusterRounds, Condition, Finding, IssueDetails, NodeFatal};

mod restore;
mod retired;
mod updates;

fn key(name: &str) -> IssueKey {
    IssueKey::new("core-load", node(name))
}

fn issue_details(severity: Severity, value: f64) -> IssueDetails {
    IssueDetails {
        severity,
        summary: "Load over 2.0 a core".to_owned(),
        cause: format!("Load {value}."),
        remedy: "Look.".into(),
        evidence: vec![Reading::new("tidegate.core_load", value, "1").with_limit(2.0)],
    }
}

fn met(name: &str, value: f64, seconds: i64) -> Finding {
    Finding { key: key(name), condition: Condition::Met(issue_details(Severity::Warning, value)), at: at(seconds) }
}

fn critical(name: &str, value: f64, seconds: i64) -> Finding {
    Finding { key: key(name), condition: Condition::Met(issue_details(Severity::Critical, value)), at: at(seconds) }
}

fn cleared(name: &str, seconds: i64) -> Finding {
    let evidence = vec![Reading::new("tidegate.core_load", 1.0, "1")];
    Finding { key: key(name), condition: Condition::Cleared { cause: "Load 1.".to_owned(), evidence }, at: at(seconds) }
}

fn unknown(name: &str, why: &str, seconds: i64) -> Finding {
    Finding { key: key(name), condition: Condition::Unknown { why: why.to_owned() }, at: at(seconds) }
}

fn ledger() -> Ledger {
    Ledger::new(Random::seeded(1))
}

#[test]
fn opens_updates_and_closes_an_episode() {
    let mut ledger = ledger();
    let opened = ledger.apply(met("a", 2.5, 0)).expect("opens");
    assert_eq!((opened.sequence, opened.state, opened.stale), (1, IssueState::Open, false));
    assert_eq!((opened.opened_at, opened.at), (at(0), at(0)));
    let updated = ledger.apply(met("a", 3.0, 300)).expect("an update");
    assert_eq!((updated.sequence, updated.episode, updated.cause.as_str()), (2, opened.episode, "Load 3."));
    let closed = ledger.apply(cleared("a", 301)).expect("closes");
    assert_eq!((closed.sequence, closed.state, closed.episode), (3, IssueState::Closed, opened.episode));
    assert_eq!((closed.opened_at, closed.at), (at(0), at(301)));
    assert_eq!(
        (closed.severity, closed.summary.as_str()),
        (Severity::Warning, "High load on node a of cluster orders")
    );
    assert_eq!((closed.cause.as_str(), closed.evidence[0].value), ("Load 1.", 1.0));
    assert_eq!(ledger.open().count(), 0);
    let again = ledger.apply(met("a", 2.5, 302)).expect("opens again");
    assert_eq!(again.sequence, 1);
    assert_ne!(again.episode, opened.episode);
}

/// Each rise notifies again, so the severity must not fall and rise every minute.
#[test]
fn fault_of_a_node_opens_only_if_it_outlasts_the_outage_of_its_cluster() {
    let outage = IssueKey::new("cluster-unavailable", cluster());
    let fault = |resource: Resource, seconds| Finding {
        key: IssueKey::new("cluster-consensus", resource),
        ..met("a", 2.5, seconds)
    };
    let mut ledger = ledger();
    ledger.apply(Finding { key: outage.clone(), ..met("a", 2.5, 0) }).expect("opens");
    assert_eq!(ledger.apply(fault(node("a"), 0)), None);
    assert_eq!(ledger.apply(fault(cluster(), 0)), None);
    assert!(ledger.apply(fault(node("a").with_cluster("other"), 0)).is_some());
    ledger.apply(Finding { key: outage, ..cleared("a", 61) }).expect("closes");
    assert_eq!(ledger.tick(at(62)), [], "the findings during the outage are old");
    assert!(ledger.apply(fault(node("a"), 64)).is_some());
}

fn summarized(kind: &str, summary: &str, seconds: i64) -> Finding {
    let condition = Condition::Met(IssueDetails::new(Severity::Error, summary));
    Finding::new(IssueKey::new(kind, node("a")), condition, at(seconds))
}

#[test]
fn ended_problem_is_not_described_as_present() {
    for (kind, recovering, closed) in [
        (
            "cluster-consensus",
            "Recovered: Problem with node a of cluster orders",
            "Problem with node a of cluster orders",
        ),
        ("kind-of-a-user", "Node a is down", "Node a is down"),
    ] {
        let clear = |seconds| Finding { key: IssueKey::new(kind, node("a")), ..cleared("a", seconds) };
        let mut ledger = ledger();
        ledger.apply(summarized(kind, "Node a is down", 0)).expect("opens");
        assert_eq!(ledger.apply(clear(10)).expect("closes").summary, closed);
        let again = ledger.apply(summarized(kind, "Node a is down", 20)).expect("opens");
        assert!(!Ledger::is_recovering(&again));
        let gone = ledger.apply(clear(30)).expect("an update");
        assert_eq!(gone.summary, recovering);
        assert!(Ledger::is_recovering(&gone));
        assert_eq!(ledger.tick(at(930))[0].summary, closed);
    }
}

#[test]
fn outage_contains_the_cause_that_the_node_has_logged() {
    let cause = "It has failed, says n1:2113.";
    let finding = |key: IssueKey, cause: &str| {
        let details = IssueDetails { cause: cause.to_owned(), ..issue_details(Severity::Error, 1.0) };
        Finding { key, condition: Condition::Met(details), at: at(0) }
    };
    let of_cluster =
        |kind, node: &str| tidegate_event::internal::with_nodes(IssueKey::new(kind, cluster()), vec![node.into()]);
    for (key, logged) in [
        (IssueKey::new("node-restarting", node("n1:2113")), " Load over 2.0 a core: The disk is full."),
        (of_cluster("cluster-consensus", "n1:2113"), " Load over 2.0 a core: The disk is full."),
        (of_cluster("cluster-consensus", "n2:2113"), ""),
        (IssueKey::new("node-restarting", node("n2:2113")), ""),
        (of_cluster("cluster-unavailable", "n1:21130"), ""),
        (IssueKey::new("core-load", node("n1:2113")), ""),
    ] {
        let mut ledger = ledger();
        ledger.apply(finding(IssueKey::new(NodeFatal::KIND, node("n1:2113")), "The disk is full.")).expect("opens");
        let outage = ledger.apply(finding(key, cause)).expect("opens");
        assert_eq!(outage.cause, format!("{cause}{logged}"), "{:?}", outage.key);
    }
}

/// A value that varies around its limit.
#[test]
fn issue_that_returns_stays_open_until_the_problem_is_gone_for_fifteen_minutes() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 0));
    assert!(ledger.apply(cleared("a", 60)).expect("the first time").is_closed());
    let again = ledger.apply(met("a", 2.5, 120)).expect("opens again");
    assert!(again.cause.ends_with("closes after 15 minutes without the problem."), "{}", again.cause);
    for time in [180, 300, 420] {
        let gone = ledger.apply(cleared("a", time)).expect("an update");
        assert_eq!(gone.cause, "Load 1. The issue closes in 15 minutes unless the problem returns.");
        assert_eq!(ledger.apply(unknown("a", "No answer.", time + 1)), None, "it may be over");
        let back = ledger.apply(met("a", 2.5, time + 60)).expect("an update");
        assert_eq!((back.episode, back.is_closed()), (again.episode, false));
    }
    let gone = ledger.apply(cleared("a", 600)).expect("an update");
    let mut ledger = self::ledger();
    ledger.restore([gone]);
    assert_eq!(ledger.tick(at(1_499)), [], "also after a restart");
    let closed = ledger.tick(at(1_500)).remove(0);
    assert_eq!(closed.cause, "Load 1. The problem has not recurred for 15 minutes.");
    assert!(closed.is_closed());

    ledger.tick(at(5_100));
    // An hour after the last close.
    ledger.apply(met("a", 2.5, 5_101));
    assert!(ledger.apply(cleared("a", 5_102)).expect("an hour later").is_closed());
}

#[test]
fn ignores_findings_without_an_open_issue() {
    let mut ledger = ledger();
    assert_eq!(ledger.apply(cleared("a", 0)), None);
    assert_eq!(ledger.apply(unknown("a", "No answer.", 0)), None);
    assert_eq!(ledger.close(&key("a"), "No detector.", at(0)), None);
}

#[test]
fn truncates_times_to_milliseconds() {
    let mut ledger = ledger();
    let finding = Finding { at: at(0) + TimeDelta::nanoseconds(1_999_999), ..met("a", 2.5, 0) };
    let opened = ledger.apply(finding).expect("opens");
    assert_eq!((opened.at, opened.opened_at), (at(0) + TimeDelta::milliseconds(1), opened.at));
}

#[test]
fn closes_an_issue_without_a_finding() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 0));
    let closed = ledger.close(&key("a"), "No detector any more.", at(1)).expect("closes");
    assert_eq!((closed.cause.as_str(), closed.sequence), ("No detector any more.", 2));
    assert_eq!(closed.evidence[0].value, 2.5);
}

#[test]
fn removes_readings_that_are_not_finite() {
    let mut ledger = ledger();
    let mut finding = met("a", 2.5, 0);
    if let Condition::Met(details) = &mut finding.condition {
        details.evidence.push(Reading::new("broken", f64::NAN, "1"));
    }
    assert_eq!(ledger.apply(finding.clone()).expect("opens").evidence.len(), 1);
    assert_eq!(ledger.apply(finding), None, "no update");
}

#[test]
fn equal_seeds_and_findings_give_equal_events() {
    let run = || {
        let mut ledger = ledger();
        let findings = [met("b", 2.5, 0), met("a", 2.5, 0), cleared("b", 1), met("b", 2.5, 2)];
        findings.into_iter().filter_map(|finding| ledger.apply(finding)).collect::<Vec<_>>()
    };
    assert_eq!(run(), run());
}

#[test]
fn finds_the_issues_of_one_cluster_among_all_kinds() {
    let mut ledger = ledger();
    let clusters = [None, Some("a"), Some("ab"), Some("b")];
    let resource = |cluster: Option<&str>| Resource { cluster: cluster.map(Into::into), ..Resource::new() };
    // Each kind has issues in another subset of the clusters, and some names begin with others.
    for subset in 0..16 {
        for (_, cluster) in clusters.iter().enumerate().filter(|(index, _)| subset >> index & 1 == 1) {
            for subject in [resource(*cluster), resource(*cluster).with_node("n")] {
                ledger.apply(Finding { key: IssueKey::new(format!("k{subset}"), subject), ..met("n", 3.0, 0) });
            }
        }
    }
    for cluster in clusters.into_iter().chain([Some("aa"), Some("z")]).map(resource) {
        let expected: Vec<_> = ledger.open().filter(|issue| issue.key.resource().cluster == cluster.cluster).collect();
        assert_eq!(ledger.open_in_cluster(&cluster).collect::<Vec<_>>(), expected, "{cluster}");
    }
    assert_eq!(ledger.open_in_cluster(&resource(Some("a"))).count(), 16);
}
