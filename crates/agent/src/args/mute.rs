//! The arguments of `tidegate mute`.

use std::time::Duration;

use chrono::{DateTime, Utc};
use clap::{ArgGroup, Subcommand};
use tidegate::base::parse_duration;
use tidegate::router::Matchers;

use super::StateArgs;
use super::time::parse_until;

#[derive(Debug, clap::Args)]
#[command(subcommand_negates_reqs = true)]
pub(crate) struct MuteArgs {
    #[command(flatten)]
    pub(crate) state: StateArgs,
    #[command(flatten)]
    pub(crate) new: NewMuteArgs,
    #[command(subcommand)]
    pub(crate) command: Option<MuteCommand>,
}

#[derive(Debug, Default, PartialEq, clap::Args)]
#[command(group(ArgGroup::new("criteria").required(true).multiple(true)))]
#[command(group(ArgGroup::new("times").required(true)))]
pub(crate) struct NewMuteArgs {
    /// An issue kind, such as disk-usage, or open issues selected as for `{program} ack` [default: all]
    #[arg(value_name = "ISSUE", group = "criteria")]
    pub(crate) issue: Vec<String>,
    /// Mute all open issues that match, if there are several
    #[arg(long, requires = "issue")]
    pub(crate) all: bool,
    /// Only issues of this cluster
    #[arg(long, value_name = "NAME", group = "criteria")]
    pub(crate) cluster: Option<String>,
    /// Only issues caused by a rolling restart; an outage still pages
    #[arg(long, requires = "cluster", conflicts_with_all = ["issue", "all", "labels"])]
    pub(crate) rolling_restart: bool,
    /// Only issues of this node, written as it appears in alerts
    #[arg(long, value_name = "NAME", group = "criteria")]
    pub(crate) node: Option<String>,
    /// Only issues and alerts with these labels, such as 'alertname=Down,team=~"db|ops"'
    #[arg(long = "match", value_name = "MATCHERS", group = "criteria")]
    pub(crate) labels: Option<Matchers>,
    /// Only alerts of this integration [default: all]
    #[arg(long, value_name = "NAME", group = "criteria")]
    pub(crate) integration: Option<String>,
    /// The mute duration, such as 30m, 1h30m or 1w
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_duration, group = "times")]
    pub(crate) duration: Option<Duration>,
    /// Until this time, such as 23:00 or "2027-01-04 23:00"; local time, unless it has a zone
    #[arg(long, value_name = "TIME", value_parser = parse_until, group = "times")]
    pub(crate) until: Option<DateTime<Utc>>,
    /// The reason, as a note for your colleagues
    #[arg(long, value_name = "TEXT")]
    pub(crate) reason: Option<String>,
    /// Your name [default: your login name]
    #[arg(long, value_name = "NAME")]
    pub(crate) by: Option<String>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum MuteCommand {
    /// List the current and planned mutes
    List,
    /// End a mute: the issues that are still open are sent
    End {
        /// The ID, or its first characters
        id: String,
    },
}
