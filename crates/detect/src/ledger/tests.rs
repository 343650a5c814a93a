#![allow(clippy::float_cmp)] // the values are passed through unchanged

use tidegate_event::{IssueState, Reading, Severity, Signal};

use super::*;
use crate::test_util::{at, cluster, node};
use crate::{ClusterRounds, Condition, Finding, IssueDetails, NodeFatal};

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

#[test]
fn delays_updates_and_sends_the_latest() {
    let mut ledger = ledger().with_update_interval(Duration::from_mins(1));
    ledger.apply(met("a", 2.5, 0));
    assert_eq!(ledger.apply(met("a", 2.6, 10)), None);
    assert_eq!(ledger.apply(met("a", 2.7, 20)), None);
    assert_eq!(ledger.tick(at(59)), []);
    let events = ledger.tick(at(60));
    assert_eq!(events.iter().map(|event| (event.sequence, event.evidence[0].value)).collect::<Vec<_>>(), [(2, 2.7)]);
    assert_eq!(ledger.tick(at(600)), [], "sent once");
    assert!(ledger.apply(met("a", 2.8, 600)).is_some(), "after the interval");
}

#[test]
fn drops_a_delayed_update_that_was_reverted() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 0));
    assert_eq!(ledger.apply(met("a", 2.6, 10)), None);
    assert_eq!(ledger.apply(met("a", 2.5, 20)), None);
    assert_eq!(ledger.tick(at(900)), []);
}

#[test]
fn changed_values_are_an_update_even_with_equal_texts() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 0));
    let mut finding = met("a", 2.5, 300);
    if let Condition::Met(details) = &mut finding.condition {
        details.evidence[0].value = 2.501;
    }
    assert!(ledger.apply(finding).is_some());
}

/// Each rise notifies again, so the severity must not fall and rise every minute.
#[test]
fn severity_rises_at_once_and_falls_after_ten_minutes() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 0));
    let risen = ledger.apply(critical("a", 4.0, 1)).expect("at once");
    assert_eq!((risen.severity, risen.sequence), (Severity::Critical, 2));
    for minute in 0..9 {
        let events =
            [met("a", 2.5, 60 * minute + 2), critical("a", 4.0, 60 * minute + 32)].map(|one| ledger.apply(one));
        assert!(events.iter().flatten().all(|event| event.severity == Severity::Critical), "{events:?}");
    }
    ledger.apply(met("a", 2.5, 600));
    assert!(ledger.tick(at(1_199)).iter().all(|event| event.severity == Severity::Critical));
    let fallen = ledger.tick(at(1_200));
    assert_eq!(fallen.iter().map(|event| event.severity).collect::<Vec<_>>(), [Severity::Warning]);
}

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
fn another_problem_is_sent_sooner_than_other_numbers() {
    for (summary, due) in [("Node a is down, 2 are alive", 300), ("Node a is cut off, 1 are alive", 30)] {
        let mut ledger = ledger();
        ledger.apply(summarized("cluster-consensus", "Node a is down, 1 are alive", 0)).expect("opens");
        assert_eq!(ledger.apply(summarized("cluster-consensus", summary, 3)), None);
        assert_eq!(ledger.tick(at(due - 1)), []);
        assert_eq!(ledger.tick(at(due))[0].summary, summary);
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
fn marks_and_unmarks_stale_issues_at_once() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 0));
    let stale = ledger.apply(unknown("a", "No answer.", 1)).expect("stale at once");
    assert_eq!((stale.state, stale.stale, stale.cause.as_str()), (IssueState::Open, true, "No answer."));
    assert_eq!(stale.evidence[0].value, 2.5, "the last measured value");
    assert_eq!(ledger.apply(unknown("a", "No answer.", 2)), None);
    assert_eq!(ledger.apply(unknown("a", "Refused.", 3)), None, "another reason waits for the interval");
    assert_eq!(ledger.tick(at(301)).len(), 1);
    let known = ledger.apply(met("a", 2.5, 302)).expect("known at once");
    assert_eq!((known.stale, known.sequence), (false, 4));
    ledger.apply(unknown("a", "No answer.", 303));
    let closed = ledger.apply(cleared("a", 304)).expect("closes");
    assert!(!closed.stale);
}

#[test]
fn stale_issue_keeps_the_values_of_a_delayed_update() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 0));
    ledger.apply(met("a", 3.5, 1));
    let stale = ledger.apply(unknown("a", "No answer.", 2)).expect("stale");
    assert_eq!(stale.evidence[0].value, 3.5);
    assert_eq!(ledger.tick(at(900)), [], "no update is left");
}

#[test]
fn ignores_findings_without_an_open_issue() {
    let mut ledger = ledger();
    assert_eq!(ledger.apply(cleared("a", 0)), None);
    assert_eq!(ledger.apply(unknown("a", "No answer.", 0)), None);
    assert_eq!(ledger.close(&key("a"), "No detector.", at(0)), None);
}

