use std::time::Duration;

use serde_json::{Value, json};

use super::server::{Server, chat};
use crate::client::request;

fn list(items: &[(&str, &str)]) -> String {
    items.iter().map(|(id, kind)| json!({ "id": id, "kind": kind, "message": "Done." })).collect::<Value>().to_string()
}

#[tokio::test]
async fn only_an_invalid_member_refuses_the_whole_list() {
    let server = Server::start().await;
    let response = server.post(&list(&[("a", "backup"), ("b", "backup"), ("a", "backup")])).await;
    assert_eq!((response.code, &*response.body), (202, "{\"status\":\"taken\",\"count\":3}\n"));
    let server = server.restart().await;
    for (items, code, reason) in [
        ([("c", "backup"), ("d", "?")], 400, "notification 2: `kind`"),
        ([("a", "deploy"), ("e", "backup")], 409, "notification 1: `id` \"a\""),
        ([("f", "backup"), ("f", "deploy")], 409, "notification 2: `id` \"f\""),
    ] {
        let refused = server.post(&list(&items)).await.refused();
        assert!(refused.0 == code && refused.1[0].starts_with(reason), "{refused:?}");
    }
    assert_eq!(server.saved().await.iter().map(|saved| &*saved.id).collect::<Vec<_>>(), ["a", "b", "e", "f"]);
}

#[tokio::test]
async fn an_error_that_no_integration_subscribes_to_gets_422_each_time() {
    let server = Server::without_integrations().await;
    let body = json!([
        { "id": "a", "kind": "backup", "severity": "warning", "message": "Skipped." },
        { "id": "b", "kind": "backup", "severity": "critical", "message": "Failed." },
        { "id": "c", "kind": "volumes-provision-failed", "resource": { "cluster": "orders" } },
    ]);
    for _ in 0..2 {
        let (code, reasons) = server.post(&body.to_string()).await.refused();
        assert!(code == 422 && reasons[0].starts_with("notification 2: no integration subscribes"), "{reasons:?}");
        assert_eq!(reasons[1..], ["notifications that were taken: 2 of 3"]);
    }
    assert_eq!(server.saved().await.len(), 3);
    server.handle.add(chat()).await.expect("added");
    assert_eq!(server.post(&body.to_string()).await.code, 202);
}

#[tokio::test]
async fn a_list_of_alerts_is_acknowledged_once_it_is_saved() {
    let server = Server::start().await;
    server.set_hangs(true);
    let headers = "host: localhost\r\ncontent-type: application/json\r\n";
    let mut response = Box::pin(request(server.address, "POST /api/v2/alerts", headers, r#"[{"labels":{"a":"b"}}]"#));
    assert!(tokio::time::timeout(Duration::from_millis(300), &mut response).await.is_err());
    server.set_hangs(false);
    assert_eq!(response.await.code, 200);
}
