//! The integrations API, as Terraform uses it.

use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

use serde_json::{Value, json};
use tidegate_testkit::model::SlackMessage;
use tokio::time::{Instant, sleep};

use crate::common::http::{get, send};
use crate::common::site::{Agent, Site};
use crate::common::slack::{CHANNEL, Slack, TOKEN};
use crate::common::{TIME_LIMIT, assert_contains, wait_until};

const PATH: &str = "/integrate/v1/organizations/o/projects/p/integrations";

/// Sends a request, whose response must contain no secret.
async fn call(agent: &Agent, code: u16, line: &str, body: Value) -> Value {
    let began = Instant::now();
    let response = loop {
        if let Some(response) = send(&agent.address(), line, &body.to_string()).await {
            break response;
        }
        // A server that stops may close a new connection.
        assert!(line.starts_with("GET ") && began.elapsed() < TIME_LIMIT, "{line}");
        sleep(Duration::from_millis(10)).await;
    };
    assert!(response.status == code && !response.body.contains("s3cret"), "{line}: {response:?}");
    serde_json::from_str(&response.body).expect("JSON")
}

/// Returns the names of the integrations that the router uses.
async fn active(agent: &Agent) -> Vec<String> {
    let list: Value = serde_json::from_str(&get(&agent.address(), "/api/v1/integrations").await.body).expect("JSON");
    let items = list["items"].as_array().cloned().unwrap_or_default();
    items.iter().filter_map(|one| one["name"].as_str().map(str::to_owned)).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn created_integration_delivers_until_it_is_deleted() {
    let slack = Slack::start().await;
    let site = Site::new(
        "[status]\nlisten = \"127.0.0.1:0\"\n[intake]\ntoken = { file = \"intake-token\" }\n\
         [[source]]\ntype = \"host\"\ninterval = \"1s\"\n\
         [detector.memory-usage]\nopen = { above = 0.000001 }\ncritical = 1.0\n[detector.core-load]\nenabled = false\n\
         [[integration]]\nname = \"print\"\nsink = \"console\"\n",
    );
    site.write("intake-token", "t0ken");
    let agent = site.start();
    agent.wait_until_started().await;

    let data = |channel: &str| {
        let endpoint = slack.server.url();
        json!({
            "sink": "slack", "source": "issues", "clusterIds": "", "channelId": channel, "token": TOKEN, "endpoint": endpoint
        })
    };
    let create = format!("POST {PATH}");
    let problem = call(&agent, 400, &create, json!({ "description": "", "data": data("alerts") })).await;
    assert_contains(&problem["fields"]["channelId"].to_string(), &["alerts", "ID of a channel"]);
    let created = call(&agent, 200, &create, json!({ "description": "Team \"a\"", "data": data(CHANNEL) })).await;
    let id = created["id"].as_str().expect("an ID").to_owned();
    let one = format!("{PATH}/{id}");
    let found = call(&agent, 200, &format!("GET {one}"), Value::Null).await;
    assert_eq!(found["integration"]["description"], "Team \"a\"");
    wait_until("the open issue arrives", || !slack.service.all().is_empty()).await;

    // Edits that nobody has reloaded yet, and which are incomplete, do not affect the API.
    let file = site.path("tidegate.toml");
    let text = std::fs::read_to_string(&file).expect("readable");
    site.write("tidegate.toml", format!("{text}[[integration]]\n"));
    site.write("intake-token", "two words");
    let change = json!({ "description": "Team b", "data": { "sink": "slack", "source": "" } });
    call(&agent, 200, &format!("PUT {one}"), change).await;
    wait_until("the invalid secret is logged", || agent.output().contains("was not reloaded")).await;
    site.write("intake-token", "t0ken");
    wait_until("the change is applied", || agent.output().contains(&format!("integration {id} changed"))).await;
    call(&agent, 200, &format!("POST {one}/test"), Value::Null).await;
    site.write("tidegate.toml", text);
    let stored = std::fs::metadata(site.path("state/integrations.toml")).expect("a file");
    assert_eq!(stored.permissions().mode() & 0o777, 0o600);

    agent.stop().await;
    let agent = site.start();
    agent.wait_until_started().await;
    let list = call(&agent, 200, &format!("GET {PATH}"), Value::Null).await;
    assert_eq!(list["integrations"][0]["description"], "Team b");
    assert_eq!(list["integrations"][0]["data"]["source"], "issues,notifications");
    assert_eq!(active(&agent).await, ["print", &id]);

    let is_open = || slack.service.all().first().is_some_and(SlackMessage::is_open);
    assert!(is_open());
    call(&agent, 200, &format!("DELETE {one}"), Value::Null).await;
    let found = call(&agent, 200, &format!("GET {one}"), Value::Null).await;
    assert_eq!(found["integration"]["status"], "deleted");
    wait_until("the router has restarted", || agent.output().contains(&format!("integration {id} removed"))).await;
    assert_eq!(active(&agent).await, ["print"]);
    assert_eq!(call(&agent, 200, &format!("GET {PATH}"), Value::Null).await["integrations"], json!([]));
    agent.stop().await;
    assert!(!is_open());
    assert_eq!(slack.service.complaints(), [""; 0]);

    site.write("state/integrations.toml", "[[integration]]\n");
    let listed = site.run(&["dead", "list"]);
    assert_eq!(listed.code, Some(0), "{}", listed.stderr);
    assert_contains(&listed.stderr, &["integrations with errors are left out"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn data_is_returned_as_it_was_sent() {
    let slack = Slack::start().await;
    let endpoint = slack.server.url();
    let site = Site::new(
        "[status]\nlisten = \"127.0.0.1:0\"\n[[source]]\ntype = \"alertmanager\"\n\
         [[integration]]\nname = \"print\"\nsink = \"console\"\n",
    );
    let agent = site.start();
    agent.wait_until_started().await;
    let chat = json!({
        "sink": "slack", "source": "notifications,issues", "clusterIds": "b,a", "channelId": "#ops", "endpoint": endpoint
    });
    let logs = json!({
        "sink": "awsCloudWatchLogs", "source": "logs", "clusterIds": ["c", "a", "b"], "groupName": "g",
        "region": "eu-west-1", "endpoint": endpoint
    });
    let google = json!({
        "sink": "gcpLogging", "source": "logs", "gcpProjectId": "my-project", "logId": "orders", "endpoint": endpoint
    });
    let key = json!({ "client_email": "a", "private_key": "b", "token_uri": endpoint }).to_string();
    for (data, secrets, secret) in [
        (chat, &["token"][..], TOKEN),
        (logs, &["accessKeyId", "secretAccessKey"], TOKEN),
        (google, &["gcpServiceAccountPrivateKey"], &key),
    ] {
        let mut sent = data.clone();
        let mut expected = data;
        for name in secrets {
            sent[name] = secret.into();
            expected[format!("{name}Display")] = "***".into();
        }
        let created = call(&agent, 200, &format!("POST {PATH}"), json!({ "description": "", "data": sent })).await;
        let id = created["id"].as_str().expect("an ID");
        let found = call(&agent, 200, &format!("GET {PATH}/{id}"), Value::Null).await;
        assert_eq!(found["integration"]["data"], expected);
    }
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn key_for_a_stored_endpoint_can_have_any_form() {
    let server = Slack::start().await.server;
    let site = Site::new(
        "[status]\nlisten = \"127.0.0.1:0\"\n[[source]]\ntype = \"alertmanager\"\n\
         [[integration]]\nname = \"print\"\nsink = \"console\"\n",
    );
    let agent = site.start();
    agent.wait_until_started().await;
    let data = json!({ "sink": "pagerDuty", "authToken": "first-key", "endpoint": server.url() });
    let created = call(&agent, 200, &format!("POST {PATH}"), json!({ "data": data })).await;
    let update = format!("PUT {PATH}/{}", created["id"].as_str().expect("an ID"));
    call(&agent, 200, &update, json!({ "data": { "authToken": "second-key" } })).await;
    agent.stop().await;
}
