use minijinja::{Environment, ErrorKind, UndefinedBehavior};
use tidegate_event::{IssueEvent, IssueState, Severity};
use tidegate_sink::Sink;

use crate::Templated;
use crate::context::{sample, variables};

/// The most instructions for one text. An endless loop ends here, after some milliseconds.
const FUEL: u64 = 100_000;

/// The templates for the texts of issues. Texts without a template stay as they are.
#[derive(Debug, Clone)]
pub struct Templates {
    environment: Environment<'static>,
}

/// An invalid template.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct TemplateError {
    message: String,
}

const SUMMARY: &str = "summary";
const CAUSE: &str = "cause";
const REMEDY: &str = "remedy";

impl Templates {
    /// Creates a set without templates.
    pub fn new() -> Self {
        let mut environment = Environment::new();
        environment.set_undefined_behavior(UndefinedBehavior::Strict);
        environment.set_fuel(Some(FUEL));
        // Errors then contain the location.
        environment.set_debug(true);
        Self { environment }
    }

    /// Sets the template for the line that names the problem.
    ///
    /// # Errors
    /// If the syntax is invalid or a variable is unknown.
    pub fn with_summary(self, template: impl Into<String>) -> Result<Self, TemplateError> {
        self.with(SUMMARY, template.into())
    }

    /// Sets the template for the cause.
    ///
    /// # Errors
    /// If the syntax is invalid or a variable is unknown.
    pub fn with_cause(self, template: impl Into<String>) -> Result<Self, TemplateError> {
        self.with(CAUSE, template.into())
    }

    /// Sets the template for the recommended action.
    ///
    /// # Errors
    /// If the syntax is invalid or a variable is unknown.
    pub fn with_remedy(self, template: impl Into<String>) -> Result<Self, TemplateError> {
        self.with(REMEDY, template.into())
    }

    /// Returns a sink that receives issues with these texts.
    pub fn apply<S: Sink>(self, sink: S) -> Templated<S> {
        Templated::new(sink, self)
    }

    /// Returns the issue with the texts of the templates. If a template fails, the default text stays.
    pub fn render(&self, issue: &IssueEvent) -> IssueEvent {
        let text = |name| match self.render_one(name, issue)? {
            Ok(text) => Some(text),
            Err(error) => {
                tracing::warn!(template = name, issue = issue.key.id(), %error, "a template failed; sending the default text");
                None
            }
        };
        let mut rendered = issue.clone();
        // An empty line would be no alert.
        if let Some(summary) = text(SUMMARY).filter(|text| !text.trim().is_empty()) {
            rendered.summary = summary.replace(['\r', '\n'], " ");
        }
        if let Some(cause) = text(CAUSE) {
            rendered.cause = cause;
        }
        if let Some(remedy) = text(REMEDY) {
            rendered.remedy = remedy.into();
        }
        rendered
    }

    fn with(mut self, name: &'static str, template: String) -> Result<Self, TemplateError> {
        self.environment.add_template_owned(name, template).map_err(|error| TemplateError::new(name, &error))?;
        for severity in Severity::ALL {
            for state in [IssueState::Open, IssueState::Closed] {
                self.render_one(name, &sample(severity, state)).transpose()?;
            }
        }
        Ok(self)
    }

    /// Returns `None` without a template of this name.
    fn render_one(&self, name: &'static str, issue: &IssueEvent) -> Option<Result<String, TemplateError>> {
        let template = self.environment.get_template(name).ok()?;
        Some(template.render(variables(issue)).map_err(|error| TemplateError::new(name, &error)))
    }
}

impl Default for Templates {
    fn default() -> Self {
        Self::new()
    }
}

