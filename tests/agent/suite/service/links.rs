//! The service's user cannot lead root to another file. `TIDEGATE_ALL=1` tries each name in each situation.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::{MetadataExt as _, lchown, symlink};
use std::path::Path;
use std::process::Command;

use rustix::process::{Pid, Signal, kill_process};
use tidegate_testkit::acceptance::ClosedPort;

use super::{ANNA, CONSOLE, FOR_SERVICE, FULL_MEMORY, Machine, ROOT, SERVICE, stop};
use crate::common::slack::{Slack, TOKEN};
use crate::common::{Ended, assert_contains, wait_until};

const PRIVATE: &str = "only for root\n";
const DIRECTORIES: [&str; 3] = ["bulk", "journal", "outage"];
const FILES: [&str; 15] = [
    "bulk/lock",
    "control.sock",
    "integrations.new",
    "integrations.toml",
    "last-start.new",
    "last-start.txt",
    "last-tests.json",
    "last-tests.new",
    "lock",
    "peers.json",
    "peers.new",
    "state.log",
    "state.new",
    "state.redb",
    "bulk/SEGMENT",
];
const COMMANDS: [&str; 14] = [
    "ack a",
    "check --probe",
    "close --integration console",
    "dead list",
    "explain a",
    "mute --node a --for 1h",
    "reload",
    "repair --yes",
    "replay --integration console --from 1h",
    "route alertname=a",
    "run",
    "status",
    "status --state-dir /var/lib/tidegate/",
    "test",
];

/// The reasons for which a process stays root, or once did.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Situation {
    Usual,
    FileOfRoot(&'static str),
    LineBreak,
    Systemd,
    DirectoryOfPerson,
    WritableByAll,
}

const SITUATIONS: [Situation; 9] = [
    Situation::FileOfRoot("bulk/notes"),
    Situation::FileOfRoot("control.sock"),
    Situation::FileOfRoot("last-start.txt"),
    Situation::FileOfRoot("state.redb"),
    Situation::Usual,
    Situation::LineBreak,
    Situation::Systemd,
    Situation::DirectoryOfPerson,
    Situation::WritableByAll,
];

fn shell(machine: &Machine, script: &str) {
    let status = Command::new("sh").args(["-ec", script]).current_dir(machine.path("")).status();
    assert!(status.expect("started").success(), "{script}");
}

/// Returns a machine with a private directory of root, and a copy of the service's state in `original`.
async fn machine_with_state(port: &ClosedPort) -> Option<Machine> {
    let cluster = format!("[[source]]\ntype = 'kurrentdb'\ncluster = 'orders'\nnodes = ['{}']\n", port.url());
    let machine = Machine::new(&format!("{cluster}{FULL_MEMORY}{CONSOLE}test_every = '1h'\n"))?;
    stop(machine.start_service(SERVICE).await.0);
    shell(&machine, "cp -a lib/tidegate original; mkdir -m 750 private");
    // The name of the lock file also shows a link that is followed to the directory.
    fs::write(machine.path("private/lock"), PRIVATE).expect("written");
    shell(&machine, "chmod 640 private/lock");
    Some(machine)
}

#[track_caller]
fn assert_untouched(machine: &Machine, output: &str, case: &str) {
    let (directory, file) = (machine.path("private"), machine.path("private/lock"));
    let mode = |path: &Path| path.metadata().map(|found| (found.uid(), found.mode() & 0o777)).ok();
    let found = (fs::read_dir(&directory).expect("readable").count(), mode(&directory), mode(&file));
    assert_eq!(found, (1, Some((ROOT, 0o750)), Some((ROOT, 0o640))), "{case}");
    assert_eq!(fs::read_to_string(file).expect("readable"), PRIVATE, "{case}");
    assert!(!output.contains(PRIVATE.trim()) && !output.contains("Usage:"), "{case}: {output}");
}

