//! The programs that send log lines, and their configurations.

use std::fmt::{self, Display, Formatter, Write as _};
use std::net::SocketAddr;

use super::file::LogFile;
use super::{floor, rules};
use crate::process::{Process, reserve_address};
use crate::setting;

const SECRET: &str = "whsec_dGlkZWdhdGUtYmVuY2htYXJrLXNlY3JldC0wMDE=";

/// The limits of a request, the same for all programs.
#[derive(Clone, Copy)]
pub(super) struct Batch {
    pub(super) lines: usize,
    pub(super) bytes: usize,
}

impl Batch {
    /// The defaults of the webhook sink.
    const DEFAULT: Self = Self { lines: 100, bytes: 20_000 };

    fn configured() -> Option<Self> {
        setting("BENCH_BATCH").map(|lines| Self { lines, bytes: 1_000 * lines })
    }

    pub(super) fn get() -> Self {
        Self::configured().unwrap_or(Self::DEFAULT)
    }
}

#[derive(Clone, Copy)]
pub(super) enum Buffer {
    Disk,
    Memory,
}

#[derive(Clone, Copy)]
pub(super) enum Program {
    Tidegate,
    TidegateWithRules,
    /// Without `workers`, it has its defaults: one worker and a small window.
    SyslogNg {
        buffer: Buffer,
        workers: Option<usize>,
    },
    Floor,
}

impl Program {
    pub(super) fn start(self, file: &LogFile, receiver: SocketAddr) -> Process {
        match self {
            Self::Tidegate => Process::agent(reserve_address(), &agent_config(file, receiver)),
            Self::TidegateWithRules => {
                Process::agent(reserve_address(), &(agent_config(file, receiver) + &rules::config()))
            }
            Self::SyslogNg { buffer, workers } => {
                let arguments = [
                    "--foreground",
                    "--no-caps",
                    "--stderr",
                    "--cfgfile={folder}/config",
                    "--persist-file={folder}/persist",
                    "--pidfile={folder}/pid",
                    "--control={folder}/control",
                ];
                Process::start("syslog-ng", &arguments, &syslog_ng_config(file, receiver, buffer, workers))
            }
            Self::Floor => floor::start(file, receiver),
        }
    }
}

impl Display for Program {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tidegate => f.write_str("tidegate"),
            Self::TidegateWithRules => write!(f, "tidegate with {} rules", rules::COUNT),
            Self::SyslogNg { buffer, workers } => {
                let buffer = match buffer {
                    Buffer::Disk => "disk buffer",
                    Buffer::Memory => "in memory",
                };
                match workers {
                    Some(workers) => write!(f, "syslog-ng, {buffer}, `workers({workers})`"),
                    None => write!(f, "syslog-ng, {buffer}, untuned"),
                }
            }
            Self::Floor => f.write_str("floor"),
        }
    }
}

fn agent_config(file: &LogFile, receiver: SocketAddr) -> String {
    let path = file.path.display();
    let mut config = format!(
        "[[source]]\ntype = 'tail'\ncluster = 'orders'\nnode = '10.0.0.1:2113'\npath = '{path}'\nfrom = 'beginning'\n\
         [[integration]]\nname = 'logs'\nsource = 'logs'\nsink = 'webhook'\nurl = 'http://{receiver}/'\nsecret = '{SECRET}'\n"
    );
    if let Some(Batch { lines, bytes }) = Batch::configured() {
        let _ = writeln!(config, "batch = {lines}\nbatch_bytes = '{bytes}B'");
    }
    config
}

/// Returns a configuration that sends the lines unparsed, as JSON arrays.
///
/// The default window and fetch limit cost three times the CPU time; even larger ones gain nothing. `time-reopen` is a minute by
/// default. Only a `reliable` disk buffer keeps its lines through a kill.
fn syslog_ng_config(file: &LogFile, receiver: SocketAddr, buffer: Buffer, workers: Option<usize>) -> String {
    let path = file.path.display();
    let Batch { lines, bytes } = Batch::get();
    let window = workers.map(|workers| (2 * workers * lines).max(10_000));
    let tuning = window.map(|window| format!("log-fetch-limit(1000) log-iw-size({window})")).unwrap_or_default();
    let workers = workers.unwrap_or(1);
    let buffer = match buffer {
        Buffer::Disk => r#"disk-buffer(reliable(yes) disk-buf-size(1073741824) dir("."))"#,
        Buffer::Memory => "",
    };
    format!(
        r#"@version: 3.38
log {{
    source {{ file("{path}" flags(no-parse) {tuning}); }};
    destination {{
        http(
            url("http://{receiver}/") headers("content-type: application/json")
            body("${{MESSAGE}}") body-prefix("[") delimiter(",") body-suffix("]")
            batch-lines({lines}) batch-bytes({bytes}) batch-timeout(1000)
            workers({workers}) time-reopen(1) {buffer}
        );
    }};
    flags(flow-control);
}};
"#
    )
}
