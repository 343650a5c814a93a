//! `tidegate run` without a configuration file: output, signals and measurements.

use std::collections::BTreeMap;
use std::io::BufRead as _;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, poll};
use rustix::fs::{Mode, OFlags};
use rustix::pipe::{PipeFlags, fcntl_setpipe_size, pipe_with};
use rustix::process::Signal;
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use serde_json::Value;
use tidegate_testkit::acceptance::ClosedPort;

use crate::common::site::Site;
use crate::common::{Ended, Process, assert_contains, run, tidegate, wait_until};

/// Limits that this machine does not exceed.
const QUIET: [&str; 6] = ["--core-load-limit", "100000", "--disk-limit", "0.999999", "--memory-close-for", "1h"];
/// Prints samples ten times a second.
const SAMPLES: [&str; 6] = ["run", "--metrics", "--interval", "100ms", "--stale-after", "1m"];
/// Opens an issue at once.
const MEMORY_ISSUE: [&str; 5] = ["run", "--memory-limit", "0.000001", "--memory-critical", "1"];

fn start(flags: &[&str], more: &[&str]) -> Process {
    Process::start(&[flags, &QUIET, more].concat())
}

#[test]
fn invalid_arguments_end_with_code_2() {
    let table: [(&[&str], &str); 9] = [
        (&["run", "--disk-limit", "80"], "for 80 percent use 0.8 or 80%"),
        (&["run", "--memory-limit", "100%"], "the limit must be below 100 %"),
        (&["run", "--disk-for", "soon"], "500ms, 30s, 5m, 1h30m, 2d or 1w"),
        (&["run", "--interval", "0"], "--interval is too short; it must be at least 100ms"),
        (&["run", "--disk-close", "0.9"], "--disk-close is 0.9; it must be at most --disk-limit, which is 0.8"),
        (&["run", "--volume", "data"], "--volume"),
        (&["run", "--watch-config"], "--watch-config needs a configuration file"),
        (&["run", "--bogus"], "--bogus"),
        (&[], "Usage: tidegate <COMMAND>"),
    ];
    for (args, message) in table {
        let Ended { code, stdout, stderr } = run(args);
        assert_eq!((code, stdout.as_str()), (Some(2), ""), "{args:?}: {stderr}");
        assert_contains(&stderr, &[message]);
    }
    let Ended { code, stderr, .. } = Ended::of(tidegate(&["run"]).env("TIDEGATE_LOG", "warning"));
    assert_eq!(code, Some(2));
    assert_contains(&stderr, &["tidegate: the environment variable TIDEGATE_LOG is \"warning\": "]);
}

#[test]
fn prints_an_issue_as_one_line_of_json() {
    let mut process = start(&MEMORY_ISSUE, &["--json", "--node", "a"]);
    let issue = process.read_json();
    assert_eq!((&issue["type"], &issue["state"]), (&"issue".into(), &"open".into()), "{issue}");
    assert_eq!(issue["key"]["id"], "memory-usage_n.a");
    process.signal(Signal::TERM);
    let Ended { code, stdout, stderr } = process.wait();
    assert_eq!((code, stdout.as_str()), (Some(0), ""), "{stderr}");
    assert!(stderr.starts_with("tidegate "), "{stderr}");
    assert_contains(&stderr, &["Stopped by SIGTERM. 1 issue is open:\n  warning   "]);
}

#[test]
fn text_in_a_file_has_no_colours_and_no_status_line() {
    let mut process = start(&MEMORY_ISSUE, &[]);
    let mut issue = String::new();
    while !issue.ends_with("\n\n") {
        assert!(process.stdout.as_mut().expect("open").read_line(&mut issue).expect("readable") > 0, "{issue}");
    }
    process.signal(Signal::INT);
    let Ended { code, stdout, stderr } = process.wait();
    assert_eq!((code, stdout.as_str()), (Some(0), ""));
    assert_contains(&issue, &["memory-usage", "warning"]);
    assert_contains(&stderr, &["Stopped by Ctrl-C."]);
    assert!(!issue.contains('\u{1b}') && !stderr.contains('\u{1b}'), "{issue}{stderr}");
}

