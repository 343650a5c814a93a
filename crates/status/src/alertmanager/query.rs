use axum::http::Uri;
use tidegate_router::{Matcher, Matchers, Operator};

use super::invalid;
use crate::intake::quoted;
use crate::response::Refusal;

/// The filters of a list. Unknown parameters are ignored, because newer clients send more.
#[derive(Default)]
pub(super) struct Query {
    pub(super) filters: Vec<Matchers>,
    receiver: Option<Matcher>,
    /// The states that are left out, such as `silenced`.
    hidden: Vec<String>,
}

impl Query {
    pub(super) fn parse(uri: &Uri) -> Result<Self, Refusal> {
        let mut query = Self::default();
        for (name, value) in form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()) {
            match &*name {
                _ if value.is_empty() => {}
                "filter" => query.filters.push(value.parse().map_err(invalid)?),
                "receiver" => query.receiver = Some(Matcher::new(name, Operator::Matches, value).map_err(invalid)?),
                "active" | "silenced" | "inhibited" | "muted" => match &*value.to_lowercase() {
                    "true" | "1" => {}
                    "false" | "0" => query.hidden.push(name.into_owned()),
                    _ => return Err(invalid(format!("`{name}` is {}; it must be true or false", quoted(&value)))),
                },
                _ => {}
            }
        }
        Ok(query)
    }

    pub(super) fn hides(&self, state: &str) -> bool {
        self.hidden.iter().any(|hidden| hidden == state)
    }

    /// Returns whether one of the receivers is selected, or there is no such filter.
    pub(super) fn selects<'a>(&self, receivers: impl IntoIterator<Item = &'a str>) -> bool {
        self.receiver.as_ref().is_none_or(|wanted| receivers.into_iter().any(|name| wanted.matches(name)))
    }
}
