//! Compares `openapi.json` with the routes and their responses.

use std::collections::BTreeSet;

use chrono::TimeDelta;
use serde_json::{Map, Value, json};
use tidegate_base::Secret;
use tidegate_router::{Mute, MuteMatcher};
use tidegate_status::{Notifications, StatusPage};

use super::integrations::Integrations;
use super::site::{Site, now};
use crate::client::{Response, request};

const JSON: &str = "application/json";

#[tokio::test]
async fn description_matches_the_routes_and_the_responses() {
    let intake = Notifications::new().with_heartbeat("ops", async |_| true);
    let page = StatusPage::new().with_integrations(Integrations);
    let site = Site::with_server(page, |status| status.with_notifications(intake)).await;
    let letters = site.dead_letters().await;
    site.open_issue("a").await;
    let issues = site.json("/api/v1/issues").await;
    let description = site.json("/api/v1/openapi.json").await;
    let paths = description["paths"].as_object().expect("paths");

    let unknown = site.get("/api/v1/unknown").await.body;
    let valid = unknown.split([' ', ',', '"']).filter(|word| word.starts_with('/') && *word != "/");
    // The response lists only one path for heartbeats.
    let valid = valid.chain(["/v1/heartbeats/{name}/fail"]);
    assert_eq!(valid.collect::<BTreeSet<_>>(), paths.keys().map(String::as_str).collect());

    let end = now() + TimeDelta::hours(1);
    let mute = Mute::new("upgrade", MuteMatcher::new().with_kind("disk-usage"), now(), end);
    site.handle.mute(mute).await.expect("a valid mute");
    let known = [
        ("mutes/{id}", "mutes/upgrade"),
        ("{episode}", issues["items"][0]["episode"].as_str().expect("an episode")),
        ("{name}", "ops"),
        ("{cluster}", "orders"),
        ("{id}", letters["items"][0]["id"].as_str().expect("an id")),
        ("{integration}", "slack-1"),
    ];
    // Reads come first: the others change what they show.
    let methods = |method: &'static str| paths.iter().filter(move |(_, path)| path.get(method).is_some());
    for method in ["get", "post", "put", "delete"] {
        for (path, operations) in methods(method).filter(|(path, _)| *path != "/api/v1/changes") {
            let operation = &operations[method];
            // Any organisation and project is valid.
            let path = &path.replace("{organization}", "any").replace("{project}", "any");
            let real = known.iter().fold(path.clone(), |path, (name, value)| path.replace(name, value));
            // The issue is not stale.
            let code = if path.ends_with("/close") { 409 } else { 200 };
            check(&site, &description, method, &real, operation, code).await;
            if real != *path {
                let missing = path.split('/').map(|part| if part.starts_with('{') { "missing" } else { part });
                let missing = missing.collect::<Vec<_>>().join("/");
                // An unknown integration counts as deleted.
                let code = if method == "get" && path.ends_with("{integration}") { 200 } else { 404 };
                check(&site, &description, method, &missing, operation, code).await;
            }
            if operation["parameters"].to_string().contains("limit") {
                check(&site, &description, method, &format!("{path}?limit=0"), operation, 400).await;
            }
        }
    }
}

#[tokio::test]
async fn description_matches_the_responses_to_notifications() {
    const TOKEN: &str = "0123456789abcdef";
    let intake = Notifications::new().with_token(Secret::literal(TOKEN));
    let site = Site::with_server(StatusPage::new(), |status| status.with_notifications(intake)).await;
    let description = site.json("/api/v1/openapi.json").await;
    let operation = &description["paths"]["/v1/notifications"]["post"];
    let full = json!({
        "id": 1, "revision": 2, "kind": "backup", "severity": "P1", "message": "Failed.", "at": "2020-01-01T00:00:00Z",
        "resource": {"cluster": "orders", "node": "a", "part": "/data"},
    });
    compare(&description, &operation["requestBody"]["content"][JSON]["schema"], &full, "the request");

    let line = "POST /v1/notifications";
    for (code, token, content_type, body) in [
        (202, TOKEN, JSON, &full),
        (202, TOKEN, JSON, &json!([full])),
        (400, TOKEN, JSON, &json!({})),
        (401, "wrong", JSON, &full),
        (409, TOKEN, JSON, &json!({"id": 1, "revision": 2, "kind": "deploy", "message": "Done."})),
        (413, TOKEN, JSON, &json!("x".repeat(1 << 20))),
        (415, TOKEN, "text/plain", &full),
    ] {
        let headers = format!("host: localhost\r\nauthorization: Bearer {token}\r\ncontent-type: {content_type}\r\n");
        let response = request(site.address, line, &headers, &body.to_string()).await;
        compare_response(&description, operation, &response, code, line);
    }
}

