//! The arguments of `tidegate run`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::ValueEnum;
use tidegate::base::{parse_duration, parse_share};
use tidegate::sinks::console::{Colour, ConsoleConfig, Format};

use super::{DEFAULT_FILE, path};
use crate::logging::LogFormat;
use crate::run::flags::{parse_limit, parse_load};

#[derive(Debug, Default, PartialEq, clap::Args)]
pub(crate) struct RunArgs {
    /// The configuration file [default: tidegate.toml, if it exists]
    #[arg(value_name = "FILE", value_parser = path())]
    file: Option<PathBuf>,
    /// The same as FILE
    #[arg(short, long, value_name = "FILE", conflicts_with = "file", value_parser = path())]
    config: Option<PathBuf>,
    /// Reload the configuration file when it changes
    #[arg(long)]
    pub(crate) watch_config: bool,
    /// Format of the messages on standard error; json: one object per line [default: TIDEGATE_LOG_FORMAT, or text]
    #[arg(long, value_name = "FORMAT", ignore_case = true)]
    pub(crate) log_format: Option<LogFormat>,
    /// Store events and state in this directory, so that open issues survive a restart [default: in memory]
    #[arg(long, value_name = "FOLDER", value_parser = path())]
    pub(crate) state_dir: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) monitor: MonitorArgs,
    #[command(flatten)]
    pub(crate) print: PrintArgs,
    #[command(flatten)]
    pub(crate) rules: RuleArgs,
}

impl RunArgs {
    /// Returns the configuration file; `None` if there is none.
    pub(crate) fn file(&self) -> Option<&Path> {
        let given = self.config.as_deref().or(self.file.as_deref());
        // A broken link counts, so that the agent reports it instead of running without the file.
        given.or_else(|| Some(Path::new(DEFAULT_FILE)).filter(|file| file.symlink_metadata().is_ok()))
    }
}

#[derive(Debug, Default, PartialEq, clap::Args)]
#[command(next_help_heading = "Monitoring")]
pub(crate) struct MonitorArgs {
    /// Monitor the filesystem mounted here, of any type; can be repeated [default: all local filesystems]
    #[arg(long = "volume", value_name = "PATH")]
    pub(crate) volumes: Vec<String>,
    /// Measure the memory of the whole machine instead of tidegate's cgroup; use this if the service has a memory limit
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

#[derive(Debug, Clone, Copy, Default, PartialEq, clap::Args)]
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
    /// Returns the settings of a console integration with these flags.
    pub(crate) fn apply_to(self, config: ConsoleConfig) -> ConsoleConfig {
        let color = match self.color {
            _ if self.no_color => Colour::Never,
            When::Auto => config.color,
            When::Always => Colour::Always,
            When::Never => Colour::Never,
        };
        ConsoleConfig { format: if self.json { Format::Json } else { config.format }, color }
    }
}

#[derive(Debug, Default, PartialEq, clap::Args)]
#[command(next_help_heading = "Alert rules")]
pub(crate) struct RuleArgs {
    /// Disk: open an issue if volume usage exceeds this fraction [default: 0.8]
    #[arg(long, value_name = "SHARE", value_parser = parse_limit)]
    pub(crate) disk_limit: Option<f64>,
    /// Disk: open only after this long above the threshold [default: 2m]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) disk_for: Option<Duration>,
    /// Disk: open only after this many measurements in a row above the threshold [default: 4]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) disk_samples: Option<u32>,
    /// Disk: the threshold for critical severity [default: 0.9, or --disk-limit if that is higher]
    #[arg(long, value_name = "SHARE", value_parser = parse_share)]
    pub(crate) disk_critical: Option<f64>,
    /// Disk: close the issue when usage falls below this fraction [default: --disk-limit]
    #[arg(long, value_name = "SHARE", value_parser = parse_limit)]
    pub(crate) disk_close: Option<f64>,
    /// Disk: close only after this long below the closing threshold [default: 0s]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) disk_close_for: Option<Duration>,

    /// Load: open an issue if the one-minute load per physical core exceeds this threshold [default: 2.0]
    #[arg(long, value_name = "LOAD", value_parser = parse_load)]
    pub(crate) core_load_limit: Option<f64>,
    /// Load: open only after this long above the threshold [default: 0]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) core_load_for: Option<Duration>,
    /// Load: close the issue below this load [default: --core-load-limit]
    #[arg(long, value_name = "LOAD", value_parser = parse_load)]
    pub(crate) core_load_close: Option<f64>,
    /// Load: close only after this long below the closing threshold [default: 5m]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) core_load_close_for: Option<Duration>,

    /// Memory: open an issue if usage exceeds this fraction [default: 0.9]
    #[arg(long, value_name = "SHARE", value_parser = parse_limit)]
    pub(crate) memory_limit: Option<f64>,
    /// Memory: open only after this long above the threshold [default: 0]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) memory_for: Option<Duration>,
    /// Memory: the threshold for critical severity [default: 0.95, or --memory-limit if that is higher]
    #[arg(long, value_name = "SHARE", value_parser = parse_share)]
    pub(crate) memory_critical: Option<f64>,
    /// Memory: close the issue when usage falls below this fraction [default: --memory-limit]
    #[arg(long, value_name = "SHARE", value_parser = parse_limit)]
    pub(crate) memory_close: Option<f64>,
    /// Memory: close only after this long below the closing threshold [default: 5m]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) memory_close_for: Option<Duration>,

    /// Treat a value as unknown after this long without a measurement [default: 1m, or three intervals if that is longer]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) stale_after: Option<Duration>,
}
