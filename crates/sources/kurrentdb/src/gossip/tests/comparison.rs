//! Which differences between views matter.

use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;

fn members(value: &mut Value) -> &mut Vec<Value> {
    value["members"].as_array_mut().expect("members")
}

/// Returns `text` with the characters in upper case whose bit is set.
fn with_case(text: &str, bits: u64) -> String {
    let convert = |(index, character): (usize, char)| {
        if bits >> (index % 64) & 1 == 1 { character.to_ascii_uppercase() } else { character }
    };
    text.chars().enumerate().map(convert).collect()
}

/// Returns the view of a fixture with differences that do not matter.
fn equal_view(file: &str, order: &[usize], positions: &[i64], bits: u64) -> Gossip {
    let mut value: Value = serde_json::from_str(&body(file)).expect("JSON");
    let list = members(&mut value);
    let mut reordered: Vec<Value> = order.iter().map(|index| list[*index].clone()).collect();
    for (member, position) in reordered.iter_mut().zip(positions) {
        for field in ["lastCommitPosition", "writerCheckpoint", "chaserCheckpoint"] {
            member[field] = json!(position);
        }
        member["timeStamp"] = json!(format!("2026-07-25T09:30:{:02}Z", position.unsigned_abs() % 60));
        for field in ["instanceId", "epochId", "httpEndPointIp", "internalHttpEndPointIp"] {
            member[field] = json!(with_case(member[field].as_str().expect("text"), bits));
        }
        member["somethingNew"] = json!({ "of": position });
    }
    *list = reordered;
    value["serverIp"] = json!(with_case(value["serverIp"].as_str().expect("text"), !bits));
    Gossip::parse(value.to_string().as_bytes()).expect("a view")
}

proptest! {
    #[test]
    fn order_positions_times_and_case_do_not_matter(
        orders in prop::collection::vec(Just((0..4).collect::<Vec<usize>>()).prop_shuffle(), 6),
        positions in prop::collection::vec(prop::collection::vec(-1_i64..=i64::MAX, 4), 6),
        bits in prop::collection::vec(any::<u64>(), 6),
    ) {
        let mut pipeline = Pipeline::new(Some(3));
        for round in 0..2 {
            let response = |node: usize| {
                let index = round * 3 + node;
                let name = format!("node{}.kdb.example.net:2113", node + 1);
                (name.into(), Ok(equal_view(REPLICA[node], &orders[index], &positions[index], bits[index])))
            };
            prop_assert_eq!(pipeline.round((0..3).map(response).collect()), []);
        }
    }
}

#[test]
fn each_compared_field_matters() {
    for (field, value) in [
        ("instanceId", json!("d19e7b54-0000-4f58-b7f0-6e21f8c4aa03")),
        ("state", json!("CatchingUp")),
        ("isAlive", json!(false)),
        ("isReadOnlyReplica", json!(true)),
        ("epochNumber", json!(11)),
        ("epochId", json!("8e1b6a52-3c0f-4b1c-9a7d-2f4f7b9f0c13")),
        ("epochPosition", json!(1)),
        ("nodePriority", json!(1)),
        ("httpEndPointPort", json!(2114)),
        ("internalHttpEndPointPort", json!(2114)),
        ("esVersion", json!("25.1.0")),
    ] {
        let changed = || {
            let mut all = responses(&HEALTHY);
            let mut view: Value = serde_json::from_str(&body(HEALTHY[1])).expect("JSON");
            members(&mut view)[0][field] = value.clone();
            all[1].1 = Ok(Gossip::parse(view.to_string().as_bytes()).expect("a view"));
            all
        };
        let issue = Pipeline::new(None).issue_after_two_rounds(changed);
        let cause = issue.map(|issue| issue.cause).unwrap_or_default();
        assert!(["views", "as dead"].iter().any(|part| cause.contains(part)), "{field}: {cause}");
    }
}

#[test]
fn fields_that_a_version_omits_do_not_matter() {
    // 22.10 omits versions and internal addresses, 23.10 internal addresses.
    for old in ["v22.10-healthy-3.node2", "v23.10-healthy-3.node2"] {
        let same_version = || {
            let mut all = responses(&["healthy-3.node1", old, "healthy-3.node3"]);
            if let Ok(gossip) = &mut all[1].1 {
                for member in gossip.members.iter_mut().filter(|member| member.version.is_some()) {
                    member.version = Some("26.1.0".to_owned());
                }
            }
            all
        };
        assert_eq!(Pipeline::new(Some(3)).issue_after_two_rounds(same_version), None, "{old}");
    }
}
