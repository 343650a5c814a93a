use super::server::Server;

/// Invalid bodies with the expected errors.
const INVALID: &[(&str, &[&str])] = &[
    ("", &["the body is not valid JSON: EOF while parsing a value at line 1 column 0"]),
    ("[1]", &["notification 1: the item is 1; it must be an object"]),
    ("\"a\"", &["the body is \"a\"; it must be an object"]),
    (
        "{}",
        &[
            "`id` is missing; it must be 1 to 256 bytes of text without control characters",
            "`kind` is missing; it must be 1 to 64 letters, digits, `.`, `_` and `-`",
            "`message` is missing; it must be non-blank text",
        ],
    ),
    (
        r#"{"id":7.5,"revision":1.5,"kind":"Backup taken","severity":"bad","message":" ","resource":"orders","at":"today"}"#,
        &[
            "`id` is 7.5; it must be 1 to 256 bytes of text without control characters",
            "`revision` is 1.5; it must be a whole number from 0 to 4294967295",
            "`kind` is \"Backup taken\"; it must be 1 to 64 letters, digits, `.`, `_` and `-`",
            "`severity` is \"bad\"; it must be info, warning, error or critical",
            "`message` is \" \"; it must be non-blank text",
            "`resource` is \"orders\"; it must be an object",
            "`at` is \"today\"; it must be a time such as \"2026-11-24T03:00:00Z\"",
        ],
    ),
    (
        r#"{"id":"a\nb","revision":4294967296,"kind":"k","severity":["info"],"message":{},"at":1795489200}"#,
        &[
            "`id` is \"a\\nb\"; it must be 1 to 256 bytes of text without control characters",
            "`revision` is 4294967296; it must be a whole number from 0 to 4294967295",
            "`severity` is a list; it must be info, warning, error or critical",
            "`message` is an object; it must be non-blank text",
            "`at` is 1795489200; it must be a time such as \"2026-11-24T03:00:00Z\"",
        ],
    ),
    (
        r#"{"id":"a","kind":"k","message":"m","sevirity":"error","colour":1,"resource":{"cluster":"","nodes":"a","part":5}}"#,
        &[
            "unknown field `colour`; valid fields: id, revision, kind, severity, message, resource, at",
            "unknown field `sevirity`; did you mean `severity`?",
            "unknown field `resource.nodes`; did you mean `resource.node`?",
            "`resource.cluster` is \"\"; it must be 1 to 255 bytes of text without control characters",
            "`resource.part` is 5; it must be 1 to 255 bytes of text without control characters",
        ],
    ),
    (
        r#"{"id":"a","kind":"instances-provision-failed","message":"They failed"}"#,
        &[
            "`message` is \"They failed\"; it must be \"Cluster instances failed to provision\" or omitted \
             for instances-provision-failed",
            "`resource.cluster` is missing; instances-provision-failed requires the name of the cluster",
        ],
    ),
    (
        r#"{"id":"a","kind":"cluster-available","resource":{"node":"a"}}"#,
        &["`resource.cluster` is missing; cluster-available requires the name of the cluster"],
    ),
    (
        r#"{"id":"a","kind":"instances provision failed","message":"m"}"#,
        &[
            "`kind` is \"instances provision failed\"; it must be 1 to 64 letters, digits, `.`, `_` and `-`; did you mean \
           instances-provision-failed?",
        ],
    ),
    (
        r#"{"id":"a","kind":"instance-provision-failed"}"#,
        &["`message` is missing; it must be non-blank text. Did you mean the kind \
           instances-provision-failed, which has a default message?"],
    ),
    (
        r#"{"id":"a","kind":"k","message":"m","at":"2026-11-25T03:00:00.001Z"}"#,
        &["`at` is \"2026-11-25T03:00:00.001Z\", more than a day ahead of this machine's clock \
           (2026-11-24T03:00:00.000Z)"],
    ),
];

#[tokio::test]
async fn all_errors_of_a_body_are_reported() {
    let server = Server::start().await;
    for (body, expected) in INVALID {
        let expected = expected.iter().map(ToString::to_string).collect();
        assert_eq!(server.post(body).await.refused(), (400, expected), "{body}");
    }
    assert_eq!(server.saved().await, []);
}

#[tokio::test]
async fn values_of_shell_scripts_are_accepted() {
    let server = Server::start().await;
    let body = r#"{"id":118,"kind":"db_backup","severity":"WARN","message":"m","at":"2026-11-24T03:00:00+0000"}"#;
    server.post(body).await.assert_taken("118", 0);
    // Only a control plane event needs no message.
    let body = r#"{"id":"a","kind":"INSTANCES_PROVISION_FAILED","resource":{"cluster":"orders"}}"#;
    server.post(body).await.assert_taken("a", 0);
}

#[tokio::test]
async fn field_lengths_are_limited() {
    let server = Server::start().await;
    let body = |id: usize, kind: usize, message: usize, name: usize| {
        let [id, kind, message, name] = [id, kind, message, name].map(|length| "x".repeat(length));
        format!(r#"{{"id":"{id}","kind":"{kind}","message":"{message}","resource":{{"node":"{name}"}}}}"#)
    };
    server.post(&body(256, 64, 64 * 1024, 255)).await.assert_taken(&"x".repeat(256), 0);
    let (code, reasons) = server.post(&body(257, 65, 64 * 1024 + 1, 256)).await.refused();
    assert_eq!((code, reasons.len()), (400, 3));
    let shown = "x".repeat(60);
    for (reason, (field, length)) in reasons.iter().zip([("id", 257), ("kind", 65), ("resource.node", 256)]) {
        let expected = format!("`{field}` is \"{shown}…\" ({length} bytes); it must be ");
        assert!(reason.starts_with(&expected), "{reason}");
    }
    server.post(r#"{"id":"a","kind":"k","message":"m","at":"2026-11-25T03:00:00Z"}"#).await.assert_taken("a", 0);
    server.post(r#"{"id":"b","kind":"k","message":"m","revision":4294967295}"#).await.assert_taken("b", u32::MAX);
}

#[tokio::test]
async fn error_responses_are_short() {
    let server = Server::start().await;
    let keys: Vec<_> = (0..50_000).map(|number| format!("\"k{number}\":0")).collect();
    let (code, reasons) = server.post(&format!("{{{}}}", keys.join(","))).await.refused();
    assert_eq!((code, reasons.len()), (400, 21));
    assert_eq!(reasons[20], "and 49983 more");
    let deep = "[".repeat(500_000);
    let (code, reasons) = server.post(&format!(r#"{{"id":{deep}"#)).await.refused();
    assert_eq!((code, reasons.len()), (400, 1));
    assert!(reasons[0].starts_with("the body is not valid JSON: recursion limit exceeded"), "{reasons:?}");
    let long = "\u{1b}[2J".repeat(10_000);
    let response = server
        .post(&format!(r#"{{"id":"a","kind":"k","message":"m","{}":1}}"#, long.replace('\u{1b}', "\\u001b")))
        .await;
    assert!(response.code == 400 && response.body.len() < 300 && !response.body.contains("001b"), "{response:?}");
}
