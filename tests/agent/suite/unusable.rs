//! The agent starts although a secret, a file or its address is unavailable.

use std::net::{TcpListener, TcpStream};

use serde_json::{Value, json};
use tidegate::config::Registry;
use tidegate_testkit::acceptance::ClosedPort;
use tidegate_testkit::server::{self, Server};

use crate::common::http::{get, send};
use crate::common::site::Site;
use crate::common::{assert_contains, wait_until};
use crate::paging::{SOURCE, post, start};

const KIND: &str = "setting-unusable";
const CONSOLE: &str = "[[integration]]\nname = \"print\"\nsink = \"console\"\n";

async fn receiver() -> Server {
    Server::start(|_| server::text(200, "")).await
}

fn webhook(receiver: &Server) -> String {
    format!("[[integration]]\nname = \"hook\"\nsink = \"webhook\"\nurl = \"{}\"\n", receiver.url())
}

fn messages(receiver: &Server, event: &str, kind: &str) -> Vec<Value> {
    let requests = receiver.received().into_iter();
    let all = requests.map(|one| serde_json::from_slice::<Value>(one.request.body()).expect("JSON"));
    all.filter(|message| message["type"] == event && message["data"]["key"]["kind"] == kind).collect()
}

async fn wait_for(receiver: &Server, event: &str, kind: &str) -> String {
    wait_until(event, || !messages(receiver, event, kind).is_empty()).await;
    messages(receiver, event, kind)[0].to_string()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn missing_tokens_keep_access_closed_and_open_an_issue_until_they_return() {
    let receiver = receiver().await;
    let site = Site::new(&format!(
        "{SOURCE}{}[status.users]\nben = {{ file = \"ben\" }}\n[intake]\ntoken = {{ file = \"intake\" }}\n",
        webhook(&receiver)
    ));
    site.write("intake", "");
    assert_eq!(site.run(&["check"]).code, Some(2));
    let agent = start(&site).await;
    let opened = wait_for(&receiver, "issue.opened", KIND).await;
    assert_contains(&opened, &["`ben` of `status`", "`token` of `intake`", "critical", "Restore the file"]);
    assert_eq!(get(&agent.address(), "/api/v1/issues").await.status, 401);
    assert_eq!(send(&agent.address(), "POST /api/v2/alerts", "[]").await.expect("a response").status, 500);

    site.write("ben", "token-of-ben");
    site.write("intake", "token-of-intake");
    wait_for(&receiver, "issue.closed", KIND).await;
    assert_contains(&agent.stop().await, &["running without an unusable setting"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn integration_without_its_secret_keeps_its_alerts() {
    let receiver = receiver().await;
    let site = Site::new(&format!("{SOURCE}{CONSOLE}{}bearer_token = {{ file = \"token\" }}\n", webhook(&receiver)));
    let token = site.write("token", "t0ken");
    let agent = start(&site).await;
    post(&agent, [json!({ "alertname": "Before" })]).await;
    wait_for(&receiver, "issue.opened", "Before").await;
    agent.stop().await;

    std::fs::remove_file(token).expect("removed");
    let agent = start(&site).await;
    post(&agent, [json!({ "alertname": "During" })]).await;
    wait_until("the other integration", || agent.output().contains("During")).await;
    site.write("token", "t0ken");
    wait_for(&receiver, "issue.opened", "During").await;
    agent.stop().await;
    assert_eq!(messages(&receiver, "issue.opened", "Before").len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reload_accepts_only_the_faults_that_exist_already() {
    let receiver = receiver().await;
    let config = |file: &str| {
        format!(
            "state_dir = \"state\"\n{SOURCE}{CONSOLE}{}ca_file = \"missing.pem\"\n\
             [status.users]\nben = {{ file = \"{file}\" }}\n",
            webhook(&receiver)
        )
    };
    let site = Site::new("");
    let token = site.write("ben", "token-of-ben");
    site.write("tidegate.toml", config("ben"));
    let agent = start(&site).await;
    assert_contains(&wait_for(&receiver, "issue.opened", KIND).await, &["`ca_file` of integration `hook`"]);
    site.write("tidegate.toml", config("typo"));
    assert_contains(&site.fail(&["reload"]), &["not reloaded", "`ben` of `status`"]);

    site.write("tidegate.toml", config("ben"));
    std::fs::remove_file(token).expect("removed");
    assert_contains(&site.succeed(&["reload"]), &["warning: ", "`ben` of `status`"]);
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn server_is_off_until_its_certificate_and_its_port_are_available() {
    let receiver = receiver().await;
    let port = ClosedPort::for_server();
    let address = port.address();
    let site = Site::new(&format!(
        "[status]\nlisten = \"{address}\"\ntls_certificate = \"tls.crt\"\ntls_key = \"tls.key\"\n{}",
        webhook(&receiver)
    ));
    let agent = start(&site).await;
    assert_contains(&wait_for(&receiver, "issue.opened", KIND).await, &["`tls_certificate`", "tls.crt"]);
    site.succeed(&["reload"]);
    let other_program = TcpListener::bind(address).expect("the agent does not serve plain HTTP");

    crate::tls::issue(&site, 2100);
    wait_until("the next cause", || agent.output().contains("the port is in use")).await;
    drop(other_program);
    wait_for(&receiver, "issue.closed", KIND).await;
    TcpStream::connect(address).expect("the server listens");
    agent.stop().await;
}

#[tokio::test]
async fn start_fails_without_a_required_secret() {
    let chat = "[[integration]]\nname = \"chat\"\nsink = \"slack\"\nwebhook_url = { file = \"lost\" }\n";
    let shard = "[shared_state]\npostgres = { file = \"lost\" }\nadvertise = { file = \"lost\" }\ntoken = { file = \"lost\" }\n";
    for rest in [format!("muted = true\n{chat}"), shard.to_owned()] {
        let site = Site::new(&format!("{SOURCE}{CONSOLE}{rest}"));
        let (code, output) = site.start().wait().await;
        assert_eq!(code, Some(2), "{output}");
        assert_contains(&output, &["cannot read the secret"]);
    }
}

/// The keys of each sink except the console. `LOST` is a missing secret, and `URL` a local server.
const SINKS: [(&str, &str); 14] = [
    (
        "cloudwatch-logs",
        "region = 'eu-west-1'; group_name = 'g'; endpoint = URL; access_key_id = LOST; secret_access_key = LOST",
    ),
    ("cloudwatch-metrics", "region = 'eu-west-1'; endpoint = URL; access_key_id = LOST; secret_access_key = LOST"),
    ("discord", "webhook_url = LOST"),
    ("email", "host = '127.0.0.1'; username = 'a'; password = LOST; from = 'a@example.com'; to = ['b@example.com']"),
    ("gcp-logging", "project_id = 'my-project'; endpoint = URL; service_account_key = LOST"),
    ("google-chat", "webhook_url = LOST"),
    ("ntfy", "url = URL; topic = 'alerts'; token = LOST"),
    ("opsgenie", "endpoint = URL; api_key = LOST"),
    ("otlp", "endpoint = URL; headers = { Authorization = LOST }"),
    ("pagerduty", "endpoint = URL; routing_key = LOST"),
    ("slack", "channel_id = 'C0123456789'; endpoint = URL; token = LOST"),
    ("teams", "webhook_url = LOST"),
    ("telegram", "chat_id = -100; endpoint = URL; token = LOST"),
    ("webhook", "url = URL; secret = LOST"),
];
const LOG_SERVICES: [&str; 4] = ["cloudwatch-logs", "cloudwatch-metrics", "gcp-logging", "otlp"];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_sink_without_its_secret_fails_and_escalates() {
    for (sink, _) in Registry::standard().setups().filter(|(sink, _)| *sink != "console") {
        assert!(SINKS.iter().any(|(listed, _)| *listed == sink), "add {sink}");
    }
    let (backup, service) = (receiver().await, receiver().await);
    let section = |(sink, keys): (&str, &str)| {
        let keys = keys
            .replace("; ", "\n")
            .replace("LOST", "{ file = 'lost' }")
            .replace("URL", &format!("'{}'", service.url()));
        format!(
            "[[integration]]\nname = '{sink}'\nsink = '{sink}'\nsource = 'issues'\ncluster_ids = ['{sink}']\n{keys}\n"
        )
    };
    let site =
        Site::new(&format!("{SOURCE}{}{}escalate_after = '1h'\n", SINKS.map(section).concat(), webhook(&backup)));
    let agent = start(&site).await;
    post(&agent, SINKS.map(|(sink, _)| json!({ "alertname": "Down", "cluster": sink }))).await;
    // Only a chat or a pager that fails shortens the wait of the next step.
    let for_people: Vec<_> =
        SINKS.map(|(sink, _)| sink).into_iter().filter(|sink| !LOG_SERVICES.contains(sink)).collect();
    let count = |kind: &str| messages(&backup, "issue.opened", kind).len();
    wait_until("the failures", || count("sink-unavailable") == SINKS.len()).await;
    wait_until("the escalations", || count("Down") >= for_people.len()).await;
    let list = get(&agent.address(), "/api/v1/integrations").await.body;
    assert_eq!(list.matches(r#""health":"paused""#).count(), SINKS.len(), "{list}");
    agent.stop().await;
    assert_eq!(count("Down"), for_people.len());
    assert!(service.received().is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chat_without_its_address_pages_and_keeps_its_alerts() {
    let (pager, chat) = (receiver().await, Server::start(|_| server::text(202, "")).await);
    let teams = "[[integration]]\nname = 'chat'\nsink = 'teams'\nwebhook_url = { file = 'url' }\n";
    let site = Site::new(&format!("{SOURCE}{CONSOLE}{teams}{}min_severity = 'critical'\n", webhook(&pager)));
    let count = |name: &str| {
        chat.received().iter().filter(|one| String::from_utf8_lossy(one.request.body()).contains(name)).count()
    };
    let url = site.write("url", chat.url());
    let agent = start(&site).await;
    post(&agent, [json!({ "alertname": "Before" })]).await;
    wait_until("the first alert", || count("Before") == 1).await;
    agent.stop().await;

    std::fs::remove_file(url).expect("removed");
    let agent = start(&site).await;
    assert_contains(&wait_for(&pager, "issue.opened", "sink-unavailable").await, &["`webhook_url` is unusable"]);
    post(&agent, [json!({ "alertname": "During" })]).await;
    site.write("url", chat.url());
    wait_until("the second alert", || count("During") == 1).await;
    wait_for(&pager, "issue.closed", "sink-unavailable").await;
    agent.stop().await;
    assert_eq!(count("Before"), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn heartbeat_stops_if_only_the_console_reports_a_missing_secret() {
    let service = receiver().await;
    let url = service.url();
    let teams = "[[integration]]\nname = 'chat'\nsink = 'teams'\nwebhook_url = { file = 'lost' }\n";
    let other_team = format!("{}route = [{{ match = 'team=web' }}]\n", webhook(&service));
    for (other, why) in [("", "all integrations for alerts are"), (&*other_team, "integration chat is")] {
        let site = Site::new(&format!("{SOURCE}{CONSOLE}{teams}{other}[heartbeat]\nurl = '{url}'\ninterval = '3s'\n"));
        let agent = start(&site).await;
        wait_until(why, || agent.output().contains(&format!("no heartbeat was sent why=\"{why} unavailable"))).await;
        agent.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn notification_integration_without_its_secret_pages_after_the_time_for_a_sidecar() {
    let pager = receiver().await;
    let teams = "[[integration]]\nname = 'deploys'\nsink = 'teams'\nsource = 'notifications'\nwebhook_url = { file = 'lost' }\n";
    let site = Site::new(&format!("{SOURCE}{CONSOLE}{teams}{}min_severity = 'critical'\n", webhook(&pager)));
    let agent = start(&site).await;
    post(&agent, [json!({ "alertname": "First" })]).await;
    wait_until("the first alert", || agent.output().contains("First")).await;
    assert!(!agent.output().contains("cannot use the setting"), "{}", agent.output());
    assert_contains(&wait_for(&pager, "issue.opened", "sink-unavailable").await, &["deploys"]);
    wait_until("the setting", || agent.output().contains("cannot use the setting")).await;
    agent.stop().await;
}
