//! The address of the list. It holds the whole state, so a link or a reload shows the same rows.

use axum::http::{StatusCode, Uri};
use tidegate_event::{EpisodeId, Name, Severity};
use tidegate_router::{Matcher, Operator, Totals};

use crate::api::deserialize_id;
use crate::intake::quoted;
use crate::response::Refusal;

/// The most rows whose members are shown. Each closed member needs look-ups in the store.
const MAX_OPENED: usize = 10;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::page) enum View {
    /// The open issues that are not muted, also the acknowledged ones.
    #[default]
    Open,
    /// Those of them that nobody has acknowledged.
    Unacknowledged,
    Acknowledged,
    /// The open issues that are inhibited, or muted for all integrations.
    Muted,
    Closed,
}

impl View {
    pub(super) const ALL: [Self; 5] = [Self::Open, Self::Unacknowledged, Self::Acknowledged, Self::Muted, Self::Closed];

    pub(in crate::page) fn as_str(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Unacknowledged => "unacknowledged",
            Self::Acknowledged => "acknowledged",
            Self::Muted => "muted",
            Self::Closed => "closed",
        }
    }
}

#[derive(Debug, Clone, Default)]
pub(in crate::page) struct Query {
    pub(in crate::page) view: View,
    /// The filter as it was typed. It may be invalid.
    pub(in crate::page) text: String,
    /// Unlike a matcher for the label, `critical` also finds alerts with `severity="page"`.
    pub(super) severity: Option<Severity>,
    /// Only the members of the open group with this episode.
    pub(in crate::page) group: Option<EpisodeId>,
    /// The period of the totals of the closed issues.
    days: Option<u16>,
    /// Only the members of the row with this ID.
    pub(super) row: Option<String>,
    /// The IDs of the rows whose members are shown.
    pub(super) opened: Vec<String>,
    pub(super) after: Option<String>,
}

impl Query {
    pub(in crate::page) fn parse(uri: &Uri) -> Result<Self, Refusal> {
        Self::from_text(uri.query().unwrap_or_default())
    }

    /// Returns the query for the members of a group.
    pub(in crate::page) fn of_group(episode: EpisodeId) -> Self {
        Self { group: Some(episode), ..Self::default() }
    }

    /// Ignores unknown parameters, which proxies and chats add to links.
    pub(in crate::page) fn from_text(text: &str) -> Result<Self, Refusal> {
        let mut query = Self::default();
        for (name, value) in form_urlencoded::parse(text.as_bytes()) {
            let invalid = |valid: &str| {
                Refusal::new(StatusCode::BAD_REQUEST, format!("`{name}` is {}; it must be {valid}", quoted(&value)))
            };
            match &*name {
                "view" => {
                    let view = View::ALL.into_iter().find(|view| view.as_str() == value);
                    query.view = view.ok_or_else(|| invalid("open, unacknowledged, acknowledged, muted or closed"))?;
                }
                "severity" => {
                    query.severity = Some(value.parse().map_err(|_| invalid("info, warning, error or critical"))?);
                }
                "group" => query.group = Some(deserialize_id(&value).ok_or_else(|| invalid("an episode"))?),
                "days" => {
                    let days = value.parse().ok().filter(|days| (1..=Totals::DAYS).contains(days));
                    query.days = Some(days.ok_or_else(|| invalid("a number from 1 to 90"))?);
                }
                "q" => query.add_term(&value),
                "cluster" => query.add_term(&matcher("cluster", &value)),
                "row" => query.row = Some(value.into_owned()),
                "open" => query.opened.push(value.into_owned()),
                "after" => query.after = Some(value.into_owned()),
                _ => {}
            }
        }
        query.opened.drain(..query.opened.len().saturating_sub(MAX_OPENED));
        Ok(query)
    }

    fn add_term(&mut self, term: &str) {
        format!("{} {term}", self.text).trim().clone_into(&mut self.text);
    }

    /// Returns whether the view is limited to some of its issues.
    pub(super) fn is_narrowed(&self) -> bool {
        !self.text.is_empty() || self.severity.is_some() || self.row.is_some()
    }

