//! The words of the plans, and the events that bring them to a pager.

use tidegate_event::internal::{Circumstances, Composed, Memo, Precaution, Sign};
use tidegate_event::{IssueEvent, IssueKey, Resource, Severity};

use super::site::{CRASH, DAMAGE, FULL_DISK, REFUSAL, Site, TRUNCATION, name};
use crate::remedy::Target;
use crate::test_util::node;
use crate::{Condition, Finding, IssueDetails, Threshold};

const ORDER: &str =
    "Stop any node that is empty, or restored and not caught up. Keep it stopped until there is a leader.";

impl Site {
    /// Returns the last event of an issue of the first node, or of the cluster.
    fn alert(&self, kind: &str) -> &IssueEvent {
        let is_first = |issue: &IssueEvent| issue.key.resource().node.as_ref().is_none_or(|node| *node == name(0));
        self.ledger.open().find(|issue| **issue.key.kind() == *kind && is_first(issue)).expect(kind)
    }

    /// Returns the number of events that have changed the text of a pager.
    fn edits(&self, kind: &str) -> usize {
        let own = self.events.iter().filter(|issue| **issue.key.kind() == *kind && issue.sequence > 1);
        own.filter(|issue| !issue.for_pager().is_unchanged_since(issue.sequence - 1)).count()
    }
}

#[test]
fn ordinary_remedies_are_one_paragraph() {
    let status = "`sudo systemctl status kurrentdb eventstore`";
    let mut site = Site::new(3);
    site.runs[0] = false;
    site.run(15);
    assert_eq!(
        *site.alert("cluster-consensus").remedy,
        format!(
            "Check the server on a: {status}. Start it if it has stopped, or check the network. If it was retired, add a new \
             node in its place, and keep `expected_nodes`."
        )
    );
    site.end(0, CRASH);
    site.run(1);
    let crash = format!(
        "Check whether node a:2113 is running again ({status}). Read the exception and the log lines before it, and remove the \
         cause. Then start the node if it has stopped."
    );
    assert_eq!(["node-fatal", "cluster-consensus"].map(|kind| &*site.alert(kind).remedy), [&*crash; 2]);
}

#[test]
fn log_without_a_node_gets_a_whole_sentence() {
    let trouble = Target::of(&Resource::new()).trouble(Sign::Crash { may_run: true });
    assert!(super::remedy(&trouble).starts_with("Check whether the node is running again"));
}

#[test]
fn all_alerts_of_an_outage_show_one_list() {
    let mut site = Site::new(3);
    site.end(0, TRUNCATION);
    site.run(15);
    site.end(1, FULL_DISK);
    site.run(21);
    let expected = format!(
        "1. Check the server on a and b, and the network: `sudo systemctl status kurrentdb eventstore`\n\
         If a server has stopped:\n\
         2. {ORDER}\n\
         In any case:\n\
         3. Disable the automatic restart of a:2113.\n\
         4. Copy the data and index directories of a:2113. A start deletes the events, so keep any earlier copy.\n\
         5. For b:2113: Free space on the node's full volume (`df -h`), or enlarge it. Never delete database files.\n\
         6. Start a:2113 if it has stopped, unless step 2 applies. If it exits, start it again: `sudo systemctl start kurrentdb || \
         sudo systemctl start eventstore`\n\
         7. If you need the deleted events, or a start fails with `MaxTruncation`, follow the recovery guide.\n\
         8. Start b:2113 if it has stopped, unless step 2 applies.\n\
         9. Start all other nodes, except those of step 2.\n\
         10. If too few nodes run, or there is still no leader, follow the recovery guide.\n\
         Recovery guide: `tidegate guide recover-a-cluster`"
    );
    assert_eq!(site.ledger.open().count(), 4);
    for issue in site.ledger.open() {
        assert_eq!([&*issue.remedy, &*issue.for_pager().remedy], [&*expected; 2], "{}", issue.key.id());
    }
}

