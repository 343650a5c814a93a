//! A custom body: a tree of values, whose strings are templates. Templates fill single values, so the JSON is always valid.

mod config;

use std::collections::BTreeMap;

use serde_json::{Value, json};
use tidegate_base::Secret;
use tidegate_base::setting::{SettingError, SettingErrorKind};
use tidegate_event::IssueEvent;
use tidegate_http::reveal;
use tidegate_sink::{Delivery, Receipt, SinkError};
use tidegate_template::TextTemplate;

pub use self::config::BodyValue;
use crate::format::BatchStep;
use crate::headers::Masks;
use crate::payload::Payload;

/// The text in place of a template that fails. It is escaped, because the receiver may be a chat.
const FALLBACK: &str = "{{ summary | escape_markdown }}";
const SECRET_NAME: &str = "a secret in the webhook's `body`";

#[derive(Debug, Clone)]
pub(crate) struct Body {
    root: Part,
    fallback: Box<TextTemplate>,
    secrets: Vec<Secret>,
}

#[derive(Debug, Clone)]
enum Part {
    Constant(Value),
    Secret(Secret),
    Text(Box<TextTemplate>),
    /// A template whose result is a JSON value.
    Json(Box<TextTemplate>),
    List(Vec<Self>),
    Table(BTreeMap<String, Self>),
}

impl Body {
    pub(crate) fn new(table: BTreeMap<String, BodyValue>, external_url: &str) -> Result<Self, SettingError> {
        if table.is_empty() {
            let message = "`body` is empty; add a value, such as text = \"{{ summary }}\"";
            return Err(SettingError::new(SettingErrorKind::Invalid, "body", message));
        }
        let mut secrets = Vec::new();
        let root = compile(BodyValue::Table(table), "body", external_url, &mut secrets)?;
        Ok(Self { root, fallback: template(FALLBACK, "body", external_url)?, secrets })
    }

    pub(crate) fn masks(&self) -> Result<Masks, SinkError> {
        self.secrets.iter().map(|secret| Ok(String::from(&*reveal(secret, SECRET_NAME)?).into())).collect()
    }

    /// Returns the request for an event. Fails only if a secret cannot be read.
    ///
    /// An acknowledgement is sent only if the templates show it. It would otherwise read and ring like a new alert.
    pub(crate) fn step(&self, index: usize, delivery: &Delivery, issue: &IssueEvent) -> Result<BatchStep, SinkError> {
        let body = self.render(issue)?;
        // `Delivery::must_notify` reads the severity, and the format of tidegate reads `told`.
        let receipt = Receipt::new(&json!({ "told": true, "severity": issue.severity })).ok();
        let is_update = delivery.prior.is_some() && !issue.is_closed() && !delivery.must_notify();
        if is_update
            && issue.acknowledgement().is_some()
            && body == self.render(&issue.clone().with_acknowledgement(None))?
        {
            let note = "not sent: `body` does not show the acknowledgement";
            return Ok(BatchStep::Skip(index, receipt.map(|receipt| receipt.with_note(note))));
        }
        Ok(BatchStep::Post(Payload::of_event(index, delivery, &body, receipt)))
    }

    fn render(&self, issue: &IssueEvent) -> Result<Value, SinkError> {
        self.value(&self.root, issue)
    }

    fn value(&self, part: &Part, issue: &IssueEvent) -> Result<Value, SinkError> {
        Ok(match part {
            Part::Constant(value) => value.clone(),
            Part::Secret(secret) => Value::from(&*reveal(secret, SECRET_NAME)?),
            Part::Text(template) => self.text(template, issue).into(),
            Part::Json(template) => {
                let text = self.text(template, issue);
                serde_json::from_str(&text).unwrap_or(Value::String(text))
            }
            Part::List(parts) => parts.iter().map(|part| self.value(part, issue)).collect::<Result<_, _>>()?,
            Part::Table(parts) => {
                let entries = parts.iter().map(|(key, part)| Ok((key.as_str(), self.value(part, issue)?)));
                entries.collect::<Result<_, SinkError>>()?
            }
        })
    }

    fn text(&self, template: &TextTemplate, issue: &IssueEvent) -> String {
        template.render(issue).unwrap_or_else(|error| {
            tracing::warn!(issue = issue.key.id(), %error, "a template failed; sending the summary in its place");
            self.fallback.render(issue).unwrap_or_else(|_| issue.key.id())
        })
    }
}

/// Compiles the templates below `path`, and collects the secrets.
fn compile(config: BodyValue, path: &str, external_url: &str, secrets: &mut Vec<Secret>) -> Result<Part, SettingError> {
    Ok(match config {
        BodyValue::Constant(value) => Part::Constant(value),
        BodyValue::Secret(secret) => {
            secrets.push(secret.clone());
            Part::Secret(secret)
        }
        BodyValue::Text(text) if !text.contains('{') => Part::Constant(text.into()),
        BodyValue::Text(text) if is_json(&text) => Part::Json(template(&text, path, external_url)?),
        BodyValue::Text(text) => Part::Text(template(&text, path, external_url)?),
        BodyValue::List(items) => {
            let items = items.into_iter().enumerate();
            let parts = items.map(|(index, item)| compile(item, &format!("{path}[{index}]"), external_url, secrets));
            Part::List(parts.collect::<Result<_, _>>()?)
        }
        BodyValue::Table(entries) => {
            let mut parts = BTreeMap::new();
            for (key, item) in entries {
                let part = compile(item, &format!("{path}.{}", key.escape_debug()), external_url, secrets)?;
                parts.insert(key, part);
            }
            Part::Table(parts)
        }
    })
}

fn template(source: &str, path: &str, external_url: &str) -> Result<Box<TextTemplate>, SettingError> {
    TextTemplate::new("body", source).map(|template| Box::new(template.with_external_url(external_url))).map_err(
        |error| SettingError::new(SettingErrorKind::Invalid, "body", format!("cannot use `{path}`")).with_source(error),
    )
}

/// Returns whether a template is a single `{{ … | tojson }}`.
fn is_json(source: &str) -> bool {
    let expression = source.trim().strip_prefix("{{").and_then(|rest| rest.strip_suffix("}}"));
    let last_filter = expression.filter(|inner| !inner.contains("{{")).and_then(|inner| inner.rsplit_once('|'));
    last_filter.is_some_and(|(_, filter)| filter.trim() == "tojson")
}
