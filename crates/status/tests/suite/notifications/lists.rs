use std::time::Duration;

use serde_json::{Value, json};

use super::server::Server;
use crate::client::request;

fn list(items: &[(&str, &str)]) -> String {
    items.iter().map(|(id, kind)| json!({ "id": id, "kind": kind, "message": "Done." })).collect::<Value>().to_string()
}

#[tokio::test]
async fn a_list_is_accepted_or_refused_as_a_whole() {
    let server = Server::start().await;
    let response = server.post(&list(&[("a", "backup"), ("b", "backup"), ("a", "backup")])).await;
    assert_eq!((response.code, &*response.body), (202, "{\"status\":\"taken\",\"count\":3}\n"));
    let server = server.restart().await;
    for (second, code, reason) in [
        (("d", "?"), 400, "notification 2: `kind`"),
        (("a", "deploy"), 409, "`id` \"a\""),
        (("c", "deploy"), 409, "`id` \"c\""),
    ] {
        let refused = server.post(&list(&[("c", "backup"), second])).await.refused();
        assert!(refused.0 == code && refused.1[0].starts_with(reason), "{refused:?}");
    }
    assert_eq!(server.saved().await.iter().map(|saved| &*saved.id).collect::<Vec<_>>(), ["a", "b"]);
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
