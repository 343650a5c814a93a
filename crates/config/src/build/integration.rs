//! `[[integration]]`: a sink with a name, a filter and a policy.

use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use serde_json::json;
use tidegate_base::author::Author;
use tidegate_event::{EventKind, LogLevel, Severity};
use tidegate_router::{Integration, Policy, Subscription};
use tidegate_sink::{EventKinds, Sink};
use tidegate_template::{TemplateError, Templates};

use super::names::Names;
use super::{Builder, fields, metrics, routes};
use crate::configured_sink::{ConfiguredSink, Fields};
use crate::credential;
use crate::keys::INTEGRATION;
use crate::read::text_of;
use crate::report::Problem;
use crate::suggestion::suggestion;
use crate::tree::{Node, Span, Value};
use crate::{ConfigErrorKind, DurationConfig, PlannedIntegration, RateConfig, Section, tenant, unreadable};

/// The shortest interval of test messages.
const MIN_TEST_INTERVAL: Duration = Duration::from_hours(1);

/// The values of `source`.
const KINDS: [(&str, EventKind); 4] = [
    ("issues", EventKind::Issue),
    ("notifications", EventKind::Notification),
    ("logs", EventKind::Log),
    ("metrics", EventKind::Metric),
];

/// Returns the JSON Schema of `source`.
pub(crate) fn kinds_schema() -> serde_json::Value {
    let kind = crate::recorder::one_of(&KINDS.map(|(word, _)| word));
    json!({ "anyOf": [kind, { "type": "array", "items": kind }] })
}

