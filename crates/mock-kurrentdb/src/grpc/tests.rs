//! Rebuilds the log of a real server from its recorded responses, and sends the recorded requests to the mock.

use std::collections::BTreeMap;

use bytes::Buf as _;
use serde_json::Value;

use super::messages::RecordedEvent;
use super::*;
use crate::basic;
use crate::streams::{Event, Streams};

fn bytes(hex: &Value) -> Bytes {
    let hex = hex.as_str().unwrap();
    (0..hex.len()).step_by(2).map(|index| u8::from_str_radix(&hex[index..index + 2], 16).unwrap()).collect()
}

fn responses(call: &Value) -> Vec<ReadResponse> {
    let (mut body, mut messages) = (bytes(&call["response"]), Vec::new());
    while body.try_get_u8().is_ok() {
        let length = body.get_u32() as usize;
        messages.push(ReadResponse::decode(body.split_to(length)).unwrap());
    }
    messages
}

fn rebuild(calls: &[Value], streams: &mut Streams) {
    let events = calls.iter().flat_map(responses).filter_map(|message| message.event);
    let events: BTreeMap<_, _> =
        events.flat_map(|one| [one.event, one.link]).flatten().map(|one| (one.commit, one)).collect();
    for (position, RecordedEvent { stream, revision, properties, data, .. }) in events {
        let kind = properties["type"].clone();
        streams.insert(Event {
            stream: stream.unwrap().name,
            kind,
            revision,
            position,
            data,
            created: chrono::DateTime::UNIX_EPOCH,
        });
    }
    streams.expire("old", 3);
    streams.expire("short", 3);
    streams.delete("order-2");
    streams.tombstone("order-3");
}

/// Removes IDs and times, and the checkpoints, which depend on events that no response has.
fn comparable(mut messages: Vec<ReadResponse>) -> Vec<ReadResponse> {
    messages.retain(|message| message.checkpoint.is_none());
    for event in messages.iter_mut().filter_map(|message| message.event.as_mut()) {
        for record in event.event.iter_mut().chain(&mut event.link) {
            record.id = None;
            record.properties.retain(|name, _| name == "type");
        }
    }
    messages
}

fn replay(call: &Value, cluster: &Cluster) -> (&'static str, Vec<ReadResponse>) {
    let request = Request::post("/event_store.client.streams.Streams/Read");
    let what = call["what"].as_str().unwrap();
    let request = match what {
        "no user" => request,
        "a wrong password" => request.header("authorization", basic("user", "wrong")),
        _ => request.header("authorization", basic("user", "right")),
    };
    cluster.streams(|streams| {
        streams.set_readable("$ce-none", false);
        streams.set_readable("$all", !what.starts_with("$all as"));
    });
    match start(&request.body(bytes(&call["request"])).unwrap(), cluster, 1) {
        Ok(mut reader) => cluster.streams(|streams| {
            let mut messages = reader.next_page(streams);
            while reader.is_subscription() && !reader.is_live {
                messages.extend(reader.next_page(streams));
            }
            ("0", comparable(messages))
        }),
        Err(refusal) => (refusal.0, Vec::new()),
    }
}

#[test]
fn responds_like_the_recorded_servers() {
    for version in ["24.10", "26.1"] {
        let path = format!("{}/../sources/kurrentdb/tests/fixtures/reads/{version}.jsonl", env!("CARGO_MANIFEST_DIR"));
        let text = std::fs::read_to_string(path).unwrap();
        let calls: Vec<Value> = text.lines().take(39).map(|line| serde_json::from_str(line).unwrap()).collect();
        for (index, call) in calls.iter().enumerate() {
            let cluster = Cluster::builder().with_credentials("user", "right").build();
            // The last call follows a reset of the category.
            cluster.streams(|streams| rebuild(&calls[..=index.max(37)], streams));
            if index == 38 {
                let first = responses(call).into_iter().find_map(|message| message.event?.link).unwrap().revision;
                cluster.streams(|streams| streams.expire("$ce-order", first));
            }
            let status = call["headers"]["grpc-status"].as_str().unwrap_or("0");
            assert_eq!(replay(call, &cluster), (status, comparable(responses(call))), "{version}: {}", call["what"]);
        }
    }
}
