//! The limits and the escaping of a service.

use tidegate_event::text;

/// The longest title that leaves room for the status in a line of 256 characters.
const TITLE: usize = 200;
/// The longest short text, such as the resource.
const FIELD: usize = 300;
/// The longest address of a link. Longer ones are left out.
const LINK: usize = 1_000;

type Escape = fn(char) -> Option<&'static str>;

/// How the texts of a [`Message`](crate::Message) are cut and escaped.
///
/// Lengths count units of UTF-16 after escaping, which are at least as many as characters.
#[derive(Debug, Clone, Copy)]
pub struct Format {
    pub(crate) total: usize,
    pub(crate) bytes: Option<usize>,
    pub(crate) title: usize,
    pub(crate) field: usize,
    pub(crate) text: usize,
    pub(crate) list: usize,
    pub(crate) link: usize,
    escape: Escape,
    escape_code: Option<Escape>,
}

impl Format {
    /// Creates a format without escaping, in which all texts of a message together are at most `total` long. The addresses of
    /// links do not count. A `total` below 2,000 may leave no room for the cause, and may be exceeded.
    pub const fn new(total: usize) -> Self {
        Self {
            total,
            bytes: None,
            title: TITLE,
            field: FIELD,
            text: total,
            list: total,
            link: LINK,
            escape: |_| None,
            escape_code: None,
        }
    }

    /// Also limits all texts together to `limit` bytes of UTF-8. A `limit` below 4,000 may be exceeded.
    pub const fn with_bytes(mut self, limit: usize) -> Self {
        self.bytes = Some(limit);
        self
    }

    /// Sets the longest title. Default: 200.
    pub const fn with_title(mut self, limit: usize) -> Self {
        self.title = limit;
        self
    }

    /// Sets the longest field. Default: 300.
    pub const fn with_field(mut self, limit: usize) -> Self {
        self.field = limit;
        self
    }

    /// Sets the longest cause, remedy and message. Default: only the total.
    pub const fn with_text(mut self, limit: usize) -> Self {
        self.text = limit;
        self
    }

    /// Sets the longest list of measured values. Default: only the total.
    pub const fn with_list(mut self, limit: usize) -> Self {
        self.list = limit;
        self
    }

    /// Sets the longest address of a link. Longer ones are left out. Default: 1,000.
    pub const fn with_link(mut self, limit: usize) -> Self {
        self.link = limit;
        self
    }

    /// Sets the replacements of characters that have a meaning in the service's markup. They apply to all texts that come
    /// from users, and must prevent mentions and links.
    pub const fn with_escape(mut self, escape: fn(char) -> Option<&'static str>) -> Self {
        self.escape = escape;
        self
    }

    /// Keeps the code in the remedy between its backticks, and escapes it with `escape`. Code that does not fit is left
    /// out as a whole. Default: the remedy is cut and escaped like any other text.
    ///
    /// A service that does not use backticks for code can format the [`spans`](crate::Part::spans).
    pub const fn with_code(mut self, escape: fn(char) -> Option<&'static str>) -> Self {
        self.escape_code = Some(escape);
        self
    }

    pub(crate) fn remedy(&self, remedy: &str, limit: usize) -> String {
        match self.escape_code {
            Some(escape_code) => text::cut_with_code(remedy, limit, self.escape, escape_code),
            None => self.cut(remedy, limit),
        }
    }

    pub(crate) fn cut(&self, text: &str, limit: usize) -> String {
        text::cut_escaped(text, limit, self.escape)
    }

    pub(crate) fn cut_middle(&self, text: &str, limit: usize) -> String {
        text::cut_middle(text, limit, self.escape)
    }

    pub(crate) fn line_middle(&self, text: &str, limit: usize) -> String {
        text::line_middle(text, limit, self.escape)
    }

    pub(crate) fn line(&self, text: &str, limit: usize) -> String {
        text::line_escaped(text, limit, self.escape)
    }
}

/// Escapes the text of an HTML element. It is not sufficient for attributes.
pub fn escape_html(letter: char) -> Option<&'static str> {
    match letter {
        '&' => Some("&amp;"),
        '<' => Some("&lt;"),
        '>' => Some("&gt;"),
        _ => None,
    }
}

/// Escapes emphasis, code, links and quotes of Markdown with a backslash.
///
/// It does not prevent mentions such as `@channel`, or links from bare URLs. Disable these in the request.
pub fn escape_markdown(letter: char) -> Option<&'static str> {
    const ESCAPED: [&str; 11] = [r"\\", r"\*", r"\_", r"\~", r"\`", r"\|", r"\[", r"\]", r"\<", r"\>", r"\#"];
    ESCAPED.into_iter().find(|escaped| escaped.ends_with(letter))
}
