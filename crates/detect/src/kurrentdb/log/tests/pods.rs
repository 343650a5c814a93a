//! The logs of pods, which a node agent reads under the name of its machine.

use super::*;
use crate::Ledger;

fn crash(machine: &str, pod: &str) -> Step {
    let fields = Fields::from_iter([("ProcessId", "1"), ("k8s.pod.name", pod), ("k8s.namespace.name", "shop")]);
    Step::Signal(LogRecord::new(node(machine), "No room", at(0)).with_level(LogLevel::Fatal).with_fields(fields).into())
}

fn findings(steps: &[Step]) -> Vec<Finding> {
    play(&mut NodeFatal::builder().build().expect("valid"), steps)
}

#[test]
fn issue_names_the_pod_unless_the_source_names_the_database_node() {
    for (configured, expected) in
        [("worker-2", "shop/db-1"), ("10.0.0.1:2113", "10.0.0.1:2113"), ("db-1.db", "db-1.db")]
    {
        assert_eq!(*findings(&[crash(configured, "db-1")])[0].key.resource(), node(expected));
    }
    let finding = findings(&[crash("worker-2", "db-1")]).remove(0);
    let mut ledger = Ledger::new(tidegate_base::Random::seeded(1));
    let deployment = crate::internal::Deployment { runs_on: "kubernetes", uses_token: false, ca_file: None };
    ledger.observe(&Sample::carrying("platform", cluster(), deployment, at(0)));
    let event = ledger.apply(finding).expect("opened");
    assert_eq!(event.label_view().value("instance").map(|name| &**name), Some("worker-2"), "routes keep their meaning");
    assert!(event.remedy.contains("kubectl describe pod db-1 -n shop"), "{}", event.remedy);
}

#[test]
fn only_the_address_of_that_pod_closes_its_issue() {
    for (address, closes) in [
        ("db-1.db.shop.svc:2113", true),
        ("db-1-qn.example:2113", true),
        ("db-10.db:2113", false),
        ("db-1.db.other.svc:2113", false),
    ] {
        let up = |second| {
            Step::Signal(Sample::new(outage::UP_TIME, node(address), 1.0, "s", at(second)).expect("finite").into())
        };
        let last = findings(&[crash("worker-2", "db-1"), up(10), up(250), up(500), up(700)]).pop().expect("a finding");
        assert_eq!(matches!(last.condition, Condition::Cleared { .. }), closes, "{address}");
    }
}
