//! Writes Jinja, and keeps literal text from being read as tags.

/// The longest template that tidegate accepts, in bytes.
const MAX_LENGTH: usize = 64 * 1024;

#[derive(Default)]
pub(super) struct Output {
    jinja: String,
    /// The text since the last tag. Its escapes depend on what follows.
    text: String,
}

impl Output {
    pub(super) fn text(&mut self, text: &str) {
        self.text.push_str(text);
    }

    pub(super) fn print(&mut self, expression: &str) {
        self.tag(&format!("{{{{ {expression} }}}}"));
    }

    pub(super) fn statement(&mut self, statement: &str) {
        self.tag(&format!("{{% {statement} %}}"));
    }

    pub(super) fn tag(&mut self, tag: &str) {
        self.flush(Some('{'));
        self.jinja.push_str(tag);
    }

    pub(super) fn check(&self) -> Result<(), String> {
        check_length(self.jinja.len() + self.text.len())
    }

    pub(super) fn finish(mut self) -> String {
        self.flush(None);
        // Jinja drops the last line break of a template.
        if self.jinja.ends_with('\n') {
            self.jinja.push('\n');
        }
        self.jinja
    }

    fn flush(&mut self, following: Option<char>) {
        let text = std::mem::take(&mut self.text);
        let mut letters = text.chars().peekable();
        while let Some(letter) = letters.next() {
            if letter == '{' && matches!(letters.peek().copied().or(following), Some('{' | '%' | '#')) {
                self.jinja.push_str(r#"{{ "{" }}"#);
            } else {
                self.jinja.push(letter);
            }
        }
    }
}

pub(super) fn check_length(length: usize) -> Result<(), String> {
    if length > MAX_LENGTH { Err("its translation is longer than the limit of 64 KiB".to_owned()) } else { Ok(()) }
}