#[test]
fn ban_keeps_a_built_in_repair_and_removes_a_restart() {
    let mut site = Site::new(3);
    site.end(0, FULL_DISK);
    (site.runs[1], site.leads_alone) = (false, true);
    site.run(11);
    let crash = &site.alert("node-fatal").remedy;
    assert!(crash.starts_with("Start or restart no node yet.\n1. If c:2113 runs with"), "{crash}");
    assert!(crash.contains("\n2. For a:2113: Free space") && !crash.contains("Start a"), "{crash}");

    let volume = tidegate_event::Sample::volume(&node("a:2113"), "/data", 99, 100, site.now());
    let rule = crate::Rule::at_once(0.8);
    for (builder, is_kept) in [(Threshold::disk_usage(), true), (Threshold::disk_usage().with_remedy("Reboot."), false)]
    {
        let mut detector = builder.with_open(rule).build().expect("valid");
        let samples = volume.iter();
        let findings = samples.flat_map(|sample| crate::test_util::observe(&mut detector, &sample.clone().into()));
        let mut ledger = site.ledger.clone();
        let remedy = findings.filter_map(|finding| ledger.apply(finding)).last().expect("an issue").remedy;
        assert!(remedy.starts_with("Start or restart no node yet.") && !remedy.contains("Reboot"), "{remedy}");
        assert_eq!(remedy.contains("Never delete database files"), is_kept, "{remedy}");
    }
    let details = IssueDetails::new(Severity::Warning, "A long pause").with_remedy("Restart the node.");
    let pause = Finding::new(IssueKey::new("gc-pause", node("a:2113")), Condition::Met(details), site.now());
    assert!(!site.ledger.apply(pause).expect("an issue").remedy.contains("Restart the"));
}

#[test]
fn no_start_follows_a_refused_truncation_or_a_damaged_chunk() {
    for line in [REFUSAL, DAMAGE] {
        let mut site = Site::new(3);
        site.end(0, TRUNCATION);
        site.run(11);
        site.end(0, line);
        site.runs[1] = false;
        site.run(20);
        let remedy = &site.alert("log-truncation").remedy;
        assert!(remedy.contains("except a:2113, and those") && !remedy.contains("Start a:2113"), "{remedy}");
        assert_eq!(remedy.contains("deletes the events"), line == DAMAGE, "{remedy}");
    }
}

#[test]
fn copy_goes_once_the_loss_stops_naming_the_node_and_returns_with_the_next_truncation() {
    let has_copy = |site: &Site| {
        ["log-truncation", "cluster-consensus"].map(|kind| site.alert(kind).for_pager().remedy.contains("directories"))
    };
    for (later, is_deleted) in [(Some(Vec::new()), true), (None, false)] {
        let mut site = Site::new(3);
        site.last_copies = Some(vec![0]);
        site.end(0, TRUNCATION);
        site.run(20);
        assert_eq!(has_copy(&site), [true; 2]);
        site.last_copies = later;
        site.run(6);
        assert_eq!(has_copy(&site), [!is_deleted; 2]);
        site.restore(&site.ledger.open().cloned().collect::<Vec<_>>());
        site.run(20);
        assert_eq!(has_copy(&site), [!is_deleted; 2]);
        site.end(0, TRUNCATION);
        site.run(1);
        assert_eq!(has_copy(&site), [true; 2]);
    }
}

#[test]
fn pager_gets_the_order_at_once_and_no_edit_for_its_end() {
    let mut site = Site::new(3);
    site.end(0, CRASH);
    site.run(20);
    assert_eq!(site.edits("node-fatal"), 0);
    site.runs[1] = false;
    site.run(5);
    assert!(site.alert("node-fatal").for_pager().remedy.contains(ORDER));
    for runs in [true, false, true] {
        site.runs[1] = runs;
        site.run(20);
        assert_eq!(site.alert("node-fatal").remedy.contains(ORDER), !runs);
    }
    site.run(400);
    assert_eq!(site.edits("node-fatal"), 1);
}

#[test]
fn another_cause_is_news_for_a_pager_only_if_no_start_helps() {
    let mut site = Site::new(3);
    site.end(0, CRASH);
    site.run(20);
    let sent = |site: &Site| site.alert("cluster-consensus").for_pager().facts.circumstances().clone();
    let first = sent(&site);
    for (line, start, is_news) in [(FULL_DISK, "Free space", false), (REFUSAL, "Do not raise", true)] {
        site.end(0, line);
        site.run(11);
        assert!(site.alert("cluster-consensus").remedy.starts_with(start), "{line}");
        assert_eq!(sent(&site).has_news_since(&first), is_news, "{line}");
    }
}

#[test]
fn log_with_an_unknown_name_may_be_that_of_the_last_copy() {
    let mut site = Site::new(3);
    site.wrap = |finding| match &**finding.key.kind() {
        "node-fatal" => Finding { key: IssueKey::new("node-fatal", node("shop/db-0")), ..finding },
        _ => finding,
    };
    site.last_copies = Some(vec![0]);
    site.end(0, FULL_DISK);
    site.runs[1] = false;
    site.run(21);
    for issue in site.ledger.open() {
        assert!(issue.remedy.contains("except a:2113 and shop/db-0, and those"), "{}", issue.remedy);
    }
}

