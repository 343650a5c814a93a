//! The layout of a remedy. It must also read well on one line, because a pager's app may drop the line breaks.

/// The most actions in a paragraph. More are a numbered list.
pub(crate) const MAX_UNNUMBERED: usize = 3;

/// A remedy that is being written.
#[derive(Debug)]
pub(crate) struct Form {
    text: String,
    is_numbered: bool,
    actions: usize,
    /// Whether the next words begin a line.
    has_break: bool,
}

impl Form {
    /// Creates a list with one action in each line.
    pub(crate) fn numbered() -> Self {
        Self { is_numbered: true, ..Self::paragraph() }
    }

    pub(crate) fn paragraph() -> Self {
        Self { text: String::new(), is_numbered: false, actions: 0, has_break: false }
    }

    pub(crate) fn action(&mut self, action: impl AsRef<str>) -> &mut Self {
        self.actions += 1;
        if self.is_numbered { self.text(format!("{}. {}", self.actions, action.as_ref())) } else { self.text(action) }
    }

    /// Adds words that are no action, such as a ban. In a list, they get their own line.
    pub(crate) fn text(&mut self, text: impl AsRef<str>) -> &mut Self {
        match () {
            () if self.text.is_empty() => {}
            () if self.is_numbered || self.has_break => self.text.push('\n'),
            () => self.text = super::with_period(&self.text) + " ",
        }
        self.text += text.as_ref();
        self.has_break = false;
        self
    }

    /// Adds words in their own line, such as the condition for the next actions.
    pub(crate) fn line(&mut self, text: impl AsRef<str>) -> &mut Self {
        self.has_break = true;
        self.text(text);
        self.has_break = true;
        self
    }

    pub(crate) fn actions(&self) -> usize {
        self.actions
    }

    pub(crate) fn finish(&mut self) -> String {
        std::mem::take(&mut self.text)
    }
}

/// Returns a remedy with a further sentence. After a list, that gets its own line.
pub(crate) fn with_note(remedy: &str, note: &str) -> String {
    if remedy.contains('\n') { format!("{remedy}\n{note}") } else { format!("{} {note}", super::with_period(remedy)) }
}