/// Sends a request, and compares the response with its description.
async fn check(site: &Site, description: &Value, method: &str, path: &str, operation: &Value, code: u16) {
    let line = format!("{} {path}", method.to_uppercase());
    let content = operation["requestBody"]["content"].as_object();
    let example = content.and_then(|content| content.values().next()).map(|content| &content["example"]);
    let body = example.map(|example| example.as_str().map_or_else(|| example.to_string(), str::to_owned));
    let content_type = content.and_then(|content| content.keys().next());
    let content_type = content_type.map(|name| format!("content-type: {name}\r\n")).unwrap_or_default();
    let headers = format!("host: localhost\r\n{content_type}");
    let response = request(site.address, &line, &headers, &body.unwrap_or_default()).await;
    compare_response(description, operation, &response, code, &line);
}

/// Compares a response with its description. The `code` 200 stands for the operation's success code.
fn compare_response(description: &Value, operation: &Value, response: &Response, code: u16, line: &str) {
    let responses = &operation["responses"];
    let success = [200, 201, 202, 204].into_iter().find(|code| responses[code.to_string()].is_object());
    let code = if code == 200 { success.unwrap_or(code) } else { code };
    assert_eq!(response.code, code, "{line}: {response:?}");
    let described = responses.get(code.to_string()).or(responses.get("default"));
    let mut described = described.unwrap_or_else(|| panic!("{line}: {code} is not described"));
    if let Some(reference) = described["$ref"].as_str() {
        described = description.pointer(reference.trim_start_matches('#')).expect(reference);
    }
    let content =
        described["content"].as_object().and_then(|content| content.iter().find(|(name, _)| name.ends_with("json")));
    if let Some(schema) = content.map(|(_, content)| &content["schema"]) {
        let body: Value = serde_json::from_str(&response.body).expect("JSON");
        compare(description, schema, &body, line);
    }
}

/// Compares a value with its schema. Fields without a description are errors too.
pub(super) fn compare(description: &Value, schema: &Value, value: &Value, at: &str) {
    if let Some(reference) = schema["$ref"].as_str() {
        let schema = description.pointer(reference.trim_start_matches('#'));
        return compare(description, schema.expect(reference), value, at);
    }
    if let Some(options) = schema["oneOf"].as_array() {
        let schema = if value.is_null() { options.last() } else { options.first() };
        return compare(description, schema.expect("an option"), value, at);
    }
    let found = match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() => "number",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    };
    let types = schema["type"].as_array().cloned().unwrap_or_else(|| vec![schema["type"].clone()]);
    assert!(types.iter().any(|kind| kind == found), "{at}: {value} is not {}", schema["type"]);
    if let Some(valid) = schema["enum"].as_array().filter(|_| !value.is_null()) {
        assert!(valid.contains(value), "{at}: {value} is not described");
    }
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        compare(description, &schema["items"], item, &format!("{at}[{index}]"));
    }
    if let (Some(fields), Some(properties)) = (value.as_object(), schema["properties"].as_object()) {
        compare_fields(description, schema, (fields, properties), at);
    }
}

fn compare_fields(
    description: &Value,
    schema: &Value,
    (fields, properties): (&Map<String, Value>, &Map<String, Value>),
    at: &str,
) {
    for name in schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str) {
        assert!(fields.contains_key(name), "{at}: `{name}` is missing");
    }
    for (name, value) in fields {
        match properties.get(name) {
            Some(schema) => compare(description, schema, value, &format!("{at}.{name}")),
            // The form of events is described with the webhook.
            None => assert!(properties.contains_key("type"), "{at}: `{name}` is not described"),
        }
    }
}
