//! The summary of a configuration: one line for each component and setting.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;

use tidegate::base::Secret;
use tidegate::config::{ConfiguredSource, Plan, PlannedIntegration, SharedState};
use tidegate::event::Severity;
use tidegate::router::RouteSettings;
use tidegate::router::routing::FoundNames;
use tidegate::sinks::console::escape;
use tidegate::status::Tls;

use crate::own_token::OwnToken;
use crate::report::routing::RoutingReport;

/// The detectors and routes that a summary lists.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Detail {
    /// Only the detectors that the file changes.
    Changed,
    /// All of them. The agent saves this summary, and compares it with the next one.
    All,
    /// Also the severities of each detector.
    Severities,
}

/// Describes the sources, detectors and integrations.
pub(crate) fn components(plan: &Plan, detail: Detail) -> String {
    let mut text = String::new();
    for one in plan.sources() {
        source(&mut text, one);
    }
    alert_source(&mut text, plan);
    detectors_and_integrations(&mut text, plan, detail);
    text
}

pub(crate) fn source(text: &mut String, source: &ConfiguredSource) {
    // A check is listed with the detectors.
    if source.check().is_some() {
        return;
    }
    let resources: Vec<_> = source.resources().iter().map(ToString::to_string).collect();
    let name = source.source().name();
    row(
        text,
        "source",
        &if resources.is_empty() { name.to_owned() } else { format!("{name}: {}", resources.join(", ")) },
    );
    for note in source.notes() {
        row(text, "not measured", note);
    }
}

pub(crate) fn alert_source(text: &mut String, plan: &Plan) {
    if plan.accepts_alerts() {
        row(text, "source", &format!("alertmanager: alerts posted to /api/v2/alerts, {}", access(plan.intake_token())));
    }
}

/// Returns the line about a missing heartbeat, or nothing. The central agent reports a node agent that stops.
pub(crate) fn missing_heartbeat(plan: &Plan) -> &'static str {
    if plan.heartbeat().is_some() || plan.is_node_agent() {
        return "";
    }
    "No heartbeat: this agent cannot report that it has stopped. Add [heartbeat] with the `url` of a service that alerts you.\n"
}

fn access(token: Option<&Secret>) -> &'static str {
    if token.is_some() { "with the token" } else { "from this machine only" }
}

pub(crate) fn detectors_and_integrations(text: &mut String, plan: &Plan, detail: Detail) {
    let verbose = detail != Detail::Changed;
    let (shown, others): (Vec<_>, Vec<_>) = plan.detectors().partition(|kind| verbose || plan.is_configured(kind));
    for kind in shown {
        row(text, plan.detector_table(kind), &format!("{kind}: {}", plan.detector_rule(kind)));
        if detail == Detail::Severities
            && let Some(kind) = plan.catalog().kind(kind)
        {
            let overrides = kind.overrides.iter().filter(|(_, severities)| *severities != kind.severities);
            let overrides = overrides.map(|(selector, all)| format!("for {selector}: {}", severities(all)));
            row(
                text,
                "  severity",
                &[severities(&kind.severities)].into_iter().chain(overrides).collect::<Vec<_>>().join("; "),
            );
        }
    }
    if !others.is_empty() {
        row(text, "detectors", &format!("{} with their defaults", others.len()));
    }
    for planned in plan.integrations() {
        row(text, "integration", &integration(planned));
        if verbose {
            for route in planned.integration().subscription().routes() {
                row(text, "  route", &format!("{route}{}", settings(route.settings())));
            }
        }
    }
    for window in plan.mutes() {
        let reason = if window.reason().is_empty() { String::new() } else { format!(" ({})", window.reason()) };
        row(text, "mute", &format!("{}: {}{reason}", window.matcher(), window.schedule()));
    }
}

pub(crate) fn severities(all: &BTreeSet<Severity>) -> String {
    if all.is_empty() {
        "turned off".to_owned()
    } else {
        all.iter().map(|one| one.as_str()).collect::<Vec<_>>().join(" or ")
    }
}

/// The settings of the HTTP server. Its address is only certain once it listens.
pub(crate) struct Server<'a> {
    tls: Option<&'a Tls>,
    page_access: &'static str,
    roles: String,
    intake_access: &'static str,
}

impl<'a> Server<'a> {
    pub(crate) fn new(plan: &Plan, tls: Option<&'a Tls>) -> Self {
        let has_readers = plan.status_read_token().is_some();
        let page_access = match (plan.status_users().is_empty(), has_readers) {
            (false, _) => "with a token of `[status]`",
            (true, true) => "with the token or the read-only token",
            (true, false) => access(plan.status_token()),
        };
        Self { tls, page_access, roles: roles(plan), intake_access: access(plan.intake_token()) }
    }

