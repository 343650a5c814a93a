use chrono::TimeDelta;
use tidegate_event::{Notification, Resource, Severity};

use super::server::{Server, now};
use crate::client::request;

/// Returns a body about the cluster `orders`. `more` are additional fields.
fn about_orders(id: &str, kind: &str, more: &str) -> String {
    format!(r#"{{"id":"{id}","kind":"{kind}","resource":{{"cluster":"orders"}}{more}}}"#)
}

#[tokio::test]
async fn all_fields_are_stored() {
    let server = Server::start().await;
    let body = r#"{"id":"backup-118","revision":3,"kind":"backup","severity":"warning","message":"Backup skipped.",
        "resource":{"cluster":"orders","node":"a:2113","part":"/var"},"at":"2026-11-24T04:59:59.1239+02:00"}"#;
    server.post(body).await.assert_taken("backup-118", 3);
    let resource = Resource::new().with_cluster("orders").with_node("a:2113").with_part("/var");
    let expected = Notification::new("backup-118", "backup", "Backup skipped.", now() - TimeDelta::milliseconds(877))
        .with_revision(3)
        .with_severity(Severity::Warning)
        .with_resource(resource);
    assert_eq!(server.saved().await, [expected]);
}

#[tokio::test]
async fn missing_and_null_fields_have_defaults() {
    let server = Server::start().await;
    server.post(r#"{"id":"a","kind":"k","message":"m"}"#).await.assert_taken("a", 0);
    let nulls = r#"{"id":"b","kind":"k","message":"m","revision":null,"severity":null,"resource":null,"at":null}"#;
    server.post(nulls).await.assert_taken("b", 0);
    assert_eq!(server.saved().await, ["a", "b"].map(|id| Notification::new(id, "k", "m", now())));
}

#[tokio::test]
async fn control_plane_events_have_a_fixed_message_and_retire_or_restore_the_cluster() {
    let server = Server::start().await;
    server.post(&about_orders("1", "volumes-provision-failed", "")).await.assert_taken("1", 0);
    assert_eq!(server.retired().await, [""; 0]);
    let message = r#","message":"Cluster instances failed to provision","severity":null"#;
    server.post(&about_orders("2", "instances-provision-failed", message)).await.assert_taken("2", 0);
    assert_eq!(server.retired().await, ["cluster orders: Cluster instances failed to provision"]);
    server.post(&about_orders("3", "cluster-available", r#","severity":"warning""#)).await.assert_taken("3", 0);
    assert_eq!(server.retired().await, [""; 0]);

    let saved = server.saved().await;
    let stored: Vec<_> = saved.iter().map(|notification| (&*notification.message, notification.severity)).collect();
    let expected = [
        ("Cluster volumes failed to provision", Severity::Error),
        ("Cluster instances failed to provision", Severity::Error),
        ("Cluster is available again", Severity::Warning),
    ];
    assert_eq!(stored, expected);
}

#[tokio::test]
async fn repetitions_are_acknowledged_without_effect() {
    let server = Server::start().await;
    let failed = about_orders("1", "instances-provision-failed", "");
    server.post(&failed).await.assert_taken("1", 0);
    server.post(&failed).await.assert_taken("1", 0);
    server.post(&about_orders("2", "cluster-available", "")).await.assert_taken("2", 0);
    server.post(&failed).await.assert_taken("1", 0);
    assert_eq!(server.retired().await, [""; 0], "a late repetition does not retire the cluster");
    assert_eq!(server.saved().await.len(), 2);

    let revised = about_orders("1", "instances-provision-failed", r#","revision":2"#);
    server.post(&revised).await.assert_taken("1", 2);
    assert_eq!((server.retired().await.len(), server.saved().await.len()), (1, 2));
    server.post(&failed).await.assert_taken("1", 0);
    assert_eq!(server.saved().await[0].revision, 2);
}

#[tokio::test]
async fn concurrent_repetitions_are_stored_once() {
    let server = Server::start().await;
    let failed = about_orders("1", "instances-provision-failed", "");
    for response in futures::future::join_all((0..16).map(|_| server.post(&failed))).await {
        response.assert_taken("1", 0);
    }
    assert_eq!((server.retired().await.len(), server.saved().await.len()), (1, 1));
}

#[tokio::test]
async fn an_id_used_for_something_else_is_a_conflict() {
    let server = Server::start().await;
    server.post(&about_orders("1", "instances-provision-failed", "")).await.assert_taken("1", 0);
    let response = server.post(&about_orders("1", "cluster-available", "")).await;
    let reason =
        "`id` \"1\" with `revision` 0 was already used for another `kind`, `resource` or `severity`; use a new id or a higher revision"
            .to_owned();
    assert_eq!(response.refused(), (409, vec![reason]));
    assert_eq!(server.retired().await.len(), 1);
}

#[tokio::test]
async fn another_severity_is_a_conflict_but_another_text_is_a_retry() {
    let body =
        |severity, message| format!(r#"{{"id":1,"kind":"backup","severity":"{severity}","message":"{message}"}}"#);
    let mut server = Server::start().await;
    for _ in 0..2 {
        server.post(&body("info", "Done.")).await.assert_taken("1", 0);
        server.post(&body("info", "Done in 2 s.")).await.assert_taken("1", 0);
        assert_eq!(server.post(&body("critical", "Failed.")).await.refused().0, 409);
        server = server.restart().await;
    }
    assert_eq!(server.saved().await.len(), 1);
}

#[tokio::test]
async fn a_message_loses_its_colours_and_its_middle() {
    let server = Server::start().await;
    let message =
        format!("\u{1b}[1mBackup\u{1b}[0m\n{}\u{1b}]0;cut off\n\u{1b}[31mDisk full\u{1b}[0m", "é".repeat(50_000));
    let body = serde_json::json!({ "id": 1, "kind": "backup", "message": message });
    server.post(&body.to_string()).await.assert_taken("1", 0);
    let saved = server.saved().await.remove(0).message;
    assert!(saved.starts_with("Backup\né") && saved.contains("é…é") && saved.ends_with("é\nDisk full"));
    assert!((65_500..=65_536).contains(&saved.len()), "{}", saved.len());
}

#[tokio::test]
async fn ids_are_known_after_a_restart() {
    let server = Server::start().await;
    let failed = about_orders("1", "instances-provision-failed", "");
    server.post(&failed).await.assert_taken("1", 0);
    server.post(&about_orders("2", "cluster-available", "")).await.assert_taken("2", 0);
    let server = server.restart().await;
    for _ in 0..2 {
        assert_eq!(server.post(&about_orders("1", "cluster-available", "")).await.refused().0, 409);
    }
    server.post(&failed).await.assert_taken("1", 0);
    assert_eq!(server.retired().await, [""; 0], "a late repetition does not retire the cluster");
    server.post(&about_orders("1", "cluster-available", r#","revision":1"#)).await.assert_taken("1", 1);
}

#[tokio::test]
async fn one_of_two_concurrent_uses_of_an_id_is_a_conflict() {
    let server = Server::start().await;
    let bodies = ["a", "b"].map(|kind| format!(r#"{{"id":"1","kind":"{kind}","message":"m"}}"#));
    let responses = futures::future::join_all(bodies.iter().map(|body| server.post(body))).await;
    let mut codes: Vec<u16> = responses.iter().map(|response| response.code).collect();
    codes.sort_unstable();
    assert_eq!(codes, [202, 409]);
}

#[tokio::test]
async fn unknown_methods_and_paths_are_rejected() {
    let server = Server::start().await;
    for method in ["GET", "HEAD", "PUT", "DELETE", "OPTIONS"] {
        let line = format!("{method} /v1/notifications");
        let response = request(server.address, &line, "host: localhost\r\n", "").await;
        assert_eq!(response.code, 405, "{response:?}");
        assert!(response.head.contains("\r\nallow: post"), "{response:?}");
        assert_eq!(response.head.matches("allow:").count(), 1, "{response:?}");
        assert!(method == "HEAD" || response.refused().1 == [format!("{method} is not supported; use POST")]);
    }
    let response = request(server.address, "POST /v1/notification", "host: localhost\r\n", "").await;
    assert_eq!(response.code, 404);
    assert!(
        response
            .body
            .contains("/health/live, /health/ready, /health/active, /metrics, /api/v2/alerts and /v1/notifications"),
        "{response:?}"
    );
}
