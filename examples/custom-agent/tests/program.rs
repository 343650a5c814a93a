//! The commands of the agent work with the custom sink and the custom detector.
#![cfg(unix)]

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Child, ChildStderr, Command, Stdio};
use std::time::Duration;

use serde_json::json;
use tempfile::TempDir;
use tidegate_testkit::server::{Server, text};
use tokio::time::{Instant, sleep};

const DETECTOR: &str = r#"
[detector.projection-error]
text = "FAULTED"
quiet = "10m"
remedy = "Fix the query."
"#;

/// A folder with a configuration, and a mock that accepts all requests.
struct Site {
    folder: TempDir,
    server: Server,
}

impl Site {
    /// Writes a configuration with the pager, followed by `rest`.
    async fn new(rest: &str) -> Self {
        let server = Server::start(|_| text(200, "[]")).await;
        let site = Self { folder: TempDir::new().expect("a folder"), server };
        site.configure(rest);
        site.write("node.log", "");
        site.write("token", "p4ger-t0ken");
        site
    }

    fn configure(&self, rest: &str) {
        let url = self.server.url();
        let text = format!(
            r#"
state_dir = "state"

[status]
listen = "127.0.0.1:0"

[intake]
token = {{ file = "token" }}

[heartbeat]
url = "{url}/heartbeat"
interval = "1s"

[[source]]
type = "tail"
path = "node.log"

[[integration]]
name = "on-call"
sink = "pager"
url = "{url}"
token = {{ file = "token" }}
{rest}"#
        );
        self.write("tidegate.toml", &text);
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.folder.path().join(name), text).expect("writable");
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_custom-agent"));
        command.args(line.split(' ')).current_dir(&self.folder).stdin(Stdio::null());
        command.env_remove("TIDEGATE_LOG").env_remove("TIDEGATE_LOG_FORMAT");
        command
    }

    /// Runs a command, asserts its exit code, and returns all its output.
    #[track_caller]
    fn run(&self, line: &str, code: i32) -> String {
        let output = self.command(line).output().expect("started");
        let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("UTF-8");
        assert_eq!(output.status.code(), Some(code), "{line}:\n{text}");
        text
    }

    /// Starts the agent and waits for its summary.
    fn start(&self) -> Agent {
        let mut child = self.command("run").stdout(Stdio::null()).stderr(Stdio::piped()).spawn().expect("started");
        let log = BufReader::new(child.stderr.take().expect("piped"));
        let mut agent = Agent { child, log, summary: String::new() };
        while !agent.summary.contains("Ctrl-C") {
            assert!(agent.log.read_line(&mut agent.summary).expect("readable") > 0, "{}", agent.summary);
        }
        agent
    }

    fn has_received(&self, path: &str, part: &str) -> bool {
        let mut requests = self.server.received().into_iter().map(|received| received.request);
        requests.any(|request| request.uri().path() == path && String::from_utf8_lossy(request.body()).contains(part))
    }
}

/// A running agent, which is killed when it is dropped.
struct Agent {
    child: Child,
    log: BufReader<ChildStderr>,
    summary: String,
}

impl Agent {
    /// Sends a request to the status page, and returns the response with its head. `line` is method and path.
    fn request(&self, line: &str, body: &str) -> String {
        let row = self.summary.lines().find(|row| row.trim_start().starts_with("status")).expect("a status page");
        let (_, rest) = row.split_once("http://").expect("a URL");
        let address = rest.split(['/', ' ', ',']).next().expect("an address");
        let mut stream = TcpStream::connect(address).expect("a connection");
        let headers = format!("host: {address}\r\nconnection: close\r\ncontent-type: application/json");
        let request = format!("{line} HTTP/1.1\r\n{headers}\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        stream.write_all(request.as_bytes()).expect("writable");
        let mut response = String::new();
        stream.read_to_string(&mut response).expect("a response");
        response
    }
}

impl Drop for Agent {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[track_caller]
fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in:\n{text}");
    }
}

/// Waits for an effect of the agent, which is another process and runs in real time.
async fn wait_until(condition: impl Fn() -> bool) {
    let began = Instant::now();
    while !condition() {
        assert!(began.elapsed() < Duration::from_mins(1), "timed out");
        sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn commands_use_the_registry() {
    let site = Site::new(DETECTOR).await;
    assert_contains(&site.run("check --probe", 0), &["on-call", "projection-error", "the token is valid"]);
    assert_contains(&site.run("schema", 0), &["\"pager\"", "\"projection-error\""]);
    assert_contains(&site.run("route origin=tidegate alertname=projection-error", 0), &["on-call"]);
    assert_contains(&site.run("guide projection-error", 1), &["custom-agent: the guide has no section"]);
    assert!(!site.has_received("/events", ""));
    assert_contains(&site.run("test", 0), &["on-call", "sent"]);
    assert!(site.has_received("/events", ""));

    site.configure(&DETECTOR.replace("quiet", "quite"));
    assert_contains(&site.run("check", 2), &["did you mean `quiet`?"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn help_names_the_program() {
    let site = Site::new("").await;
    assert_eq!(site.run("--version", 0), "custom-agent 1.2.0\n");
    assert_contains(&site.run("mute --help", 0), &["custom-agent mute disk-usage"]);
    assert_contains(&site.run("init new.toml", 0), &["custom-agent check --probe"]);
    assert_contains(&site.run("completions fish", 0), &["complete -c custom-agent"]);

    let help = site.run("--help", 0);
    let (_, commands) = help.split_once("On call:\n").expect("a list of commands");
    let rows = commands.lines().take_while(|line| *line != "Options:").filter(|line| line.starts_with("  "));
    for command in rows.filter_map(|line| line.split_whitespace().next()) {
        let text = help.clone() + &site.run(&format!("help {command}"), 0);
        assert!(!text.contains("{program}") && !text.contains(" tidegate "), "{text}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_reload_adds_the_detector_and_its_issue_reaches_the_pager_and_the_status_page() {
    let site = Site::new("").await;
    let agent = site.start();
    assert_contains(&agent.summary, &["custom-agent 1.2.0 runs with tidegate.toml"]);
    wait_until(|| site.has_received("/heartbeat", "")).await;

    site.configure(DETECTOR);
    assert_contains(&site.run("reload", 0), &["Reloaded", "projection-error"]);
    site.write("node.log", "projection orders FAULTED\n");
    wait_until(|| site.has_received("/events", "orders FAULTED")).await;
    assert_contains(&agent.request("GET /", ""), &["200 OK", "FAULTED", "on-call"]);
    assert_contains(&site.run("mute projection-error --for 1h", 0), &["open now: 1", "custom-agent mute end"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_change_by_the_integrations_api_keeps_the_pager() {
    let site = Site::new(DETECTOR).await;
    let agent = site.start();
    let endpoint = site.server.url();
    let data = json!({ "sink": "slack", "channelId": "C0123456789", "token": "xoxb-1", "endpoint": endpoint });
    let body = json!({ "description": "chat", "data": data }).to_string();
    let response = agent.request("POST /integrate/v1/organizations/o/projects/p/integrations", &body);
    assert_contains(&response, &["HTTP/1.1 20"]);
    wait_until(|| site.run("status", 0).contains("slack-")).await;
    assert_contains(&site.run("status", 0), &["on-call"]);
}
