//! The commands of the last release and the stored data of all releases, tried with today's `tidegate`.
//!
//! It is a test of `tidegate-agent`, which builds the program. To write a state folder for a new format, see `write_state`.
#![cfg(target_os = "linux")]

use std::fmt::Write as _;
use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use http::{Request, Response};
use serde_json::{Value, json};
use tempfile::TempDir;
use tidegate_testkit::server::{self, Server};
use tokio::time::{Instant, sleep};

mod compacted_log;
mod configurations;
mod health;
mod help;
mod upgrade;

const TIME_LIMIT: Duration = Duration::from_mins(1);

fn folder(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/compat").join(name)
}

/// Today's program, or the one in `TIDEGATE_BINARY`.
fn tidegate() -> Command {
    let program = std::env::var_os("TIDEGATE_BINARY").unwrap_or_else(|| env!("CARGO_BIN_EXE_tidegate").into());
    let mut command = Command::new(program);
    command.stdin(Stdio::null());
    command
}

fn text(output: &Output) -> String {
    String::from_utf8_lossy(&[&*output.stdout, &*output.stderr].concat()).into_owned()
}

/// A mock of PagerDuty that refuses events of `node-d`, and all events while it is down.
struct PagerDuty {
    server: Server,
    down: Arc<Mutex<bool>>,
}

impl PagerDuty {
    async fn start() -> Self {
        let down = Arc::<Mutex<bool>>::default();
        let is_down = Arc::clone(&down);
        let answer = move |request: &Request<Bytes>| -> Response<Bytes> {
            let event = String::from_utf8_lossy(request.body());
            if *is_down.lock().expect("no panic") {
                server::text(503, "")
            } else if event.contains("node-d") {
                server::json(400, &json!({ "status": "invalid event", "message": "Event object is invalid" }))
            } else {
                server::json(202, &json!({ "status": "success", "message": "Event processed" }))
            }
        };
        Self { server: Server::start(answer).await, down }
    }

    fn set_down(&self, down: bool) {
        *self.down.lock().expect("no panic") = down;
    }

    /// The events received, such as `trigger node-a`, in alphabetical order and each once. Without those about missing
    /// data: they follow a start that reads old log lines before the first tick of the detectors.
    fn events(&self) -> Vec<String> {
        let mut events = Vec::new();
        for received in self.server.received() {
            let event: Value = serde_json::from_slice(received.request.body()).expect("JSON");
            if event["payload"]["custom_details"].get("stale").is_some() {
                continue;
            }
            let key = event["dedup_key"].as_str().expect("a key");
            let action = event["event_action"].as_str().expect("an action");
            events.push(format!("{action} {}", &key[key.find("node-").map_or(0, |_| key.len() - 6)..]));
        }
        events.sort();
        events.dedup();
        events
    }

    async fn wait_for(&self, expected: &[&str]) {
        let began = Instant::now();
        while self.events() != expected {
            assert!(began.elapsed() < TIME_LIMIT, "expected {expected:?}, received {:?}", self.events());
            sleep(Duration::from_millis(20)).await;
        }
    }
}

/// A folder with the logs of four nodes, a configuration that reads them, and the state of `tidegate`.
struct Site {
    folder: TempDir,
}

