//! The alert texts.

use super::*;

#[test]
fn describes_a_follower() {
    let mut steps = each(0, 600, |second| Lag(second, 3_277));
    steps.extend([Lag(630, 4_096), Lag(660, 10), Lag(690, 64), Lag(720, 1), Lag(780, 2), Tick(781)]);
    let findings = play(&mut detector(), &steps);
    let causes: Vec<&str> = findings.iter().map(cause).collect();
    assert_eq!(
        causes,
        [
            "The node is 3.2 GiB behind leader a (limit 64.0 MiB). The lag has been over the limit for 10 min.",
            "The node is 4.0 GiB behind leader a (limit 64.0 MiB). The lag has been over the limit for 10 min 30 s and has \
             grown by 4.6 GiB/h.",
            "The node is 10.0 MiB behind leader a (limit 64.0 MiB). The issue closes after 60 s below 64.0 MiB.",
            "The node is 64.0 MiB behind leader a (limit 64.0 MiB). The issue closes after 60 s below 64.0 MiB.",
            "The node is 1.0 MiB behind leader a (limit 64.0 MiB). The issue closes after 60 s below 64.0 MiB.",
            "The node is 2.0 MiB behind leader a. Below 64.0 MiB for 60 s.",
        ]
    );
    let details = details(&findings[0]);
    assert_eq!(details.summary, "Node b of cluster orders is 3.2 GiB behind its leader (limit 64.0 MiB)");
    assert_eq!(details.severity, Severity::Warning);
    assert!(details.remedy.contains("log of node b"), "{}", details.remedy);
    let evidence: Vec<_> = details.evidence.iter().map(tidegate_event::figure::reading).collect();
    assert_eq!(evidence, ["3.2 GiB (limit 64.0 MiB)", "100.0 GiB", "96.8 GiB"]);
}

#[test]
fn describes_other_states() {
    let cause_in = |state: &'static str| {
        let steps = each(0, 600, |second| Step::Signal(behind(second, state, 64 * MIB + 1)));
        cause(&play(&mut detector(), &steps)[0]).to_owned()
    };
    assert_eq!(
        cause_in("CatchingUp"),
        "The node is catching up, just over 64.0 MiB behind leader a (limit 64.0 MiB). The lag has not shrunk for 10 min."
    );
    let read_only = "The node is a read-only replica, just over 64.0 MiB behind leader a (limit 64.0 MiB).";
    assert!(cause_in("ReadOnlyReplica").starts_with(read_only));
    assert!(cause_in("PreReplica").starts_with("The node is in state PreReplica, just over 64.0 MiB behind leader a"));
}

#[test]
fn describes_a_new_leader() {
    let leads =
        |second| Step::Signal(round(second, vec![response("a", "Follower", FAR), response("b", "Leader", FAR)]));
    let steps = [each(0, 600, |second| Lag(second, 65)), vec![leads(630), leads(690)]].concat();
    let findings = play(&mut detector(), &steps);
    let [.., leading, closed] = &findings[..] else { panic!("two") };
    assert_eq!(details(leading).summary, "Node b of cluster orders has no replication lag: it is now the leader");
    assert_eq!(cause(closed), "The node is now the leader.");
}

#[test]
fn describes_missing_measurements() {
    let findings = play(&mut detector(), &[Lag(0, 1), Tick(101)]);
    let why = "The replication lag has not been measured for 100 s. It requires the log positions of the node and of \
               exactly one leader.";
    assert_eq!(findings.iter().map(cause).collect::<Vec<_>>(), [why]);
}
