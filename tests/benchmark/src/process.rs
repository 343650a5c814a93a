//! A measured program, which runs in a folder of its own.

use std::ffi::OsStr;
use std::fs::File;
use std::mem::ManuallyDrop;
use std::net::SocketAddr;
use std::path::{Path, PathBuf, absolute};
use std::process::{Child, Command, Stdio};
use std::sync::LazyLock;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;
use tidegate_testkit::acceptance::ClosedPort;

/// The unit of the times in `/proc`.
const TICK: Duration = Duration::from_millis(10);
/// The file for the program's standard error.
const ERRORS: &str = "errors";

static AGENT: LazyLock<PathBuf> = LazyLock::new(|| match std::env::var_os("BENCH_PROGRAM") {
    Some(path) => absolute(path).expect("a path in BENCH_PROGRAM"),
    None => release_build(),
});

/// Builds the agent now, unless `BENCH_PROGRAM` names one, so that no measurement includes the build.
pub(crate) fn build_agent() {
    LazyLock::force(&AGENT);
}

/// Builds the agent as `cargo install` does. `cargo bench` would add the features that its tests need.
fn release_build() -> PathBuf {
    // `cargo run` sets these. The build script of `ring` tracks them, so each run would compile the agent again.
    let is_of_package = |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
    let variables = std::env::vars_os().filter(|(name, _)| !is_of_package(&name.to_string_lossy()));
    let output = Command::new(env!("CARGO"))
        .env_clear()
        .envs(variables)
        .args(["build", "--release", "--locked", "--package=tidegate-agent"])
        .arg("--message-format=json-render-diagnostics")
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .stderr(Stdio::inherit())
        .output()
        .expect("cargo");
    assert!(output.status.success(), "cannot build the agent");
    let mut messages = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>().flatten();
    messages.find_map(|message| message["executable"].as_str().map(PathBuf::from)).expect("the path of the agent")
}

/// Returns an address for a program. It stays reserved until the benchmark ends.
pub(crate) fn reserve_address() -> SocketAddr {
    ManuallyDrop::new(ClosedPort::for_server()).address()
}

/// The resources that a program has used.
pub(crate) struct Usage {
    pub(crate) cpu: Duration,
    /// The highest resident memory, in bytes.
    pub(crate) peak_memory: f64,
}

pub(crate) struct Process {
    command: Command,
    child: Child,
    folder: TempDir,
}

impl Process {
    /// Starts a program in a new folder with the file `config`. In an argument, `{folder}` stands for this folder.
    pub(crate) fn start(program: impl AsRef<OsStr>, arguments: &[&str], config: &str) -> Self {
        let folder = TempDir::new().expect("a folder");
        std::fs::write(folder.path().join("config"), config).expect("written");
        let path = folder.path().to_string_lossy();
        let mut command = Command::new(&program);
        command.args(arguments.iter().map(|argument| argument.replace("{folder}", &path)));
        command.current_dir(&folder).stdout(Stdio::null());
        command.stderr(File::create(folder.path().join(ERRORS)).expect("a file"));
        let child = command.spawn().unwrap_or_else(|error| {
            panic!("cannot start {}: {error}; see docs/benchmarks.md", program.as_ref().display())
        });
        Self { command, child, folder }
    }

    /// Starts the agent with a status page at this address.
    pub(crate) fn agent(address: SocketAddr, config: &str) -> Self {
        Self::agent_with_file(&format!("[status]\nlisten = '{address}'\n{config}"))
    }

    /// Starts the agent with exactly this configuration.
    pub(crate) fn agent_with_file(config: &str) -> Self {
        Self::start(&*AGENT, &["run", "--config", "config"], config)
    }

    /// Starts an agent of a shard in the database with this URL.
    pub(crate) fn agent_of_shard(address: SocketAddr, database: &str, shard: &str, config: &str) -> Self {
        let settings = format!("postgres = '{database}'\nadvertise = 'http://{address}'\nshard = '{shard}'");
        Self::agent(address, &format!("[shared_state]\n{settings}\ntoken = 'token-of-the-benchmark'\n{config}"))
    }

    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Runs the program with other arguments in the same folder. Panics if that fails.
    pub(crate) async fn run_command(&self, arguments: &[&str]) {
        let mut command = Command::new(self.command.get_program());
        command.args(arguments).current_dir(&self.folder);
        // The mocks on this thread must keep responding.
        let output = tokio::task::spawn_blocking(move || command.output()).await.expect("no panic").expect("started");
        assert!(output.status.success(), "{arguments:?} failed:\n{}", String::from_utf8_lossy(&output.stderr));
    }

    /// Panics with the program's errors if it has exited.
    pub(crate) fn assert_running(&mut self) {
        if let Some(status) = self.child.try_wait().expect("a child") {
            let errors = self.log();
            panic!("{} ended with {status}:\n{errors}", self.command.get_program().display());
        }
    }

    /// Returns the program's standard error.
    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(self.folder.path().join(ERRORS)).unwrap_or_default()
    }

    /// Returns the resident memory in bytes.
    pub(crate) fn memory(&self) -> f64 {
        self.size("VmRSS")
    }

    pub(crate) fn usage(&self) -> Usage {
        Usage { cpu: cpu_time(self.child.id()), peak_memory: self.size("VmHWM") }
    }

    /// Returns the bytes that it has written to disks, in whole pages.
    pub(crate) fn written_bytes(&self) -> f64 {
        let io = read(self.child.id(), "io");
        io.lines().find_map(|line| line.strip_prefix("write_bytes: ")?.parse().ok()).expect("I/O accounting")
    }

    fn size(&self, name: &str) -> f64 {
        let status = read(self.child.id(), "status");
        let kib = status.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().nth(1));
        kib.and_then(|kib| kib.parse::<f64>().ok()).expect("a running program") * 1024.0
    }

    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).expect("a running program");
    }

    pub(crate) fn kill(&mut self) {
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }

    /// Starts the program again after a [kill](Self::kill).
    pub(crate) fn restart(&mut self) {
        self.child = self.command.spawn().expect("started");
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Returns the user and system time of all threads of a process.
pub(crate) fn cpu_time(id: u32) -> Duration {
    times(&read(id, "stat"), 2)
}

/// Returns the CPU time of a process and of its children, running or ended.
pub(crate) fn cpu_time_with_children(id: u32) -> Duration {
    let entries = std::fs::read_dir("/proc").expect("Linux").flatten();
    let stats = entries.filter_map(|entry| std::fs::read_to_string(entry.path().join("stat")).ok());
    let parent = id.to_string();
    let is_child = |stat: &String| stat.rsplit(')').next().and_then(|fields| fields.split(' ').nth(2)) == Some(&parent);
    stats.filter(is_child).chain([read(id, "stat")]).map(|stat| times(&stat, 4)).sum()
}

/// Adds the first `count` of the times in a `stat` file: user, system, and the same for ended children.
fn times(stat: &str, count: usize) -> Duration {
    let (_, fields) = stat.rsplit_once(')').expect("the name of the process");
    fields.split_whitespace().skip(11).take(count).map(|ticks| TICK * ticks.parse().expect("a number")).sum()
}

fn read(id: u32, file: &str) -> String {
    std::fs::read_to_string(format!("/proc/{id}/{file}")).expect("Linux")
}
