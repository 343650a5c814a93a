//! A running program with its receiver.

use std::net::{SocketAddr, TcpListener};
use std::path::{PathBuf, absolute};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use tempfile::TempDir;
use tokio::io::BufReader;
use tokio::net::TcpStream;
use tokio::time::sleep;

use crate::receiver::Receiver;

/// The unit of the times in `/proc`.
const TICK: Duration = Duration::from_millis(10);

#[derive(Debug, Clone, Copy)]
pub(crate) enum Program {
    Alertmanager,
    Tidegate,
}

pub(crate) struct Setup {
    command: Command,
    process: Child,
    address: SocketAddr,
    pub(crate) receiver: Receiver,
    _folder: TempDir,
}

impl Setup {
    /// Starts a program. `config` returns its routes for the URL of the receiver.
    pub(crate) async fn start(program: Program, config: impl FnOnce(&str) -> String) -> Self {
        let folder = TempDir::new().expect("a folder");
        let receiver = Receiver::start();
        let address = TcpListener::bind("127.0.0.1:0").and_then(|free| free.local_addr()).expect("a port");
        let config = config(&format!("http://{}/", receiver.address));
        let (binary, arguments, config) = match program {
            Program::Alertmanager => (
                PathBuf::from("prometheus-alertmanager"),
                format!(
                    "--config.file=config --storage.path=data --cluster.listen-address= --web.listen-address={address}"
                ),
                config,
            ),
            Program::Tidegate => (
                absolute(std::env::var_os("BENCH_PROGRAM").unwrap_or(env!("CARGO_BIN_EXE_tidegate").into()))
                    .expect("a path"),
                "run --config config".to_owned(),
                format!("[status]\nlisten = '{address}'\n[[source]]\ntype = 'alertmanager'\n{config}"),
            ),
        };
        std::fs::write(folder.path().join("config"), config).expect("written");
        let mut command = Command::new(&binary);
        command.args(arguments.split(' ')).current_dir(&folder).stdout(Stdio::null()).stderr(Stdio::null());
        let process = command.spawn().unwrap_or_else(|error| panic!("cannot start {}: {error}", binary.display()));
        sleep(Duration::from_secs(1)).await;
        Self { command, process, address, receiver, _folder: folder }
    }

    pub(crate) async fn connect(&self) -> BufReader<TcpStream> {
        BufReader::new(TcpStream::connect(self.address).await.expect("a running program"))
    }

    /// Returns a size of the process, such as `VmRSS`.
    pub(crate) fn kib(&self, name: &str) -> f64 {
        let status = self.read("status");
        let size = status.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().nth(1)?.parse().ok());
        size.expect("a size")
    }

    /// Returns the user and system time of all threads.
    pub(crate) fn cpu_time(&self) -> Duration {
        let stat = self.read("stat");
        let (_, fields) = stat.rsplit_once(')').expect("the name of the process");
        fields.split_whitespace().skip(11).take(2).map(|ticks| TICK * ticks.parse().expect("a number")).sum()
    }

    fn read(&self, file: &str) -> String {
        std::fs::read_to_string(format!("/proc/{}/{file}", self.process.id())).expect("Linux")
    }

    pub(crate) fn kill(&mut self) {
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }

    /// Starts the program again after a [kill](Self::kill).
    pub(crate) fn restart(&mut self) {
        self.process = self.command.spawn().expect("started");
    }
}

impl Drop for Setup {
    fn drop(&mut self) {
        self.kill();
    }
}