    /// Describes each condition that an issue must meet, apart from being open.
    pub(in crate::page) fn conditions(&self) -> Vec<String> {
        let conditions = [
            (!self.text.is_empty()).then(|| self.text.clone()),
            self.severity.map(|severity| format!("severity {severity}")),
            (self.view != View::Open).then(|| format!("{} issues", self.view.as_str())),
            self.group.map(|_| "the members of the group".to_owned()),
            self.row.as_ref().map(|_| "the members of one row".to_owned()),
        ];
        conditions.into_iter().flatten().collect()
    }

    /// Returns the query with its `?`, or nothing for the default.
    pub(in crate::page) fn link(&self) -> String {
        let group = self.group.map(|group| group.to_string());
        let days = self.days.filter(|_| self.view == View::Closed).map(|days| days.to_string());
        let pairs = [
            ("group", group.as_deref()),
            ("view", (self.view != View::Open).then(|| self.view.as_str())),
            ("q", (!self.text.is_empty()).then_some(&*self.text)),
            ("severity", self.severity.map(Severity::as_str)),
            ("days", days.as_deref()),
            ("row", self.row.as_deref()),
            ("after", self.after.as_deref()),
        ];
        let pairs = pairs.into_iter().filter_map(|(name, value)| Some((name, value?)));
        let pairs = pairs.chain(self.opened.iter().map(|id| ("open", &**id)));
        let text = form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish();
        if text.is_empty() { text } else { format!("?{text}") }
    }

    /// Returns the first page of the same search, with all rows.
    pub(super) fn first_page(&self) -> Self {
        Self { row: None, opened: Vec::new(), after: None, ..self.clone() }
    }

    pub(super) fn link_to_view(&self, view: View) -> String {
        Self { view, ..self.first_page() }.link()
    }

    pub(super) fn days(&self) -> u16 {
        self.days.unwrap_or(7)
    }

    pub(super) fn link_to_days(&self, days: u16) -> String {
        Self { days: Some(days), ..self.first_page() }.link()
    }

    pub(super) fn link_without_filter(&self) -> String {
        Self { view: self.view, ..Self::default() }.link()
    }

    /// Selects a severity, or all if it is selected already.
    pub(super) fn link_to_severity(&self, severity: Severity) -> String {
        Self { severity: (self.severity != Some(severity)).then_some(severity), ..self.first_page() }.link()
    }

    pub(super) fn link_to_label(&self, name: &Name, value: &Name) -> String {
        let mut query = self.first_page();
        let term = matcher(name, value);
        if !format!(" {}", query.text).contains(&format!(" {term}")) {
            query.add_term(&term);
        }
        query.link()
    }

    pub(super) fn link_to_row(&self, id: &str) -> String {
        Self { row: Some(id.to_owned()), ..self.first_page() }.link()
    }

    pub(super) fn link_to_page(&self, after: &str) -> String {
        Self { after: Some(after.to_owned()), opened: Vec::new(), ..self.clone() }.link()
    }

    /// Shows the members of a row, or hides them if they are shown.
    pub(super) fn link_to_toggle(&self, id: &str) -> String {
        let mut query = self.clone();
        query.opened.retain(|opened| opened != id);
        if query.opened.len() == self.opened.len() {
            query.opened.push(id.to_owned());
        }
        query.link()
    }

    /// Returns the query of a form for the issues of one row, from which the browser returns to this list.
    pub(in crate::page) fn link_to_action(&self, id: &str) -> String {
        let link = self.link();
        let separator = if link.is_empty() { '?' } else { '&' };
        let id: String = form_urlencoded::byte_serialize(id.as_bytes()).collect();
        format!("{link}{separator}only={id}")
    }
}

/// Returns the query for the open issues with a label.
pub(in crate::page) fn link_to_label(name: &str, value: &str) -> String {
    Query { text: matcher(name, value), ..Query::default() }.link()
}

/// Returns the query for the closed issues with these labels.
pub(in crate::page) fn link_to_closed(labels: impl IntoIterator<Item = (impl AsRef<str>, impl AsRef<str>)>) -> String {
    let terms: Vec<_> = labels.into_iter().map(|(name, value)| matcher(name.as_ref(), value.as_ref())).collect();
    Query { view: View::Closed, text: terms.join(" "), ..Query::default() }.link()
}

fn matcher(name: &str, value: &str) -> String {
    Matcher::new(name, Operator::Equal, value).map(|matcher| matcher.to_string()).unwrap_or_default()
}
