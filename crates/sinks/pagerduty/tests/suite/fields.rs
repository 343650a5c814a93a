//! The keys that replace parts of an event.

use serde_json::{Value, json};
use tidegate_event::IssueEvent;
use tidegate_http::{Dialect as _, Step};
use tidegate_sink::FieldValues;
use tidegate_testkit::sample::{self, Episode};

use crate::common::{dialect, now};

fn body(issue: IssueEvent, fields: &FieldValues) -> Value {
    match dialect().step_with_fields(&sample::delivery(issue), fields, &[], now()) {
        Ok(Step::Send { request, .. }) => serde_json::from_slice(request.body()).expect("JSON"),
        other => panic!("no request: {other:?}"),
    }
}

#[test]
fn fields_change_only_their_parts_of_a_trigger() {
    let fields = FieldValues::new()
        .with_text("severity", "Critical")
        .with_text("class", "disk")
        .with_text("component", "data\nvolume")
        .with_text("group", "eu")
        .with_map("details", [("team".to_owned(), "db".to_owned())].into());
    let episode = Episode::new("disk-usage");
    let open = episode.open();
    let mut expected = body(open.clone(), &FieldValues::new());
    for (key, value) in [("severity", "critical"), ("class", "disk"), ("component", "data volume"), ("group", "eu")] {
        expected["payload"][key] = json!(value);
    }
    expected["payload"]["custom_details"]["team"] = json!("db");
    assert_eq!(body(open, &fields), expected);
    assert_eq!(body(episode.close(), &fields), body(episode.close(), &FieldValues::new()));
}
