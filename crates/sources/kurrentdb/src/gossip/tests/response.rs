//! Valid and invalid response bodies.

use serde_json::{Value, json};

use super::*;

fn changed(path: &str, value: Value) -> Result<Gossip, String> {
    let mut view: Value = serde_json::from_str(&body("healthy-3.node1")).expect("JSON");
    *view.pointer_mut(path).expect("a field") = value;
    Gossip::parse(view.to_string().as_bytes())
}

#[test]
fn rejects_invalid_bodies() {
    for (body, message) in [
        ("", "the response is empty; expected JSON"),
        (
            "\n<html></html>",
            "the response is not JSON but HTML or XML; this may not be a KurrentDB node: expected value at line 2 column 1",
        ),
        ("{\"members\": [", "the response is not JSON: EOF while parsing a list at line 1 column 13"),
        ("[]", "the response is a list; expected an object"),
        ("{}", "members in the response is missing; expected a list"),
        ("{\"members\": {}}", "members in the response is an object; expected a list"),
        ("{\"members\": [7]}", "members[0] is a number; expected an object"),
        ("{\"members\": [{}]}", "members[0].instanceId in the response is missing; expected text"),
    ] {
        assert_eq!(Gossip::parse(body.as_bytes()).expect_err(body), message);
    }
    for (path, value, message) in [
        ("/members/1/state", json!(null), "members[1].state in the response is missing; expected text"),
        ("/members/1/isAlive", json!("yes"), "members[1].isAlive in the response is text; expected true or false"),
        ("/members/2/httpEndPointIp", json!(""), "members[2].httpEndPointIp in the response is empty; expected text"),
        (
            "/members/2/httpEndPointPort",
            json!(70_000),
            "members[2].httpEndPointPort in the response is 70000; expected a port, 0 to 65535",
        ),
        (
            "/members/0/epochNumber",
            json!(1.5),
            "members[0].epochNumber in the response is a number; expected a whole number",
        ),
        (
            "/members/0/state",
            json!("x".repeat(256)),
            "members[0].state in the response has 256 bytes; expected at most 255",
        ),
        ("/serverPort", json!("2113"), "serverPort in the response is text; expected a whole number"),
    ] {
        assert_eq!(changed(path, value).expect_err(path), message);
    }
}

#[test]
fn accepts_missing_and_unknown_values() {
    for (path, value) in [
        ("/members/0/esVersion", json!(null)),
        ("/members/0/timeStamp", json!({ "of": "another shape" })),
        ("/members/0/state", json!("Hibernating")),
        ("/members/0/internalTcpPort", json!("none")),
        ("/members/0/epochId", json!(null)),
        ("/serverIp", json!(null)),
    ] {
        changed(path, value).expect(path);
    }
    assert_eq!(gossip("v22.10-healthy-3.node1").members[0].version, None);
    let seeds = gossip("starting-placeholders.node3");
    assert_eq!((seeds.seeds.len(), seeds.members.len()), (2, 1));
    assert_eq!(gossip("single-node.node1").members[0].written, Some(9_360));
}

#[test]
fn unknown_state_that_lasts_is_named_in_the_issue() {
    let hibernating = || {
        let mut all = responses(&HEALTHY);
        for gossip in all.iter_mut().filter_map(|(_, response)| response.as_mut().ok()) {
            gossip.members[0].state = "Hibernating".to_owned();
        }
        all
    };
    let cause = Pipeline::new(Some(3)).issue_after_two_rounds(hibernating).expect("bad").cause;
    assert_eq!(cause, "node3.kdb.example.net:2113 is in state Hibernating, which usually lasts for seconds.");
}