#[test]
fn times_never_decrease_within_an_episode() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 100));
    let update = ledger.apply(critical("a", 4.0, 50)).expect("an update");
    let closed = ledger.apply(cleared("a", 60)).expect("closes");
    assert_eq!((update.at, closed.at, closed.opened_at), (at(100), at(100), at(100)));
}

#[test]
fn updates_continue_after_the_clock_was_set_back() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 7_200));
    assert!(ledger.apply(met("a", 2.6, 0)).is_some());
    assert_eq!(ledger.apply(met("a", 2.7, 10)), None, "the interval still applies");
    assert_eq!(ledger.tick(at(300)).len(), 1);
}

#[test]
fn truncates_times_to_milliseconds() {
    let mut ledger = ledger();
    let finding = Finding { at: at(0) + TimeDelta::nanoseconds(1_999_999), ..met("a", 2.5, 0) };
    let opened = ledger.apply(finding).expect("opens");
    assert_eq!((opened.at, opened.opened_at), (at(0) + TimeDelta::milliseconds(1), opened.at));
}

#[test]
fn retired_resources_close_and_are_ignored_until_reinstated() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 0));
    ledger.apply(met("b", 2.5, 0));
    let volume = IssueKey::new("disk-usage", node("a").with_part("/var"));
    ledger.apply(Finding { key: volume.clone(), ..met("a", 2.5, 0) });
    let closed = ledger.retire(&node("a"), "Node a was removed.", at(1));
    let keys: Vec<&IssueKey> = closed.iter().map(|event| &event.key).collect();
    assert_eq!(keys, [&key("a"), &volume]);
    assert!(closed.iter().all(|event| event.is_closed() && event.cause == "Node a was removed."));
    assert_eq!(ledger.retired().collect::<Vec<_>>(), [(&node("a"), "Node a was removed.")]);
    assert_eq!(ledger.apply(met("a", 9.0, 2)), None);
    assert_eq!(ledger.open().map(|event| &event.key).collect::<Vec<_>>(), [&key("b")]);
    ledger.reinstate(&node("a"));
    assert_eq!(ledger.apply(met("a", 9.0, 3)).map(|event| event.sequence), Some(1));
}

#[test]
fn reinstating_includes_parts_but_not_the_covering_resource() {
    let cluster = Resource::new().with_cluster("orders");
    let mut ledger = ledger();
    ledger.retire(&cluster, "Cluster sold.", at(0));
    ledger.reinstate(&node("a"));
    assert_eq!(ledger.apply(met("a", 2.5, 1)), None, "its cluster is still retired");
    ledger.retire(&node("b"), "Node removed.", at(2));
    ledger.reinstate(&cluster);
    assert_eq!(ledger.retired().count(), 0);
    assert!(ledger.apply(met("b", 2.5, 3)).is_some());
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
fn ignores_older_events_of_the_journal() {
    let mut ledger = ledger();
    let opened = ledger.apply(met("a", 2.5, 0)).expect("opens");
    let update = ledger.apply(critical("a", 4.0, 1)).expect("an update");
    ledger.fold(&opened);
    assert_eq!(ledger.find(&key("a")), Some(&update));
    let closed = ledger.apply(cleared("a", 2)).expect("closes");
    for event in [&opened, &update, &closed] {
        ledger.fold(event);
        assert_eq!(ledger.find(&key("a")), None);
    }
    let second = ledger.apply(met("a", 2.5, 3)).expect("opens again");
    let mut restarted = self::ledger();
    restarted.restore([second.clone()]);
    for event in [&opened, &update, &closed, &second] {
        restarted.fold(event);
        assert_eq!(restarted.find(&key("a")), Some(&second), "ignores the earlier episode");
    }
}

#[test]
fn sequences_continue_after_lost_events() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 0));
    ledger.skip_lost(4);
    let closed = ledger.apply(cleared("a", 1)).expect("closes");
    assert_eq!(closed.sequence, 6);

    let opened = ledger.apply(met("a", 2.5, 1)).expect("opens again");
    let mut restarted = self::ledger();
    restarted.restore([opened]);
    restarted.skip_lost(9);
    // These events were created before the loss was detected.
    let decided = [critical("a", 4.0, 2), cleared("a", 2), met("a", 2.5, 2)].map(|finding| ledger.apply(finding));
    for event in decided.iter().flatten() {
        restarted.fold(event);
        assert_eq!(restarted.find(&key("a")), Some(event).filter(|event| !event.is_closed()));
    }

    ledger.apply(met("b", 2.5, 2));
    ledger.skip_lost(u64::MAX);
    assert_eq!(ledger.apply(cleared("b", 3)).expect("closes").sequence, u32::MAX);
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
fn retired_resource_replaces_its_retired_parts() {
    let mut ledger = Ledger::new(Random::seeded(1));
    let cluster = Resource::new().with_cluster("orders");
    let node = cluster.clone().with_node("a");
    let volume = node.clone().with_part("/data");
    for resource in [&volume, &node] {
        ledger.retire(resource, "sold", at(0));
    }
    assert!(ledger.retired().map(|(resource, _)| resource).eq([&node]));
    ledger.retire(&cluster, "sold", at(0));
    ledger.retire(&volume, "sold", at(0));
    assert!(ledger.retired().map(|(resource, _)| resource).eq([&cluster]));
    let elsewhere = Resource::new().with_node("a");
    for (resource, retired) in [(&volume, true), (&node, true), (&elsewhere, false)] {
        assert_eq!(ledger.is_retired(resource), retired, "{resource}");
    }
}

