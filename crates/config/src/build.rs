//! Builds the components of a parsed configuration.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde::de::DeserializeOwned;
use tidegate_event::Resource;
use tidegate_event::internal::{Kind, ResourceLabels};
use tidegate_router::routing::Catalog;
use tidegate_router::{AlertSettings, MuteWindow};

use self::labels::SourceLabels;
use self::named::NamedDetectors;
use crate::document::Document;
use crate::keys::{LABELS, SOURCE};
use crate::read::text_of;
use crate::registry::ALERTMANAGER;
use crate::report::{Problem, Report};
use crate::section::Intervals;
use crate::suggestion::suggestion;
use crate::tree::{Node, Span, Table, Value};
use crate::unread::limit_to_sources;
use crate::{
    ConfigErrorKind, ConfigErrors, ConfiguredSource, DurationConfig, Plan, PlannedIntegration, Registry, Section,
    SharedState, Storage, unreadable,
};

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
#[cfg(feature = "forward")]
mod node_agents;
mod overrides;
mod routes;
mod rules;
mod server;
mod shared_state;
mod storage;

pub(crate) use self::integration::kinds_schema;
#[cfg(feature = "forward")]
pub(crate) use self::server::{checked as checked_token, tls_files};

/// The top-level keys.
const KEYS: [&str; 16] = [
    "state_dir",
    "journal_size",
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
/// The longest name of a source or an integration.
const MAX_NAME: usize = 128;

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

pub(crate) fn storage(document: &Document, root: &Table) -> Result<Storage, ConfigErrors> {
    let report = Report::new(document);
    let storage = storage::read(&report, root);
    report.finish(root)?;
    Ok(storage)
}

pub(crate) fn shared_state(document: &Document, root: &Table) -> Result<Option<SharedState>, ConfigErrors> {
    let report = Report::new(document);
    let shared_state = Builder { report: &report, registry: &Registry::new(), root }.shared_state();
    report.finish(root)?;
    Ok(shared_state)
}

pub(crate) fn value<T: DeserializeOwned>(
    document: &Document,
    root: &Table,
    key: &str,
) -> Result<Option<T>, ConfigErrors> {
    let report = Report::new(document);
    let value = root.get(key).and_then(|node| Section::new(&report, node, &[], "the file").value(key));
    report.finish(root)?;
    Ok(value)
}

/// Builds the integrations without errors, and returns the errors of the others. Reads no secrets.
pub(crate) fn integrations(
    document: &Document,
    root: &Table,
    registry: &Registry,
) -> (Vec<PlannedIntegration>, Option<ConfigErrors>) {
    let report = Report::new(document).without_secrets();
    let integrations = Builder { report: &report, registry, root }.integrations();
    (integrations, report.finish(root).err())
}

/// Returns the `urls` of the integrations if all of them forward to a central agent.
pub(crate) fn central_urls(document: &Document, root: &Table, registry: &Registry) -> Vec<String> {
    let report = Report::new(document).without_secrets();
    let builder = Builder { report: &report, registry, root };
    if builder.forwarding().count() < builder.tables("integration").len() {
        return Vec::new();
    }
    builder.forwarding().filter_map(|section| section.common::<Vec<String>>("urls")).flatten().collect()
}

/// Builds one integration from its table.
pub(crate) fn single_integration(report: &Report<'_>, node: &Node, registry: &Registry) -> Option<PlannedIntegration> {
    Builder { report, registry, root: &Table::default() }.integration(node, &mut Names::new("integration"))
}

/// Reads the source `alertmanager` alone.
pub(crate) fn alert_settings(
    document: &Document,
    root: &Table,
    registry: &Registry,
) -> Result<AlertSettings, ConfigErrors> {
    let report = Report::new(document).without_secrets();
    let builder = Builder { report: &report, registry, root };
    let mut settings = None;
    for node in builder.tables("source") {
        let section = Section::new(&report, node, SOURCE, "this source");
        let kind = section.common::<String>("type").unwrap_or_default();
        if registry.resolve(&kind).eq_ignore_ascii_case(ALERTMANAGER) {
            builder.alert_source(&section, &mut settings);
        }
    }
    report.finish(root)?;
    Ok(settings.unwrap_or_default())
}

pub(crate) fn mute_windows(
    document: &Document,
    root: &Table,
    registry: &Registry,
) -> Result<Vec<MuteWindow>, ConfigErrors> {
    let report = Report::new(document).without_secrets();
    let windows = Builder { report: &report, registry, root }.mutes();
    report.finish(root)?;
    Ok(windows)
}

pub(crate) fn issue_kinds(document: &Document, root: &Table, registry: &Registry) -> Vec<String> {
    Builder { report: &Report::new(document).without_secrets(), registry, root }.issue_kinds()
}

/// Lists the issues of the parts without errors. Reads no secrets.
pub(crate) fn possible_issues(document: &Document, root: &Table, registry: &Registry) -> Catalog {
    Builder { report: &Report::new(document).without_secrets(), registry, root }.monitoring().catalog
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

    fn sources(
        &self,
        alerts: &mut Option<AlertSettings>,
        labels: &mut SourceLabels,
    ) -> (Vec<ConfiguredSource>, Intervals) {
        let (mut sources, mut intervals, mut names) = (Vec::new(), Intervals::default(), Names::new("source"));
        let mut clusters = BTreeMap::new();
        for node in self.tables("source") {
            let Some(source) = self.source(node, &mut names, alerts, labels) else { continue };
            self.check_gossip(node, &source, &mut clusters);
            self.check_targets(node, &source, &sources);
            intervals.measure = intervals.measure.max(source.measure_interval);
            intervals.round = intervals.round.max(source.round_interval);
            sources.push(source);
        }
        let measured: Vec<Resource> = sources.iter().flat_map(|source| source.measured.clone()).collect();
        (sources.into_iter().map(|source| source.yield_to(&measured)).collect(), intervals)
    }

    /// Rejects two sources that poll the same cluster: their gossip results would overwrite each other.
    fn check_gossip(&self, node: &Node, source: &ConfiguredSource, clusters: &mut BTreeMap<Resource, usize>) {
        let Some(cluster) = source.resources.first().filter(|_| source.round_interval.is_some()) else { return };
        let (line, _) = self.report.document.line(node.span.start);
        if let Some(first) = clusters.get(cluster) {
            let message = format!("two sources poll the gossip of {cluster}; use one source for all its nodes");
            let problem = Problem::new(ConfigErrorKind::Duplicate, &node.span, message);
            self.report.record(problem.with_help(format!("the first one is in line {first}")));
        } else {
            clusters.insert(cluster.clone(), line + 1);
        }
    }

    /// Rejects a target that is also a node of another source: its failures would interrupt the other's measurements.
    fn check_targets(&self, node: &Node, source: &ConfiguredSource, earlier: &[ConfiguredSource]) {
        for other in earlier.iter().filter(|other| other.has_targets || source.has_targets) {
            // The sources of logs and checks have no samples.
            let both_measure = other.interval().is_some() && source.interval().is_some();
            if let Some(shared) = source.resources.iter().find(|one| both_measure && other.resources.contains(one)) {
                let name = other.source.name().escape_debug();
                let message = format!("source `{name}` already reads {shared}; use one source, or another `cluster`");
                self.report.record(Problem::new(ConfigErrorKind::Duplicate, &node.span, message));
            }
        }
    }

    fn source(
        &self,
        node: &Node,
        names: &mut Names,
        alerts: &mut Option<AlertSettings>,
        labels: &mut SourceLabels,
    ) -> Option<ConfiguredSource> {
        let mut section = Section::new(self.report, node, SOURCE, "this source");
        let kind = section.required::<String>("type", "\"host\"");
        let name = if section.has("name") {
            section.common::<String>("name")
        } else {
            kind.as_deref().map(|kind| source_name(kind, section.find("cluster"), names.lines.contains_key(kind)))
        };
        if let Some(name) = name {
            section.label = format!("source `{}`", name.escape_debug());
            names.check(&section, &name);
            section.name = name;
        }
        let word = kind?;
        let kind = self.registry.resolve(&word);
        if self.rejects_in_shard(&section, kind) {
            return None;
        }
        let Some(factory) = self.registry.sources.get(kind) else {
            if kind.eq_ignore_ascii_case(ALERTMANAGER) {
                self.alert_source(&section, alerts);
                self.labels(&section, &[], labels);
            } else {
                self.unknown_type("source", &word, self.registry.source_types().iter(), section.span_of("type"));
            }
            return None;
        };
        kind.clone_into(&mut section.kind);
        unreadable::skip_ca_file(&mut section);
        let mut source = factory(&section).ok();
        section.finish();
        match &mut source {
            Some(source) => {
                self.labels(&section, &source.resources, labels);
                catalog::describe(&section, source);
            }
            None if section.is_own(LABELS) => {}
            None => section.declare::<BTreeMap<String, String>>(LABELS),
        }
        source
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

/// Returns the default name of a source: its type, or if that is taken, its type and its cluster.
pub(crate) fn source_name(kind: &str, cluster: Option<&Node>, is_taken: bool) -> String {
    let Some(cluster) = cluster.filter(|_| is_taken).and_then(|node| text_of(node).ok()?) else {
        return kind.to_owned();
    };
    format!("{kind}-{cluster}")
        .chars()
        .map(|letter| if is_of_name(letter) { letter } else { '-' })
        .take(MAX_NAME)
        .collect()
}

fn is_of_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '.' | '_' | '-')
}

/// The names of all sources or integrations, each with its line.
struct Names {
    sort: &'static str,
    lines: BTreeMap<String, usize>,
}

impl Names {
    fn new(sort: &'static str) -> Self {
        Self { sort, lines: BTreeMap::new() }
    }

    /// Rejects an invalid or duplicate name.
    fn check(&mut self, section: &Section<'_>, name: &str) {
        let (sort, span) = (self.sort, section.span_of("name"));
        if name.is_empty() || name.len() > MAX_NAME || !name.chars().all(is_of_name) {
            let message = format!("invalid {sort} name; use 1 to {MAX_NAME} letters, digits, `.`, `_` and `-`");
            section.report.record(Problem::new(ConfigErrorKind::InvalidValue, span, message));
            return;
        }
        let (line, _) = section.report.document.line(span.start);
        if let Some(first) = self.lines.get(name) {
            let message = format!("two {sort}s are named `{name}`; give this one another `name`");
            let problem = Problem::new(ConfigErrorKind::Duplicate, span, message);
            section.report.record(problem.with_help(format!("the first one is in line {first}")));
        } else {
            self.lines.insert(name.to_owned(), line + 1);
        }
    }
}
