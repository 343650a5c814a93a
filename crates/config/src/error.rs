use std::fmt;
use std::sync::Arc;

/// The maximum number of errors printed; the others are counted.
const MAX_PRINTED: usize = 50;
/// The maximum number of errors collected for a file. Each takes time and memory.
pub(crate) const MAX_COLLECTED: usize = 2_000;

/// An error in a configuration: its location, the value found and the valid values.
///
/// `Display` prints one line that starts with the location: `tidegate.toml:12:1: unknown key …`. It contains no secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigError {
    pub(crate) kind: ConfigErrorKind,
    pub(crate) file: Arc<str>,
    pub(crate) location: Option<Location>,
    pub(crate) key: Option<String>,
    pub(crate) message: String,
    pub(crate) help: Option<String>,
}

/// A location in the file, with the text of its line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Location {
    pub(crate) line: usize,
    pub(crate) column: usize,
    /// The line, with `***` in place of possible secrets.
    pub(crate) text: String,
    /// The characters of `text` to underline.
    pub(crate) marked: std::ops::Range<usize>,
}

/// The kinds of [`ConfigError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ConfigErrorKind {
    /// The file cannot be read, is a folder, is too large, or is not text.
    Unreadable,
    /// The file is not valid TOML.
    Syntax,
    /// An unknown key.
    UnknownKey,
    /// A source, sink or detector that is not registered.
    UnknownKind,
    /// A value with the wrong type or out of range.
    InvalidValue,
    /// A required key or table is missing.
    Missing,
    /// Two tables have the same name.
    Duplicate,
    /// Two values contradict each other.
    Contradiction,
    /// A secret that is missing or cannot be read.
    Secret,
}

impl ConfigError {
    /// Returns the kind of error.
    pub fn kind(&self) -> ConfigErrorKind {
        self.kind
    }

    /// Returns the name of the file.
    pub fn file(&self) -> &str {
        &self.file
    }

    /// Returns the line, starting at 1; `None` if the error concerns the whole file.
    pub fn line(&self) -> Option<usize> {
        self.location.as_ref().map(|location| location.line)
    }

    /// Returns the column in characters, starting at 1; `None` if the error concerns the whole file.
    pub fn column(&self) -> Option<usize> {
        self.location.as_ref().map(|location| location.column)
    }

    /// Returns the key in a [tenant's data](crate::Registry::tenant_integration), such as `token` or `route.0.match`; `None` if
    /// the error concerns all of the data, or a file.
    pub fn key(&self) -> Option<&str> {
        self.key.as_deref()
    }

    /// Returns the message without the location.
    pub fn message(&self) -> &str {
        &self.message
    }

    /// Returns further help, such as the list of valid keys.
    pub fn help(&self) -> Option<&str> {
        self.help.as_deref()
    }

    /// Prints the message, the line of the file with the error underlined, and the help.
    fn write_block(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { file, message, .. } = self;
        writeln!(f, "error: {message}")?;
        let Some(Location { line, column, text, marked }) = &self.location else {
            return self.help.as_ref().map_or(Ok(()), |help| writeln!(f, " = help: {help}"));
        };
        let margin = " ".repeat(line.to_string().len());
        let (blank, marks) = (" ".repeat(marked.start), "^".repeat(marked.len().max(1)));
        writeln!(f, "{margin}--> {file}:{line}:{column}")?;
        writeln!(f, "{margin} |")?;
        writeln!(f, "{line} | {text}")?;
        writeln!(f, "{margin} | {blank}{marks}")?;
        self.help.as_ref().map_or(Ok(()), |help| writeln!(f, "{margin} = help: {help}"))
    }
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.location {
            Some(Location { line, column, .. }) => write!(f, "{}:{line}:{column}: {}", self.file, self.message),
            None => f.write_str(&self.message),
        }
    }
}

impl std::error::Error for ConfigError {}

/// The errors of a configuration, in the order of the file: at least one, and at most 2,000.
///
/// `Display` prints each error with its line of the file, underlined, and then the total. Possible secrets are printed
/// as `***`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigErrors {
    errors: Vec<ConfigError>,
}

impl ConfigErrors {
    pub(crate) fn new(mut errors: Vec<ConfigError>) -> Self {
        errors.sort_by_key(|error| error.location.as_ref().map(|location| (location.line, location.column)));
        Self { errors }
    }

    /// Iterates over the errors.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &ConfigError> {
        self.errors.iter()
    }
}

impl From<ConfigError> for ConfigErrors {
    fn from(error: ConfigError) -> Self {
        Self::new(vec![error])
    }
}

impl fmt::Display for ConfigErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for error in self.errors.iter().take(MAX_PRINTED) {
            error.write_block(f)?;
            writeln!(f)?;
        }
        let file = self.errors.first().map_or("", |error| &error.file);
        match self.errors.len() {
            1 => write!(f, "1 error in {file}"),
            MAX_COLLECTED => write!(f, "at least {MAX_COLLECTED} errors in {file}; {MAX_PRINTED} are shown"),
            number if number > MAX_PRINTED => write!(f, "{number} errors in {file}; the first {MAX_PRINTED} are shown"),
            number => write!(f, "{number} errors in {file}"),
        }
    }
}

impl std::error::Error for ConfigErrors {}
