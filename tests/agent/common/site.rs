//! A configuration file with the state of the program, which outlive its process.

use std::fs::File;
use std::os::fd::AsRawFd as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use rustix::process::Signal;
use tempfile::TempDir;
use tokio::time::{Instant, sleep};

use super::{Ended, PROGRAM, TIME_LIMIT, command, signal, wait_until};

/// A folder with a configuration file. The state is in the folder `state`.
pub(crate) struct Site {
    folder: TempDir,
    program: PathBuf,
    /// A process whose mounts the program uses.
    mounts: Option<u32>,
    /// Another user who runs the program, and the program's open file.
    user: Option<(u32, File)>,
    variables: Vec<(String, String)>,
}

impl Site {
    /// Creates a site. Relative paths in `config` start in its folder.
    pub(crate) fn new(config: &str) -> Self {
        let folder = TempDir::new().expect("created");
        let site = Self { folder, program: PROGRAM.into(), mounts: None, user: None, variables: Vec::new() };
        site.write("tidegate.toml", format!("state_dir = \"state\"\n{config}"));
        site
    }

    /// Runs another program instead of `tidegate`.
    pub(crate) fn with_program(self, program: PathBuf) -> Self {
        Self { program, ..self }
    }

    /// Makes the program use the mounts of the process with this ID.
    pub(crate) fn with_mounts_of(self, process: u32) -> Self {
        Self { mounts: Some(process), ..self }
    }

    /// Gives the folder to this user, who then runs the program. It needs root.
    pub(crate) fn with_user(self, user: u32) -> Self {
        std::os::unix::fs::chown(self.folder.path(), Some(user), Some(user)).expect("changed");
        // The user may be unable to enter the program's directory.
        let file = File::open(&self.program).expect("opened");
        Self { program: format!("/proc/self/fd/{}", file.as_raw_fd()).into(), user: Some((user, file)), ..self }
    }

    /// Sets an environment variable for the program.
    pub(crate) fn set_variable(&mut self, name: &str, value: &str) {
        self.variables.push((name.to_owned(), value.to_owned()));
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Writes a file and returns its path.
    pub(crate) fn write(&self, name: &str, text: impl AsRef<[u8]>) -> PathBuf {
        let path = self.path(name);
        std::fs::create_dir_all(path.parent().expect("a folder")).expect("created");
        std::fs::write(&path, text).expect("written");
        path
    }

    pub(crate) fn command(&self, args: &[&str]) -> Command {
        let mut command = match self.mounts {
            Some(process) => {
                let enter = ["--target", &process.to_string(), "--user", "--mount", "--preserve-credentials", "--"];
                let mut inside = command("nsenter".as_ref(), &enter);
                inside.arg(&self.program).args(args);
                inside
            }
            None => command(&self.program, args),
        };
        if let Some((user, _)) = self.user {
            command.uid(user).gid(user).current_dir(self.folder.path());
        }
        command.arg("--config").arg(self.path("tidegate.toml")).envs(self.variables.iter().cloned());
        command
    }

    /// Runs a command with the configuration file to its end.
    pub(crate) fn run(&self, args: &[&str]) -> Ended {
        Ended::of(&mut self.command(args))
    }

    /// Runs a command that must succeed, and returns its output.
    #[track_caller]
    pub(crate) fn succeed(&self, args: &[&str]) -> String {
        let Ended { code, stdout, stderr } = self.run(args);
        assert_eq!((code, stderr.as_str()), (Some(0), ""), "{args:?}: {stdout}");
        stdout
    }

    /// Runs a command that must fail, and returns its error message.
    #[track_caller]
    pub(crate) fn fail(&self, args: &[&str]) -> String {
        let Ended { code, stdout, stderr } = self.run(args);
        assert_eq!((code, stdout.as_str()), (Some(1), ""), "{args:?}: {stderr}");
        stderr
    }

    /// Runs a command with complete logs, checks that they contain no secret, and returns the exit code and all other
    /// output.
    pub(crate) fn run_traced(&self, args: &[&str], secrets: &[&str]) -> (Option<i32>, String) {
        let Ended { code, stdout, stderr } = Ended::of(self.command(args).env("TIDEGATE_LOG", "trace"));
        let all = stdout + &stderr;
        for secret in secrets {
            assert!(!all.contains(secret), "{secret} is in {all}");
        }
        let is_log = |line: &&str| {
            let levels = [" TRACE ", " DEBUG ", " INFO ", " WARN ", " ERROR "];
            !levels.iter().any(|level| line.contains(level))
        };
        (code, all.lines().filter(is_log).map(|line| line.to_owned() + "\n").collect())
    }

    /// Starts `tidegate run`.
    pub(crate) fn start(&self) -> Agent {
        self.start_with(&[])
    }

    /// Starts `tidegate run` with these flags.
    pub(crate) fn start_with(&self, flags: &[&str]) -> Agent {
        let mut command = self.command(&[&["run"], flags].concat());
        let output = tempfile::NamedTempFile::new_in(self.folder.path()).expect("created").into_temp_path();
        let file = File::options().append(true).open(&output).expect("opened");
        command.stdout(file.try_clone().expect("cloned")).stderr(file);
        Agent { child: command.spawn().expect("started"), output }
    }
}

/// A running agent.
pub(crate) struct Agent {
    child: Child,
    output: tempfile::TempPath,
}

impl Agent {
    /// Returns the output so far.
    pub(crate) fn output(&self) -> String {
        read(&self.output)
    }

    /// Waits until the agent monitors.
    pub(crate) async fn wait_until_started(&self) {
        wait_until("started", || self.output().contains("Press Ctrl-C to stop.")).await;
    }

    /// Returns the address of its HTTP server. The agent must have started.
    pub(crate) fn address(&self) -> String {
        let output = self.output();
        let (_, address) = output.split_once("http://").or_else(|| output.split_once("https://")).expect("an address");
        address.split('/').next().expect("an address").to_owned()
    }

    pub(crate) fn signal(&self, to_send: Signal) {
        signal(&self.child, to_send);
    }

    /// Kills the agent and returns its output.
    pub(crate) fn kill(mut self) -> String {
        signal(&self.child, Signal::KILL);
        self.child.wait().expect("ended");
        self.output()
    }

    /// Waits for the end, and returns the exit code and the output.
    pub(crate) async fn wait(mut self) -> (Option<i32>, String) {
        let began = Instant::now();
        loop {
            if let Some(status) = self.child.try_wait().expect("a process") {
                return (status.code(), self.output());
            }
            assert!(began.elapsed() < TIME_LIMIT, "did not end within {TIME_LIMIT:?}");
            // Mock services of this process continue to respond.
            sleep(std::time::Duration::from_millis(10)).await;
        }
    }

    /// Stops the agent, which must succeed, and returns its output.
    pub(crate) async fn stop(self) -> String {
        signal(&self.child, Signal::TERM);
        let (code, output) = self.wait().await;
        assert!(code == Some(0) && !output.contains("panicked"), "{code:?}: {output}");
        output
    }
}

fn read(path: &Path) -> String {
    std::fs::read_to_string(path).expect("UTF-8")
}

impl Drop for Agent {
    fn drop(&mut self) {
        let _ = self.child.kill();
        if std::thread::panicking() {
            eprintln!("Output of the agent:\n{}", self.output());
        }
    }
}
