//! Version 2 of Alertmanager's API.

use std::net::SocketAddr;

use serde_json::{Value, json};
use tidegate_base::Secret;
use tidegate_event::EventKind;
use tidegate_router::{InhibitRule, Integration, Route, Router, Subscription};
use tidegate_sink::sink_fn;
use tidegate_status::{Notifications, Status, StatusPage};

use crate::client::request;

/// `user:reader`.
const READER: &str = "Basic dXNlcjpyZWFkZXI=";
const SENDER: &str = "Bearer sender";

struct Api(SocketAddr);

impl Api {
    async fn start() -> Self {
        let subscription = Subscription::new([EventKind::Issue]).with_route(Route::default().with_group_by(["team"]));
        let ops = Integration::new("ops", sink_fn("ops", async |_| Ok(())), subscription);
        let [source, target] = ["alertname=Down", "alertname=Slow"].map(|text| text.parse().expect(text));
        let router = Router::builder().with_integration(ops).with_inhibit_rules([InhibitRule::new(source, target)]);
        let router = router.build().expect("a router");
        let status = Status::new(router.handle())
            .with_notifications(Notifications::new().with_token(Secret::literal("sender")))
            .with_page(
                StatusPage::new()
                    .with_token(Secret::literal("reader"))
                    .with_reload(async || Err("unknown key".to_owned())),
            );
        let bound = status.with_alerts().bind(SocketAddr::from(([127, 0, 0, 1], 0))).await.expect("a free port");
        let api = Self(bound.address());
        tokio::spawn(router.run());
        tokio::spawn(bound.serve(std::future::pending()));
        api
    }

    async fn call(&self, token: &str, method: &str, path: &str, body: &Value) -> (u16, Value) {
        let headers = format!("host: localhost\r\ncontent-type: application/json\r\nauthorization: {token}\r\n");
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let response = request(self.0, &format!("{method} /api/v2/{path}"), &headers, &body).await;
        (response.code, serde_json::from_str(&response.body).unwrap_or_default())
    }

    /// Returns one field of each item of a list.
    async fn list(&self, path: &str, field: &str) -> Value {
        let (_, list) = self.call(READER, "GET", path, &Value::Null).await;
        list.as_array().expect("a list").iter().map(|item| item.pointer(field).cloned()).collect()
    }

    async fn fire(&self) {
        let alerts = json!([
            { "labels": { "alertname": "Down", "team": "" }, "endsAt": "0001-01-01T00:00:00Z", "annotations": null },
            { "labels": { "alertname": "Full", "team": "db" }, "generatorURL": "http://p/graph", "status": "firing" },
            { "labels": { "alertname": "Slow", "team": "db" }, "startsAt": "2020-01-01T01:00:00.123456789+01:00", "generatorURL": "é" },
        ]);
        assert_eq!(self.call(SENDER, "POST", "alerts", &alerts).await.0, 200);
    }
}

#[tokio::test]
async fn alerts_are_listed_filtered_and_grouped() {
    let api = Api::start().await;
    api.fire().await;
    for (path, field, expected) in [
        ("alerts?inhibited=false", "/labels", json!([{ "alertname": "Down" }, { "alertname": "Full", "team": "db" }])),
        ("alerts?active=false", "/startsAt", json!(["2020-01-01T00:00:00.123Z"])),
        // The fingerprint that Alertmanager 0.25 returns for these labels.
        ("alerts?active=false", "/status/inhibitedBy", json!([["6accfd3d0992a914"]])),
        ("alerts?filter=team%3D%22db%22&filter=alertname!~S.*", "/generatorURL", json!(["http://p/graph"])),
        ("alerts?active=false", "/generatorURL", json!([null])),
        ("alerts?receiver=op", "", json!([])),
        ("alerts/groups?receiver=op.", "/labels", json!([{}, { "team": "db" }])),
        ("alerts/groups", "/alerts/1/labels/alertname", json!([null, "Slow"])),
        ("receivers", "/name", json!(["ops"])),
        ("receivers/?receiver_matchers=name=~o.*", "/labels", json!([{ "name": "ops" }])),
        ("receivers?receiver_matchers=name=ops&receiver_matchers=team=db", "", json!([])),
        ("alerts?receiver_matchers=name!=ops", "", json!([])),
        ("alerts/groups/?receiver_matchers=name=ops", "/routeLabels", json!([{}, {}])),
        ("alerts/?active=off&active=Yes&filter=%7Balertname=Down", "/labels/alertname", json!(["Down"])),
    ] {
        assert_eq!(api.list(path, field).await, expected, "{path}");
    }
}

#[tokio::test]
async fn an_invalid_alert_does_not_stop_the_others() {
    let api = Api::start().await;
    let labels = json!({ "a": "b" });
    for (alert, expected) in [
        (json!({ "labels": { "a": "" } }), "alert 1: `labels` needs at least one label"),
        (json!({ "labels": { "a": "b".repeat(20_000) } }), "`labels` has 20001 bytes"),
        (json!({ "labels": { "port": 80 } }), "integer `80`, expected a string"),
        (json!({ "labels": labels, "endsAt": "soon" }), "`endsAt` is \"soon\""),
        (json!({ "labels": labels, "startsAt": "2026-01-02T00:00:00Z", "endsAt": "2026-01-01T00:00:00Z" }), "before"),
    ] {
        let (code, error) = api.call(SENDER, "POST", "alerts", &json!([alert, { "labels": { "a": "valid" } }])).await;
        assert!(code == 400 && error.as_str().is_some_and(|error| error.contains(expected)), "{code} {error}");
    }
    assert_eq!(api.list("alerts", "/labels/a").await, json!(["valid"]));
}

