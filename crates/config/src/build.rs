//! Builds the components of a parsed configuration.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tidegate_event::internal::{Kind, ResourceLabels};
use tidegate_router::AlertSettings;
use tidegate_router::routing::Catalog;

use self::labels::SourceLabels;
use self::named::NamedDetectors;
use crate::read::text_of;
use crate::report::{Problem, Report};
use crate::section::Intervals;
use crate::suggestion::suggestion;
use crate::tree::{Node, Span, Table, Value};
use crate::unread::limit_to_sources;
use crate::{ConfigErrorKind, ConfigErrors, ConfiguredSource, DurationConfig, Plan, Registry, Section};

mod alerts;
mod catalog;
mod checks;
mod fields;
mod heartbeat;
mod integration;
mod labels;
mod metrics;
mod mutes;
mod named;
mod names;
#[cfg(feature = "forward")]
mod node_agents;
mod overrides;
pub(crate) mod parts;
mod routes;
mod rules;
mod server;
mod shared_state;
mod sources;
mod storage;

pub(crate) use self::integration::kinds_schema;
pub(crate) use self::names::source_name;
#[cfg(feature = "forward")]
pub(crate) use self::server::{checked as checked_token, tls_files};

/// The top-level keys.
const KEYS: [&str; 15] = [
    "state_dir",
    "bulk_size",
    "guide_url",
    "acknowledgement_timeout",
    "status",
    "intake",
    "heartbeat",
    "shared_state",
    "source",
    "detector",
    "rule",
    "check",
    "integration",
    "mute",
    "inhibit",
];
/// The sink of a node agent.
pub(crate) const FORWARDING_SINK: &str = "tidegate";

pub(crate) fn build(report: Report<'_>, root: &Table, registry: &Registry) -> Result<Plan, ConfigErrors> {
    let builder = Builder { report: &report, registry, root };
    builder.check_keys();
    let storage = storage::read(&report, root);
    let mut status = builder.status();
    let shared_state = builder.shared_state();
    if let Some(shared) = &shared_state {
        builder.check_shard(shared, &status, &storage);
    }
    let guide = builder.guide_url().or(status.guide.take());
    let external_url = Some(builder.external_url()).filter(|url| !url.is_empty());
    let acknowledgement_timeout = builder.acknowledgement_timeout();
    let intake_token = builder.intake_token(&status);
    let heartbeat = builder.heartbeat();
    let Monitoring { sources, detectors, alerts, catalog } = builder.monitoring();
    if status.tls.is_some() && alerts.is_some() && intake_token.is_none() {
        builder.warn_of_tls_without_token();
    }
    let integrations = builder.integrations();
    #[cfg(feature = "forward")]
    builder.check_node_token(&sources, &status, intake_token.as_ref(), shared_state.as_ref());
    #[cfg(feature = "forward")]
    let sources = builder.node_agents(sources, &integrations, &status);
    let mutes = builder.mutes();
    let (unreadable, files) = (report.unreadable.take(), report.files.take());
    let warnings = report.finish(root)?;
    let configured = match root.get("detector").map(|node| &node.value) {
        Some(Value::Table(table)) => table.entries.iter().map(|(key, _)| key.name.clone()).collect(),
        _ => BTreeSet::new(),
    };
    Ok(Plan {
        sources,
        catalog: Arc::new(catalog),
        detectors: detectors.detectors,
        rules: detectors.rules,
        detector_settings: detectors.settings,
        configured,
        named: detectors.names.into_iter().map(|(name, (table, _))| (name, table)).collect(),
        integrations,
        mutes,
        alerts,
        guide,
        external_url,
        acknowledgement_timeout,
        status: status.address,
        status_token: status.token,
        status_read_token: status.read_token,
        status_users: status.users,
        status_user_header: status.user_header,
        status_tls: status.tls,
        intake_token,
        heartbeat,
        shared_state,
        storage,
        warnings,
        unreadable,
        files,
    })
}

/// The components that open issues.
struct Monitoring {
    sources: Vec<ConfiguredSource>,
    detectors: NamedDetectors,
    alerts: Option<AlertSettings>,
    catalog: Catalog,
}

struct Builder<'a> {
    report: &'a Report<'a>,
    registry: &'a Registry,
    root: &'a Table,
}

impl<'a> Builder<'a> {
    fn monitoring(&self) -> Monitoring {
        let (mut alerts, mut labels) = (None, SourceLabels::default());
        let (mut sources, intervals) = self.sources(&mut alerts, &mut labels);
        let mut detectors = self.detectors(&sources, intervals, &labels.all);
        self.rules(&sources, intervals, &mut detectors);
        self.checks(&mut sources, &mut detectors);
        let catalog = self.catalog(std::mem::take(&mut detectors.kinds), &sources, alerts.is_some());
        let catalog = Catalog { labels: labels.all, inhibit_rules: self.inhibit_rules(), ..catalog };
        Monitoring { sources, detectors, alerts, catalog }
    }

    fn check_keys(&self) {
        for (key, _) in &self.root.entries {
            let name = key.name.as_str();
            if !KEYS.contains(&name) && !self.report.is_full() {
                let message = format!("unknown key `{}`{}", name.escape_debug(), suggestion(name, KEYS));
                let problem = Problem::new(ConfigErrorKind::UnknownKey, &key.span, message);
                self.report.record(problem.with_help(format!("valid keys: {}", KEYS.join(", "))));
            }
        }
    }

