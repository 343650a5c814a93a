//! The command line: the list of commands, and the arguments that they share.
//!
//! The doc comments are the texts of `--help`. In them, `{program}` stands for the name of the program.
#![expect(clippy::doc_markdown, reason = "backticks would be printed")]

mod ack;
mod check;
mod close;
mod dead;
mod explain;
mod groups;
mod health;
mod import;
mod init;
mod metrics;
mod mute;
mod preview;
mod record;
mod repair;
mod replay;
mod route;
mod run;
mod simulate;
mod state;
mod status;
mod test;
mod test_rule;
mod time;

use std::path::{Path, PathBuf};

use clap::builder::{PathBufValueParser, StyledStr, TypedValueParser};
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use tidegate::base::expand_home;

pub(crate) use self::ack::AckArgs;
pub(crate) use self::check::CheckArgs;
pub(crate) use self::close::CloseArgs;
pub(crate) use self::dead::{DeadArgs, DeadCommand, LetterArgs};
pub(crate) use self::explain::ExplainArgs;
pub(crate) use self::health::HealthArgs;
pub(crate) use self::import::ImportArgs;
pub(crate) use self::init::InitArgs;
pub(crate) use self::metrics::MetricsArgs;
pub(crate) use self::mute::{MuteArgs, MuteCommand, NewMuteArgs};
pub(crate) use self::preview::PreviewArgs;
pub(crate) use self::record::RecordArgs;
pub(crate) use self::repair::RepairArgs;
pub(crate) use self::replay::ReplayArgs;
pub(crate) use self::route::RouteArgs;
pub(crate) use self::run::{PrintArgs, RuleArgs, RunArgs};
pub(crate) use self::simulate::SimulateArgs;
pub(crate) use self::state::{TransferArgs, TransferCommand};
pub(crate) use self::status::StatusArgs;
pub(crate) use self::test::TestArgs;
pub(crate) use self::test_rule::TestRuleArgs;
use crate::program::PROGRAM;

/// The configuration file that the commands use by default.
pub(crate) const DEFAULT_FILE: &str = "tidegate.toml";

/// Monitors database clusters and sends alerts to the tools your team uses
#[derive(Debug, Parser)]
#[command(arg_required_else_help = true)]
pub(crate) struct Args {
    #[command(subcommand)]
    pub(crate) command: Command,
}

impl Args {
    /// Parses the arguments of the process. Exits after an error, `--help` or `--version`.
    pub(crate) fn from_process() -> Self {
        let parsed = Self::definition().try_get_matches().and_then(|matches| Self::from_arg_matches(&matches));
        parsed.unwrap_or_else(|error| {
            let message = error.render().to_string();
            match crate::failure::without_typed_passwords(message.clone()) {
                masked if masked == message => error.exit(),
                masked => {
                    eprint!("{masked}");
                    std::process::exit(error.exit_code())
                }
            }
        })
    }

    /// Returns the definition of the command line, with the name and version of the program.
    pub(crate) fn definition() -> clap::Command {
        let command = with_program_name(Self::command());
        let template = groups::help_template(&command);
        command.name(PROGRAM.name()).version(PROGRAM.version_with_commit()).help_template(template)
    }
}

