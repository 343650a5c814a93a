use axum::http::Uri;
use tidegate_router::{Matcher, Matchers, Operator};

use super::{invalid, receiver_labels};
use crate::intake::quoted;
use crate::response::Refusal;

/// The filters of a list. Unknown parameters are ignored, because newer clients send more.
#[derive(Default)]
pub(super) struct Query {
    pub(super) filters: Vec<Matchers>,
    receiver: Option<Matcher>,
    receiver_labels: Vec<Matchers>,
    /// The states that are left out, such as `silenced`.
    hidden: Vec<String>,
}

impl Query {
    pub(super) fn parse(uri: &Uri) -> Result<Self, Refusal> {
        let mut query = Self::default();
        for (name, value) in form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()) {
            match &*name {
                _ if value.is_empty() => {}
                "filter" => query.filters.push(matchers(&value)?),
                "receiver" => query.receiver = Some(Matcher::new(name, Operator::Matches, value).map_err(invalid)?),
                "receiver_matchers" => query.receiver_labels.push(matchers(&value)?),
                "active" | "silenced" | "inhibited" | "muted" | "pending" | "expired" => {
                    query.hidden.retain(|hidden| *hidden != name);
                    if !flag(&name, &value)? {
                        query.hidden.push(name.into_owned());
                    }
                }
                _ => {}
            }
        }
        Ok(query)
    }

    pub(super) fn hides(&self, state: &str) -> bool {
        self.hidden.iter().any(|hidden| hidden == state)
    }

    /// Returns whether one of the receivers passes the filters.
    pub(super) fn selects<'a>(&self, receivers: impl IntoIterator<Item = &'a str>) -> bool {
        receivers.into_iter().any(|name| {
            self.receiver.as_ref().is_none_or(|wanted| wanted.matches(name))
                && self.receiver_labels.iter().all(|wanted| wanted.matches(&receiver_labels(name)))
        })
    }
}

/// Alertmanager accepts more than the strict parser, whose errors are clearer.
fn matchers(text: &str) -> Result<Matchers, Refusal> {
    text.parse().or_else(|error| Matchers::from_alertmanager(text).map_err(|_| invalid(error)))
}

/// Alertmanager reads all unknown words as false, so a typing error hides alerts. Here it is an error.
fn flag(name: &str, value: &str) -> Result<bool, Refusal> {
    match &*value.to_lowercase() {
        "true" | "t" | "1" | "yes" | "y" | "on" | "ok" | "enabled" | "checked" | "selected" => Ok(true),
        "false" | "f" | "0" | "no" | "n" | "off" | "disabled" | "unchecked" | "unselected" => Ok(false),
        _ => Err(invalid(format!("`{name}` is {}; it must be true or false", quoted(value)))),
    }
}