#[test]
fn configuration_file_of_the_directory_is_used_or_the_flag_is_refused() {
    let folder = tempfile::tempdir().expect("created");
    let file = folder.path().join("tidegate.toml");
    let fails = |args: &[&str], expected: &[&str]| {
        let ended = Ended::of(tidegate(args).current_dir(folder.path()));
        assert_eq!(ended.code, Some(2), "{args:?}: {ended:?}");
        assert_contains(&ended.stderr, expected);
    };
    std::os::unix::fs::symlink("target.toml", &file).expect("linked");
    fails(&["run"], &["tidegate.toml"]);
    std::fs::write(&file, "").expect("written");
    for args in [&["run"][..], &["run", "tidegate.toml"], &["run", "--json"], &["run", "--no-color"]] {
        fails(args, &["tidegate.toml has no [[integration]]"]);
    }
    fails(&["run", "--json", "--disk-limit", "0.5"], &["--disk-limit cannot", "`open.above` of [detector.disk-usage]"]);
    fails(&["run", "--state-dir", "state"], &["--state-dir cannot", "set `state_dir` in the file"]);
    fails(&["run", "tidegate.toml", "--metrics"], &["--metrics cannot", "`source` of [[integration]]"]);
}

#[tokio::test]
async fn json_applies_to_the_console_integrations_of_a_file() {
    let source = "[[source]]\ntype = \"host\"\n[detector.memory-usage]\nopen = { above = 0.000001 }\ncritical = 1.0\n";
    let port = ClosedPort::reserve();
    for (sink, expected) in [
        ("sink = \"console\"".to_owned(), "\"kind\":\"memory-usage\""),
        (format!("sink = \"webhook\"\nurl = \"{}\"", port.url()), "--json prints no events"),
    ] {
        let site = Site::new(&format!("{source}[[integration]]\nname = \"out\"\n{sink}\n"));
        let agent = site.start_with(&["--json"]);
        wait_until(expected, || agent.output().contains(expected)).await;
        agent.kill();
    }
}

#[test]
fn missing_measurements_are_logged_and_part_of_the_summary() {
    let mut process = start(&["run"], &["--json", "--node", "a\u{1b}[2J\nforged", "--volume", "/no/such/volume"]);
    let mut log = process.read_log_until("measurements are missing");
    process.signal(Signal::TERM);
    let Ended { code, stderr, .. } = process.wait();
    log.push_str(&stderr);
    assert_eq!(code, Some(0), "{log}");
    assert!(!log.contains('\u{1b}') && !log.lines().any(|line| line.starts_with("forged")), "{log}");
    assert_contains(&log, &["Not measured:\n  /no/such/volume on node a\\u{1b}[2J\\nforged: "]);
}

/// A shell may leave standard output in non-blocking mode.
#[test]
fn writes_complete_lines_to_a_full_non_blocking_pipe() {
    let (read, write) = pipe_with(PipeFlags::NONBLOCK).expect("a pipe");
    fcntl_setpipe_size(&write, 4_096).expect("a pipe");
    let mut command = tidegate(&[&SAMPLES[..], &QUIET, &["--json"]].concat());
    let child = command.stdout(write).spawn().expect("started");
    drop(command); // closes the writing end in this process
    let process = Process::of(child);
    let mut bytes = Vec::new();
    while bytes.len() < 3 * 4_096 {
        poll(&mut [PollFd::new(&read, PollFlags::IN)], None).expect("data");
        let mut buffer = [0; 512];
        let count = rustix::io::read(&read, &mut buffer).expect("readable");
        assert!(count > 0, "the program ended");
        bytes.extend(&buffer[..count]);
    }
    drop(process);
    let text = String::from_utf8(bytes).expect("UTF-8");
    assert_lines_are_json(text.rsplit_once('\n').expect("a line").0);
}

#[track_caller]
fn assert_lines_are_json(text: &str) {
    for line in text.lines() {
        assert!(serde_json::from_str::<Value>(line).is_ok(), "{line:?}");
    }
}

