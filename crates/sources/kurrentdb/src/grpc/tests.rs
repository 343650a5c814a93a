use proptest::prelude::*;
use serde_json::Value;

use super::*;

fn recorded() -> Vec<Value> {
    let files =
        [include_str!("../../tests/fixtures/reads/24.10.jsonl"), include_str!("../../tests/fixtures/reads/26.1.jsonl")];
    let calls = files.into_iter().flat_map(str::lines).map(|line| serde_json::from_str::<Value>(line).unwrap());
    calls.filter(|call| call["request"].is_string()).collect()
}

fn body(call: &Value) -> Vec<u8> {
    let hex = call["response"].as_str().unwrap();
    (0..hex.len()).step_by(2).map(|index| u8::from_str_radix(&hex[index..index + 2], 16).unwrap()).collect()
}

fn decode(body: &[u8], chunk: usize) -> Result<Vec<String>, ReadError> {
    let (mut frames, mut items) = (Frames::default(), Vec::new());
    for bytes in body.chunks(chunk) {
        frames.push(bytes);
        while let Some(item) = frames.next()? {
            items.push(meaning(item));
        }
    }
    Ok(items)
}

/// Describes a message as the recordings do.
fn meaning(item: Item) -> String {
    let describe = |(role, record): (&str, Option<Record>)| {
        let Record { revision, stream, position, .. } = record?;
        Some(format!("{role} {revision}@{stream} at C:{}/P:{}", position.commit, position.prepare))
    };
    match item {
        Item::Event { event, link } => {
            [("event", event), ("link", link)].into_iter().filter_map(describe).collect::<Vec<_>>().join(", ")
        }
        Item::Other => "field 2".to_owned(),
        Item::Checkpoint(position) => format!("field 3 {{1: {}", position.commit),
        Item::StreamNotFound => "field 4".to_owned(),
        Item::FirstRevision(revision) => format!("field 5 = {revision}"),
        Item::LastRevision(revision) => format!("field 6 = {revision}"),
        Item::CaughtUp => "field 8".to_owned(),
    }
}

#[test]
fn decodes_each_recorded_response() {
    assert_eq!(recorded().len(), 78);
    for call in recorded() {
        let texts = call["meaning"].as_array().unwrap().iter().map(|text| text.as_str().unwrap());
        let expected: Vec<_> =
            texts.map(|text| if text.starts_with("field") { text.split(',').next().unwrap() } else { text }).collect();
        assert_eq!(decode(&body(&call), 7).unwrap(), expected, "{}", call["what"]);
    }
}

#[test]
fn classifies_the_recorded_errors() {
    for (what, expected) in [
        ("after the last revision", Ok(())),
        ("a stream that is deleted for good", Err(ReadError::Deleted)),
        ("$all from the middle of a record", Err(ReadError::InvalidPosition)),
        ("$all as ops", Err(ReadError::Denied)),
        ("a wrong password", Err(ReadError::Unauthenticated)),
    ] {
        let status = |call: &Value| {
            let fields = call["headers"].as_object().unwrap().iter();
            check_status(
                &fields.filter_map(|(name, value)| Some((name.parse().ok()?, value.as_str()?.parse().ok()?))).collect(),
            )
        };
        let results: Vec<_> = recorded().iter().filter(|call| call["what"] == what).map(status).collect();
        assert_eq!(results, [expected.clone(), expected], "{what}");
    }
}

proptest! {
    #[test]
    fn damaged_responses_decode_alike_in_any_chunks(index in 0..160_usize, byte: u8, chunk in 1..9_000_usize) {
        static BODY: std::sync::LazyLock<Vec<u8>> = std::sync::LazyLock::new(|| body(&recorded()[0]).repeat(110));
        let mut damaged = BODY.clone();
        damaged[index] = byte;
        prop_assert_eq!(decode(&damaged, chunk), decode(&damaged, damaged.len()));
    }
}
