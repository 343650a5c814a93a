//! The commands on a machine with the service. The tests need root, and are skipped for other users.

mod links;

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use rustix::process::Signal;
use tempfile::TempDir;
use tidegate_testkit::acceptance::ClosedPort;

use crate::common::slack::{Slack, TOKEN};
use crate::common::{Ended, Process, assert_contains, wait_until};

const SERVICE: u32 = 901;
const ANNA: u32 = 902;
const ROOT: u32 = 0;
const CONSOLE: &str = "[[integration]]\nname = 'console'\nsink = 'console'\n";
const FULL_MEMORY: &str = "[[source]]\ntype = 'host'\n[detector.memory-usage]\nopen = { above = 0.00001 }\n";
const FOR_SERVICE: &str = "--config /etc/tidegate/tidegate.toml";

/// A machine with its own `/etc` and `/var/lib`. Commands run in the directory `home`.
struct Machine(TempDir);

impl Machine {
    /// Returns `None` if this user cannot create one.
    fn new(config: &str) -> Option<Self> {
        let can_mount = Command::new("unshare").args(["--mount", "true"]).status().is_ok_and(|status| status.success());
        if !can_mount {
            println!("skipped: this user cannot mount");
            return None;
        }
        let machine = Self(TempDir::new().expect("created"));
        for (path, user, mode) in [
            ("", ROOT, 0o755),
            ("etc", ROOT, 0o755),
            ("etc/tidegate", ROOT, 0o750),
            ("lib", ROOT, 0o755),
            ("lib/tidegate", SERVICE, 0o700),
            ("home", ANNA, 0o755),
        ] {
            fs::create_dir_all(machine.path(path)).expect("created");
            machine.give(path, user, mode);
        }
        machine.write("etc/passwd", "root:x:0:0::/:\ntidegate:x:901:901::/:\nanna:x:902:902::/:\n", 0o644);
        machine.write("etc/group", "root:x:0:\ntidegate:x:901:\n", 0o644);
        machine.write("etc/tidegate/tidegate.toml", config, 0o640);
        machine.write("lib/program", "", 0o755);
        Some(machine)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Writes a file of root and the group of the service.
    fn write(&self, name: &str, text: &str, mode: u32) {
        fs::write(self.path(name), text).expect("written");
        self.give(name, ROOT, mode);
    }

    fn give(&self, name: &str, user: u32, mode: u32) {
        chown(self.path(name), Some(user), Some(SERVICE)).expect("changed");
        fs::set_permissions(self.path(name), Permissions::from_mode(mode)).expect("changed");
    }

    fn command(&self, user: u32, line: &str) -> Command {
        self.command_with_groups(user, "--clear-groups", line)
    }

    /// `groups`: an option of `setpriv`.
    fn command_with_groups(&self, user: u32, groups: &str, line: &str) -> Command {
        let script = format!(
            "mount -n --bind lib /var/lib; mount -n --bind \"$0\" /var/lib/program; mount -n --bind etc /etc; cd home
             exec setpriv --reuid {user} --regid {user} {groups} /var/lib/program {line}"
        );
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-ec", &script, env!("CARGO_BIN_EXE_tidegate")]).current_dir(self.path(""));
        command.env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin").env("USER", "anna");
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    /// Runs a command that must have this exit code, and returns all its output.
    #[track_caller]
    fn run(&self, user: u32, line: &str, expected: i32) -> String {
        let Ended { code, stdout, stderr } = Ended::of(&mut self.command(user, line));
        assert_eq!(code, Some(expected), "{line}: {stdout}{stderr}");
        stdout + &stderr
    }

    /// Starts an agent, and returns it with its summary.
    async fn start(&self, command: &mut Command) -> (Process, String) {
        let mut agent = Process::of(command.spawn().expect("started"));
        let summary = agent.read_log_until("\n\n");
        wait_until("the control socket", || self.path("lib/tidegate/control.sock").exists()).await;
        (agent, summary)
    }

    /// Starts the agent as systemd does.
    async fn start_service(&self, user: u32) -> (Process, String) {
        self.start(self.command(user, &format!("run {FOR_SERVICE}")).env("INVOCATION_ID", "1")).await
    }
}

fn stop(agent: Process) {
    agent.signal(Signal::TERM);
    assert_eq!(agent.wait().code, Some(0));
}

fn files_of_root(directory: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(directory).into_iter().flatten().map(|entry| entry.expect("readable").path());
    let own = |path: &PathBuf| path.symlink_metadata().is_ok_and(|found| found.uid() == ROOT).then(|| path.clone());
    paths.flat_map(|path| own(&path).into_iter().chain(files_of_root(&path))).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn commands_in_a_message_work_as_printed() {
    let slack = Slack::start().await;
    let pager = "[[integration]]\nname = 'pager'\nsink = 'console'\nescalate_after = '1h'\n";
    let broken = "[heartbeat]\nurl = { file = 'missing' }\n";
    let Some(machine) = Machine::new(&format!("{FULL_MEMORY}{pager}{broken}{}", slack.integration("chat", ""))) else {
        return;
    };
    let (agent, summary) = machine.start_service(SERVICE).await;
    assert!(!summary.contains("Ctrl-C"), "{summary}");
    let message = |word| slack.service.all().iter().map(|one| one.body().to_string()).find(|text| text.contains(word));
    wait_until("the alerts", || message("Memory on").is_some() && message("`sudo tidegate reload`").is_some()).await;
    let text = message("Memory on").expect("a message");
    assert_contains(&text, &["`tidegate guide memory-usage`"]);
    let line = text.split_once("`sudo tidegate ").and_then(|(_, rest)| rest.split('`').next()).expect("a command");

    assert_contains(&machine.run(ANNA, line, 2), &[&format!("\n  sudo tidegate {line}\n")]);
    assert_contains(&machine.run(ROOT, line, 0), &["Acknowledged by anna"]);
    assert_contains(
        &machine.run(ANNA, "status --state-dir /var/lib/tidegate", 1),
        &["sudo tidegate status --state-dir"],
    );
    assert_contains(&machine.run(ROOT, "mute --node a --for 1h", 0), &["To end the mute: sudo tidegate mute end "]);
    stop(agent);
}

#[test]
fn local_file_without_an_agent_points_to_the_service() {
    let config = format!("{FULL_MEMORY}{CONSOLE}");
    let Some(machine) = Machine::new(&config) else { return };
    machine.write("home/tidegate.toml", &config, 0o644);
    let never_run = machine.run(ANNA, "ack 'a b'", 1);
    assert_contains(&never_run, &["--config FILE", &format!("\n  sudo tidegate ack 'a b' {FOR_SERVICE}\n")]);

    let mut agent = Process::of(machine.command(ANNA, "run").spawn().expect("started"));
    agent.read_log_until("issue opened");
    assert!(!machine.run(ANNA, "status", 0).contains(FOR_SERVICE));
    stop(agent);
    for line in ["mute list", "check", "explain memory-usage"] {
        assert_contains(&machine.run(ANNA, line, 0), &[&format!("sudo tidegate {line} {FOR_SERVICE}")]);
        assert!(!machine.run(ANNA, &format!("{line} --config tidegate.toml"), 0).contains(FOR_SERVICE));
    }
}

#[test]
fn node_agent_refuses_commands_about_alerts() {
    let forwarding = "[[source]]\ntype = 'host'\ncluster = 'orders'\nnode = 'a'\n\
                      [[integration]]\nname = 'central'\nsink = 'tidegate'\nurls = ['https://central.test:2116']\ntoken = 't0ken'\n";
    let Some(machine) = Machine::new(forwarding) else { return };
    for line in ["ack a", "close a", "mute --node a --for 1h", "explain a"] {
        assert_contains(&machine.run(ROOT, line, 1), &["on the central machine, central.test\n"]);
    }
    machine.run(ROOT, "check", 0);
    machine.run(ROOT, &format!("mute list {FOR_SERVICE}"), 0);
    machine.write("etc/tidegate/tidegate.toml", &format!("{forwarding}{CONSOLE}"), 0o640);
    machine.run(ROOT, "mute list", 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn root_has_only_the_rights_of_the_owner_in_the_state_directory() {
    let Some(machine) = Machine::new(&format!("{FULL_MEMORY}{CONSOLE}")) else { return };
    machine.run(ROOT, "mute --node a --for 1h", 0);
    stop(machine.start_service(SERVICE).await.0);
    let (agent, summary) = machine.start(&mut machine.command(ROOT, &format!("run {FOR_SERVICE}"))).await;
    assert_contains(&summary, &["runs as the user tidegate, who owns /var/lib/tidegate"]);
    stop(agent);
    machine.run(ROOT, "repair --yes", 0);
    assert_eq!(files_of_root(&machine.path("lib/tidegate")), [] as [PathBuf; 0]);

    // The files in arguments keep the rights of root.
    machine.write("home/event.json", "no event", 0o600);
    assert!(!machine.run(ROOT, "explain --event event.json", 1).contains("denied"));
    fs::create_dir(machine.path("home/private")).expect("created");
    machine.give("home/private", ROOT, 0o700);
    assert!(
        Command::new("cp")
            .arg("-a")
            .args(["lib/tidegate", "home/private"].map(|name| machine.path(name)))
            .status()
            .is_ok()
    );
    assert_contains(&machine.run(ROOT, "mute list --state-dir private/tidegate", 0), &["anna"]);

    machine.write("etc/shadow", "of root", 0o600);
    fs::remove_file(machine.path("lib/tidegate/lock")).expect("deleted");
    symlink("/etc/shadow", machine.path("lib/tidegate/lock")).expect("created");
    for line in ["status", "mute list", "repair", "reload", "run --state-dir /var/lib/tidegate"] {
        machine.run(ROOT, line, 1);
        assert_eq!(fs::read_to_string(machine.path("etc/shadow")).expect("readable"), "of root", "{line}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn integration_in_the_state_directory_cannot_send_a_file_of_root() {
    let Some(machine) = Machine::new(&format!("{FULL_MEMORY}{CONSOLE}")) else { return };
    let slack = Slack::start().await;
    let chat = slack.integration("chat", "").replace(&format!("\"{TOKEN}\""), "{ file = '/etc/token' }");
    machine.write("lib/tidegate/integrations.toml", &chat, 0o644);
    machine.give("lib/tidegate/integrations.toml", SERVICE, 0o600);
    machine.write("etc/token", TOKEN, 0o600);
    assert_contains(&machine.run(ROOT, "test chat", 2), &["/etc/token", "denied"]);
    assert!(slack.server.received().is_empty());
    machine.give("etc/token", ROOT, 0o640);
    machine.run(ROOT, "test chat", 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn agent_that_is_started_as_root_stays_root() {
    let Some(machine) = Machine::new(&format!("{FULL_MEMORY}{CONSOLE}")) else { return };
    let (agent, _) = machine.start_service(ROOT).await;
    assert!(!files_of_root(&machine.path("lib/tidegate")).is_empty());
    assert_contains(&machine.run(ROOT, "status", 0), &["Sources:"]);
    stop(agent);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn agent_stays_root_if_the_owner_could_not_open_its_state() {
    let Some(machine) = Machine::new(&format!("{FULL_MEMORY}{CONSOLE}")) else { return };
    // Version 0.1.5 leaves this if the owner ran it once, and root ran it after that.
    machine.run(ROOT, "mute --node a --for 1h", 0);
    machine.write("lib/tidegate/bulk/lock", "", 0o600);
    let (agent, summary) = machine.start(&mut machine.command(ROOT, &format!("run {FOR_SERVICE}"))).await;
    assert!(!summary.contains("runs as the user"), "{summary}");
    assert_contains(&machine.run(ROOT, "status", 0), &["Sources:"]);
    stop(agent);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn root_warns_before_it_creates_files_in_the_directory_of_another_user() {
    let Some(machine) = Machine::new(&format!("{FULL_MEMORY}{CONSOLE}")) else { return };
    machine.give("lib/tidegate", ANNA, 0o700);
    let (agent, summary) = machine.start(&mut machine.command(ROOT, &format!("run {FOR_SERVICE}"))).await;
    assert_contains(&summary, &["stays root, so anna cannot open"]);
    stop(agent);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn test_reads_the_secrets_with_the_groups_of_the_running_service() {
    let heartbeat = "[heartbeat]\nurl = { file = 'url' }\n";
    let Some(machine) = Machine::new(&format!("{FULL_MEMORY}{CONSOLE}{heartbeat}")) else { return };
    machine.write("etc/tidegate/url", &ClosedPort::reserve().url(), 0o640);
    chown(machine.path("etc/tidegate/url"), None, Some(950)).expect("changed");
    let mut service = machine.command_with_groups(SERVICE, "--groups 949,950", &format!("run {FOR_SERVICE}"));
    let (agent, _) = machine.start(&mut service).await;
    assert!(!machine.run(ROOT, "test console", 0).contains("cannot read"));
    chown(machine.path("etc/tidegate/url"), None, Some(951)).expect("changed");
    assert_contains(&machine.run(ROOT, "test console", 1), &["cannot read /etc/tidegate/url"]);
    stop(agent);
}

#[test]
fn root_opens_its_own_state_in_the_directory_of_a_user() {
    let Some(machine) = Machine::new(&format!("{FULL_MEMORY}{CONSOLE}")) else { return };
    machine.give("lib/tidegate", ROOT, 0o700);
    machine.run(ROOT, "mute --node a --for 1h", 0);
    machine.give("lib/tidegate", ANNA, 0o700);
    assert_contains(&machine.run(ROOT, "mute list", 0), &["anna"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn root_reaches_an_agent_whose_user_cannot_enter_the_parent() {
    let (slack, port) = (Slack::start().await, ClosedPort::reserve());
    let source = format!("[[source]]\ntype = 'kurrentdb'\ncluster = 'orders'\nnodes = ['{}']\n", port.url());
    let Some(machine) = Machine::new(&format!("{source}{CONSOLE}")) else { return };
    let (_agent, _) = machine.start_service(SERVICE).await;
    // The agent has its own view of the directory, as with `DynamicUser`.
    fs::create_dir(machine.path("lib/private")).expect("created");
    machine.give("lib/private", ROOT, 0o700);
    fs::rename(machine.path("lib/tidegate"), machine.path("lib/private/tidegate")).expect("moved");
    symlink("private/tidegate", machine.path("lib/tidegate")).expect("created");
    for line in ["health", "check --probe"] {
        let report = machine.run(ROOT, line, 1);
        assert!(!report.contains("denied"), "{report}");
    }
    machine.write("lib/private/tidegate/integrations.toml", &slack.integration("chat", ""), 0o644);
    machine.run(ROOT, "test chat", 0);
}

#[test]
fn check_warns_of_a_secret_that_the_service_cannot_read() {
    let heartbeat = "[heartbeat]\nurl = { file = 'url' }\n";
    let Some(machine) = Machine::new(&format!("{FULL_MEMORY}{CONSOLE}{heartbeat}")) else { return };
    machine.write("etc/tidegate/url", "https://hooks.test/a", 0o600);
    let warning =
        "warning: the service's user cannot read /etc/tidegate/url; run: sudo chgrp tidegate /etc/tidegate/url";
    assert_contains(&machine.run(ROOT, "check", 0), &[warning]);
    assert_contains(&machine.run(ROOT, "test", 1), &[warning, "the service cannot read"]);
    // A person has copied the state of a trial.
    machine.give("lib/tidegate", ANNA, 0o700);
    assert_contains(&machine.run(ROOT, "check", 0), &[warning]);
    machine.give("etc/tidegate/url", ROOT, 0o640);
    assert!(!machine.run(ROOT, "check", 0).contains("cannot read"));
    machine.give("etc/tidegate/url", ROOT, 0o600);
    fs::remove_dir(machine.path("lib/tidegate")).expect("deleted");
    assert_contains(&machine.run(ROOT, "check /etc/tidegate/tidegate.toml", 0), &[warning]);
    machine.give("etc/tidegate/url", ROOT, 0o640);
    assert!(!machine.run(ROOT, "check", 0).contains("cannot read"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn removed_console_leaves_no_warning() {
    let slack = Slack::start().await;
    let Some(machine) = Machine::new(&format!("{FULL_MEMORY}{CONSOLE}")) else { return };
    let (mut agent, _) = machine.start_service(SERVICE).await;
    agent.read_log_until("alert sent");
    machine.write("etc/tidegate/tidegate.toml", &format!("{FULL_MEMORY}{}", slack.integration("chat", "")), 0o640);
    assert!(!machine.run(ROOT, "check", 0).contains("open alerts"));
    machine.run(ROOT, "reload", 0);
    wait_until("the alert", || !slack.service.all().is_empty()).await;
    agent.signal(Signal::TERM);
    let log = agent.wait().stderr;
    assert!(!log.contains("open alerts"), "{log}");
}

#[test]
fn probe_reads_the_logs_with_the_rights_of_the_service() {
    let tail = "[[source]]\ntype = 'tail'\ncluster = 'a'\nnode = 'b'\npath = '/var/lib/logs'\n";
    let Some(machine) = Machine::new(&format!("state_dir = '/var/lib/tidegate'\n{tail}{CONSOLE}")) else { return };
    fs::create_dir(machine.path("lib/logs")).expect("created");
    machine.write("lib/logs/log20270101.json", "{}\n", 0o600);
    assert_contains(&machine.run(ROOT, "check --probe", 0), &["cannot be read", "permission denied"]);
    machine.give("lib/logs/log20270101.json", ROOT, 0o640);
    assert!(!machine.run(ROOT, "check --probe", 0).contains("denied"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn agent_stays_root_in_the_directory_of_a_person() {
    let Some(machine) = Machine::new(&format!("{FULL_MEMORY}{CONSOLE}")) else { return };
    machine.give("lib/tidegate", ANNA, 0o700);
    let (agent, _) = machine.start(&mut machine.command(ROOT, &format!("run {FOR_SERVICE}"))).await;
    assert!(!files_of_root(&machine.path("lib/tidegate")).is_empty());
    stop(agent);
}

/// After any change, even of a comment, `dpkg` asks each user whether to replace their configuration with this file.
#[test]
fn default_configuration_of_the_package_never_changes() {
    let file = include_str!("../../../examples/agent/packaging/tidegate.toml");
    assert_eq!(tidegate::event::internal::stable_hash(file.bytes()), 0x43b5_67b8_b979_b2ae);
}
