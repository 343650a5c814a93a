//! The invariants of the parser for posted alerts.
#![allow(clippy::expect_used, clippy::missing_panics_doc, reason = "a panic is the result of a fuzzer")]

use serde::de::IgnoredAny;
use serde_json::Value;
use tidegate_event::Labels;

use super::{Alert, Batch, MAX_ANNOTATIONS, MAX_LABELS};
use crate::alertmanager::json::{decode, first};
use crate::alertmanager::silences;

const VALID: &str = r#"{"labels":{"alertname":"Neighbour"}}"#;

/// Panics if a body of `POST /api/v2/alerts` or `POST /api/v2/silences` is read incorrectly.
pub fn alerts(body: &[u8]) {
    let text = decode(body.to_vec());
    if serde_json::from_slice::<Value>(body).is_ok() {
        assert_eq!(text.as_bytes(), body, "valid JSON is not changed");
    }
    drop(silences::parse(&text));
    check_as_annotation(body);

    let items = first::<Vec<IgnoredAny>>(&text).map(|(items, _)| items.len());
    match (items, Batch::parse(&text)) {
        (Ok(items), batch) => {
            let batch = batch.expect("no item makes a list unreadable");
            assert_eq!(batch.total, items);
            assert!(batch.alerts.len() == items || batch.first_error.is_some(), "no alert is lost silently");
            batch.alerts.iter().for_each(check_alert);
            check_with_neighbour(&text, &batch);
        }
        (Err(_), Ok(batch)) => assert!(batch.total == 0 && text.trim_start().starts_with("null")),
        (Err(_), Err(_)) => {}
    }
}

/// An accepted alert is within the limits, and is the same when it is posted again.
fn check_alert(alert: &Alert) {
    let bytes = |pairs: &Labels| pairs.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>();
    assert!((1..=MAX_LABELS).contains(&bytes(&alert.labels)) && bytes(&alert.annotations) <= MAX_ANNOTATIONS);
    assert!(alert.labels.iter().all(|(name, value)| !name.is_empty() && !value.is_empty()));
    assert!(alert.starts_at.zip(alert.ends_at).is_none_or(|(start, end)| start <= end));
    let again = Batch::parse(&serde_json::json!([{ "labels": alert.labels }]).to_string()).expect("a list");
    assert_eq!(again.alerts.iter().map(|again| &again.labels).collect::<Vec<_>>(), [&alert.labels]);
}

/// An alert does not depend on the one before it, although they share texts.
fn check_with_neighbour(text: &str, batch: &Batch) {
    if batch.total > 0 {
        let longer = Batch::parse(&text.replacen('[', &format!("[{VALID},"), 1)).expect("a list");
        assert_eq!(longer.alerts.get(1..), Some(&batch.alerts[..]));
    }
}

/// Any bytes and `\u` escapes in a string leave all alerts of the request valid.
fn check_as_annotation(bytes: &[u8]) {
    let mut body = br#"[{"labels":{"a":"b"},"annotations":{"summary":""#.to_vec();
    for &byte in bytes {
        match byte {
            b'"' => body.extend(br"\ud83d"),
            b'\\' => body.extend(br"\\"),
            ..b' ' => body.extend(format!("\\udc{byte:02x}").bytes()),
            _ => body.push(byte),
        }
    }
    body.extend(format!("\"}}}},{VALID}]").bytes());
    assert_eq!(Batch::parse(&decode(body)).expect("a list").alerts.len(), 2);
}