impl Site {
    fn new(endpoint: &str) -> Self {
        let site = Self { folder: TempDir::new().expect("created") };
        let mut config = "state_dir = \"state\"\n".to_owned();
        for node in ["node-a", "node-b", "node-c", "node-d"] {
            // Writing to a String cannot fail.
            let _ = write!(
                config,
                "\n[[source]]\ntype = \"tail\"\nname = \"{node}\"\ncluster = \"orders\"\nnode = \"{node}\"\n\
                 path = \"logs/{node}\"\nfrom = \"beginning\"\n"
            );
        }
        let _ = write!(
            config,
            "\n[detector.node-fatal]\nenabled = true\n\n[[integration]]\nname = \"pager\"\nsink = \"pagerduty\"\n\
             endpoint = \"{endpoint}\"\nrouting_key = \"0123456789abcdef0123456789abcdef\"\n"
        );
        std::fs::write(site.path("tidegate.toml"), config).expect("written");
        site
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Appends a line to the log of `node`, written at `minute` past midnight.
    fn log(&self, node: &str, minute: u8, level: &str) {
        let file = self.path("logs").join(node).join("log20260725.json");
        std::fs::create_dir_all(file.parent().expect("a folder")).expect("created");
        let mut file = File::options().create(true).append(true).open(file).expect("opened");
        let line = format!(
            "{{\"@t\":\"2026-07-25T00:{minute:02}:00.0000000+00:00\",\"@mt\":\"a message\",\"@l\":\"{level}\",\"@i\":1,\
             \"SourceContext\":\"KurrentDB.Core\",\"ProcessId\":1,\"ThreadId\":7}}"
        );
        writeln!(file, "{line}").expect("written");
    }

    /// Ten minutes without another error close the issue. After a pause they begin with the next line, so write two.
    fn log_recovery(&self, node: &str) {
        self.log(node, 20, "Information");
        self.log(node, 40, "Information");
    }

    fn start(&self) -> Agent {
        let output = File::create(self.path("output")).expect("created");
        let mut command = tidegate();
        command.args(["run", "--config"]).arg(self.path("tidegate.toml"));
        command.stdout(output.try_clone().expect("cloned")).stderr(output);
        Agent { process: command.spawn().expect("started"), output: self.path("output") }
    }

    /// Runs a command with the configuration file, and returns its output.
    fn run(&self, args: &[&str]) -> String {
        let output = tidegate().args(args).arg("--config").arg(self.path("tidegate.toml")).output();
        text(&output.expect("started"))
    }
}

struct Agent {
    process: Child,
    output: PathBuf,
}

impl Agent {
    /// Errors that a log held before the first start open no issue.
    async fn wait_until_reading(&self) {
        self.wait_for_output("Ctrl-C").await;
    }

    async fn wait_for_output(&self, text: &str) {
        let began = Instant::now();
        while !std::fs::read_to_string(&self.output).expect("readable").contains(text) {
            assert!(began.elapsed() < TIME_LIMIT, "did not print {text:?}");
            sleep(Duration::from_millis(20)).await;
        }
    }

