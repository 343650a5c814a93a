//! The settings that the agent runs without, and their issue `setting-unusable`.
//!
//! Without a secret, the requests that need it fail. Without a `ca_file`, only the system's CA certificates are
//! trusted. The agent refuses a reload that would make another setting unusable.
//! It does not start if a readable secret or `ca_file` is invalid, or if one of these is missing: a check's URL, a file
//! named in a connection string, or an environment variable for a value that is not a secret.

use std::fmt;
use std::future::pending;
use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::time::Duration;

use tidegate::config::UnreadableSetting;
use tidegate::detect::IssueDetails;
use tidegate::event::internal::SETTING_UNUSABLE;
use tidegate::event::{IssueKey, Resource, Severity};
use tidegate::router::{Handle, SECRET_DELAY};
use tidegate::status::Tls;
use tokio::time::{Instant, sleep, sleep_until};

use crate::program::command;
use crate::run::socket::ServerKind;

/// The most settings in the cause of the issue.
const MOST_LISTED: usize = 20;

/// A valid setting that the environment does not support at present.
#[derive(Clone)]
pub(crate) enum Unusable {
    Unreadable(UnreadableSetting),
    Certificate { server: ServerKind, certificate: PathBuf, key: PathBuf, cause: String },
    Address { server: ServerKind, address: SocketAddr, cause: String },
}

impl ServerKind {
    fn section(self) -> &'static str {
        match self {
            Self::Status => "`status`",
            Self::NodeAgents => "source `agents`",
        }
    }

    fn outage(self) -> &'static str {
        match self {
            Self::Status => "The HTTP server is off until then.",
            Self::NodeAgents => "Node agents cannot report until then.",
        }
    }
}

impl Unusable {
    pub(crate) fn cause(&self) -> &str {
        match self {
            Self::Unreadable(setting) => &setting.cause,
            Self::Certificate { cause, .. } | Self::Address { cause, .. } => cause,
        }
    }

    fn name(&self) -> String {
        match self {
            Self::Unreadable(setting) => setting.name(),
            Self::Certificate { server, .. } => format!("`tls_certificate` or `tls_key` of {}", server.section()),
            Self::Address { server, .. } => format!("`listen` of {}", server.section()),
        }
    }

    /// Returns the severity, which is critical if posted alerts or the logs of nodes are refused.
    fn severity(&self) -> Severity {
        let Self::Unreadable(setting) = self else { return Severity::Critical };
        match setting.section.as_str() {
            "`status`" => Severity::Warning,
            "`intake`" => Severity::Critical,
            _ => Severity::Error,
        }
    }

    /// Returns whether it is the secret of an integration, whose events wait meanwhile.
    fn may_be_late(&self) -> bool {
        matches!(self, Self::Unreadable(setting) if setting.is_secret() && setting.section.starts_with("integration"))
    }

    fn remedy(&self) -> String {
        match self {
            Self::Unreadable(_) => "Restore the file, or set the variable and restart the agent.".to_owned(),
            Self::Certificate { server, .. } => format!("Restore the certificate and its key. {}", server.outage()),
            Self::Address { server, .. } => format!("Make the address available. {}", server.outage()),
        }
    }

    fn has_recovered(&self) -> bool {
        match self {
            Self::Unreadable(setting) => setting.has_recovered(),
            Self::Certificate { certificate, key, .. } => Tls::from_files(certificate, key).is_ok(),
            Self::Address { address, .. } => TcpListener::bind(address).is_ok(),
        }
    }
}

impl fmt::Display for Unusable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.name(), self.cause())
    }
}

/// Completes when one of the settings is usable again.
pub(crate) async fn recovery(settings: &[Unusable], interval: Duration) {
    if settings.is_empty() {
        return pending().await;
    }
    loop {
        sleep(interval).await;
        if settings.iter().any(Unusable::has_recovered) {
            return;
        }
    }
}

/// Logs the settings and opens their issue, or closes it if there are none. It does not return.
///
/// `since`: the start of the first of the sessions in a row that have had unusable settings.
pub(crate) async fn report<T>(settings: &[Unusable], since: Option<Instant>, handle: &Handle) -> T {
    for setting in settings {
        tracing::warn!(setting = setting.name(), cause = setting.cause(), "running without an unusable setting");
    }
    if let Some(since) = since
        && settings.iter().all(Unusable::may_be_late)
    {
        sleep_until(since + SECRET_DELAY).await;
    }
    let key = IssueKey::new(SETTING_UNUSABLE, Resource::new());
    // This fails only if the router has ended, or if a rule has the name of the kind.
    let _ = match details(settings) {
        Some(details) => handle.raise(key, details).await,
        None => handle.clear(key, "All settings are usable.").await,
    };
    pending().await
}

/// Describes all settings in one issue, because one missing folder can hold many secrets.
fn details(settings: &[Unusable]) -> Option<IssueDetails> {
    let worst = settings.iter().max_by_key(|setting| setting.severity())?;
    let others = if settings.len() > 1 { format!(" and {} more", settings.len() - 1) } else { String::new() };
    let mut causes: Vec<_> = settings.iter().take(MOST_LISTED).map(|setting| format!("{setting}.")).collect();
    if settings.len() > MOST_LISTED {
        causes.push(format!("The agent's log has the other {}.", settings.len() - MOST_LISTED));
    }
    Some(IssueDetails {
        severity: worst.severity(),
        summary: format!("The agent cannot use the setting {}{others}", worst.name()),
        cause: causes.join(" "),
        remedy: format!(
            "{} If the setting is out of date, change it and run `{command}`.",
            worst.remedy(),
            command = command("reload")
        )
        .into(),
        evidence: Vec::new(),
    })
}