    /// Describes the addresses, and who can use the status page and post notifications.
    pub(crate) fn describe(&self, text: &mut String, address: SocketAddr) {
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        let url = format!("{scheme}://{address}");
        row(text, "status page", &format!("{url}/, {}", self.page_access));
        row(text, "access", &self.roles);
        row(text, "health", &format!("{url}/health/live, {url}/health/ready"));
        row(text, "metrics", &format!("{url}/metrics"));
        row(text, "notifications", &format!("{url}/v1/notifications, {}", self.intake_access));
        certificate(text, self.tls);
    }
}

/// Lists who can make changes on the status page, and who can only read it.
fn roles(plan: &Plan) -> String {
    let users = plan.status_users().iter().map(|(name, _)| format!("user {name}"));
    let operators: Vec<_> = users.chain(plan.status_token().map(|_| "`token`".to_owned())).collect();
    let readers = if plan.status_read_token().is_some() { "; read-only: `read_token`" } else { "" };
    match OwnToken::of(plan) {
        Some(token) => format!("full: root, the agent's user, and the holders of the token from `{}`", token.command()),
        None if !operators.is_empty() => format!("full: {}{readers}", operators.join(", ")),
        None if cfg!(target_os = "linux") => "full: root and the agent's user".to_owned(),
        None => "full: all accounts of this machine".to_owned(),
    }
}

/// Describes the separate server for node agents, if there is one.
pub(crate) fn node_agents(text: &mut String, address: Option<SocketAddr>) {
    if let Some(address) = address {
        row(text, "node agents", &format!("https://{address}, with the token"));
    }
}

/// Describes the certificate of the HTTP server, if it has one.
pub(crate) fn certificate(text: &mut String, tls: Option<&Tls>) {
    if let Some(end) = tls.and_then(Tls::expires_at) {
        row(text, "certificate", &format!("valid until {end}"));
    }
}

/// Describes the folder of the stores, and the shard.
pub(crate) fn state(text: &mut String, dir: Option<&Path>, shared: Option<&SharedState>) {
    if let Some((dir, shared)) = dir.zip(shared) {
        row(text, "state", &format!("shard {} in PostgreSQL; logs and metrics in {}", shared.shard(), dir.display()));
        row(text, "agent", &format!("{} at {}, lease {:?}", shared.name(), shared.advertise(), shared.lease()));
        return;
    }
    let dir = dir.map(|dir| dir.display().to_string());
    row(
        text,
        "state",
        &dir.unwrap_or_else(|| "in memory; after a restart, open issues are reported as new".to_owned()),
    );
}

/// Returns the warnings about single values, and about components that do not fit together.
pub(crate) fn warnings(plan: &Plan) -> String {
    RoutingReport::new(plan).warnings(&FoundNames::new())
}

/// Describes an integration: `ops (On-call team): issues, notifications from warning of orders to slack:C0123456789`.
fn integration(planned: &PlannedIntegration) -> String {
    let integration = planned.integration();
    let subscription = integration.subscription();
    let mut text = integration.name().to_string();
    // Writing to a String cannot fail.
    if let Some(description) = planned.description() {
        let _ = write!(text, " ({description})");
    }
    let kinds: Vec<_> = subscription.kinds().iter().map(|kind| format!("{kind}s")).collect();
    let _ = write!(text, ": {}", kinds.join(", "));
    if subscription.min_severity() > Severity::Info {
        let _ = write!(text, " from {}", subscription.min_severity());
    }
    let clusters: Vec<_> = subscription.clusters().map(|cluster| &**cluster).collect();
    if !clusters.is_empty() {
        let _ = write!(text, " of {}", clusters.join(", "));
    }
    if let Some(tenant) = subscription.tenant() {
        let _ = write!(text, "{} (tenant {tenant})", if clusters.is_empty() { " of no cluster" } else { "" });
    }
    let _ = write!(text, " to {}", integration.sink().profile().destination());
    text.push_str(&settings(subscription.route_defaults()));
    if !subscription.routes().is_empty() {
        let _ = write!(text, ", routes: {}", subscription.routes().len());
    }
    if subscription.is_muted() {
        text.push_str(", muted");
    }
    text
}

/// Describes the settings of a route after a comma; empty if none is set.
fn settings(settings: &RouteSettings) -> String {
    if *settings == RouteSettings::new() { String::new() } else { format!(", {settings}") }
}

pub(crate) fn row(text: &mut String, label: &str, value: &str) {
    let _ = writeln!(text, "  {label:<14}{}", escape(value));
}