#[tokio::test]
async fn silences_are_added_changed_and_expired() {
    let api = Api::start().await;
    api.fire().await;
    let silence = |id: &Value, value: &str| {
        json!({
            "id": id, "matchers": [{ "name": "alertname", "value": value, "isRegex": true }], "createdBy": "anna", "comment": "",
            "startsAt": "2020-01-01T00:00:00Z", "endsAt": "2999-01-01T00:00:00Z",
        })
    };
    let id = api.call(READER, "POST", "silences", &silence(&Value::Null, "F.*")).await.1["silenceID"].take();
    assert_eq!(api.list("alerts", "/status/silencedBy").await, json!([[], [id], []]));
    for (value, code) in [("Down|Slow", 200), (".*", 400), ("(", 400)] {
        assert_eq!(api.call(READER, "POST", "silences", &silence(&id, value)).await.0, code, "{value}");
    }
    assert_eq!(api.list("alerts?silenced=false", "/labels/alertname").await, json!(["Full"]));
    assert_eq!(api.list("silences", "/status/state").await, json!(["active"]));
    assert_eq!(api.list("silences?filter=team=db", "").await, json!([]));
    let path = format!("silence/{}", id.as_str().expect("an ID"));
    for method in ["GET", "DELETE", "GET", "DELETE"] {
        assert_eq!(api.call(READER, method, &path, &Value::Null).await.0, 200, "{method}");
    }
    assert_eq!(api.list("silences", "/status/state").await, json!(["expired"]));
    assert_eq!(api.list("alerts", "/status/silencedBy").await, json!([[], [], []]));
    assert_ne!(api.call(READER, "POST", "silences", &silence(&id, "Down")).await.1["silenceID"], id);
    assert_eq!(api.list("silences", "/status/state").await, json!(["active", "expired"]));
    assert_eq!(api.list("silences?expired=false", "/status/state").await, json!(["active"]));
    assert_eq!(api.list("silences?active=false", "/status/state").await, json!(["expired"]));
    assert_eq!(api.call(READER, "GET", "silence/other", &Value::Null).await.0, 404);
}

#[tokio::test]
async fn senders_and_readers_need_their_own_tokens() {
    let api = Api::start().await;
    assert_eq!(api.call(READER, "POST", "alerts", &Value::Null).await.0, 401);
    for path in ["alerts", "alerts/groups", "status", "receivers", "silences", "silence/1"] {
        assert_eq!(api.call(SENDER, "GET", path, &Value::Null).await.0, 401, "{path}");
    }
    assert_eq!(api.call(SENDER, "POST", "silences", &Value::Null).await.0, 401);
}

#[tokio::test]
async fn a_silence_has_keys_in_any_case_and_keeps_its_annotations() {
    let api = Api::start().await;
    let mut silence = json!({
        "Matchers": [{ "Name": "a", "Value": "b", "IsRegex": false, "IsEqual": null }], "CreatedBy": "", "Comment": "",
        "StartsAt": "", "EndsAt": "2999-01-01T00:00:00Z", "Annotations": { "ticket": "OPS-1" },
    });
    let id = api.call(READER, "POST", "silences/", &silence).await.1["silenceID"].take();
    api.call(READER, "DELETE", &format!("silence/{}/", id.as_str().expect("an ID")), &Value::Null).await;
    silence["StartsAt"] = json!("2998-01-01T00:00:00Z");
    silence["Annotations"] = Value::Null;
    assert_eq!(api.call(READER, "POST", "silences", &silence).await.0, 200);
    assert_eq!(api.list("silences", "/annotations").await, json!([{}, { "ticket": "OPS-1" }]));
    assert_eq!(api.list("silences?pending=false", "/id").await, json!([id]));

    silence["EndsAt"] = Value::Null;
    let refused = (400, json!("the body is not a valid silence: `endsAt` is missing"));
    assert_eq!(api.call(READER, "POST", "silences", &silence).await, refused);
}

#[tokio::test]
async fn health_needs_no_token_and_a_reload_that_of_the_page() {
    let api = Api::start().await;
    for (line, headers, code, expected) in [
        ("GET /-/healthy", String::new(), 200, "OK"),
        ("GET /-/ready", String::new(), 200, "OK"),
        ("POST /-/reload", format!("authorization: {SENDER}\r\n"), 401, "token"),
        ("POST /-/reload", format!("authorization: {READER}\r\norigin: http://a.example\r\n"), 403, "another website"),
        ("GET /-/reload", format!("authorization: {READER}\r\n"), 405, ""),
        ("POST /-/reload", format!("authorization: {READER}\r\n"), 500, "unknown key"),
        ("GET //api/v2/receivers", format!("authorization: {READER}\r\n"), 200, "ops"),
        ("GET //api/v2/receivers", String::new(), 401, "token"),
    ] {
        let response = request(api.0, line, &format!("host: localhost\r\n{headers}"), "").await;
        assert!(response.code == code && response.body.contains(expected), "{line}: {response:?}");
    }
}
