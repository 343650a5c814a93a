//! Follows the alerts of `docs/start.md` through one outage, and compares all output with the files in `tutorial/expected`.
//! The slow test `logs_and_metrics` follows the whole tutorial, and `packaging/verify-service` tests the package under systemd.
//!
//! `TIDEGATE_GOLDEN=1` writes the files that differ, and then the manual's samples.

mod services;
mod transcript;

use std::fs;
use std::process::Command;

use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;
use tidegate_harness::manual::check_generated;
use tidegate_testkit::model::SlackMessage;

use self::services::{PASSWORD, Services};
use self::transcript::{Transcript, expected, slack_text, stdout};
use crate::common::services::ROUTING_KEY;
use crate::common::slack::{CHANNEL, TOKEN};
use crate::common::terminal::run_at_terminal;
use crate::common::{Ended, Process, assert_contains, tidegate, wait_until};
use crate::manual::blocks;

const README: &str = include_str!("../../../README.md");
const START: &str = include_str!("../../../docs/start.md");

/// Returns the shell commands of a page, without comments.
fn commands(page: &str) -> Vec<String> {
    let page = page.replace("\\\n", "").replace("cargo run --bin tidegate --", "tidegate");
    blocks(&page, "sh")
        .flat_map(str::lines)
        .filter_map(|line| Some(line.split(" #").next()?.trim().to_owned()))
        .collect()
}

/// Returns the commands of the tutorial up to the working alerts.
fn commands_for_alerts() -> Vec<String> {
    commands(START.split_once("\n## Metrics and logs").expect("two parts").0)
}

/// A new user in a new directory.
struct User {
    services: Services,
    directory: TempDir,
    transcript: Transcript,
}

impl User {
    fn command(&self, line: &str) -> Command {
        // The mock has only one user.
        let line = line.replace("https://node1:2113", &self.services.nodes.urls()[0]).replace("admin", "tidegate");
        let mut command = tidegate(&line.trim_start_matches("sudo ").split(' ').skip(1).collect::<Vec<_>>());
        command.current_dir(&self.directory).env_clear().env("USER", "anna");
        command
    }

    fn run(&self, name: &str, line: &str) {
        let ended = Ended::of(&mut self.command(line));
        self.transcript.check_command(name, line, &ended);
    }

    fn answer(&self, name: &str, line: &str, dialogue: &[(&str, &str)]) {
        let ended = run_at_terminal(self.command(line), dialogue);
        self.transcript.check_command(name, line, &ended);
    }

    /// Starts a command that runs until Ctrl-C. Also returns its opening lines.
    fn start(&self, line: &str) -> (Process, String) {
        let mut process = Process::of(self.command(line).spawn().expect("started"));
        let opening = process.read_log_until("Ctrl-C");
        (process, opening)
    }

    /// Starts the agent as systemd does, but with the file in the user's directory.
    fn start_service(&self) -> (Process, String) {
        let mut process = Process::of(self.command("tidegate run").env("INVOCATION_ID", "1").spawn().expect("started"));
        let opening = process.read_log_until("\n\n");
        (process, opening)
    }

    fn stop(&self, name: &str, signal: Signal, (process, opening): (Process, String)) {
        process.signal(signal);
        let mut ended = process.wait();
        ended.stderr.insert_str(0, &opening);
        self.transcript.check_command(name, &format!("tidegate {name}"), &ended);
    }

    fn init(&self, line: &str) {
        // Only an operator may read the size of the cluster.
        self.services.cluster.forbid("/info/options");
        let dialogue = [
            ("Addresses", &*format!("{}\n", self.services.nodes.urls().join(" "))),
            ("Name of the cluster", "orders\n"),
            ("Database user", "tidegate\n"),
            ("Password", &format!("{PASSWORD}\n")),
            ("CA certificate", "ca.crt\n"),
            ("voting nodes", "3\n"),
            ("cores", "16\n"),
            ("Memory", "32GiB\n"),
            ("this machine", "\n"),
            ("Send alerts", "slack\n"),
            ("Slack channel", &format!("{CHANNEL}\n")),
            ("Bot token", &format!("{TOKEN}\n")),
            ("Acknowledge button", "\n"),
            ("Send alerts", "pagerduty\n"),
            ("Integration key", &format!("{ROUTING_KEY}\n")),
            ("Send alerts", "\n"),
            ("Heartbeat URL", "\n"),
        ];
        self.answer("init", line, &dialogue);
        let file = self.directory.path().join("tidegate.toml");
        let config = fs::read_to_string(&file).expect("written");
        self.transcript.check("configuration", &config);
        fs::write(file, self.services.redirect(&config)).expect("written");
    }

