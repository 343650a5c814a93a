mod text;

use std::collections::HashSet;

use minijinja::{Environment, Error, ErrorKind, UndefinedBehavior};
use tidegate_event::{IssueEvent, IssueState, Severity, WorstState};
use tidegate_sink::Sink;

pub use self::text::TextTemplate;
use crate::context::{sample, variables};
use crate::{Templated, filters, labels, limits, patterns, rewrite, worker};

pub(crate) mod field;

/// Values for the labels of the samples. A template that divides by a label, or splits it, fails on an empty one.
const STAND_INS: [&str; 2] = ["1", "1:1:1/1/1-1-1.1.1_1_1 1 1,1,1@1=1"];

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
        // Errors then contain the location.
        environment.set_debug(true);
        filters::register(&mut environment);
        labels::register(&mut environment);
        limits::register(&mut environment);
        patterns::register(&mut environment);
        Self { environment }.with_external_url("")
    }

    /// Sets the variable `external_url`, the URL of the status page. Default: empty.
    pub fn with_external_url(mut self, url: &str) -> Self {
        self.environment.add_global("external_url", url.to_owned());
        self
    }

    /// Sets the template for the line that names the problem.
    ///
    /// # Errors
    /// If the syntax is invalid, a variable is unknown, or the template exceeds a [limit](crate).
    pub fn with_summary(self, template: impl Into<String>) -> Result<Self, TemplateError> {
        self.with(SUMMARY, &template.into())
    }

    /// Sets the template for the cause.
    ///
    /// # Errors
    /// If the syntax is invalid, a variable is unknown, or the template exceeds a [limit](crate).
    pub fn with_cause(self, template: impl Into<String>) -> Result<Self, TemplateError> {
        self.with(CAUSE, &template.into())
    }

    /// Sets the template for the recommended action.
    ///
    /// # Errors
    /// If the syntax is invalid, a variable is unknown, or the template exceeds a [limit](crate).
    pub fn with_remedy(self, template: impl Into<String>) -> Result<Self, TemplateError> {
        self.with(REMEDY, &template.into())
    }

    /// Returns the variables that the template `name`, such as `summary`, reads in any of its branches.
    #[doc(hidden)]
    pub fn used_variables(&self, name: &str) -> HashSet<String> {
        let find = || Some(self.environment.get_template(name).ok()?.undeclared_variables(false));
        limits::on_large_stack(find).ok().flatten().unwrap_or_default()
    }

    /// Returns a sink that receives issues with these texts.
    pub fn apply<S: Sink>(self, sink: S) -> Templated<S> {
        Templated::new(sink, self)
    }

    /// Returns the issue with the texts of the templates. If a template fails, the default text stays.
    pub fn render(&self, issue: &IssueEvent) -> IssueEvent {
        let (environment, copy) = (self.environment.clone(), issue.clone());
        let texts = worker::run(move || {
            let variables = variables(&copy, None);
            [SUMMARY, CAUSE, REMEDY].map(|name| {
                let template = environment.get_template(name).ok()?;
                Some(template.render(&variables).map_err(|error| TemplateError::new(name, &describe(&error))))
            })
        });
        let texts = texts.unwrap_or_else(|error| {
            tracing::warn!(issue = issue.key.id(), %error, "the templates failed; sending the default texts");
            [None, None, None]
        });
        let log = |error: &TemplateError| {
            tracing::warn!(issue = issue.key.id(), %error, "a template failed; sending the default text");
        };
        let [summary, cause, remedy] = texts.map(|text| text?.inspect_err(log).ok());
        let mut rendered = issue.clone();
        let mut problem = issue.worst_state().cloned();
        // An empty line would be no alert.
        if let Some(summary) = summary.filter(|text| !text.trim().is_empty()) {
            rendered.summary = summary.replace(['\r', '\n'], " ");
            problem = problem.map(|problem| WorstState { summary: String::new(), ..problem });
        }
        if let Some(cause) = cause {
            rendered.cause = cause;
            problem = problem.map(|problem| WorstState { cause: String::new(), ..problem });
        }
        rendered.facts.set_problem(problem);
        if let Some(remedy) = remedy {
            rendered.remedy = remedy.into();
            // The template decides which instructions the reader gets.
            rendered = rendered.with_escalation(None);
        }
        rendered
    }

    fn with(mut self, name: &'static str, source: &str) -> Result<Self, TemplateError> {
        let invalid = |problem: String| TemplateError::new(name, &Problem { line: None, cause: problem });
        limits::check(source).map_err(|problem| TemplateError::new(name, &problem))?;
        let added = limits::on_large_stack(|| self.add(name, source).map_err(|error| describe(&error)));
        added.map_err(invalid)?.map_err(|problem| TemplateError::new(name, &problem))?;
        Ok(self)
    }

    /// Compiles a template, and renders it for each severity and state.
    fn add(&mut self, name: &'static str, source: &str) -> Result<(), Error> {
        self.environment.add_template_owned(name, rewrite::add_filters(source))?;
        let template = self.environment.get_template(name)?;
        for severity in Severity::ALL {
            for state in [IssueState::Open, IssueState::Closed] {
                let issue = sample(severity, state);
                let Err(error) = template.render(variables(&issue, None)) else { continue };
                let renders = |value| template.render(variables(&issue, Some(value))).is_ok();
                if !may_depend_on_labels(&error) || !STAND_INS.into_iter().any(renders) {
                    return Err(error);
                }
            }
        }
        Ok(())
    }
}