/// Runs a command as root, and returns its output. An agent is stopped after its first alert.
fn run_as_root(machine: &Machine, line: &str, situation: Situation) -> String {
    let mut command =
        machine.command(ROOT, &if line == "run" { format!("run {FOR_SERVICE}") } else { line.to_owned() });
    command.envs((situation == Situation::Systemd).then_some(("INVOCATION_ID", "1"))).env("SUDO_USER", "anna");
    if line != "run" {
        let Ended { stdout, stderr, .. } = Ended::of(&mut command);
        return stdout + &stderr;
    }
    let mut agent = command.spawn().expect("started");
    let mut output = String::new();
    for line in BufReader::new(agent.stderr.take().expect("piped")).lines().map_while(Result::ok) {
        if line.contains("issue opened") || line.contains("Ctrl-C") || line.is_empty() {
            let _ = kill_process(Pid::from_child(&agent), Signal::TERM); // it may have ended
        }
        output += &line;
    }
    agent.wait().expect("ended");
    output
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn no_command_of_root_follows_a_link_at_any_name() {
    let port = ClosedPort::reserve();
    let Some(machine) = machine_with_state(&port).await else { return };
    let is_full = std::env::var_os("TIDEGATE_ALL").is_some();
    let links = FILES.iter().flat_map(|name| [(name, "ln -s"), (name, "ln")]);
    for (name, ln) in links.chain(DIRECTORIES.iter().map(|name| (name, "ln -s"))) {
        let target = machine.path(if DIRECTORIES.contains(name) { "private" } else { "private/lock" });
        let situations = if is_full || *name == "lock" { &SITUATIONS[..] } else { &SITUATIONS[..1] };
        for situation in situations {
            let prepare = match situation {
                Situation::Usual | Situation::Systemd => "true".to_owned(),
                Situation::FileOfRoot(file) => format!("touch {file}; chown 0 {file}"),
                Situation::LineBreak => "echo >> last-start.txt".to_owned(),
                Situation::DirectoryOfPerson => format!("chown -R {ANNA} ."),
                Situation::WritableByAll => "chown 0 .; chmod 777 .".to_owned(),
            };
            let name = name.replace("SEGMENT", "0000000001.log");
            let link = format!("rm -rf {name}; {ln} {} {name}", target.display());
            // It takes 11 s, and opens only the socket and the file that `check` opens.
            let health =
                (name == "control.sock" && ln == "ln -s" && *situation == Situation::Usual).then_some("health");
            for line in COMMANDS.into_iter().chain(health) {
                let copy = "rm -rf lib/tidegate; cp -a original lib/tidegate; cd lib/tidegate";
                shell(&machine, &format!("{copy}; {prepare}; {link}"));
                let output = run_as_root(&machine, line, *situation);
                assert_untouched(&machine, &output, &format!("`{line}` after `{ln}` at {name}, {situation:?}"));
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn state_directory_can_be_a_link_of_a_user_only_to_a_directory_of_that_user() {
    let port = ClosedPort::reserve();
    let Some(machine) = machine_with_state(&port).await else { return };
    for (target, code) in [("private", 1), ("original", 0)] {
        let link = machine.path("home/state");
        let _ = fs::remove_file(&link); // there is none at first
        symlink(machine.path(target), &link).expect("created");
        lchown(&link, Some(SERVICE), None).expect("changed");
        for path in ["state", "state/", "state/."] {
            machine.write("home/tidegate.toml", &format!("state_dir = '{path}'\n{FULL_MEMORY}{CONSOLE}"), 0o644);
            let output = machine.run(ROOT, "mute list", code);
            assert_eq!(output.contains("which root does not follow"), code == 1, "{output}");
            assert_untouched(&machine, &output, path);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn agent_that_is_not_root_follows_links() {
    let port = ClosedPort::reserve();
    let Some(machine) = machine_with_state(&port).await else { return };
    shell(&machine, "mv lib/tidegate/bulk lib/other; ln -s ../other lib/tidegate/bulk");
    shell(&machine, "touch lib/api.toml; ln -s ../api.toml lib/tidegate/integrations.toml");
    stop(machine.start_service(SERVICE).await.0);
    machine.run(ROOT, "check", 0);
    machine.run(ROOT, "mute --node a --for 1h", 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn agent_of_root_reads_no_secret_of_root_for_the_integration_of_a_user() {
    // The load or the disks of the test machine would send further messages.
    let others =
        ["core-load", "disk-usage", "disk-full-soon"].map(|kind| format!("[detector.{kind}]\nenabled = false\n"));
    let Some(machine) = Machine::new(&format!("{FULL_MEMORY}{}{CONSOLE}", others.concat())) else { return };
    let slack = Slack::start().await;
    let create = |secret: &str| {
        let chat = slack.integration("chat", "").replace(&format!("\"{TOKEN}\""), secret);
        machine.write("lib/tidegate/integrations.toml", &chat, 0o600);
        machine.give("lib/tidegate/integrations.toml", SERVICE, 0o600);
    };
    let service = || {
        let mut command = machine.command(ROOT, &format!("run {FOR_SERVICE}"));
        command.env("INVOCATION_ID", "1").env("TOKEN", TOKEN);
        command
    };
    machine.write("etc/token", TOKEN, 0o600);
    for (secret, error) in [("{ file = '/etc/token' }", "denied"), ("{ env = 'TOKEN' }", "variable TOKEN")] {
        create(secret);
        assert_contains(&Ended::of(&mut service()).stderr, &[error]);
    }

    let webhook = "sink = 'webhook'\nurl = 'http://127.0.0.1:1'\nusername = { env = 'TOKEN' }\npassword = 'x'";
    let aws = "sink = 'cloudwatch-logs'\nregion = 'eu-west-1'\ngroup = 'a'\nendpoint = 'http://127.0.0.1:1'";
    for keys in [webhook, aws] {
        machine.write("lib/tidegate/integrations.toml", &format!("[[integration]]\nname = 'own'\n{keys}\n"), 0o600);
        machine.give("lib/tidegate/integrations.toml", SERVICE, 0o600);
        assert_contains(&Ended::of(&mut service()).stderr, &["a file of another user cannot use root's"]);
    }

    // The user replaces a readable secret after the start.
    machine.write("etc/token", "xoxb-of-root", 0o600);
    machine.write("lib/tidegate/token", TOKEN, 0o644);
    create("{ file = 'token' }");
    let (agent, _) = machine.start(&mut service()).await;
    wait_until("the alert", || slack.is_open()).await;
    shell(&machine, "ln -sf /etc/token lib/tidegate/token");
    machine.run(ROOT, "ack memory-usage", 0);
    wait_until("the edit", || !slack.requests("chat.update").is_empty()).await;
    stop(agent);
    let sent: Vec<_> =
        slack.server.received().iter().map(|one| one.request.headers()["authorization"].clone()).collect();
    assert!(sent.iter().all(|header| *header == format!("Bearer {TOKEN}")), "{sent:?}");
}