/// Replaces `{program}` in the long description of a command and in the help of its arguments and subcommands.
fn with_program_name(mut command: clap::Command) -> clap::Command {
    let fill = |text: &StyledStr| text.to_string().replace("{program}", PROGRAM.name());
    if let Some(text) = command.get_long_about().map(fill) {
        command = command.long_about(text);
    }
    let fill_help = |arg: clap::Arg| match arg.get_help().map(fill) {
        Some(text) => arg.help(text),
        None => arg,
    };
    command.mut_args(fill_help).mut_subcommands(with_program_name)
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Monitor and send alerts until stopped
    ///
    /// Reads the configuration from FILE, or from tidegate.toml in the current directory. Without a configuration file,
    /// monitors this machine and prints issues on the terminal. --state-dir, --metrics and the flags for monitoring and
    /// alert rules are only valid without a file.
    ///
    /// Issues go to standard output, log messages to standard error. On a terminal, the last line shows the current
    /// state. Press Ctrl-C to stop, and again to stop without waiting for deliveries.
    ///
    /// Write durations as 500ms, 30s, 1h30m or 2d, and fractions as 0.8 or 80%. The environment variable TIDEGATE_LOG
    /// sets the log level: error, warn (default), info, debug or trace. To raise it for one module:
    /// warn,tidegate_router=debug.
    ///
    /// Exit codes: 0 stopped by a signal, 1 failed, 2 invalid arguments or configuration.
    Run(Box<RunArgs>),
    /// Create a configuration file
    ///
    /// Prompts for the nodes, the integrations and their credentials. Saves each secret in a file that only you can
    /// read. With flags, there are no prompts:
    ///
    ///   {program} init --node https://node1:2113 --cluster orders --integration slack=C0123456789
    Init(InitArgs),
    /// Convert an Alertmanager configuration file
    ///
    /// Converts routes, receivers, inhibition rules and time intervals, and lists all other settings. Only you
    /// can read the new file, because it contains the secrets of the original.
    Import(ImportArgs),
    /// Validate a configuration file
    ///
    /// Lists every error with its line, column and fix. Sends no message.
    ///
    /// Exit codes: 0 valid, 1 a service check failed, 2 invalid.
    Check(CheckArgs),
    /// Check the credentials of each integration and send a test message
    ///
    /// The messages are marked as tests. Integrations that accept only issues get a test issue, which closes at once.
    /// To test whether an integration pages you, use --severity critical.
    ///
    /// Exit codes: 0 all tests passed, 1 a test failed, 2 invalid arguments or configuration.
    Test(TestArgs),
    /// Print what an integration would send for a sample issue or group
    ///
    /// For example: {program} preview ops alertname=NodeDown team=db. Applies the routes, groups and templates in the
    /// configuration file, and masks the secrets. Sends nothing.
    Preview(PreviewArgs),
    /// List the series that the sources measure, with their values
    ///
    /// For example: {program} metrics flush. Copy the lines "metric" and "match" into a rule. Measures once, and works
    /// with or without a running agent.
    ///
    /// To save samples for test-rule: {program} metrics --for 10m > samples.jsonl
    ///
    /// Exit codes: 0 listed, 1 no series matches, 2 invalid arguments or configuration.
    Metrics(MetricsArgs),
    /// Print when a rule would open and close, for saved samples or a log
    ///
    /// For example: {program} test-rule slow-flushes samples.jsonl
    ///
    /// Reads the JSON lines of "{program} metrics --json", Prometheus text with timestamps, and logs in any format that
    /// the tail source supports. Sends nothing.
    ///
    /// Exit codes: 0 tested, 1 the rule matches nothing, 2 invalid arguments or configuration.
    TestRule(TestRuleArgs),
    /// Show the status page of a simulated cluster
    ///
    /// Runs the agent on a simulated KurrentDB cluster, and prints the address of its status page. The page has charts,
    /// a past outage with its evidence and log lines, and an open alert that you can acknowledge.
    ///
    /// Needs no configuration, sends no messages and writes no files. Press Ctrl-C to stop.
    Demo,
    /// Simulate a KurrentDB cluster with faults, to see alerts arrive
    ///
    /// Plays 15 minutes of a three-node cluster in less than a minute: a disk fills up, memory and load rise, a node
    /// loses its connection. Four issues open and close. To see another issue, name it: {program} simulate gc-pause.
    ///
    /// Only the cluster is simulated; sources, detectors and integrations are the real ones.
    ///
    /// With --config, alerts go to the integrations of that file, regardless of their cluster_ids; the cluster is named
    /// "simulated". Without it, they are printed on the terminal. If the file has [status], the status page is served on
    /// a free port of 127.0.0.1.
    ///
    /// Exit codes: 0 all issues closed and were delivered, 1 one did not close or was not delivered, 2 invalid arguments or configuration.
    Simulate(SimulateArgs),
    /// Record how a KurrentDB cluster fails, to examine or report a false or missing alert
    ///
    /// Polls the gossip of each node every second, and the metrics, projections and subscriptions every 15 s. Writes a
    /// line whenever a response changes.
    ///
    /// The recording contains the addresses, states, versions, IDs and metrics of the nodes, the names of projections,
    /// subscription groups and their streams, and fault reasons, which may quote an event. It contains no credentials.
    ///
    /// To replay a recording: {program} simulate --recording FILE
    ///
    /// Exit codes: 0 recorded, 1 failed, 2 invalid arguments or configuration.
    Record(RecordArgs),
    /// Report whether a KurrentDB cluster is healthy, or whether a node may stop
    ///
    /// For example: {program} health https://node1:2113 --user ops
    ///
    /// Prints the running agent's report if there is one. Otherwise, measures the cluster for 11 s. If you pass an
    /// address, no configuration file is needed. The password comes from --password-file, the environment variable
    /// TIDEGATE_PASSWORD, or a prompt.
    ///
    /// Exit codes: 0 healthy, or the node may stop; 1 a problem, too little data, or the node must keep running; 2 invalid arguments or configuration.
    Health(HealthArgs),
    /// Print the open issues and the state of sources and integrations
    ///
    /// For example: {program} status disk cluster=orders
    ///
    /// Lists the most severe issues first. If there are more than 20, issues with the same kind and severity are
    /// grouped on one line. Requires a running agent. To find out why an alert did not arrive, use {program} explain.
    Status(StatusArgs),
    /// List, retry or delete dead letters: events that a service rejected
    ///
    /// Works while {program} runs with the same configuration file, and while it is stopped.
    Dead(DeadArgs),
    /// Send past events to an integration again
    ///
    /// Sends the current state of issues and notifications, and the logs and metrics that are still stored. If {program}
    /// is stopped, they are sent after the next start.
    Replay(ReplayArgs),
    /// Close stale issues, or all alerts of an integration before you remove it
    ///
    /// For example: {program} close pod-restarts --all
    ///
    /// Closes an issue only if it is stale, or reports an absent series or lost events. If the problem is measured again, a new issue
    /// opens. Requires a running agent.
    ///
    /// To close an integration's alerts, stop {program} first. Then pass the integration name, without --all or --by.
    /// The issues stay open for the other integrations.
    Close(CloseArgs),
    /// Acknowledge an issue, which stops reminders and escalation
    ///
    /// For example: {program} ack disk-usage --note "Adding a disk."
    ///
    /// The integrations show your name. The acknowledgement ends when the severity rises. For a group, it covers the
    /// alerts that are currently in the group. Requires a running agent.
    Ack(AckArgs),
    /// Delay alerts, such as during maintenance
    ///
    /// For example: {program} mute disk-usage --node 10.0.0.3:2113 --for 2h --reason "The disk is being replaced."
    ///
    /// If an issue matches all criteria, integrations are not notified when it opens or changes. Alerts that were
    /// already sent still close. When the mute ends, the issues that are still open are sent.
    ///
    /// Works while {program} runs with the same configuration file, and while it is stopped.
    Mute(MuteArgs),
    /// Show the history of an issue and its deliveries
    ///
    /// For example: {program} explain disk-usage
    ///
    /// Also lists the integrations that would receive the event, and the rules that exclude the others. If more than three
    /// episodes match, prints a summary.
    Explain(ExplainArgs),
    /// Show which integrations would receive an alert with these labels
    ///
    /// For example: {program} route alertname=NodeDown team=db. Prints the route, group and timing for each
    /// integration, and the mute or inhibition that would delay the alert. Sends nothing.
    ///
    /// For a built-in alert: {program} route origin=tidegate alertname=disk-usage severity=critical
    ///
    /// Uses the configuration of the running agent. If no agent is running, uses the configuration file and the saved
    /// mutes.
    Route(RouteArgs),
    /// Print what an alert means and how to fix its cause
    ///
    /// For example: {program} guide disk-usage. The status page has the same text at /guide.
    Guide {
        /// The issue kind [default: print general instructions and list the kinds]
        kind: Option<String>,
    },
    /// Apply a changed configuration file to the running agent
    ///
    /// Prints the changes. If the file has errors, they are printed too, and the agent continues with its previous
    /// configuration. SIGHUP does the same. With "{program} run --watch-config", the agent applies changes
    /// automatically.
    ///
    /// Exit codes: 0 reloaded, 1 not reloaded, 2 invalid arguments or configuration.
    Reload(StateArgs),
    /// Find damaged records in the stored logs, and remove them with --yes
    ///
    /// Only unreadable records are lost. Stop {program} first.
    Repair(RepairArgs),
    /// Move the state between a directory and PostgreSQL, or back it up
    ///
    /// Uses the database and shard set in the configuration file. No alert is repeated, and an interrupted command can
    /// be run again.
    State(TransferArgs),
    /// Print a JSON Schema of the configuration file, for editors
    ///
    /// Save it as tidegate.schema.json, and start the configuration file with the line: #:schema ./tidegate.schema.json
    Schema,
    /// Print a completion script for a shell
    ///
    /// For bash: {program} completions bash > ~/.local/share/bash-completion/completions/{program}
    Completions {
        /// The shell
        shell: clap_complete::Shell,
    },
    /// Print the manual page, in roff
    #[command(hide = true)]
    ManualPage,
}

