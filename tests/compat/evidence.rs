//! The first format of the evidence and downtime records.

use chrono::DateTime;
use tidegate::event::{EpisodeId, IssueEvent, IssueKey, Resource, Severity};
use tidegate::health::PostMortem;
use tidegate::router::Records;
use tidegate::store::{Change, MemoryState, Space, StateStore};

const EVIDENCE: &str = r#"{"version":1,"opening":"First summary",
    "updates":[{"at":"1970-01-01T00:01:00Z","summary":"Second summary","remedy":"Wait"}],
    "value":{"metric":"tidegate.disk_usage","unit":"1","limit":0.8,"points":[[0,0.5],[0,null],[60,0.9]]},
    "writes":{"metric":"tidegate.writes","unit":"events/s","limit":null,"points":[[0,6.0]]},
    "nodes":[{"at":"1970-01-01T00:00:00Z","name":"a","state":"Leader","is_faulty":false,"version":"26.1.0"}],
    "changes":[{"at":"1970-01-01T00:01:00Z","name":"a","state":"Dead","is_faulty":true,"version":null}],
    "lines":[{"resource":{"node":"a"},"at":"1970-01-01T00:00:00Z","message":"Short read"}]}"#;
const DOWNTIME: &str = r#"{"version":1,"periods":[["1970-01-01T00:01:00Z","1970-01-01T00:03:00Z"]]}"#;

#[tokio::test]
async fn saved_evidence_is_exported() {
    let at = DateTime::UNIX_EPOCH;
    let key = IssueKey::new("disk-usage", Resource::new().with_node("a"));
    let issue = IssueEvent::new(key, EpisodeId::new(at, [0; 10]), Severity::Warning, "", at);
    let state = MemoryState::default();
    let records = [(format!("evidence/{}", issue.episode), EVIDENCE), ("downtime".to_owned(), DOWNTIME)];
    state.save(&records.map(|(key, value)| Change::put(Space::Catalog, key, value))).await.unwrap();
    let export = PostMortem::read(&Records::new(state), issue, &[], at).await.unwrap().to_string();
    for text in [
        "First summary",
        "Second summary | Wait",
        "no data",
        "90 %",
        "6 events/s",
        "Leader | 26.1.0",
        "Dead",
        "Short read",
        "up to 2 min",
    ] {
        assert!(export.contains(text), "{text}: {export}");
    }
}
