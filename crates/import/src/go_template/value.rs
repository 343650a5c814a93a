//! A Jinja expression with the type that it has in Go.

use super::layout;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Kind {
    /// The whole notification. Its fields are variables in Jinja, so it has no expression.
    Data,
    Alerts,
    Alert,
    Labels,
    /// Labels that also hold `generatorURL`, which is a field of its own in Alertmanager.
    Annotations,
    Pairs,
    Pair,
    Texts,
    Text,
    Number,
    Bool,
    /// A time, with the expression of its zone unless that is UTC.
    Time(Option<String>),
    /// One of several types, which only a condition can use.
    Mixed,
}

impl Kind {
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Data => "the notification",
            Self::Alerts => "a list of alerts",
            Self::Alert => "an alert",
            Self::Labels => "labels",
            Self::Annotations => "annotations",
            Self::Pairs => "a list of pairs",
            Self::Pair => "a pair",
            Self::Texts => "a list of texts",
            Self::Text => "a text",
            Self::Number => "a number",
            Self::Bool => "a boolean",
            Self::Time(_) => "a time",
            Self::Mixed => "a value without a fixed type",
        }
    }

    /// Returns the type of the items of a list, and a name for one.
    pub(super) fn item(&self) -> Option<(Self, &'static str)> {
        match self {
            Self::Alerts => Some((Self::Alert, "alert")),
            Self::Pairs => Some((Self::Pair, "pair")),
            Self::Texts => Some((Self::Text, "item")),
            _ => None,
        }
    }
}

/// The outermost operator of an expression, from the one that binds most tightly.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Level {
    Atom,
    Filter,
    Arithmetic,
    Comparison,
    Logic,
}

#[derive(Debug, Clone)]
pub(super) struct Value {
    pub(super) code: String,
    pub(super) kind: Kind,
    level: Level,
    /// The text, if it is constant.
    pub(super) literal: Option<String>,
}

impl Value {
    pub(super) fn new(code: impl Into<String>, kind: Kind, level: Level) -> Self {
        Self { code: code.into(), kind, level, literal: None }
    }

    pub(super) fn atom(code: impl Into<String>, kind: Kind) -> Self {
        Self::new(code, kind, Level::Atom)
    }

    pub(super) fn data() -> Self {
        Self::atom("true", Kind::Data)
    }

    pub(super) fn text(text: &str) -> Self {
        Self { literal: Some(text.to_owned()), ..Self::atom(quote(text), Kind::Text) }
    }

    /// Joins texts.
    pub(super) fn concat(mut parts: Vec<Self>) -> Self {
        if let Some(literals) = parts.iter().map(|part| part.literal.as_deref()).collect::<Option<String>>() {
            return Self::text(&literals);
        }
        parts.retain(|part| part.literal.as_deref() != Some(""));
        if let [only] = &parts[..] {
            return only.clone();
        }
        Self::new(operands(&parts, Level::Filter).join(" ~ "), Kind::Text, Level::Arithmetic)
    }

    /// Returns the code, in parentheses if it binds less tightly than `level`.
    pub(super) fn operand(&self, level: Level) -> String {
        if self.level > level { format!("({})", self.code) } else { self.code.clone() }
    }

    pub(super) fn filter(&self, filter: &str, kind: Kind) -> Self {
        Self::new(format!("{} | {filter}", self.operand(Level::Filter)), kind, Level::Filter)
    }

    pub(super) fn attribute(&self, name: &str, kind: Kind) -> Self {
        let is_plain = name.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
            && name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
        if is_plain {
            Self::atom(format!("{}.{name}", self.operand(Level::Atom)), kind)
        } else {
            self.subscript(&quote(name), kind)
        }
    }

    pub(super) fn subscript(&self, index: &str, kind: Kind) -> Self {
        Self::atom(format!("{}[{index}]", self.operand(Level::Atom)), kind)
    }

    /// Returns the value with only the items that Alertmanager has.
    pub(super) fn whole(&self) -> Self {
        match self.kind {
            Kind::Annotations => self.filter(r#"without("generatorURL")"#, Kind::Labels),
            _ => self.clone(),
        }
    }

    /// Replaces each first text with the second.
    pub(super) fn replace(&self, pairs: &[(&str, &str)]) -> Self {
        pairs.iter().fold(self.clone(), |value, (from, to)| {
            value.filter(&format!("replace({}, {})", quote(from), quote(to)), Kind::Text)
        })
    }

    /// Returns the text that Go prints for the value.
    pub(super) fn printed(&self) -> Result<Self, String> {
        let list = |open, items: &Self| {
            Self::concat(vec![Self::text(open), items.filter(r#"join(" ")"#, Kind::Text), Self::text("]")])
        };
        match &self.kind {
            Kind::Text => Ok(self.clone()),
            Kind::Number => Ok(self.filter("string", Kind::Text)),
            Kind::Bool => Ok(self.filter("string | lower", Kind::Text)),
            Kind::Time(_) => layout::format(self, "2006-01-02 15:04:05.999999999 -0700 MST"),
            Kind::Texts => Ok(list("[", self)),
            Kind::Labels | Kind::Annotations => {
                Ok(list("map[", &self.whole().filter(r#"items | map("join", ":")"#, Kind::Texts)))
            }
            other => Err(format!("printing {} is not supported", other.name())),
        }
    }
}

pub(super) fn operands(values: &[Value], level: Level) -> Vec<String> {
    values.iter().map(|value| value.operand(level)).collect()
}

/// Returns a string literal of Jinja.
pub(super) fn quote(text: &str) -> String {
    let escaped = text.replace('\\', r"\\").replace('"', "\\\"");
    format!("\"{}\"", escaped.replace('\n', r"\n").replace('\r', r"\r").replace('\t', r"\t"))
}
