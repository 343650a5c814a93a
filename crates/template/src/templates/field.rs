//! The templates of a sink's [fields](tidegate_sink::Field).

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, RandomState};
use std::ops::Range;

use tidegate_event::{IssueEvent, Name};

use super::{TemplateError, TextTemplate};
use crate::context::address_variables;
use crate::inputs;

/// The template of one value.
#[derive(Debug, Clone)]
pub struct FieldTemplate {
    name: &'static str,
    source: Source,
    is_valid: fn(&str) -> bool,
    is_address: bool,
    labels: Option<BTreeSet<Name>>,
}

#[derive(Debug, Clone)]
enum Source {
    Literal(String),
    Compiled(Box<TextTemplate>),
}

impl FieldTemplate {
    /// Compiles the template of the key `name`.
    ///
    /// # Errors
    /// Those of [`TextTemplate::new`].
    pub fn new(name: &'static str, source: &str) -> Result<Self, TemplateError> {
        let labels = inputs::labels(source);
        let source = if crate::has_tags(source) {
            Source::Compiled(Box::new(TextTemplate::new(name, source)?))
        } else {
            Source::Literal(source.trim().to_owned())
        };
        Ok(Self { name, source, is_valid: |_| true, is_address: false, labels })
    }

    /// Sets whether it selects a channel or a responder. For a group, it then has the variables of a member.
    #[doc(hidden)]
    pub fn with_address(self, is_address: bool) -> Self {
        Self { is_address, ..self }
    }

    /// Returns the names of the labels that can change its result for a single issue; `None` if any label can.
    #[doc(hidden)]
    pub fn labels(&self) -> Option<&BTreeSet<Name>> {
        self.labels.as_ref()
    }

    /// Accepts only the results that pass `is_valid`.
    pub fn with_check(mut self, is_valid: fn(&str) -> bool) -> Self {
        self.is_valid = is_valid;
        self
    }

    /// Sets the variable `external_url`.
    pub fn with_external_url(mut self, url: &str) -> Self {
        if let Source::Compiled(template) = self.source {
            self.source = Source::Compiled(Box::new(template.with_external_url(url)));
        }
        self
    }

    /// Returns the text of a template without tags.
    pub fn literal(&self) -> Option<&str> {
        if let Source::Literal(text) = &self.source { Some(text) } else { None }
    }

    /// Returns the trimmed result; `None` if it is empty or invalid, or the template fails. It logs the last two.
    pub fn render(&self, issue: &IssueEvent) -> Option<String> {
        let text = self.try_render(issue).filter(|text| !text.is_empty())?;
        if !(self.is_valid)(&text) {
            let value = tidegate_event::text::line(&text, 80);
            tracing::warn!(
                issue = issue.key.id(),
                key = self.name,
                value,
                "a template gave an invalid value; using the default"
            );
            return None;
        }
        Some(text)
    }

    fn try_render(&self, issue: &IssueEvent) -> Option<String> {
        let template = match &self.source {
            Source::Literal(text) => return Some(text.clone()),
            Source::Compiled(template) => template,
        };
        let log = |error: &TemplateError| {
            tracing::warn!(issue = issue.key.id(), %error, "a template failed; using the default");
        };
        let text =
            if self.is_address { template.render_with(issue, address_variables) } else { template.render(issue) };
        Some(text.inspect_err(log).ok()?.trim().to_owned())
    }
}

/// A template whose result is the mentions that are written in it.
///
/// Each mention is replaced by a random number before the template is compiled. A label cannot contain that number, so it
/// can select a mention through a condition, but never add one.
#[derive(Debug, Clone)]
pub struct MentionTemplate {
    template: FieldTemplate,
    /// Each number with its mention.
    mentions: Vec<(String, String)>,
}

impl MentionTemplate {
    /// Compiles a template. `find` returns the byte ranges of the mentions in a text, in order.
    ///
    /// # Errors
    /// Those of [`TextTemplate::new`].
    pub fn new(name: &'static str, source: &str, find: fn(&str) -> Vec<Range<usize>>) -> Result<Self, TemplateError> {
        // Errors must quote the original text.
        FieldTemplate::new(name, source)?;
        let random = RandomState::new();
        let mut mentions = Vec::new();
        let mut marked = String::new();
        let mut end = 0;
        for range in find(source) {
            let (Some(before), Some(mention)) = (source.get(end..range.start), source.get(range.clone())) else {
                continue;
            };
            let number = format!("{:020}", random.hash_one(mention));
            marked.extend([before, &number]);
            mentions.push((number, mention.to_owned()));
            end = range.end;
        }
        marked.push_str(&source[end..]);
        Ok(Self { template: FieldTemplate::new(name, &marked)?, mentions })
    }

    /// Sets the variable `external_url`.
    pub fn with_external_url(mut self, url: &str) -> Self {
        self.template = self.template.with_external_url(url);
        self
    }

    /// Returns whether the template has no tags.
    pub fn is_literal(&self) -> bool {
        self.template.literal().is_some()
    }

    /// Returns whether the template contains a mention.
    pub fn has_mentions(&self) -> bool {
        !self.mentions.is_empty()
    }

    /// Returns the mentions for an issue; `None` if the template fails.
    pub fn render(&self, issue: &IssueEvent) -> Option<Vec<&str>> {
        let text = self.template.try_render(issue)?;
        let found = self.mentions.iter().filter(|(number, _)| text.contains(number));
        Some(found.map(|(_, mention)| mention.as_str()).collect())
    }
}
