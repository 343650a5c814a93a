//! The integrations API.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};
use tidegate_base::Secret;
use tidegate_event::EventKind;
use tidegate_router::{Integration, Subscription};
use tidegate_status::{IntegrationError, IntegrationStore, StatusPage, StoredIntegration};

use super::site::{Site, accepting, now};
use crate::client::{Response, request};

const PATH: &str = "/integrate/v1/organizations/o/projects/p/integrations";

/// A store with `slack-1`, `ops-slack` of a file, and a console. Accepts all changes except for the region `moon`.
pub(crate) struct Integrations;

impl IntegrationStore for Integrations {
    fn list(&self) -> Result<Vec<StoredIntegration>, IntegrationError> {
        let one = |name: &str, sink: &str, file: Option<&str>| StoredIntegration {
            integration: Integration::new(name, accepting(name), Subscription::new([EventKind::Issue])),
            sink: sink.to_owned(),
            description: "On-call team".to_owned(),
            settings: BTreeMap::from([("channel_id".to_owned(), "C1".to_owned())]),
            file: file.map(str::to_owned),
            changed_at: now(),
        };
        let file = Some("tidegate.toml");
        Ok(vec![one("slack-1", "slack", None), one("ops-slack", "slack", file), one("print", "console", file)])
    }

    fn create(&self, settings: Map<String, Value>) -> Result<String, IntegrationError> {
        if settings.get("region") == Some(&json!("moon")) {
            let errors = [("region", "`region` is unknown"), ("", "something else")];
            let errors = errors.map(|(key, error)| (key.to_owned(), error.to_owned()));
            return Err(IntegrationError::Invalid(errors.into()));
        }
        Ok("slack-2".to_owned())
    }

    fn update(&self, _: &str, _: Map<String, Value>) -> Result<(), IntegrationError> {
        Ok(())
    }

    fn delete(&self, _: &str) -> Result<(), IntegrationError> {
        Ok(())
    }
}

async fn send(site: &Site, line: &str, data: &Value) -> Response {
    let body = json!({ "description": "a", "data": data }).to_string();
    request(site.address, line, "host: localhost\r\n", &body).await
}

#[tokio::test]
async fn errors_name_the_fields_of_the_request() {
    let site = Site::with(StatusPage::new().with_integrations(Integrations)).await;
    let (create, update) = (format!("POST {PATH}"), format!("PUT {PATH}/slack-1"));
    let logs = json!({
        "sink": "awsCloudWatchLogs", "accessKeyId": "a", "secretAccessKey": "b", "groupName": "g", "region": "moon"
    });
    for (line, data, fields) in [
        (&create, json!({ "sink": "console" }), vec!["sink"]),
        (
            &create,
            json!({ "sink": "slack", "chanelId": "C1", "token": { "file": "/etc/passwd" } }),
            vec!["chanelId", "token"],
        ),
        (&create, json!({ "sink": "slack", "token": null }), vec!["channelId", "token"]),
        (&create, logs, vec!["region"]),
        (&create, json!({ "sink": "pagerDuty", "authToken": "u+0123456789abcdefgh" }), vec!["authToken"]),
        (&create, json!({ "sink": "pagerDuty", "authToken": "a".repeat(31) }), vec!["authToken"]),
        (
            &create,
            json!({ "sink": "pagerDuty", "authToken": "a".repeat(20), "endpoint": "https://a" }),
            vec!["authToken"],
        ),
        (&update, json!({ "clusterIds": "a,".repeat(1_001) }), vec!["clusterIds"]),
        (&update, json!({ "sink": "opsGenie" }), vec!["sink"]),
        (&update, json!({ "endpoint": "https://a.example" }), vec!["endpoint"]),
    ] {
        let response = send(&site, line, &data).await;
        let problem: Value = serde_json::from_str(&response.body).expect("JSON");
        let found: Vec<_> = problem["fields"].as_object().expect("fields").keys().collect();
        assert_eq!(response.code, 400, "{data}: {problem}");
        assert_eq!(found, fields, "{data}: {problem}");
    }
    for accepted in [
        json!({ "endpoint": "https://a.example", "token": "xoxb-1" }),
        json!({ "endpoint": "" }),
        json!({ "clusterIds": "a,".repeat(1_000) }),
        Value::Null,
    ] {
        assert_eq!(send(&site, &update, &accepted).await.code, 200, "{accepted}");
    }
    assert_eq!(send(&site, &create, &json!({ "sink": "pagerDuty", "authToken": "a".repeat(32) })).await.code, 200);
    let unknown: Value = (0..1_000).map(|number| (number.to_string(), "")).collect();
    assert_eq!(send(&site, &update, &unknown).await.body.matches("unknown field").count(), 20);
}

#[tokio::test]
async fn a_deleted_integration_has_the_fields_that_esc_requires() {
    let site = Site::with(StatusPage::new().with_integrations(Integrations)).await;
    let expected = json!({
        "id": "opsgenie-1", "organizationId": "o", "projectId": "p", "description": "", "status": "deleted",
        "data": { "sink": "opsGenie", "source": "", "apiKeyDisplay": "***" },
        "created": "1970-01-01T00:00:00.000Z", "updated": "1970-01-01T00:00:00.000Z",
    });
    assert_eq!(site.json(&format!("{PATH}/opsgenie-1")).await["integration"], expected);
}

#[tokio::test]
async fn integrations_of_the_file_can_only_be_tested() {
    let site = Site::with(StatusPage::new().with_integrations(Integrations)).await;
    let list = site.json(PATH).await;
    let ids: Vec<_> = list["integrations"].as_array().expect("a list").iter().map(|one| &one["id"]).collect();
    assert_eq!(ids, ["slack-1", "ops-slack"]);
    for method in ["PUT", "DELETE"] {
        let response = send(&site, &format!("{method} {PATH}/ops-slack"), &json!({})).await;
        assert!(response.code == 409 && response.body.contains("defined in tidegate.toml"), "{response:?}");
    }
    assert_eq!(send(&site, &format!("POST {PATH}/ops-slack/test"), &json!({})).await.code, 200);
}

#[tokio::test]
async fn clients_log_in_with_the_token_of_the_status_page() {
    let site =
        Site::with(StatusPage::new().with_integrations(Integrations).with_token(Secret::literal("s3cret+/="))).await;
    for (refresh_token, code) in [("s3cret%2B%2F%3D", 200), ("other", 401)] {
        let form = format!("grant_type=refresh_token&client_id=a&refresh_token={refresh_token}");
        let response = request(site.address, "POST /oauth/token", "host: localhost\r\n", &form).await;
        let login: Value = serde_json::from_str(&response.body).expect("JSON");
        let token = login["access_token"].as_str().expect("a token");
        let headers = format!("host: a.example\r\nauthorization: Bearer {token}\r\n");
        assert_eq!(request(site.address, &format!("GET {PATH}"), &headers, "").await.code, code);
    }
    assert_eq!(site.get(PATH).await.code, 401);
}
