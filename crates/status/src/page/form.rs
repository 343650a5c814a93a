//! The fields of a form, as the visitor has submitted them.

use std::sync::Arc;

use axum::Extension;

/// The most fields that are read. No form has as many, and a body has room for a hundred thousand.
const MAX_FIELDS: usize = 32;
/// The field that describes the change in a sentence. Each form has it, so that a refusal can name the change.
const SUBJECT: &str = "subject";
/// The fields that visitors type or choose, with their labels.
const LABELS: [(&str, &str); 11] = [
    ("labels", "Matchers"),
    ("cluster", "Cluster"),
    ("node", "Node"),
    ("kind", "Issue kind"),
    ("part", "Part of the node"),
    ("integration", "Integration"),
    ("start", "Start"),
    ("duration", "Duration"),
    ("author", "Your name"),
    ("reason", "Reason"),
    ("note", "Note"),
];

/// The form of a POST request, which [`guard`](super::guard) has read.
pub(super) type Submitted = Extension<Arc<Form>>;

/// The names and values of the fields. The first value of a name counts.
#[derive(Default)]
pub(super) struct Form(Vec<(String, String)>);

/// A field that the visitor has typed or chosen.
pub(super) struct Input<'a> {
    pub(super) name: &'a str,
    pub(super) label: String,
    pub(super) value: &'a str,
}

impl Form {
    /// Parses a body or a query. The radio button `issues` holds the criteria of a mute, which become separate fields.
    pub(super) fn parse(encoded: &[u8]) -> Self {
        let pairs = |encoded| form_urlencoded::parse(encoded).take(MAX_FIELDS).map(owned).collect::<Vec<_>>();
        let mut form = Self(pairs(encoded));
        let criteria = form.text("issues").to_owned();
        form.0.retain(|(name, _)| name != "issues");
        form.0.extend(pairs(criteria.as_bytes()));
        form
    }

    /// Returns the text that [`parse`](Self::parse) reads.
    pub(super) fn encode(&self) -> String {
        form_urlencoded::Serializer::new(String::new()).extend_pairs(&self.0).finish()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns a field exactly as it was submitted.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(found, _)| found == name).map(|(_, value)| value.as_str())
    }

    /// Returns a field without the spaces around it. A missing field is empty.
    pub(super) fn text(&self, name: &str) -> &str {
        self.get(name).unwrap_or_default().trim()
    }

    /// Returns the [`text`](Self::text) of a field unless it is empty.
    pub(super) fn value(&self, name: &str) -> Option<&str> {
        Some(self.text(name)).filter(|text| !text.is_empty())
    }

    pub(super) fn subject(&self) -> Option<&str> {
        self.value(SUBJECT)
    }

    /// Returns the time zone of `start`. The script sends that of the browser.
    pub(super) fn zone(&self) -> &str {
        self.value("zone").unwrap_or("UTC")
    }

    /// Returns the fields that the visitor has typed or chosen.
    pub(super) fn inputs(&self) -> Vec<Input<'_>> {
        let input = |(name, label): (&'static str, &str)| {
            let label = if name == "start" { format!("{label} in {}", self.zone()) } else { label.to_owned() };
            Some(Input { name, label, value: self.get(name)? })
        };
        LABELS.into_iter().filter_map(input).collect()
    }

    /// Returns the other fields, such as the episodes of a preview.
    pub(super) fn hidden(&self) -> Vec<&(String, String)> {
        self.0.iter().filter(|(name, _)| LABELS.iter().all(|(typed, _)| typed != name)).collect()
    }
}

fn owned((name, value): (impl Into<String>, impl Into<String>)) -> (String, String) {
    (name.into(), value.into())
}
