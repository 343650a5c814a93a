use minijinja::Value;
use tidegate_event::IssueEvent;

use super::{Problem, TemplateError, Templates, describe};
use crate::context::variables;
use crate::worker;

/// A template for one text of a sink, such as a value in the body of a request.
///
/// It has the [variables](crate) of the other templates. The filter `escape_markdown` keeps a value from formatting a chat
/// message or mentioning anyone.
#[derive(Debug, Clone)]
pub struct TextTemplate {
    name: &'static str,
    templates: Templates,
}

impl TextTemplate {
    /// Compiles a template. `name` is its name in errors.
    ///
    /// # Errors
    /// If the syntax is invalid, a variable is unknown, or the template exceeds a [limit](crate).
    pub fn new(name: &'static str, source: &str) -> Result<Self, TemplateError> {
        let mut templates = Templates::new();
        templates.environment.add_filter("escape_markdown", |text: String| escape_markdown(&text));
        Ok(Self { name, templates: templates.with(name, source)? })
    }

    /// Sets the variable `external_url`.
    pub fn with_external_url(mut self, url: &str) -> Self {
        self.templates = self.templates.with_external_url(url);
        self
    }

    /// Returns the text for an issue.
    ///
    /// # Errors
    /// If the template fails with the values of this issue.
    pub fn render(&self, issue: &IssueEvent) -> Result<String, TemplateError> {
        self.render_with(issue, |issue| variables(issue, None))
    }

    pub(super) fn render_with(
        &self,
        issue: &IssueEvent,
        variables: fn(&IssueEvent) -> Value,
    ) -> Result<String, TemplateError> {
        let (name, environment, issue) = (self.name, self.templates.environment.clone(), issue.clone());
        let render = move || environment.get_template(name)?.render(variables(&issue));
        let text = worker::run(move || render().map_err(|error| describe(&error)));
        let text = text.unwrap_or_else(|cause| Err(Problem { line: None, cause }));
        text.map_err(|problem| TemplateError::new(self.name, &problem))
    }
}

fn escape_markdown(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            // Mentions have no escape. A zero-width space separates the name.
            '@' => escaped.push_str("@\u{200b}"),
            // Mattermost expands `<!channel>` and `<url|text>` before it reads backslashes.
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '&' => escaped.push_str("&amp;"),
            '\\' | '*' | '_' | '~' | '`' | '|' | '[' | ']' | '#' => escaped.extend(['\\', letter]),
            _ => escaped.push(letter),
        }
    }
    escaped
}
