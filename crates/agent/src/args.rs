//! The command line. The doc comments are the texts of `--help`.
#![expect(clippy::doc_markdown, reason = "backticks would be printed")]

mod import;
mod init;
mod mute;
mod route;
mod time;

use std::path::{Path, PathBuf};
use std::time::Duration;

use chrono::{DateTime, Utc};
use clap::builder::{PathBufValueParser, PossibleValuesParser, TypedValueParser};
use clap::{Parser, Subcommand, ValueEnum};
use tidegate::base::{expand_home, parse_duration, parse_share};
use tidegate::event::Severity;

pub(crate) use self::import::ImportArgs;
pub(crate) use self::init::{InitArgs, SinkKind};
pub(crate) use self::mute::{MuteArgs, MuteCommand, NewMuteArgs};
pub(crate) use self::route::RouteArgs;
use crate::flags::{parse_limit, parse_load};
use crate::logging::LogFormat;

use crate::simulate::Simulation;

/// The configuration file that the commands use by default.
pub(crate) const DEFAULT_FILE: &str = "tidegate.toml";

/// Monitors database clusters and sends alerts to the tools your team uses
#[derive(Debug, Parser)]
#[command(name = "tidegate", version, arg_required_else_help = true)]
pub(crate) struct Args {
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Monitor and send alerts until stopped
    ///
    /// Uses the configuration file FILE, or tidegate.toml if this folder has one. Without a file, or with one of the
    /// other flags, monitors this machine and prints issues on the terminal.
    ///
    /// Issues go to standard output, log messages to standard error. On a terminal, the last line shows the current
    /// state. Press Ctrl-C to stop, and again to stop without waiting for deliveries.
    ///
    /// Write durations as 500ms, 30s, 1h30m or 2d, and shares as 0.8 or 80%. The environment variable TIDEGATE_LOG sets
    /// the log level: error, warn (default), info, debug or trace; for single modules, such as
    /// warn,tidegate_router=debug.
    ///
    /// Exit codes: 0 stopped by a signal, 1 failed, 2 invalid arguments or configuration.
    Run(Box<RunArgs>),
    /// Write a first configuration file
    ///
    /// Asks what to monitor, where to send alerts, and for the credentials. Saves each secret in a file that only you can
    /// read. With flags, it asks nothing:
    ///
    ///   tidegate init --node https://node1:2113 --cluster orders --integration slack=C0123456789
    Init(InitArgs),
    /// Convert the configuration file of Alertmanager
    ///
    /// Converts routes, receivers, inhibition rules and weekly time intervals, and lists all other settings. Only you
    /// can read the new file, because it contains the secrets of the original.
    Import(ImportArgs),
    /// Validate a configuration file
    ///
    /// Lists every error with its line, column and fix. Sends no message.
    ///
    /// Exit codes: 0 valid, 1 a check of a service failed, 2 invalid.
    Check(CheckArgs),
    /// Check the credentials of each integration and send a test message
    ///
    /// The messages are marked as tests. Integrations that accept only issues get a test issue, which closes at once. To
    /// test whether a pager rings, use --severity critical.
    ///
    /// Exit codes: 0 all tests passed, 1 a test failed, 2 invalid arguments or configuration.
    Test(TestArgs),
    /// Simulate a KurrentDB cluster with faults, to see alerts arrive
    ///
    /// Plays 15 minutes of a three-node cluster in less than a minute: a disk fills up, memory and load rise, a node
    /// loses its connection. Four issues open and close. To see another issue, name it: tidegate simulate gc-pause.
    ///
    /// Only the cluster is simulated; sources, detectors and integrations are the real ones.
    ///
    /// With --config, alerts go to the integrations of that file, whatever their cluster_ids; the cluster is named
    /// "simulated". Without it, they are printed on the terminal.
    ///
    /// Exit codes: 0 all issues closed and were delivered, 1 not all, 2 invalid arguments or configuration.
    Simulate(SimulateArgs),
    /// Record how a KurrentDB cluster fails, to examine or report a false alert
    ///
    /// Polls each node every second, and writes a line when its response has changed. The file contains the addresses,
    /// states, versions and IDs of the nodes, but no credentials and no data.
    ///
    /// To replay a recording: tidegate simulate --recording FILE
    ///
    /// Exit codes: 0 recorded, 1 failed, 2 invalid arguments or configuration.
    Record(RecordArgs),
    /// Print the open issues and the state of sources and integrations
    ///
    /// Asks the running tidegate. To see why an alert arrived or not, use tidegate explain.
    Status(StateArgs),
    /// List, retry or delete dead letters: events that a service rejected
    ///
    /// Works while tidegate runs with the same file, and while it is stopped.
    Dead(DeadArgs),
    /// Send past events to an integration again
    ///
    /// Sends the current state of issues and notifications, and the logs and metrics that are still stored. If tidegate
    /// is stopped, they are sent after the next start.
    Replay(ReplayArgs),
    /// Close all alerts of an integration, before you remove it
    ///
    /// Stop tidegate first. The issues stay open for the other integrations.
    Close(CloseArgs),
    /// Delay alerts, such as during maintenance
    ///
    /// For example: tidegate mute disk-usage --node 10.0.0.3:2113 --for 2h --reason "The disk is being replaced."
    ///
    /// Integrations receive no new issues and no updates of the issues that match all criteria. Alerts are still closed.
    /// When the mute ends, the issues that are still open are sent.
    ///
    /// Works while tidegate runs with the same file, and while it is stopped.
    Mute(MuteArgs),
    /// Show the history of an issue and its deliveries
    ///
    /// Also lists the integrations that would receive the event, and for each other one the rule that excludes it.
    Explain(ExplainArgs),
    /// Show which integrations would receive an alert with these labels
    ///
    /// For example: tidegate route alertname=NodeDown team=db. Prints the route, the group and the times of each
    /// integration, and the mute or inhibition that would delay the alert. Sends nothing.
    ///
    /// For one of tidegate's own issues: tidegate route origin=tidegate alertname=disk-usage severity=critical
    ///
    /// Uses the configuration of the running agent. Without one, uses the file and the saved mutes.
    Route(RouteArgs),
    /// Print what an alert means and how to fix its cause
    ///
    /// For example: tidegate guide disk-usage. The status page has the same text at /guide.
    Guide {
        /// The kind of issue [default: print general instructions and list the kinds]
        kind: Option<String>,
    },
    /// Apply a changed configuration file to the running agent
    ///
    /// Prints the changes. If the file has errors, they are printed too, and the agent continues with its previous
    /// configuration. SIGHUP does the same. With "tidegate run --watch-config", the agent applies changes by itself.
    ///
    /// Exit codes: 0 reloaded, 1 not reloaded, 2 invalid arguments or configuration.
    Reload(StateArgs),
    /// Find damaged records in the stored logs, and remove them with --yes
    ///
    /// Only unreadable records are lost. Stop tidegate first.
    Repair(RepairArgs),
    /// Print a JSON Schema of the configuration file, for editors
    ///
    /// Save it as tidegate.schema.json, and start the configuration file with the line: #:schema ./tidegate.schema.json
    Schema,
    /// Print a completion script for a shell
    ///
    /// For bash: tidegate completions bash > ~/.local/share/bash-completion/completions/tidegate
    Completions {
        /// The shell
        shell: clap_complete::Shell,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct DeadArgs {
    #[command(flatten)]
    pub(crate) state: StateArgs,
    #[command(subcommand)]
    pub(crate) command: DeadCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum DeadCommand {
    /// List dead letters
    List {
        /// Only those of this integration
        #[arg(long, value_name = "NAME")]
        integration: Option<String>,
    },
    /// Show a dead letter with its event and the response of the service
    Show {
        /// The ID, or its first characters
        id: String,
    },
    /// Deliver dead letters again; those that are rejected again stay in the list
    Retry(LetterArgs),
    /// Delete dead letters
    Drop(LetterArgs),
}

/// Selects dead letters.
#[derive(Debug, clap::Args)]
#[group(required = true, multiple = false)]
pub(crate) struct LetterArgs {
    /// The IDs, or their first characters
    #[arg(value_name = "ID")]
    pub(crate) ids: Vec<String>,
    /// All of this integration
    #[arg(long, value_name = "NAME")]
    pub(crate) integration: Option<String>,
    /// All dead letters
    #[arg(long)]
    pub(crate) all: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct ReplayArgs {
    #[command(flatten)]
    pub(crate) state: StateArgs,
    /// The integration to send the events to
    #[arg(long, value_name = "NAME")]
    pub(crate) integration: String,
    /// Send events since this time: 09:00 or "2027-01-04 09:00" in local time, or 2h for two hours ago
    #[arg(long, value_name = "TIME", value_parser = time::parse_since)]
    pub(crate) from: DateTime<Utc>,
    /// Show the events without sending them
    #[arg(long)]
    pub(crate) dry_run: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct CloseArgs {
    #[command(flatten)]
    pub(crate) file: FileArgs,
    /// The integration
    #[arg(value_name = "NAME")]
    pub(crate) integration: String,
}

#[derive(Debug, clap::Args)]
pub(crate) struct ExplainArgs {
    #[command(flatten)]
    pub(crate) state: StateArgs,
    /// The ID of the issue or a part of it, such as disk-usage or a node; or an episode as printed on the terminal
    #[arg(value_name = "ISSUE", required_unless_present = "event")]
    pub(crate) issue: Option<String>,
    /// Explain the event in this JSON file; - reads standard input
    #[arg(long, value_name = "FILE", conflicts_with = "issue")]
    pub(crate) event: Option<PathBuf>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct RepairArgs {
    #[command(flatten)]
    pub(crate) state: StateArgs,
    /// Remove the damaged records
    #[arg(long)]
    pub(crate) yes: bool,
}

impl Command {
    /// Returns the name on the command line.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Run(_) => "run",
            Self::Check(_) => "check",
            Self::Test(_) => "test",
            Self::Simulate(_) => "simulate",
            Self::Record(_) => "record",
            Self::Dead(_) => "dead",
            Self::Replay(_) => "replay",
            Self::Close(_) => "close",
            Self::Mute(_) => "mute",
            Self::Explain(_) => "explain",
            Self::Route(_) => "route",
            Self::Guide { .. } => "guide",
            Self::Reload(_) => "reload",
            Self::Repair(_) => "repair",
            Self::Init(_) => "init",
            Self::Import(_) => "import",
            Self::Status(_) => "status",
            Self::Schema => "schema",
            Self::Completions { .. } => "completions",
        }
    }
}

#[derive(Debug, clap::Args)]
pub(crate) struct FileArgs {
    /// The configuration file
    #[arg(short, long, global = true, value_name = "FILE", default_value = DEFAULT_FILE, value_parser = path())]
    pub(crate) config: PathBuf,
}

/// The stored state: that of a configuration file, or a folder.
#[derive(Debug, clap::Args)]
pub(crate) struct StateArgs {
    #[command(flatten)]
    pub(crate) file: FileArgs,
    /// Use this state folder, without a configuration file
    #[arg(long, global = true, value_name = "FOLDER", conflicts_with = "config", value_parser = path())]
    pub(crate) state_dir: Option<PathBuf>,
}

/// Parses a path. A shell expands `~` only at the start of a word, not in `--config=~/tidegate.toml`.
fn path() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().try_map(expand_home)
}

#[derive(Debug, clap::Args)]
pub(crate) struct CheckArgs {
    /// The configuration file
    #[arg(value_name = "FILE", default_value = DEFAULT_FILE, value_parser = path())]
    file: PathBuf,
    /// The same as FILE
    #[arg(short, long, value_name = "FILE", conflicts_with = "file", value_parser = path())]
    config: Option<PathBuf>,
    /// Also list the detectors that the file does not change, with their limits
    #[arg(short, long)]
    pub(crate) verbose: bool,
    /// Also check the credentials of each integration and the values that the monitored nodes report, without sending a
    /// message
    #[arg(long)]
    pub(crate) probe: bool,
}

impl CheckArgs {
    pub(crate) fn file(&self) -> &Path {
        self.config.as_ref().unwrap_or(&self.file)
    }
}

#[derive(Debug, clap::Args)]
pub(crate) struct TestArgs {
    #[command(flatten)]
    pub(crate) file: FileArgs,
    /// The integrations to test [default: all]
    #[arg(value_name = "NAME")]
    pub(crate) names: Vec<String>,
    /// Open an issue of this severity for 30 seconds, to see whether it notifies: info, warning, error or critical
    #[arg(long, value_name = "SEVERITY")]
    pub(crate) severity: Option<Severity>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct SimulateArgs {
    /// What to play: the overview, or a single kind of issue
    #[arg(value_name = "SCENARIO", default_value = "overview", value_parser = scenario())]
    pub(crate) scenario: Simulation,
    /// Replay this file of "tidegate record" instead
    #[arg(long, value_name = "FILE", conflicts_with = "scenario")]
    pub(crate) recording: Option<PathBuf>,
    /// Use the integrations and detectors of this configuration file [default: print issues on the terminal]
    #[arg(short, long, value_name = "FILE", value_parser = path())]
    pub(crate) config: Option<PathBuf>,
    /// How many times faster than real time to play, from 0.1 to 120
    #[arg(long, value_name = "FACTOR", default_value_t = DEFAULT_SPEED)]
    pub(crate) speed: f64,
}

#[derive(Debug, clap::Args)]
pub(crate) struct RecordArgs {
    /// The file to write
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
    /// The nodes, such as http://127.0.0.1:2113 [default: those of the configuration file]
    #[arg(value_name = "NODE")]
    pub(crate) nodes: Vec<String>,
    /// The configuration file with the nodes, credentials and certificates
    #[arg(short, long, value_name = "FILE", default_value = DEFAULT_FILE, conflicts_with = "nodes")]
    pub(crate) config: PathBuf,
    /// The cluster, if the configuration file has several
    #[arg(long, value_name = "NAME", conflicts_with = "nodes")]
    pub(crate) cluster: Option<String>,
    /// Stop after this time, such as 10m [default: record until Ctrl-C]
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) duration: Option<Duration>,
    /// Time between two requests to a node, at least 100ms
    #[arg(long, value_name = "DURATION", default_value = "1s", value_parser = parse_duration)]
    pub(crate) interval: Duration,
    /// Replace IP addresses by 10.0.0.1, 10.0.0.2 and so on, and host names by node1, node2 and so on
    #[arg(long)]
    pub(crate) replace_addresses: bool,
    /// Overwrite the file if it exists
    #[arg(long)]
    pub(crate) force: bool,
}

fn scenario() -> impl TypedValueParser<Value = Simulation> {
    let find = |name: String| Simulation::all().find(|simulation| simulation.name() == name).unwrap_or_default();
    PossibleValuesParser::new(Simulation::all().map(Simulation::name)).map(find)
}

/// Plays 15 minutes in 37.5 seconds.
const DEFAULT_SPEED: f64 = 24.0;

#[derive(Debug, Default, PartialEq, clap::Args)]
pub(crate) struct RunArgs {
    /// The configuration file [default: tidegate.toml, if it exists and no other flag is given]
    #[arg(value_name = "FILE", conflicts_with_all = ["MonitorArgs", "PrintArgs", "RuleArgs"], value_parser = path())]
    file: Option<PathBuf>,
    /// The same as FILE
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["file", "MonitorArgs", "PrintArgs", "RuleArgs"], value_parser = path())]
    config: Option<PathBuf>,
    /// Reload the configuration file when it changes
    #[arg(long, conflicts_with_all = ["state_dir", "MonitorArgs", "PrintArgs", "RuleArgs"])]
    pub(crate) watch_config: bool,
    /// Format of the messages on standard error; json: one object per line [default: TIDEGATE_LOG_FORMAT, or text]
    #[arg(long, value_name = "FORMAT", ignore_case = true)]
    pub(crate) log_format: Option<LogFormat>,
    /// Store events and state in this folder, so that open issues survive a restart [default: in memory]
    #[arg(long, value_name = "FOLDER", conflicts_with_all = ["config", "file"], value_parser = path())]
    pub(crate) state_dir: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) monitor: MonitorArgs,
    #[command(flatten)]
    pub(crate) print: PrintArgs,
    #[command(flatten)]
    pub(crate) rules: RuleArgs,
}