    /// Stops it as a service manager does.
    async fn stop(mut self) {
        let id = rustix::process::Pid::from_child(&self.process);
        rustix::process::kill_process(id, rustix::process::Signal::TERM).expect("running");
        let began = Instant::now();
        while self.process.try_wait().expect("a process").is_none() {
            assert!(began.elapsed() < TIME_LIMIT, "did not stop");
            sleep(Duration::from_millis(20)).await;
        }
    }
}

impl Drop for Agent {
    fn drop(&mut self) {
        let _ = self.process.kill();
        if std::thread::panicking() {
            eprintln!("{}", std::fs::read_to_string(&self.output).unwrap_or_default());
        }
    }
}

/// Leaves a state folder with an open issue that was delivered (`node-a`), a close that waits (`node-b`), an opening that
/// waits (`node-c`), a dead letter (`node-d`) and the positions of four log files.
async fn write_state() -> Site {
    let pagerduty = PagerDuty::start().await;
    let site = Site::new(&pagerduty.server.url());
    for node in ["node-a", "node-b", "node-c", "node-d"] {
        site.log(node, 1, "Information");
    }
    let agent = site.start();
    agent.wait_until_reading().await;
    site.log("node-d", 2, "Fatal");
    pagerduty.wait_for(&["trigger node-d"]).await;
    for node in ["node-a", "node-b"] {
        site.log(node, 2, "Fatal");
    }
    pagerduty.wait_for(&["trigger node-a", "trigger node-b", "trigger node-d"]).await;
    // A rejected event becomes a dead letter once others have passed.
    let began = Instant::now();
    while !site.run(&["dead", "list"]).contains("node-d") {
        assert!(began.elapsed() < TIME_LIMIT, "no dead letter");
        sleep(Duration::from_millis(200)).await;
    }
    pagerduty.set_down(true);
    site.log_recovery("node-b");
    site.log("node-c", 3, "Fatal");
    pagerduty
        .wait_for(&["resolve node-b", "trigger node-a", "trigger node-b", "trigger node-c", "trigger node-d"])
        .await;
    agent.stop().await;
    site
}

/// Checks that today's program continues with the state of `site`. `retried`: the rejected pages that are still sent.
async fn check_state(site: &Site, retried: &[&str]) {
    let letters = site.run(&["dead", "list"]);
    assert!(letters.contains("node-d") && letters.contains("Event object is invalid"), "{letters}");

    let pagerduty = PagerDuty::start().await;
    let config = std::fs::read_to_string(site.path("tidegate.toml")).expect("readable");
    let (before, after) = config.split_once("endpoint = \"").expect("an endpoint");
    let (_, after) = after.split_once('"').expect("its end");
    let config = format!("{before}endpoint = \"{}\"{after}", pagerduty.server.url());
    std::fs::write(site.path("tidegate.toml"), config).expect("written");

    let agent = site.start();
    pagerduty.wait_for(&[&["resolve node-b", "trigger node-c"], retried].concat()).await;
    site.log_recovery("node-a");
    pagerduty.wait_for(&[&["resolve node-a", "resolve node-b", "trigger node-c"], retried].concat()).await;
    agent.stop().await;
}

fn copy(from: &Path, to: &Path, copy_file: &dyn Fn(&Path, &Path)) {
    std::fs::create_dir_all(to).expect("created");
    for entry in std::fs::read_dir(from).expect("readable") {
        let path = entry.expect("readable").path();
        let target = to.join(path.file_name().expect("a name"));
        if path.is_dir() { copy(&path, &target, copy_file) } else { copy_file(&path, &target) }
    }
}

/// With `TIDEGATE_WRITE_STATE=NAME`, also stores the folder as `state/NAME`; with `TIDEGATE_BINARY`, of that program.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn opens_a_state_folder_of_its_own() {
    let site = write_state().await;
    if let Some(name) = std::env::var_os("TIDEGATE_WRITE_STATE") {
        std::fs::remove_file(site.path("output")).expect("removed");
        copy(site.folder.path(), &folder("state").join(name), &|from, to| {
            let mut file =
                GzEncoder::new(File::create(to.with_added_extension("gz")).expect("created"), Compression::best());
            std::io::copy(&mut File::open(from).expect("opened"), &mut file).expect("compressed");
            file.finish().expect("written");
        });
    }
    check_state(&site, &["trigger node-d"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn opens_state_folders_of_earlier_versions() {
    let mut count = 0;
    for entry in std::fs::read_dir(folder("state")).expect("readable") {
        let site = unpack(&entry.expect("readable").path());
        // The agent takes copies of log files for new files and would read their old lines again.
        for node in ["node-a", "node-b", "node-c", "node-d"] {
            std::fs::remove_file(site.path("logs").join(node).join("log20260725.json")).expect("removed");
        }
        check_state(&site, &[]).await;
        count += 1;
    }
    assert!(count > 0, "no state folder");
}

/// The folder has a delivered group of two alerts, one of which expires after the start, and a third, silenced alert.
#[tokio::test]
async fn continues_with_stored_alerts_groups_and_silences() {
    let site = unpack(&folder("alerts"));
    let agent = site.start();
    agent.wait_for_output("UPDATED  warning      1 alert firing: alertname=Down").await;
    agent.stop().await;
    let output = std::fs::read_to_string(site.path("output")).expect("readable");
    assert!(output.contains("- warning, instance=lasts") && !output.contains(" OPEN "), "{output}");
}

/// The folder has two alerts whose escalation has become due since it was written. One of them is acknowledged.
#[tokio::test]
async fn continues_with_stored_acknowledgements_and_escalations() {
    let site = unpack(&folder("acknowledged"));
    let agent = site.start();
    agent.wait_for_output(" OPEN ").await;
    agent.stop().await;
    let output = std::fs::read_to_string(site.path("output")).expect("readable");
    let opened: Vec<&str> = output.lines().filter(|line| line.contains(" OPEN ")).collect();
    assert!(matches!(opened[..], [line] if line.contains("Down: node waits")), "{output}");
}

fn unpack(stored: &Path) -> Site {
    let site = Site { folder: TempDir::new().expect("created") };
    copy(stored, site.folder.path(), &|from, to| {
        let mut file = File::create(to.with_extension("")).expect("created");
        std::io::copy(&mut GzDecoder::new(File::open(from).expect("opened")), &mut file).expect("unpacked");
    });
    site
}