impl TemplateError {
    fn new(name: &str, error: &minijinja::Error) -> Self {
        let line = error.line().filter(|line| *line > 1).map(|line| format!(" in line {line}")).unwrap_or_default();
        let cause = match error.kind() {
            ErrorKind::UndefinedError => "unknown variable".to_owned(),
            ErrorKind::OutOfFuel => "it takes too many steps".to_owned(),
            kind => error.detail().map_or_else(|| kind.to_string(), str::to_owned),
        };
        let found = error.template_source().zip(error.range()).and_then(|(source, range)| source.get(range));
        let found = found.map(|found| format!(" `{}`", found.escape_debug())).unwrap_or_default();
        Self { message: format!("the template `{name}` is invalid{line}: {cause}{found}") }
    }
}

#[cfg(test)]
mod tests {
    use tidegate_event::{GroupContent, IssueKey, Labels, Origin, Resource};
    use tidegate_testkit::sample::Episode;

    use super::*;

    #[test]
    fn texts_use_the_values_of_the_issue() {
        let templates = Templates::new()
            .with_summary(
                "{% if state == 'closed' %}OK{% else %}{{ severity | upper }}{% endif %}\n{{ cluster }}: {{ kind }}",
            )
            .and_then(|templates| templates.with_remedy("{{ remedy }} See https://wiki.example.com/{{ kind }}"))
            .expect("valid");
        let episode = Episode::new("disk-usage");
        let (open, closed) = (episode.open(), episode.close());
        let rendered = templates.render(&open);
        assert_eq!((rendered.summary.as_str(), &rendered.cause), ("WARNING orders: disk-usage", &open.cause));
        assert_eq!(*rendered.remedy, *format!("{} See https://wiki.example.com/disk-usage", open.remedy));
        assert_eq!(templates.render(&closed).summary, "OK orders: disk-usage");
    }

    #[test]
    fn texts_see_a_group_and_a_single_issue_alike() {
        let template = "{{ labels.alertname }}/{{ annotations.team }}/{% for name in group_labels %}{{ name }}{% endfor %}/\
                        {{ firing }}{% for alert in alerts %} {{ alert.labels.id }}={{ alert.state }}{% endfor %}";
        let templates = Templates::new().with_summary(template).expect("valid");
        let own = Episode::new("disk-usage");
        assert_eq!(templates.render(&own.open()).summary, "disk-usage///1 =open");

        let member = |id: &str, issue: IssueEvent| {
            let key = issue.key.clone().with_labels(Labels::from_iter([("id", id)]));
            (&IssueEvent { key, ..issue }).into()
        };
        let alerts = vec![member("a", own.open()), member("b", own.close())];
        let key = IssueKey::new(Origin::GROUP_KIND, Resource::new())
            .with_labels(Labels::from_iter([("site", "1"), ("__group__", "7")]))
            .with_annotations(Labels::from_iter([("team", "db")]))
            .with_group(GroupContent::new(Labels::from_iter([("alertname", "Slow")]), 30, alerts));
        assert_eq!(templates.render(&IssueEvent { key, ..own.open() }).summary, "Slow/db/site/30 a=open b=closed");
    }

    #[test]
    fn invalid_templates_are_refused() {
        for (template, cause) in [
            ("{{ summary", "unexpected end of input"),
            ("{{ sumary }}", "unknown variable `sumary`"),
            ("{% if severity == 'critical' %}{{ nodes }}{% endif %}", "unknown variable `nodes`"),
            (
                "{% for a in range(100000) %}{% for b in range(100000) %}{% endfor %}{% endfor %}",
                "it takes too many steps",
            ),
        ] {
            let error = Templates::new().with_summary(template).expect_err(template).to_string();
            assert!(error.starts_with("the template `summary` is invalid") && error.contains(cause), "{error}");
        }
    }

    #[test]
    fn a_template_that_fails_or_is_empty_leaves_the_default_text() {
        let template = "{% if part %}{% else %}{{ readings[7].value }}{% endif %}";
        let templates = Templates::new().with_summary(template).expect("valid for the samples");
        let issue = Episode::new("core-load").open();
        assert_eq!(templates.render(&issue), issue);
    }
}