impl RunArgs {
    /// Returns the configuration file; `None` if the flags replace it.
    pub(crate) fn file(&self) -> Option<&Path> {
        let given = self.config.as_deref().or(self.file.as_deref());
        let has_other_flags =
            *self != Self { watch_config: self.watch_config, log_format: self.log_format, ..Self::default() };
        given.or_else(|| Some(Path::new(DEFAULT_FILE)).filter(|file| !has_other_flags && file.exists()))
    }
}

#[derive(Debug, Default, PartialEq, clap::Args)]
#[command(next_help_heading = "Monitoring")]
pub(crate) struct MonitorArgs {
    /// Monitor the filesystem mounted here, of any type; can be repeated [default: all local filesystems]
    #[arg(long = "volume", value_name = "PATH")]
    pub(crate) volumes: Vec<String>,
    /// Measure the memory of the whole machine, not that of tidegate's control group; for a service with its own limit
    #[arg(long)]
    pub(crate) machine_memory: bool,
    /// Time between measurements, at least 100ms [default: 10s, or less if a shorter --...-for needs it]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) interval: Option<Duration>,
    /// Name of this machine in events [default: the host name]
    #[arg(long, value_name = "NAME")]
    pub(crate) node: Option<String>,
    /// Name of the cluster that this machine belongs to
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
}