    fn acknowledgement_timeout(&self) -> Option<Duration> {
        let key = "acknowledgement_timeout";
        let section = Section::new(self.report, self.root.get(key)?, &[], "`acknowledgement_timeout`");
        let timeout = section.value::<DurationConfig>(key)?.get();
        if timeout < Duration::from_secs(1) {
            section.refuse("the timeout must be at least 1s; for acknowledgements without an end, remove the key");
        }
        Some(timeout)
    }

    /// Returns the tables of the integrations that forward to a central agent.
    fn forwarding(&self) -> impl Iterator<Item = Section<'a>> {
        self.sections_with("integration", "sink", FORWARDING_SINK)
    }

    /// Returns the `[[table]]`s whose `key` is the type `kind`. Records no errors.
    fn sections_with(&self, table: &str, key: &str, kind: &str) -> impl Iterator<Item = Section<'a>> {
        let nodes = match self.root.get(table) {
            Some(Node { value: Value::List(nodes), .. }) => nodes.as_slice(),
            _ => &[],
        };
        let sections = nodes.iter().map(move |node| Section::new(self.report, node, &[], &format!("this {table}")));
        sections.filter(move |section| {
            let word = section.find(key).and_then(|node| text_of(node).ok()?);
            word.is_some_and(|word| self.registry.resolve(&word) == kind)
        })
    }

    /// Returns the `[[key]]` tables.
    fn tables(&self, key: &str) -> Vec<&'a Node> {
        self.tables_in(self.root.get(key), key)
    }

    fn tables_in<'n>(&self, node: Option<&'n Node>, key: &str) -> Vec<&'n Node> {
        let refuse = |span: &Span, found: &str| {
            let message = if self.report.document.is_untrusted {
                format!("found {found}; expected a list of objects")
            } else {
                format!("found {found}; write each {key} as a table with the header `[[{key}]]`")
            };
            self.report.record(Problem::new(ConfigErrorKind::InvalidValue, span, message));
        };
        match node {
            None => Vec::new(),
            Some(Node { value: Value::List(nodes), .. }) => {
                let is_table = |node: &&Node| matches!(node.value, Value::Table(_));
                for node in nodes.iter().filter(|node| !is_table(node)) {
                    refuse(&node.span, node.value.noun());
                }
                nodes.iter().filter(is_table).collect()
            }
            Some(node) => {
                let is_table = matches!(node.value, Value::Table(_));
                refuse(&node.span, if is_table { "a single table" } else { node.value.noun() });
                Vec::new()
            }
        }
    }

    /// Builds the detectors and returns them with their rules in words.
    fn detectors(&self, sources: &[ConfiguredSource], intervals: Intervals, labels: &ResourceLabels) -> NamedDetectors {
        let empty = Node { span: 0..0, value: Value::Table(Table::default()) };
        let table = match self.root.get("detector") {
            None => None,
            Some(Node { value: Value::Table(table), .. }) => Some(table),
            Some(node) => {
                self.refuse_detector(node, "NAME");
                None
            }
        };
        for (key, _) in table.into_iter().flat_map(|table| &table.entries) {
            if !self.registry.detectors.contains_key(&key.name) {
                self.unknown_type("detector", &key.name, self.registry.detectors.keys(), &key.span);
            }
        }
        let mut all = NamedDetectors::default();
        let has_kurrentdb_logs = sources.iter().any(|source| source.has_kurrentdb_logs);
        let has_targets = sources.iter().any(|source| source.has_targets);
        let has_source = |kind: &Kind| (has_kurrentdb_logs && kind.needs_log()) || (has_targets && kind.needs_target());
        let is_turned_on = |kind: &Kind| kind.is_only_with_source && has_source(kind);
        // The central agent runs the detectors.
        let is_node_agent = self.forwarding().next().is_some();
        for (kind, entry) in &self.registry.detectors {
            let given = table.and_then(|table| table.get(kind));
            let by_default = entry.by_default || Kind::named(kind).is_some_and(is_turned_on);
            if given.is_none() && (is_node_agent || !by_default || self.is_replaced(kind)) {
                continue;
            }
            let node = given.unwrap_or(&empty);
            if !matches!(node.value, Value::Table(_)) {
                self.refuse_detector(node, kind);
                continue;
            }
            let Some(built) = self.detector(kind, node, intervals, labels) else { continue };
            all.detectors.extend(built.detector.map(|detector| limit_to_sources(detector, sources)));
            all.rules.insert(kind.clone(), built.rule);
            all.settings.insert(kind.clone(), node.fingerprint());
            all.kinds.push((built.kind, catalog::Input::Detector));
        }
        all
    }

    fn refuse_detector(&self, node: &Node, kind: &str) {
        let message = format!("found {}; write a detector as a table `[detector.{kind}]`", node.value.noun());
        self.report.record(Problem::new(ConfigErrorKind::InvalidValue, &node.span, message));
    }

    fn unknown_type<'k>(
        &self,
        sort: &str,
        found: &str,
        registered: impl Iterator<Item = &'k String> + Clone,
        span: &Span,
    ) {
        let suggestion = suggestion(found, registered.clone().map(String::as_str));
        let message = format!("unknown {sort} `{}`{suggestion}", found.escape_debug());
        let valid: Vec<_> = registered.map(String::as_str).collect();
        let help =
            if valid.is_empty() { "none is built in".to_owned() } else { format!("valid: {}", valid.join(", ")) };
        self.report.record(Problem::new(ConfigErrorKind::UnknownKind, span, message).with_help(help));
    }
}
