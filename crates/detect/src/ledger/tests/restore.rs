//! The ledger after a restart.

use super::*;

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
