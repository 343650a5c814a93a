//! The name, severity, labels and texts of the issues of a rule.

use chrono::{DateTime, Utc};
use tidegate_detect::{IssueDetails, Ledger};
use tidegate_event::{EpisodeId, Facts, IssueEvent, IssueKey, IssueState, Labels, Name, Resource, Severity};
use tidegate_template::{TemplateError, Templates};

use crate::RuleError;

/// The labels that every own issue has.
const OWN_LABELS: [&str; 6] = ["alertname", "severity", "cluster", "instance", "part", "origin"];

/// The name, severity, labels and texts of the issues of a rule.
///
/// The texts are [templates](tidegate_template), such as `{{ labels.queue }} has {{ value }} messages`.
#[derive(Debug, Clone)]
#[must_use]
pub struct RuleAlert {
    name: Name,
    severity: Severity,
    labels: Labels,
    templates: Option<Templates>,
    external_url: Name,
    has_summary: bool,
}

impl RuleAlert {
    /// Creates a warning with the default texts. `name` is the kind of the issues.
    pub fn new(name: impl Into<Name>) -> Self {
        Self {
            name: name.into(),
            severity: Severity::Warning,
            labels: Labels::new(),
            templates: None,
            external_url: Name::default(),
            has_summary: false,
        }
    }

    /// Sets the severity. Default: warning.
    pub fn with_severity(self, severity: Severity) -> Self {
        Self { severity, ..self }
    }

    /// Sets labels for routes, mutes and templates. They replace the labels of a series that have the same names.
    ///
    /// # Errors
    /// If a name is invalid, or tidegate sets this label itself.
    pub fn with_labels(self, labels: Labels) -> Result<Self, RuleError> {
        for (name, _) in labels.iter() {
            check_label(name)?;
        }
        Ok(Self { labels, ..self })
    }

    /// Sets the template for the line that names the problem.
    ///
    /// # Errors
    /// If the syntax is invalid or a variable is unknown.
    pub fn with_summary(self, template: &str) -> Result<Self, RuleError> {
        Self { has_summary: true, ..self }.with_template(|templates| templates.with_summary(template))
    }

    /// Sets the template for the recommended action.
    ///
    /// # Errors
    /// If the syntax is invalid or a variable is unknown.
    pub fn with_remedy(self, template: &str) -> Result<Self, RuleError> {
        self.with_template(|templates| templates.with_remedy(template))
    }

    /// Sets the variable `external_url` of the templates, the URL of the status page. Default: empty.
    pub fn with_external_url(mut self, url: &str) -> Self {
        self.templates = self.templates.map(|templates| templates.with_external_url(url));
        self.external_url = url.to_owned().into();
        self
    }

    /// Returns the variables in the template `summary` or `remedy` that have a value only once the issue is open.
    #[doc(hidden)]
    pub fn missing_variables(&self, template: &str) -> Vec<&'static str> {
        let used = self.templates.as_ref().map(|templates| templates.used_variables(template)).unwrap_or_default();
        ["episode", "url", "acknowledgement", "guide"].into_iter().filter(|name| used.contains(*name)).collect()
    }

    /// Returns the name, which is the kind of the issues.
    pub fn name(&self) -> &Name {
        &self.name
    }

    /// Returns the severity.
    pub fn severity(&self) -> Severity {
        self.severity
    }

    /// Returns the key of the issue at `resource`, with the labels of its series and of the rule, and its [title](Ledger::TITLE).
    pub fn key(&self, resource: Resource, series: &Labels) -> IssueKey {
        let labels = series.iter().chain(self.labels.iter()).map(|(name, value)| (name.clone(), value.clone()));
        let place = if resource.is_empty() { String::new() } else { format!(" for {resource}") };
        let title = Labels::from_iter([(Ledger::TITLE, format!("Rule {}{place}", self.name))]);
        IssueKey::new(self.name.clone(), resource).with_extra_labels(labels.collect()).with_annotations(title)
    }

    /// Returns whether a template replaces the default summary.
    pub(crate) fn has_summary(&self) -> bool {
        self.has_summary
    }

    /// Replaces the default texts in `details` by those of the templates. If a template fails, the default text stays.
    ///
    /// The variables `value` and `limit` are those of the first reading. Templates are slow, so call it only for a finding.
    pub fn render(&self, key: &IssueKey, details: IssueDetails, opened_at: DateTime<Utc>) -> IssueDetails {
        let Some(templates) = &self.templates else { return details };
        let IssueDetails { severity, summary, cause, remedy, evidence } = details;
        let issue = templates.render(&IssueEvent {
            key: key.clone(),
            episode: EpisodeId::new(opened_at, [0; 10]),
            sequence: 1,
            state: IssueState::Open,
            severity,
            summary,
            cause,
            remedy,
            evidence,
            stale: false,
            opened_at,
            at: opened_at,
            facts: Facts::default(),
        });
        let IssueEvent { summary, cause, remedy, evidence, .. } = issue;
        IssueDetails { severity, summary, cause, remedy, evidence }
    }

    fn with_template(
        mut self,
        add: impl FnOnce(Templates) -> Result<Templates, TemplateError>,
    ) -> Result<Self, RuleError> {
        let templates = add(self.templates.take().unwrap_or_default().with_external_url(&self.external_url));
        self.templates = Some(templates.map_err(|error| RuleError::new(error.to_string()))?);
        Ok(self)
    }
}

fn check_label(name: &str) -> Result<(), RuleError> {
    if OWN_LABELS.contains(&name) {
        let own = OWN_LABELS.join(", ");
        return Err(RuleError::new(format!("tidegate sets the label `{name}` itself; choose a name other than {own}")));
    }
    let starts_well = name.starts_with(|letter: char| letter.is_ascii_alphabetic() || letter == '_');
    if !starts_well || !name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_') {
        let name = name.escape_debug();
        return Err(RuleError::new(format!("invalid label `{name}`; use letters, digits and `_`, and no digit first")));
    }
    Ok(())
}