impl Builder<'_> {
    pub(super) fn integrations(&self) -> Vec<PlannedIntegration> {
        let nodes = self.tables("integration");
        if nodes.is_empty() && self.root.get("integration").is_none_or(is_empty_list) {
            let file = &self.report.document.name;
            let message = format!("{file} has no [[integration]], so no alerts would be sent; add one");
            let sinks: Vec<_> = self.registry.sinks.keys().map(String::as_str).collect();
            let help = format!("an [[integration]] needs a `name` and a `sink`: {}", sinks.join(", "));
            self.report.record(Problem::of_file(ConfigErrorKind::Missing, message).with_help(help));
        }
        let mut names = Names::new("integration");
        nodes.into_iter().filter_map(|node| self.integration(node, &mut names)).collect()
    }

    pub(super) fn integration(&self, node: &Node, names: &mut Names) -> Option<PlannedIntegration> {
        let mut section = Section::new(self.report, node, INTEGRATION, "this integration");
        section.external_url = self.external_url();
        let name = section.required::<String>("name", "\"ops\"");
        if let Some(name) = name {
            section.label = format!("integration `{}`", name.escape_debug());
            names.check(&section, &name);
            section.name = name;
        }
        let example = if self.report.document.is_untrusted { "\"slack\"" } else { "\"console\"" };
        let word = section.required::<String>("sink", example);
        let subscription = subscription(&section);
        let mut policy = policy(&section);
        let new_issues = section.common::<u16>("new_issues_per_minute");
        let selected = section.find("source").map(|node| event_kinds(&section, node));
        let rate = section.common::<RateConfig>("rate");
        let concurrency = section.common::<u16>("concurrency");
        if concurrency.is_some_and(|calls| !(1..=256).contains(&calls)) {
            section.refuse_at("concurrency", "`concurrency` must be from 1 to 256 requests");
        }
        section.concurrency = concurrency;
        let route_defaults = routes::defaults(&section);
        let is_offered = |kind: &&String| !self.report.document.is_untrusted || tenant::may_use(kind);
        let entry = word.as_ref().and_then(|word| self.registry.sinks.get_key_value(self.registry.resolve(word)));
        let entry = entry.filter(|(kind, _)| is_offered(kind)).map(|(_, entry)| entry);
        let declared = entry.map(|entry| entry.metadata.fields.as_slice()).unwrap_or_default();
        section.common.extend(declared.iter().filter(|field| !field.is_setting).map(|field| field.key));
        let field_templates = fields::read(&section, declared);
        let routes = self.routes(&section, declared);
        let description = section.common("description");
        let templates = templates(&section).map(|templates| templates.with_external_url(&section.external_url));
        let test_every = section.common::<DurationConfig>("test_every").map(DurationConfig::get);
        if test_every.is_some_and(|interval| interval < MIN_TEST_INTERVAL) {
            section.refuse_at("test_every", "`test_every` is too short; it must be at least 1h");
        }

        let word = word?;
        let kind = self.registry.resolve(&word);
        let Some(entry) = entry else {
            self.unknown_type("sink", &word, self.registry.sinks.keys().filter(is_offered), section.span_of("sink"));
            return None;
        };
        kind.clone_into(&mut section.kind);
        let storm_limit = new_issues.unwrap_or(entry.metadata.storm_limit);
        if storm_limit > 0 {
            policy = policy.with_new_issues_per_minute(storm_limit.into());
        }
        if self.report.document.is_untrusted {
            tenant::check_machine_keys(&section, &entry.metadata);
        } else if let author = Author::current()
            && author.is_other_user()
            // An integration of the API may use the role of whichever machine is active.
            && tenant::machine_keys(&section, &entry.metadata).any(|key| section.has(key) || !matches!(author, Author::OtherAgent))
        {
            section.refuse_at("sink", format_args!("cannot use the machine's credentials: {}", author.refusal()));
        }
        unreadable::skip_ca_file(&mut section);
        self.report.secrets.borrow_mut().clear();
        let sink = (entry.build)(&section);
        let secrets = self.report.secrets.take();
        credential::check(&section, &entry.metadata.credentials, self.registry);
        section.finish();
        let kinds =
            sink.as_ref().ok().map(|sink| accepted_kinds(&section, selected.as_deref(), sink.profile().kinds()));
        let metrics = metrics::read(&section, kinds);
        let (mut sink, kinds) = sink.ok().zip(kinds)?;
        if let Some(templates) = templates {
            sink = Box::new(templates.apply(sink));
        }
        let text_mentions = fields::text_mentions(&section, declared);
        let fields = Arc::new(Fields::new(declared, field_templates, &routes, text_mentions));
        let sink = ConfiguredSink::new(sink, Arc::clone(&fields))
            .with_limits(rate.map(RateConfig::get), concurrency.map(usize::from));
        let subscription = subscription(kinds).with_metrics(metrics).with_route_defaults(route_defaults);
        let subscription = routes.into_iter().map(|(route, _)| route).fold(subscription, Subscription::with_route);
        let mut integration = Integration::new(section.name.as_str(), sink, subscription).with_policy(policy);
        let all_fields = Arc::clone(&fields);
        integration = integration.with_urgency(move |issue| all_fields.urgency(issue));
        if fields.has_addresses() {
            let (fields, destination) = (Arc::clone(&fields), integration.profile().destination().clone());
            integration = integration
                .with_address_inputs(fields.address_inputs())
                .with_responders_in(fields.routes_with_responders())
                .with_addresses(move |issue| fields.address(issue, &destination));
        }
        if fields.has_audiences() {
            integration = integration.with_audiences(move |issue| fields.audience(issue));
        }
        let integration = unreadable::delivery_error(&section).into_iter().fold(integration, Integration::with_failure);
        let settings = section.public_texts();
        let can_send = unreadable::can_send(&section);
        Some(PlannedIntegration {
            integration,
            kind: section.kind,
            description,
            test_every,
            settings,
            secrets,
            can_send,
            names_logs: selected.iter().flatten().any(|(kind, _)| *kind == EventKind::Log),
        })
    }
}

#[derive(Deserialize)]
struct TextKeys {
    summary: Option<String>,
    cause: Option<String>,
    remedy: Option<String>,
}

/// Reads the templates in `text`.
fn templates(section: &Section<'_>) -> Option<Templates> {
    type Set = fn(Templates, String) -> Result<Templates, TemplateError>;
    let TextKeys { summary, cause, remedy } = section.common("text")?;
    let keys: [(&str, Option<String>, Set); 3] = [
        ("text.summary", summary, Templates::with_summary),
        ("text.cause", cause, Templates::with_cause),
        ("text.remedy", remedy, Templates::with_remedy),
    ];
    let mut templates = Templates::new();
    for (key, template, set) in keys {
        let Some(template) = template else { continue };
        templates = set(templates, template).map_err(|error| section.refuse_at(key, error)).ok()?;
    }
    Some(templates)
}