#[test]
fn configured_remedy_of_an_outage_decides_on_the_other_starts() {
    let mut site = Site::new(3);
    site.wrap = |mut finding| {
        if let ("cluster-unavailable", Condition::Met(details)) = (&**finding.key.kind(), &mut finding.condition) {
            details.remedy = "Call the DBA.".into();
        }
        finding
    };
    site.runs[..2].fill(false);
    site.run(21);
    assert_eq!(&*site.alert("cluster-unavailable").remedy, "Call the DBA.");
    site.end(0, FULL_DISK);
    site.run(1);
    let remedy = &site.alert("cluster-unavailable").remedy;
    assert!(remedy.ends_with("unless step 2 applies.\n5. Call the DBA."), "{remedy}");
}

#[test]
fn election_reaches_no_pager_of_a_crash_whose_node_runs_again() {
    for stops_other in [false, true] {
        let mut site = Site::new(3);
        site.end(0, CRASH);
        site.run(10);
        site.runs = vec![true, !stops_other, true];
        site.run(10);
        site.is_electing = true;
        site.run(6);
        assert_eq!((site.alert("node-fatal").remedy.contains(ORDER), site.edits("node-fatal")), (stops_other, 0));
        site.runs[0] = false;
        site.run(5);
        assert!(site.alert("node-fatal").for_pager().remedy.contains(ORDER));
    }
}

#[test]
fn pager_of_a_node_that_is_back_gets_no_plan() {
    let mut site = Site::new(3);
    site.end(2, CRASH);
    site.end(0, CRASH);
    site.run(10);
    site.runs = vec![true; 3];
    site.run(45);
    assert!(site.alert("node-fatal").summary.contains("is back"));
    let of_pager = |site: &Site| site.alert("node-fatal").for_pager().remedy.clone();
    let (before, sequence) = (of_pager(&site), site.alert("node-fatal").sequence);
    site.last_copies = Some(vec![0]);
    site.run(10);
    let alert = site.alert("node-fatal");
    assert!(alert.remedy.contains("last copy") && alert.for_pager().is_unchanged_since(sequence), "{alert:?}");
    assert_eq!(of_pager(&site), before);
}

#[test]
fn upgrade_rewords_a_chat_and_edits_no_pager() {
    let mut site = Site::new(3);
    site.end(0, FULL_DISK);
    site.run(15);
    site.runs[1] = false;
    site.run(400);
    let as_former = |issue: &IssueEvent| {
        let remedy = match &**issue.key.kind() {
            "node-fatal" => {
                "Free space on the node's full volume (`df -h`), or enlarge it. Then start the node if it has stopped."
            }
            _ => "Start all the others.",
        };
        let mut issue = IssueEvent { remedy: remedy.into(), ..issue.for_pager().into_owned() };
        let composed = issue.facts.composed().clone();
        let circumstances = Circumstances { precautions: [].into(), ..composed.circumstances };
        issue.facts.set_composed(Composed { circumstances, ..composed });
        let reported = issue.facts.memo().reported.as_deref().cloned().map(|mut reported| {
            reported.remedy = None;
            reported.into()
        });
        issue.facts.set_memo(Memo { reported, ..Memo::default() });
        issue
    };
    site.restore(&site.ledger.open().map(as_former).collect::<Vec<_>>());
    site.events.clear();
    site.run(400);
    for kind in ["node-fatal", "cluster-consensus", "cluster-unavailable"] {
        let remedy = &site.alert(kind).remedy;
        assert!(remedy.contains(ORDER) && remedy.contains("files.\n4. Start a:2113"), "{remedy}");
        assert_eq!(site.edits(kind), 0, "{kind}");
    }
    // Nor is a later update urgent for a pager, also after another restart.
    site.restore(&site.ledger.open().cloned().collect::<Vec<_>>());
    site.run(20);
    site.end(0, FULL_DISK);
    site.run(400);
    assert!(site.edits("node-fatal") > 0);
    assert!(site.events.iter().all(|issue| issue.for_pager().facts.circumstances().precautions.is_empty()));
    site.end(1, TRUNCATION);
    site.run(1);
    let sent = site.alert("cluster-unavailable").for_pager().facts.circumstances().clone();
    assert!(sent.precautions.contains(&Precaution::Copy(name(1))), "{sent:?}");
}

#[test]
fn words_of_a_wrapper_stay_and_become_a_step_in_an_outage() {
    let mut site = Site::new(3);
    site.wrap = |mut finding| {
        if let Condition::Met(details) = &mut finding.condition {
            details.remedy = format!("See the wiki. {}", details.remedy).into();
        }
        finding
    };
    site.end(0, FULL_DISK);
    site.run(6);
    assert!(site.alert("node-fatal").remedy.starts_with("See the wiki. Free space"));
    site.runs[1] = false;
    site.run(5);
    let remedy = &site.alert("node-fatal").remedy;
    assert!(remedy.contains("files.\n4. For a:2113: See the wiki.\n5. Start a:2113"), "{remedy}");
}