impl Default for Templates {
    fn default() -> Self {
        Self::new()
    }
}

impl TemplateError {
    fn new(name: &str, Problem { line, cause }: &Problem) -> Self {
        let line = line.filter(|line| *line > 1).map(|line| format!(" in line {line}")).unwrap_or_default();
        Self { message: format!("the template `{name}` is invalid{line}: {cause}") }
    }
}

/// The cause of an error, and its line in the template.
pub(crate) struct Problem {
    pub(crate) line: Option<usize>,
    pub(crate) cause: String,
}

fn describe(error: &Error) -> Problem {
    let cause = match error.kind() {
        ErrorKind::UndefinedError => "unknown variable".to_owned(),
        ErrorKind::OutOfFuel => format!("it takes too many steps or too much memory (limit: {} steps)", limits::FUEL),
        kind => error.detail().map_or_else(|| kind.to_string(), str::to_owned),
    };
    let found = location(error).and_then(rewrite::original);
    let found = found.map(|found| format!(" `{}`", found.chars().take(80).collect::<String>().escape_debug()));
    Problem { line: error.line(), cause: cause + &found.unwrap_or_default() }
}

/// Returns the part of the template that failed.
fn location(error: &Error) -> Option<&str> {
    error.template_source()?.get(error.range()?)
}

/// Returns whether other values of labels could avoid the error. They cannot fix a misspelled name.
fn may_depend_on_labels(error: &Error) -> bool {
    match error.kind() {
        ErrorKind::InvalidOperation => true,
        ErrorKind::UndefinedError => location(error).is_some_and(|found| found.contains(['[', '(', '|'])),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use tidegate_event::{Acknowledgement, GroupContent, IssueKey, Labels, Origin, Resource};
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
    fn texts_have_the_episode_its_page_and_its_acknowledgement() {
        let templates = Templates::new().with_cause("{{ episode }}|{{ url }}|{{ acknowledgement }}").expect("valid");
        let issue = Episode::new("disk-usage").open();
        let episode = issue.episode;
        assert_eq!(templates.render(&issue).cause, format!("{episode}||"));
        let acknowledgement = Acknowledgement::new("anna", issue.at);
        let issue = issue.with_external_url("https://t.example").with_acknowledgement(Some(acknowledgement));
        let expected = format!("{episode}|https://t.example/issues/{episode}|Acknowledged by anna");
        assert_eq!(templates.render(&issue).cause, expected);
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
            ("{% if not labels.team %}{{ sumary }}{% endif %}", "unknown variable `sumary`"),
            ("{{ alerts[0].ends_at | datetimeformat(tz='Berlin') }}", "unknown time zone \"Berlin\""),
            ("{{ opened_at | datetimeformat('%Q') }}", "invalid time format \"%Q\""),
            ("{{ summary | datetimeformat }}", "is not a time"),
            ("{{ summary is matching('(') }}", "invalid regular expression \"(\": unclosed group"),
            ("{{ ('a' * 9999) | regex_replace('.+', '$0' * 9999) }}", "it takes too many steps"),
            ("{{ summary | pairs }}", "expected labels or annotations"),
            ("{{ sumary | float }}", "unknown variable"),
            ("{{ sumary | truncate(9) }}", "unknown variable"),
            ("{{ 'a' in lables }}", "unknown variable"),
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