impl Command {
    /// Returns the name on the command line.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Run(_) => "run",
            Self::Check(_) => "check",
            Self::Test(_) => "test",
            Self::Preview(_) => "preview",
            Self::Metrics(_) => "metrics",
            Self::TestRule(_) => "test-rule",
            Self::Demo => "demo",
            Self::Simulate(_) => "simulate",
            Self::Record(_) => "record",
            Self::Dead(_) => "dead",
            Self::Replay(_) => "replay",
            Self::Close(_) => "close",
            Self::Ack(_) => "ack",
            Self::Mute(_) => "mute",
            Self::Explain(_) => "explain",
            Self::Route(_) => "route",
            Self::Guide { .. } => "guide",
            Self::Reload(_) => "reload",
            Self::Repair(_) => "repair",
            Self::State(_) => "state",
            Self::Init(_) => "init",
            Self::Import(_) => "import",
            Self::Health(_) => "health",
            Self::Status(_) => "status",
            Self::Schema => "schema",
            Self::Completions { .. } => "completions",
            Self::ManualPage => "manual-page",
        }
    }

    /// Returns which configuration file the command line selects.
    pub(crate) fn file_use(&self) -> FileUse<'_> {
        let (is_used, named) = match self {
            Self::Test(TestArgs { file, .. })
            | Self::Preview(PreviewArgs { file, .. })
            | Self::Metrics(MetricsArgs { file, .. })
            | Self::TestRule(TestRuleArgs { file, .. })
            | Self::State(TransferArgs { file, .. }) => (true, file.config.as_deref()),
            Self::Status(StatusArgs { state, .. })
            | Self::Dead(DeadArgs { state, .. })
            | Self::Replay(ReplayArgs { state, .. })
            | Self::Close(CloseArgs { state, .. })
            | Self::Ack(AckArgs { state, .. })
            | Self::Mute(MuteArgs { state, .. })
            | Self::Explain(ExplainArgs { state, .. })
            | Self::Route(RouteArgs { state, .. })
            | Self::Repair(RepairArgs { state, .. })
            | Self::Reload(state) => (state.state_dir.is_none(), state.file.config.as_deref()),
            Self::Check(args) => (true, args.file()),
            Self::Health(args) => (args.addresses.is_empty(), args.config.as_deref()),
            Self::Record(args) => (args.nodes.is_empty(), args.config.as_deref()),
            // With the service's file, these two would start a second agent, or page people.
            Self::Run(_)
            | Self::Simulate(_)
            | Self::Init(_)
            | Self::Import(_)
            | Self::Demo
            | Self::Guide { .. }
            | Self::Schema
            | Self::Completions { .. }
            | Self::ManualPage => (false, None),
        };
        named.map_or(if is_used { FileUse::Default } else { FileUse::None }, FileUse::Named)
    }
}

/// The configuration file on a command line.
pub(crate) enum FileUse<'a> {
    /// The command reads none, or selects it in its own way.
    None,
    Default,
    Named(&'a Path),
}

#[derive(Debug, clap::Args)]
pub(crate) struct FileArgs {
    /// The configuration file [default: tidegate.toml, or else /etc/tidegate/tidegate.toml]
    #[arg(short, long, global = true, value_name = "FILE", value_parser = path())]
    config: Option<PathBuf>,
}

/// The stored state: that of a configuration file, or a folder.
#[derive(Debug, clap::Args)]
pub(crate) struct StateArgs {
    #[command(flatten)]
    pub(crate) file: FileArgs,
    /// Use this state directory, without a configuration file
    #[arg(long, global = true, value_name = "FOLDER", conflicts_with = "config", value_parser = path())]
    pub(crate) state_dir: Option<PathBuf>,
}

/// Parses a path. A shell expands `~` only at the start of a word, not in `--config=~/tidegate.toml`.
fn path() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().try_map(expand_home)
}
