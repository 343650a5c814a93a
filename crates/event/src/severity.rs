use std::fmt;
use std::str::FromStr;

use serde::de::{self, EnumAccess, VariantAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

const NAMES: [&str; 4] = ["info", "warning", "error", "critical"];

/// The words that other programs and teams use for each severity.
const WORDS: [(Severity, &[&str]); 4] = [
    (Severity::Info, &["info", "information", "informational", "notice", "none", "low", "p4", "p5", "sev4", "sev5"]),
    (Severity::Warning, &["warning", "warn", "minor", "medium", "moderate", "average", "p3", "sev3"]),
    (Severity::Error, &["error", "err", "high", "major", "p2", "sev2"]),
    (
        Severity::Critical,
        &["critical", "crit", "page", "urgent", "fatal", "emergency", "emerg", "disaster", "p0", "p1", "sev0", "sev1"],
    ),
];

/// The severity of an issue or notification, from lowest to highest.
///
/// Parsing and deserializing also accept the usual other words, such as `WARN`, `crit`, `P1` and `SEV-2`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Information only; no action is needed.
    Info,
    /// Needs action within working hours.
    Warning,
    /// Needs action soon.
    Error,
    /// Needs action immediately.
    Critical,
}

impl Severity {
    /// All severities, from lowest to highest.
    pub const ALL: [Self; 4] = [Self::Info, Self::Warning, Self::Error, Self::Critical];

    /// Returns the name as in JSON and in the configuration.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Info => "info",
            Self::Warning => "warning",
            Self::Error => "error",
            Self::Critical => "critical",
        }
    }
}

impl fmt::Display for Severity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// Ignores letter case, blanks, `-` and `_`. The error lists the valid names.
impl FromStr for Severity {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let letters = text.chars().filter(|letter| !letter.is_whitespace() && !matches!(letter, '-' | '_'));
        let letters = letters.map(|letter| letter.to_ascii_lowercase());
        let found = WORDS.iter().find(|(_, words)| words.iter().any(|word| word.chars().eq(letters.clone())));
        found.map(|(severity, _)| *severity).ok_or_else(|| "a severity is info, warning, error or critical".to_owned())
    }
}

/// Reads an enum, as a derived implementation does, so that schemas and errors list the four names.
impl<'de> Deserialize<'de> for Severity {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_enum("Severity", &NAMES, SeverityVisitor)
    }
}

struct SeverityVisitor;

impl<'de> de::DeserializeSeed<'de> for SeverityVisitor {
    type Value = Severity;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Severity, D::Error> {
        deserializer.deserialize_identifier(self)
    }
}

impl<'de> Visitor<'de> for SeverityVisitor {
    type Value = Severity;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("info, warning, error or critical")
    }

    fn visit_enum<A: EnumAccess<'de>>(self, access: A) -> Result<Severity, A::Error> {
        let (severity, variant) = access.variant_seed(self)?;
        variant.unit_variant().map(|()| severity)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Severity, E> {
        text.parse().map_err(|_| E::unknown_variant(text, &NAMES))
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<Severity, E> {
        self.visit_str(&String::from_utf8_lossy(bytes))
    }

    /// Binary formats store the index of the variant.
    fn visit_u64<E: de::Error>(self, index: u64) -> Result<Severity, E> {
        let found = usize::try_from(index).ok().and_then(|index| Severity::ALL.get(index).copied());
        found.ok_or_else(|| E::invalid_value(de::Unexpected::Unsigned(index), &self))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_and_deserializes_the_words_of_other_programs() {
        for (expected, words) in [
            (Severity::Critical, &["critical", " critical ", "crit", "P1", "sev1", "SEV-1", "Sev 0", "urgent"][..]),
            (Severity::Error, &["error", "ERR", "p2", "High"]),
            (Severity::Warning, &["warning", "WARN", "sev_3"]),
            (Severity::Info, &["info", "none", "P5"]),
        ] {
            for word in words {
                assert_eq!(word.parse(), Ok(expected), "{word}");
                assert_eq!(serde_json::from_value::<Severity>((*word).into()).ok(), Some(expected), "{word}");
            }
        }
        for word in ["", "waring", "p10", "non-critical", "1"] {
            assert!(word.parse::<Severity>().is_err(), "{word}");
        }
    }
}