#[test]
fn after_a_restore_the_first_gossip_round_repeats_only_logged_issues() {
    let mut crash = IssueDetails::new(Severity::Critical, "Fatal error");
    crash.evidence.push(Reading::new(crate::kurrentdb::log::LINES, 1.0, "1"));
    let crash = Finding::new(IssueKey::new(NodeFatal::KIND, node("a")), Condition::Met(crash), at(0));
    let (mut before, mut ledger) = (ledger(), ledger());
    ledger.restore([met("a", 85.0, 0), crash].into_iter().filter_map(|finding| before.apply(finding)));
    ledger.repeat_open();
    let views = Signal::Views(ClusterViews { resource: cluster(), at: at(0), expected: None, nodes: Vec::new() });
    let repeated = ledger.observe_round(&ClusterRounds::default().observe(&views).expect("a round"));
    // The other problem may have ended since the backup, and a repetition would open its incident again.
    assert_eq!(repeated.iter().map(|issue| &**issue.key.kind()).collect::<Vec<_>>(), [NodeFatal::KIND]);
    assert!(ledger.has_repeats() && ledger.apply(met("a", 85.0, 20)).is_some());
    assert_eq!((ledger.apply(met("a", 85.0, 30)), ledger.has_repeats()), (None, false));
}

#[test]
fn relapse_replaces_the_remedy_of_a_comeback_that_0_1_7_has_saved() {
    let finding = |remedy: &str, seconds| {
        let details = IssueDetails::new(Severity::Critical, "Fatal error").with_remedy(remedy);
        Finding::new(IssueKey::new(NodeFatal::KIND, node("a")), Condition::Met(details), at(seconds))
    };
    let mut saved = serde_json::json!(ledger().apply(finding("Enable the restart again.", 0)));
    saved["key"]["circumstances"] = serde_json::json!({ "comeback": "is_back" });
    saved["key"]["before_remark"] =
        serde_json::json!({ "sequence": 1, "summary": "Fatal error", "cause": "", "remedy": "Copy the data." });
    let mut ledger = ledger();
    ledger.restore(serde_json::from_value::<IssueEvent>(saved));
    let relapse = ledger.apply(finding("Copy the data.", 60)).expect("an event");
    assert_eq!((&*relapse.remedy, &*relapse.for_pager().remedy), ("Copy the data.", "Copy the data."));
}

#[test]
fn retiring_a_cluster_removes_its_state() {
    let mut ledger = ledger();
    ledger.composer.clusters.entry(cluster().cluster).or_default();
    for other in [node("a"), cluster().with_part("/data"), Resource::new().with_cluster("billing")] {
        ledger.retire(&other, "Removed.", at(0));
    }
    assert_eq!(ledger.composer.clusters.len(), 1);
    ledger.retire(&cluster(), "Removed.", at(0));
    assert!(ledger.composer.clusters.is_empty());
}

#[test]
fn duration_is_that_of_the_problem_also_after_a_return_a_restart_and_a_clock_step() {
    let recovered = |seconds| crate::internal::waiting_to_close(key("a"), "Low.", at(seconds));
    let mut before = ledger();
    before.apply(Finding { key: key("a").with_began_at(at(0)), ..met("a", 3.0, 600) });
    assert_eq!(before.apply(recovered(700)).expect("at once").last_seen_at(), Some(at(700)));
    let returned = before.apply(met("a", 3.0, 800)).expect("at once");
    assert_eq!((returned.began_at(), returned.opened_at, returned.last_seen_at()), (at(0), at(600), None));
    let json = serde_json::to_string(&before.apply(recovered(900))).expect("JSON");

    let mut after = ledger();
    after.restore([serde_json::from_str(&json).expect("an event")]);
    after.apply(recovered(950));
    after.step_clock(TimeDelta::hours(1));
    let closed = after.apply(cleared("a", 4_800)).expect("closed");
    assert_eq!((closed.began_at(), closed.duration().num_seconds()), (at(3_600), 900));
}

#[test]
fn current_issue_has_the_value_of_a_delayed_update() {
    let mut ledger = ledger();
    ledger.apply(met("a", 2.5, 0));
    assert_eq!(ledger.apply(met("a", 7.7, 10)), None);
    let current = ledger.current().next().expect("an issue");
    assert_eq!((current.sequence, &*current.cause, current.value().map(|it| it.value)), (1, "Load 7.7.", Some(7.7)));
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