#[derive(Debug, Default, PartialEq, clap::Args)]
#[command(next_help_heading = "Output")]
pub(crate) struct PrintArgs {
    /// Print each event as one line of JSON
    #[arg(long)]
    pub(crate) json: bool,
    /// Also print all measurements
    #[arg(long)]
    pub(crate) metrics: bool,
    /// Use colours; auto: on a terminal, unless NO_COLOR is set
    #[arg(long, visible_alias = "colour", value_name = "WHEN", default_value = "auto")]
    color: When,
    /// The same as --color never
    #[arg(long, visible_alias = "no-colour", conflicts_with = "color")]
    no_color: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
enum When {
    #[default]
    Auto,
    Always,
    Never,
}

impl PrintArgs {
    /// Returns the value of the key `color`.
    pub(crate) fn color(&self) -> &'static str {
        match self.color {
            _ if self.no_color => "never",
            When::Auto => "auto",
            When::Always => "always",
            When::Never => "never",
        }
    }
}

#[derive(Debug, Default, PartialEq, clap::Args)]
#[command(next_help_heading = "Alert rules")]
pub(crate) struct RuleArgs {
    /// Disk: open an issue if a volume is fuller than this share [default: 0.8]
    #[arg(long, value_name = "SHARE", value_parser = parse_limit)]
    pub(crate) disk_limit: Option<f64>,
    /// Disk: for at least this long [default: 2m]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) disk_for: Option<Duration>,
    /// Disk: and in at least this many measurements in a row [default: 4]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) disk_samples: Option<u32>,
    /// Disk: critical from this share [default: 0.9, or --disk-limit if that is higher]
    #[arg(long, value_name = "SHARE", value_parser = parse_share)]
    pub(crate) disk_critical: Option<f64>,
    /// Disk: close the issue below this share [default: --disk-limit]
    #[arg(long, value_name = "SHARE", value_parser = parse_limit)]
    pub(crate) disk_close: Option<f64>,
    /// Disk: after at least this long below it [default: 0s]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) disk_close_for: Option<Duration>,

