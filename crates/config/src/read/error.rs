use std::fmt;

use serde::de::{self, Expected, Unexpected};

use super::Fault;
use crate::ConfigErrorKind;
use crate::suggestion::suggestion;

/// An error of serde or of a type. Its location is added while it is returned through the tree.
#[derive(Debug, Clone)]
pub(crate) struct ReadError {
    pub(crate) kind: ConfigErrorKind,
    pub(crate) message: String,
    pub(crate) help: Option<String>,
    pub(crate) fault: Fault,
}

/// A placeholder for a value until it is known to be public.
const INVALID_WORD: &str = "invalid value";

impl ReadError {
    pub(crate) fn new(kind: ConfigErrorKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into(), help: None, fault: Fault::Unknown }
    }

    /// Adds the value found, which must be public.
    pub(crate) fn with_word(mut self, word: &str) -> Self {
        if let Some(rest) = self.message.strip_prefix(INVALID_WORD) {
            self.message = format!("found `{}`{rest}", word.escape_debug());
        }
        self
    }

    /// Sets the cause unless it is known.
    pub(crate) fn at(mut self, fault: impl FnOnce() -> Fault) -> Self {
        if self.fault == Fault::Unknown {
            self.fault = fault();
        }
        self
    }
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for ReadError {}

impl de::Error for ReadError {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self::new(ConfigErrorKind::InvalidValue, message.to_string())
    }

    /// The message omits the value. The line of the file below it shows the value if it is public.
    fn invalid_type(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Self::new(ConfigErrorKind::InvalidValue, format!("found {}; expected {}", noun(found), InTomlTerms(expected)))
    }

    fn invalid_value(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        let found = match found {
            Unexpected::Signed(number) => number.to_string(),
            Unexpected::Unsigned(number) => number.to_string(),
            Unexpected::Float(number) => number.to_string(),
            Unexpected::Str(_) => "another text".to_owned(),
            found => noun(found).to_owned(),
        };
        Self::new(ConfigErrorKind::InvalidValue, format!("found {found}; expected {}", InTomlTerms(expected)))
    }

    fn invalid_length(length: usize, expected: &dyn Expected) -> Self {
        Self::new(
            ConfigErrorKind::InvalidValue,
            format!("found a list of {length}; expected {}", InTomlTerms(expected)),
        )
    }

    fn unknown_variant(found: &str, expected: &'static [&'static str]) -> Self {
        let known = expected.join(", ");
        let suggestion = suggestion(found, expected.iter().copied());
        let message = format!("{INVALID_WORD}; expected one of {known}{suggestion}");
        Self::new(ConfigErrorKind::InvalidValue, message)
    }

    fn unknown_field(found: &str, expected: &'static [&'static str]) -> Self {
        let message = format!("unknown key `{}`{}", found.escape_debug(), suggestion(found, expected.iter().copied()));
        Self::new(ConfigErrorKind::UnknownKey, message)
    }

    fn missing_field(key: &'static str) -> Self {
        let error = Self::new(ConfigErrorKind::Missing, format!("`{key}` is missing"));
        error.at(|| Fault::Missing { key, table: None })
    }
}

fn noun(found: Unexpected<'_>) -> &str {
    match found {
        Unexpected::Bool(true) => "true",
        Unexpected::Bool(false) => "false",
        Unexpected::Unsigned(_) | Unexpected::Signed(_) => "a whole number",
        Unexpected::Float(_) => "a number",
        Unexpected::Char(_) | Unexpected::Str(_) => "text",
        Unexpected::Seq => "a list",
        Unexpected::Map => "a table",
        Unexpected::Unit | Unexpected::Option => "nothing",
        Unexpected::Other(noun) => noun,
        _ => "something else",
    }
}

/// The expected type in TOML terms instead of serde's.
struct InTomlTerms<'a>(&'a dyn Expected);

impl fmt::Display for InTomlTerms<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words = self.0.to_string();
        f.write_str(match words.as_str() {
            "u8" | "u16" | "u32" | "u64" | "usize" => "a whole number of at least 0",
            "i8" | "i16" | "i32" | "i64" | "isize" => "a whole number",
            "f32" | "f64" => "a number",
            "a string" | "str" | "a borrowed string" => "text in quotes",
            "a character" => "one letter in quotes",
            "a boolean" => "true or false",
            "a sequence" => "a list",
            "a map" => "a table",
            words if words.starts_with("struct ") => "a table",
            words if words.starts_with("enum ") => "a word in quotes",
            words => words,
        })
    }
}
