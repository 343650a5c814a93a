//! `[[integration.route]]`, and the keys of an integration that are the defaults of its routes.

use std::time::Duration;

use serde::Deserialize;
use tidegate_event::Severity;
use tidegate_event::internal::Kind;
use tidegate_router::{Matcher, Matchers, Route, RouteSettings};
use tidegate_sink::Field;

use super::Builder;
use super::alerts::selector;
use super::fields;
use crate::configured_sink::FieldTemplates;
use crate::registry::ALERTMANAGER;
use crate::report::Problem;
use crate::{ConfigErrorKind, DurationConfig, Section};

/// Alertmanager's word for all labels, so that each alert is sent on its own.
const ALL_LABELS: &str = "...";

#[derive(Deserialize)]
struct RouteKeys {
    r#match: Option<String>,
    except: Option<Vec<String>>,
    min_severity: Option<Severity>,
    group_by: Option<Vec<String>>,
    group_wait: Option<DurationConfig>,
    group_interval: Option<DurationConfig>,
    repeat_interval: Option<DurationConfig>,
    escalate_after: Option<DurationConfig>,
    send_resolved: Option<bool>,
    own_issues: Option<bool>,
}

impl Builder<'_> {
    /// Reads the routes, each with its templates for the `declared` fields of the sink.
    pub(super) fn routes(&self, integration: &Section<'_>, declared: &[Field]) -> Vec<(Route, FieldTemplates)> {
        integration.declare::<Vec<RouteKeys>>("route");
        // The lowest severity from which an earlier route matches all labels.
        let mut taken_from: Option<Severity> = None;
        let route = |node| {
            let mut section = Section::new(self.report, node, &[], &format!("a route of {}", integration.label));
            section.common.extend(declared.iter().map(|field| field.key));
            section.external_url = self.external_url();
            let templates = fields::read(&section, declared);
            let keys: RouteKeys = section.parse().ok()?;
            let lowest = keys.min_severity.unwrap_or(Severity::Info);
            if taken_from.is_some_and(|taken| taken <= lowest) {
                let message = "this route never applies, because an earlier one matches all its alerts; move it up";
                self.report.warn(Problem::new(ConfigErrorKind::InvalidValue, section.span_of("match"), message));
            } else if keys.r#match.is_none() && keys.except.is_none() {
                taken_from = Some(lowest);
            } else if let Some(taken) = taken_from
                && declared.iter().any(|field| field.selects_recipients && section.has(field.key))
            {
                let message =
                    format!("this route gets no {taken} alerts, because an earlier one takes them all; move it up");
                self.report.warn(Problem::new(ConfigErrorKind::InvalidValue, section.span_of("match"), message));
            }
            let route = Route::new(selector(&section, keys.r#match.as_deref(), keys.except.as_deref()));
            self.warn_of_shared_label(&section, &route);
            let route = keys.min_severity.into_iter().fold(route, Route::with_min_severity);
            Some((route.with_settings(settings(&section, keys)), templates))
        };
        let nodes = self.tables_in(integration.find("route"), "integration.route");
        nodes.into_iter().take_while(|_| !self.report.is_full()).filter_map(route).collect()
    }

    /// Warns about a pattern that may be meant for Prometheus alerts, on a label that built-in alerts have too.
    fn warn_of_shared_label(&self, section: &Section<'_>, route: &Route) {
        let is_shared = |matcher: &&Matcher| {
            let is_broad = matcher.operator().is_regex() || matcher.value().is_empty();
            is_broad && Kind::ALL.iter().any(|kind| kind.part.names().contains(&matcher.name()))
        };
        let is_specific = |all: &[Matcher]| all.iter().any(|matcher| ["origin", "alertname"].contains(&matcher.name()));
        let all = route.selector().except.iter().chain([&route.selector().matchers]).map(Matchers::as_slice);
        let Some(matcher) = all.filter(|all| !is_specific(all)).flatten().find(is_shared) else { return };
        if self.sections_with("source", "type", ALERTMANAGER).next().is_some() {
            let message = format!(
                "built-in alerts have the label `{}` too; add origin=\"tidegate\" or origin!=\"tidegate\" next to its matcher",
                matcher.name()
            );
            self.report.warn(Problem::new(ConfigErrorKind::InvalidValue, section.span_of("match"), message));
        }
    }
}

/// Reads the settings that an integration has for all its routes.
pub(super) fn defaults(integration: &Section<'_>) -> RouteSettings {
    let keys = RouteKeys {
        r#match: None,
        except: None,
        min_severity: None,
        group_by: integration.common("group_by"),
        group_wait: integration.common("group_wait"),
        group_interval: integration.common("group_interval"),
        repeat_interval: integration.common("repeat_interval"),
        escalate_after: integration.common("escalate_after"),
        send_resolved: integration.common("send_resolved"),
        own_issues: integration.common("own_issues"),
    };
    settings(integration, keys)
}

fn settings(section: &Section<'_>, keys: RouteKeys) -> RouteSettings {
    let mut settings = match keys.group_by {
        Some(names) if names.iter().any(|name| name == ALL_LABELS) => RouteSettings::new().without_groups(),
        Some(names) => RouteSettings::new().with_group_by(names),
        None => RouteSettings::new(),
    };
    if let Some(wait) = keys.group_wait {
        settings = settings.with_group_wait(wait.get());
    }
    if let Some(interval) = keys.group_interval {
        settings = settings.with_group_interval(interval.get());
    }
    if let Some(interval) = keys.repeat_interval {
        if interval.get() < Duration::from_secs(1) {
            section.refuse_at("repeat_interval", "`repeat_interval` must be at least 1s; for no reminders, remove it");
        }
        settings = settings.with_repeat_interval(interval.get());
    }
    if let Some(delay) = keys.escalate_after {
        settings = settings.with_escalate_after(delay.get());
    }
    if let Some(sends) = keys.send_resolved {
        settings = settings.with_send_resolved(sends);
    }
    if let Some(applies) = keys.own_issues {
        settings = settings.with_own_issues(applies);
    }
    settings
}
