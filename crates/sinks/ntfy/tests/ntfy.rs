//! Tests with the real ntfy server. `TIDEGATE_NTFY` is the path of its program.

use std::net::TcpStream;
use std::process::{Child, Command};
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;
use tidegate_base::Secret;
use tidegate_chat::ChatSink;
use tidegate_event::{IssueEvent, IssueKey, Labels, Resource, Severity};
use tidegate_http::{Call, HttpTransport, Transport as _};
use tidegate_sink::{Outcome, Sink};
use tidegate_sink_ntfy::{Ntfy, NtfyConfig};
use tidegate_testkit::acceptance::{ClosedPort, deliver};
use tidegate_testkit::sample::{self, Episode};

const TOKEN: &str = "tk_0123456789abcdefghijklmnopqrs";
/// The server requires a bcrypt hash of a password. The tests use only the token.
const HASH: &str = "$2a$10$aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";

/// A server on which only the user with [`TOKEN`] has access, and only to the topic `alerts`.
struct Server {
    url: String,
    process: Child,
    _folder: TempDir,
}

impl Server {
    async fn start() -> Self {
        let program = std::env::var("TIDEGATE_NTFY").expect("TIDEGATE_NTFY must be the path of ntfy");
        let port = ClosedPort::for_server();
        let address = port.address();
        let folder = TempDir::new().expect("a folder");
        let config = format!(
            "listen-http: '{address}'\nauth-file: auth.db\nauth-default-access: deny-all\n\
             auth-users: ['ops:{HASH}:user']\nauth-access: ['ops:alerts:rw']\nauth-tokens: ['ops:{TOKEN}']\n"
        );
        std::fs::write(folder.path().join("server.yml"), config).expect("written");
        let mut command = Command::new(program);
        command.args(["serve", "--config", "server.yml"]).current_dir(folder.path());
        let process = command.spawn().expect("ntfy starts");
        let mut server = Self { url: format!("http://{address}"), process, _folder: folder };
        while TcpStream::connect(address).is_err() {
            assert_eq!(server.process.try_wait().expect("a status"), None, "ntfy has ended");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        server
    }

    fn sink(&self, path: &str, topic: &str, token: Option<&str>) -> ChatSink<Ntfy> {
        let mut config = NtfyConfig::default();
        config.url = Some(format!("{}{path}", self.url));
        config.topic = Some(topic.to_owned());
        config.token = token.map(Secret::literal);
        config.build_sink().expect("a sink")
    }

    async fn publish(&self, issue: IssueEvent) {
        let outcome = deliver(&self.sink("", "alerts", Some(TOKEN)), &sample::delivery(issue)).await;
        assert!(matches!(outcome, Outcome::Accepted(_)), "{outcome:?}");
    }

    /// Returns the messages that a subscriber receives.
    async fn messages(&self) -> Vec<Value> {
        let request = Call::get(&self.url, "/alerts/json?poll=1").with_bearer(TOKEN).build().expect("a request");
        let transport = HttpTransport::builder().build().expect("a transport");
        let response = transport.send(request).await.expect("a response");
        assert_eq!(response.status(), 200);
        serde_json::Deserializer::from_slice(response.body()).into_iter().map(|line| line.expect("JSON")).collect()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[tokio::test]
async fn a_subscriber_receives_an_episode_under_one_sequence_id() {
    let server = Server::start().await;
    let disk = Episode::new("disk-usage");
    for issue in [disk.open(), disk.update_at(Severity::Critical), disk.close()] {
        server.publish(issue).await;
    }
    let messages = server.messages().await;
    assert_eq!(messages.iter().map(|message| &message["priority"]).collect::<Vec<_>>(), [3, 5, 2]);
    assert!(messages.iter().all(|message| message["sequence_id"] == disk.id().to_string()), "{messages:?}");
    assert!(messages[2]["title"].as_str().expect("a title").starts_with("🟢 Resolved: "), "{messages:?}");
}

#[tokio::test]
async fn the_longest_texts_arrive_as_text_with_their_links() {
    let server = Server::start().await;
    let link = format!("https://wiki.example/a,b;c{}", "d".repeat(470));
    let units = ["x", "語", "👩", "\"", "\"\"語", "a\n"];
    for unit in units {
        let name = unit.repeat(200);
        let annotations = Labels::from_iter([("runbook_url", &*link), ("generatorURL", &*link)]);
        let key = IssueKey::new(&*name, Resource::new().with_node(&*name)).with_annotations(annotations);
        let text = unit.repeat(9_000);
        let issue = Episode::of(key, sample::episode(1)).open();
        server.publish(IssueEvent { summary: text.clone(), cause: text.clone(), remedy: text.into(), ..issue }).await;
    }
    let messages = server.messages().await;
    assert_eq!(messages.len(), units.len());
    for message in messages {
        let text = message["message"].as_str().expect("a text");
        assert!(text.contains("Cause:") && text.contains("What to do:"), "{message}");
        assert_eq!(message["actions"][1]["url"], link);
    }
}

#[tokio::test]
async fn probe_and_delivery_find_each_error_in_the_setup_and_publish_nothing() {
    let server = Server::start().await;
    assert!(server.sink("", "alerts", Some(TOKEN)).probe().await.expect("a probe").proves_credentials());
    for (sink, advice) in [
        (server.sink("", "alerts", None), "set `token`"),
        (server.sink("", "alerts", Some("tk_wrong")), "check `token`"),
        (server.sink("", "other", Some(TOKEN)), "may publish to `topic`"),
        (server.sink("", "docs", Some(TOKEN)), "another `topic`"),
        (server.sink("/alerts", "alerts", Some(TOKEN)), "without the topic"),
    ] {
        let error = sink.probe().await.expect_err(advice);
        assert!(error.to_string().contains(advice), "{error}");
        let outcome = deliver(&sink, &sample::delivery(sample::issue())).await;
        assert!(matches!(&outcome, Outcome::Failed(error) if error.to_string().contains(advice)), "{outcome:?}");
    }
    assert_eq!(server.messages().await, [""; 0]);
}