/// Returns the output on a terminal after two measurements.
fn run_on_a_terminal(flags: &[&str]) -> String {
    let terminal = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).expect("a terminal");
    grantpt(&terminal).expect("granted");
    unlockpt(&terminal).expect("unlocked");
    let name = ptsname(&terminal, Vec::new()).expect("a name");
    let output = rustix::fs::open(&*name, OFlags::RDWR | OFlags::NOCTTY, Mode::empty()).expect("opened");
    let mut command = tidegate(&[&SAMPLES[..], &QUIET, &["--color", "never"], flags].concat());
    let child = command.stdout(output).env("TERM", "xterm").spawn().expect("started");
    drop(command); // closes the output in this process
    let process = Process::of(child);
    let (mut text, mut is_stopping) = (String::new(), false);
    let mut buffer = [0; 4_096];
    // Reading fails when the program has closed the terminal.
    while let Ok(count) = rustix::io::read(&terminal, &mut buffer) {
        text.push_str(&String::from_utf8_lossy(&buffer[..count]));
        if !is_stopping && text.matches("system.load.15m").count() >= 2 {
            is_stopping = true;
            process.signal(Signal::TERM);
        }
    }
    assert_eq!(process.wait().code, Some(0), "{text}");
    text
}

#[test]
fn only_text_on_a_terminal_has_a_status_line() {
    let text = run_on_a_terminal(&[]);
    assert_contains(&text, &[" UTC │ load ", "\u{1b}[2K"]);
    let json = run_on_a_terminal(&["--json"]);
    assert!(!json.contains('\u{1b}') && !json.contains('│'), "{json}");
    assert_lines_are_json(&json);
}

#[test]
fn stops_if_standard_output_is_closed() {
    let mut process = start(&["run"], &["--json"]);
    drop(process.stdout.take());
    let Ended { code, stderr, .. } = process.wait();
    assert_eq!(code, Some(1), "{stderr}");
    assert_contains(&stderr, &["tidegate: standard output was closed; stopped\n"]);
}

#[tokio::test]
async fn second_signal_stops_without_waiting_for_output() {
    let mut process = start(&SAMPLES, &["--json"]);
    let stdout = process.stdout.take().expect("open").into_inner();
    // Less than the samples of one second, so that the first signal waits for the reader.
    fcntl_setpipe_size(&stdout, 4_096).expect("a pipe");
    poll(&mut [PollFd::new(&stdout, PollFlags::IN)], None).expect("data");
    // Signals within half a second are one, and a busy machine handles the first ones late.
    process.signal(Signal::TERM);
    process.signal(Signal::INT);
    tokio::time::sleep(Duration::from_secs(3)).await;
    process.signal(Signal::INT);
    let Ended { code, stderr, .. } = process.wait();
    assert_eq!(code, Some(1), "{stderr}");
    assert_contains(&stderr, &["tidegate: stopped by a second "]);
}

#[tokio::test]
async fn measurements_equal_those_of_the_system() {
    let mut loads = vec![load()];
    let agent = std::thread::spawn(|| {
        let mut process = start(&["run"], &["--json", "--metrics", "--volume", "/"]);
        let mut samples = BTreeMap::new();
        while !(samples.contains_key("system.load.1m") && samples.contains_key("system.filesystem.size")) {
            let sample = process.read_json();
            let name = sample["name"].as_str().unwrap_or_else(|| panic!("not a sample: {sample}")).to_owned();
            samples.insert(name, sample["value"].as_f64().expect("a number"));
        }
        process.signal(Signal::TERM);
        let Ended { code, stderr, .. } = process.wait();
        assert_eq!(code, Some(0), "{stderr}");
        samples
    });
    // The load changes every five seconds.
    while !agent.is_finished() {
        tokio::time::sleep(Duration::from_millis(20)).await;
        loads.push(load());
    }
    let samples = agent.join().expect("no panic");

    let root = rustix::fs::statvfs("/").expect("a volume");
    let size = ((root.f_blocks - root.f_bfree + root.f_bavail) * root.f_frsize) as f64;
    let measured = samples["system.filesystem.size"];
    assert!((measured - size).abs() <= 0.001 * size, "{measured} instead of {size}");
    assert!(loads.contains(&samples["system.load.1m"].to_string()), "{samples:?}, but /proc/loadavg had {loads:?}");
}

fn load() -> String {
    let text = std::fs::read_to_string("/proc/loadavg").expect("readable");
    let load: f64 = text.split(' ').next().and_then(|load| load.parse().ok()).expect("a number");
    load.to_string()
}