    /// Load: open an issue if the one-minute load per physical core is higher [default: 2.0]
    #[arg(long, value_name = "LOAD", value_parser = parse_load)]
    pub(crate) core_load_limit: Option<f64>,
    /// Load: for at least this long [default: 0]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) core_load_for: Option<Duration>,
    /// Load: close the issue below this load [default: --core-load-limit]
    #[arg(long, value_name = "LOAD", value_parser = parse_load)]
    pub(crate) core_load_close: Option<f64>,
    /// Load: after at least this long below it [default: 5m]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) core_load_close_for: Option<Duration>,

    /// Memory: open an issue if more than this share is used [default: 0.9]
    #[arg(long, value_name = "SHARE", value_parser = parse_limit)]
    pub(crate) memory_limit: Option<f64>,
    /// Memory: for at least this long [default: 0]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) memory_for: Option<Duration>,
    /// Memory: critical from this share [default: 0.95, or --memory-limit if that is higher]
    #[arg(long, value_name = "SHARE", value_parser = parse_share)]
    pub(crate) memory_critical: Option<f64>,
    /// Memory: close the issue below this share [default: --memory-limit]
    #[arg(long, value_name = "SHARE", value_parser = parse_limit)]
    pub(crate) memory_close: Option<f64>,
    /// Memory: after at least this long below it [default: 5m]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) memory_close_for: Option<Duration>,

    /// Treat a value as unknown after this long without a measurement [default: 1m, or three intervals if that is longer]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) stale_after: Option<Duration>,
}
