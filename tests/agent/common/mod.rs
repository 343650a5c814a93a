//! Runs `tidegate` as a process.
#![allow(dead_code, reason = "each test binary uses its own part")]

pub(crate) mod http;
pub(crate) mod services;
pub(crate) mod site;
pub(crate) mod slack;
pub(crate) mod terminal;
pub(crate) mod volume;

use std::io::{BufRead as _, BufReader, Read as _};
use std::path::Path;
use std::process::{Child, ChildStderr, ChildStdout, Command, ExitStatus, Output, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tokio::time::{Instant, sleep};

const PROGRAM: &str = env!("CARGO_BIN_EXE_tidegate");
/// The time limit for a condition that a test waits for.
pub(crate) const TIME_LIMIT: Duration = Duration::from_secs(90);
/// The time after which a process counts as hung. The demo needs 15 s of CPU time, and may get a tenth of a core.
const PROCESS_TIME_LIMIT: Duration = Duration::from_mins(5);

/// Waits until `condition` holds, and returns when it did.
#[track_caller]
pub(crate) fn wait_until(what: &str, condition: impl Fn() -> bool) -> impl Future<Output = Instant> {
    let caller = std::panic::Location::caller();
    async move {
        let began = Instant::now();
        loop {
            let checked = Instant::now();
            if condition() {
                return Instant::now();
            }
            assert!(began.elapsed() < TIME_LIMIT, "{caller}: {what}: not within {TIME_LIMIT:?}");
            // A condition that runs a command must not keep a core busy.
            sleep((10 * checked.elapsed()).clamp(Duration::from_millis(10), Duration::from_millis(200))).await;
        }
    }
}

/// Asserts that `text` contains each part.
#[track_caller]
pub(crate) fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in:\n{text}");
    }
}

pub(crate) fn tidegate(args: &[&str]) -> Command {
    command(Path::new(PROGRAM), args)
}

fn command(program: &Path, args: &[&str]) -> Command {
    let mut command = Command::new(program);
    command.args(args).env_remove("TIDEGATE_LOG").env_remove("TIDEGATE_LOG_FORMAT");
    // With these, the commands in messages have `sudo`.
    command.env_remove("SUDO_USER").env_remove("INVOCATION_ID").env_remove("KUBERNETES_SERVICE_HOST");
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// The exit code and output of a process.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Ended {
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl Ended {
    /// Runs `command` to its end.
    pub(crate) fn of(command: &mut Command) -> Self {
        let Output { status, stdout, stderr } = command.output().expect("started");
        let text = |bytes| String::from_utf8(bytes).expect("UTF-8");
        Self { code: status.code(), stdout: text(stdout), stderr: text(stderr) }
    }
}

/// Runs `tidegate` with these arguments to its end.
pub(crate) fn run(args: &[&str]) -> Ended {
    Ended::of(&mut tidegate(args))
}

/// A running process, which is killed after the time limit, or when it is dropped.
pub(crate) struct Process {
    pub(crate) child: Child,
    pub(crate) stdout: Option<BufReader<ChildStdout>>,
    pub(crate) stderr: BufReader<ChildStderr>,
    _dropped: mpsc::Sender<()>,
}

pub(crate) fn signal(child: &Child, signal: Signal) {
    kill_process(Pid::from_child(child), signal).expect("running");
}

impl Process {
    pub(crate) fn start(args: &[&str]) -> Self {
        Self::of(tidegate(args).spawn().expect("started"))
    }

    pub(crate) fn of(mut child: Child) -> Self {
        let stdout = child.stdout.take().map(BufReader::new);
        let stderr = BufReader::new(child.stderr.take().expect("piped"));
        let id = Pid::from_child(&child);
        let (sender, dropped) = mpsc::channel();
        std::thread::spawn(move || {
            if dropped.recv_timeout(PROCESS_TIME_LIMIT) == Err(RecvTimeoutError::Timeout) {
                let _ = kill_process(id, Signal::KILL);
            }
        });
        Self { child, stdout, stderr, _dropped: sender }
    }

    /// Reads the next line of standard output, which must be JSON.
    pub(crate) fn read_json(&mut self) -> Value {
        let mut line = String::new();
        self.stdout.as_mut().expect("open").read_line(&mut line).expect("readable");
        serde_json::from_str(&line).unwrap_or_else(|error| panic!("{line:?} is not JSON: {error}"))
    }

    /// Reads standard error up to the end of the line that contains `text`.
    pub(crate) fn read_log_until(&mut self, text: &str) -> String {
        let mut log = String::new();
        while !log.contains(text) {
            assert!(self.stderr.read_line(&mut log).expect("readable") > 0, "{text:?} is not in:\n{log}");
        }
        log
    }

    pub(crate) fn signal(&self, to_send: Signal) {
        signal(&self.child, to_send);
    }

    /// Waits for the end, and returns the rest of the output.
    pub(crate) fn wait(mut self) -> Ended {
        let (mut stdout, mut stderr) = (String::new(), String::new());
        self.stderr.read_to_string(&mut stderr).expect("readable");
        if let Some(output) = &mut self.stdout {
            output.read_to_string(&mut stdout).expect("readable");
        }
        let status: ExitStatus = self.child.wait().expect("ended");
        Ended { code: status.code(), stdout, stderr }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
    }
}
