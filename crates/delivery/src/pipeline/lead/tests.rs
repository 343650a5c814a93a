use std::sync::Arc;

use chrono::TimeDelta;
use tidegate_event::Severity::{Critical, Error, Warning};
use tidegate_event::{EpisodeId, Facts, IssueKey, Resource};

use super::*;
use crate::pipeline::Placement;

/// Returns the title and the remedy of a group. Its members open in this order, and have their name as title and remedy.
fn texts(members: &[(&str, &str, Severity, &Circumstances)]) -> (String, String) {
    let mut group = Members::default();
    for (second, &(kind, cluster, severity, circumstances)) in (0..).zip(members) {
        let at = DateTime::UNIX_EPOCH + TimeDelta::seconds(second);
        let key = IssueKey::new(kind, Resource::new().with_cluster(cluster));
        let mut issue = IssueEvent::new(key, EpisodeId::new(at, [0; 10]), severity, format!("{kind} {cluster}"), at);
        issue.remedy = format!("Repair {kind} {cluster}.").into();
        issue.facts = Facts::of_group(None, circumstances.clone());
        group.insert(&Arc::new(issue.into()), &Placement::default());
    }
    let leads = Leads::of(&group, 100);
    (leads.title().expect("a built-in issue").summary.clone(), leads.remedy().to_string())
}

fn with(precaution: Precaution) -> Circumstances {
    Circumstances { precautions: [precaution].into(), ..Circumstances::default() }
}

#[test]
fn strictest_member_provides_the_remedy_at_any_severity_and_position() {
    let usual = Circumstances::default();
    for strict in [
        Circumstances { forbids_start: true, ..usual.clone() },
        Circumstances { last_copies: 1, ..usual.clone() },
        with(Precaution::Copy("a".into())),
        with(Precaution::NoStart("a".into())),
        with(Precaution::SafeOrder),
    ] {
        let mut members =
            [("cluster-consensus", "billing", Critical, &usual), ("cluster-consensus", "orders", Warning, &strict)];
        for _ in 0..2 {
            members.reverse();
            let (title, remedy) = texts(&members);
            assert_eq!(title, "cluster-consensus billing");
            assert_eq!(remedy, "For \"cluster-consensus orders\":\nRepair cluster-consensus orders.", "{strict:?}");
        }
    }
}

#[test]
fn remedy_begins_with_a_warning_if_it_lacks_the_precautions_of_another_member() {
    let (first, second) = (with(Precaution::Copy("a".into())), with(Precaution::Copy("b".into())));
    let (order, last_copy) =
        (with(Precaution::SafeOrder), Circumstances { last_copies: 1, ..Circumstances::default() });
    for (one, other, cluster, has_warning) in [
        (&first, &second, "orders", true),
        (&first, &order, "billing", true),
        (&last_copy, &last_copy, "billing", true),
        (&last_copy, &last_copy, "orders", false),
        (&order, &order, "billing", false),
    ] {
        let (_, remedy) = texts(&[("node-fatal", "orders", Critical, one), ("log-truncation", cluster, Error, other)]);
        assert_eq!(remedy.starts_with(OTHER_PRECAUTIONS), has_warning, "{one:?} {other:?} {cluster}");
        assert!(remedy.ends_with(" orders."), "{remedy}");
    }
}

#[test]
fn new_outage_has_the_title_and_a_loss_keeps_its_remedy() {
    let usual = Circumstances::default();
    for (loss, severity) in [("subscription-skipped", Error), ("events-lost", Warning), ("events-lost", Critical)] {
        let (title, remedy) =
            texts(&[(loss, "orders", severity, &usual), ("cluster-unavailable", "orders", Critical, &usual)]);
        assert_eq!(title, "cluster-unavailable orders");
        let section = |kind| format!("For \"{kind} orders\":\nRepair {kind} orders.");
        assert_eq!(remedy, format!("{}\n{}", section("cluster-unavailable"), section(loss)));
    }
}