fn is_empty_list(node: &Node) -> bool {
    matches!(&node.value, Value::List(nodes) if nodes.is_empty())
}

/// Reads the filter. The event kinds follow once the sink is built.
fn subscription(section: &Section<'_>) -> impl FnOnce(EventKinds) -> Subscription + use<> {
    let clusters = section.common::<Vec<String>>("cluster_ids").unwrap_or_default();
    let tenant = section.common::<String>("tenant_scope");
    if tenant.as_ref().is_some_and(|tenant| tenant.trim().is_empty()) {
        section.refuse_at("tenant_scope", "`tenant_scope` is empty; set the name of the tenant, such as \"acme\"");
    }
    let severity = section.common::<Severity>("min_severity");
    let level = section.common::<LogLevel>("min_level");
    let muted = section.common("muted").unwrap_or_default();
    move |kinds| {
        let mut subscription = Subscription::new(kinds).with_clusters(clusters).with_mute(muted);
        subscription = tenant.into_iter().fold(subscription, Subscription::with_tenant_scope);
        if let Some(severity) = severity {
            subscription = subscription.with_min_severity(severity);
        }
        if let Some(level) = level {
            subscription = subscription.with_min_level(level);
        }
        subscription
    }
}

fn policy(section: &Section<'_>) -> Policy {
    let mut policy = Policy::new();
    if let Some(interval) = section.common::<DurationConfig>("update_interval") {
        policy = policy.with_update_interval(interval.get());
    }
    if let Some(linger) = section.common::<DurationConfig>("linger") {
        policy = policy.with_linger(linger.get());
    }
    policy
}

/// Reads `source`, one event kind or a list, each with its location.
fn event_kinds<'a>(section: &Section<'a>, node: &'a Node) -> Vec<(EventKind, &'a Span)> {
    let nodes = match &node.value {
        Value::List(nodes) => nodes.as_slice(),
        _ => std::slice::from_ref(node),
    };
    let refuse = |span: &Span, found: &str, suggestion: &str| {
        let valid = KINDS.map(|(word, _)| word).join(", ");
        let message = format!("`source` of {}: {found}; expected some of {valid}{suggestion}", section.label);
        section.report.record(Problem::new(ConfigErrorKind::InvalidValue, span, message));
    };
    if nodes.is_empty() {
        refuse(&node.span, "found an empty list", "");
    }
    let mut kinds = Vec::new();
    for node in nodes {
        section.report.mark_public(&node.span);
        let text = match text_of(node) {
            Ok(Some(text)) => text,
            Ok(None) => {
                refuse(&node.span, &format!("found {}", node.value.noun()), "");
                continue;
            }
            Err(error) => {
                section.report.record(Problem::new(
                    error.kind,
                    &node.span,
                    format!("`source` of {}: {error}", section.label),
                ));
                continue;
            }
        };
        if let Some((_, kind)) = KINDS.into_iter().find(|(word, _)| *word == text) {
            kinds.push((kind, &node.span));
        } else {
            let suggestion = suggestion(&text, KINDS.map(|(word, _)| word));
            refuse(&node.span, &format!("found `{}`", text.escape_debug()), &suggestion);
        }
    }
    kinds
}

/// Returns the event kinds to deliver. The sink must accept all selected kinds. The default is issues and notifications,
/// or everything the sink accepts if it accepts neither.
fn accepted_kinds(section: &Section<'_>, selected: Option<&[(EventKind, &Span)]>, accepted: EventKinds) -> EventKinds {
    let Some(selected) = selected else {
        let usual = accepted.intersection(EventKinds::from([EventKind::Issue, EventKind::Notification]));
        return if usual.is_empty() { accepted } else { usual };
    };
    let word = |kind| KINDS.into_iter().find(|(_, known)| *known == kind).map_or("", |(word, _)| word);
    for (kind, span) in selected.iter().filter(|(kind, _)| !accepted.contains(*kind)) {
        let all: Vec<_> = accepted.iter().map(word).collect();
        let (sink, label) = (&section.kind, &section.label);
        let message =
            format!("the sink `{sink}` of {label} does not accept {}; it accepts {}", word(*kind), all.join(", "));
        section.report.record(Problem::new(ConfigErrorKind::Contradiction, span, message));
    }
    selected.iter().map(|(kind, _)| *kind).collect()
}