    /// Checks the body that the command pipes to `curl`. The mock cannot create users.
    fn create_database_user(&self, line: &str) {
        let (command, request) = line.split_once("| curl ").expect("a request");
        assert_contains(&expected("init"), &[command.trim(), request]);
        let output = Command::new("sh").args(["-c", command]).current_dir(&self.directory).output().expect("started");
        let user: Value = serde_json::from_slice(&output.stdout).expect("JSON");
        assert_eq!(
            user,
            json!({ "loginName": "tidegate", "fullName": "tidegate", "password": PASSWORD, "groups": [] })
        );
    }

    fn alert(&self) -> Option<SlackMessage> {
        self.services.slack.service.all().into_iter().find(|message| message.text().contains("is down"))
    }

    /// Stops a node, acknowledges its alert with the command in the message, and starts the node again.
    async fn handle_outage(&self) {
        self.services.stop_follower();
        wait_until("an alert", || self.alert().is_some()).await;
        let alert = slack_text(&self.alert().expect("an alert").history[0]);
        self.transcript.check("alert", &alert);
        self.run("ack", alert.split('`').find(|code| code.starts_with("sudo tidegate ack")).expect("a command"));
        wait_until("an edit", || self.alert().is_some_and(|alert| alert.text().starts_with("Acknowledged"))).await;
        self.services.start_follower();
        wait_until("the end", || self.alert().is_some_and(|alert| alert.text().starts_with("Resolved"))).await;
        wait_until("all data", || {
            Ended::of(&mut self.command("tidegate status")).stdout.contains("kurrentdb: working")
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_command_and_message_has_the_expected_text() {
    let (services, directory) = (Services::start().await, TempDir::new().expect("created"));
    fs::write(directory.path().join("ca.crt"), services.nodes.ca_pem()).expect("written");
    let user = User { transcript: Transcript::new(&services, directory.path()), services, directory };
    let mut agent = None;
    for line in &commands_for_alerts() {
        match line.trim_start_matches("sudo ").split(' ').collect::<Vec<_>>()[..] {
            ["examples/agent/packaging/package" | "apt" | "cp" | "mkdir" | "cd", ..] => {}
            ["printf", ..] => user.create_database_user(line),
            ["install", ..] => assert_contains(&expected("init"), &[line]),
            ["tidegate", "demo"] => user.stop("demo", Signal::INT, user.start(line)),
            ["tidegate", "health", ..] => user.answer("health", line, &[("assword", &format!("{PASSWORD}\n"))]),
            ["tidegate", "init"] => user.init(line),
            ["tidegate", "test", "pagerduty", ..] => user.run("test-pager", &format!("{line} --for 1s")),
            ["systemctl", "restart", "tidegate"] => {
                agent = Some(user.start_service());
                wait_until("the first data", || Ended::of(&mut user.command("tidegate health")).code == Some(0)).await;
            }
            ["tidegate", name, ..] => user.run(name, line),
            _ => panic!("the test cannot run {line}"),
        }
    }
    let test_pages = user.services.pager.alerts().len();
    user.handle_outage().await;
    user.stop("run", Signal::TERM, agent.expect("an agent"));
    let messages: Vec<_> = user.services.slack.service.all().iter().map(|message| slack_text(message.body())).collect();
    user.transcript.check("slack", &messages.join("\n---\n\n"));
    let pages = user.services.pager.alerts();
    assert!(test_pages > 0 && pages.len() == test_pages && pages.iter().all(|page| !page.is_open()), "{pages:?}");
}

#[test]
fn it_has_each_command_of_the_readme() {
    let (readme, mut tutorial) = (commands(README), commands_for_alerts());
    // The service runs this command.
    tutorial.push("tidegate run".to_owned());
    let untested: Vec<_> = readme.iter().filter(|line| !tutorial.contains(line)).collect();
    assert_eq!(untested, ["cargo test --workspace"]);
}

#[test]
fn samples_in_the_manual_are_current() {
    check_generated("sample health", &format!("```text\n{}```", stdout(&expected("health"))));
    check_generated("sample alert", &format!("```text\n{}```", expected("alert")));
    assert!(expected("alert").starts_with(blocks(README, "text").next().expect("an alert")), "update the README");
}
