//! Label matchers, in all syntaxes of Alertmanager.

use std::fmt;

use crate::error::Result;
use crate::field::Field;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Operator {
    Equal,
    NotEqual,
    Regex,
    NotRegex,
}

impl Operator {
    /// `=` is last, because it is a prefix of `=~`.
    const ALL: [Self; 4] = [Self::Regex, Self::NotRegex, Self::NotEqual, Self::Equal];

    fn symbol(self) -> &'static str {
        match self {
            Self::Equal => "=",
            Self::NotEqual => "!=",
            Self::Regex => "=~",
            Self::NotRegex => "!~",
        }
    }
}

#[derive(PartialEq, Eq)]
pub(crate) struct Matcher {
    name: String,
    operator: Operator,
    value: String,
}

impl Matcher {
    /// Returns `true` if no alert can match both. Regular expressions are only compared as text.
    pub(crate) fn contradicts(&self, other: &Self) -> bool {
        use Operator::{Equal, NotEqual, NotRegex, Regex};
        self.name == other.name
            && match (self.operator, other.operator) {
                (Equal, Equal) => self.value != other.value,
                (Equal, NotEqual) | (NotEqual, Equal) | (Regex, NotRegex) | (NotRegex, Regex) => {
                    self.value == other.value
                }
                _ => false,
            }
    }

    fn validate(self, field: &Field<'_>) -> Result<Self> {
        if matches!(self.operator, Operator::Regex | Operator::NotRegex) && regex_syntax::parse(&self.value).is_err() {
            return Err(
                field.invalid("a regular expression such as db|ops, with a backslash before a literal ( [ or {")
            );
        }
        Ok(self)
    }
}

impl fmt::Display for Matcher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_plain = self.name.starts_with(|first: char| !first.is_ascii_digit())
            && self.name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
        let name = if is_plain { &self.name } else { &quote(&self.name) };
        write!(f, "{name}{}{}", self.operator.symbol(), quote(&self.value))
    }
}

pub(crate) fn join(matchers: &[impl ToString]) -> String {
    matchers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// Reads the keys `match`, `match_re` and `matchers`, each after a prefix such as `source_`.
pub(crate) fn read(parent: &Field<'_>, prefix: &str) -> Result<Vec<Matcher>> {
    let mut matchers = Vec::new();
    for (key, operator) in [("match", Operator::Equal), ("match_re", Operator::Regex)] {
        let Some(map) = parent.get(&format!("{prefix}{key}"))? else { continue };
        for (name, node) in map.entries()? {
            node.is_used.set(true);
            let field = map.child(name, node);
            matchers.push(Matcher { name: name.clone(), operator, value: field.text()?.to_owned() }.validate(&field)?);
        }
    }
    for field in parent.list(&format!("{prefix}matchers"))? {
        let invalid = || field.invalid("a label, one of = != =~ !~ and a value, such as severity=\"critical\"");
        for matcher in parse(field.text()?).ok_or_else(invalid)? {
            matchers.push(matcher.validate(&field)?);
        }
    }
    Ok(matchers)
}

fn parse(text: &str) -> Option<Vec<Matcher>> {
    let text = text.trim();
    let mut text = text.strip_prefix('{').map_or(Some(text), |inner| inner.strip_suffix('}'))?.trim();
    let mut matchers = Vec::new();
    while !text.is_empty() {
        let (name, rest) = token(text, &['=', '!', ',', ' ']).filter(|(name, _)| !name.is_empty())?;
        let (operator, rest) =
            Operator::ALL.into_iter().find_map(|operator| Some((operator, rest.strip_prefix(operator.symbol())?)))?;
        let (value, rest) = token(rest.trim_start(), &[',', '"'])?;
        matchers.push(Matcher { name, operator, value });
        text = if rest.is_empty() { rest } else { rest.strip_prefix(',')?.trim_start() };
    }
    Some(matchers)
}

/// Splits off a quoted text, or an unquoted one up to a delimiter.
fn token<'a>(text: &'a str, delimiters: &[char]) -> Option<(String, &'a str)> {
    let quoted = text.strip_prefix('"');
    let (text, delimiters) = quoted.map_or((text, delimiters), |inner| (inner, &['"']));
    let mut is_escaped = false;
    let end = text.find(|letter| {
        let is_end = !is_escaped && delimiters.contains(&letter);
        is_escaped = !is_escaped && letter == '\\';
        is_end
    });
    let (token, rest) = text.split_at(end.unwrap_or(text.len()));
    let (token, rest) = if quoted.is_some() { (token, rest.strip_prefix('"')?) } else { (token.trim_end(), rest) };
    Some((unescape(token), rest.trim_start()))
}

/// Keeps the backslash of an unknown escape such as `\d`, as Alertmanager does.
fn unescape(text: &str) -> String {
    text.split("\\\\").map(|part| part.replace("\\n", "\n").replace("\\\"", "\"")).collect::<Vec<_>>().join("\\")
}

fn quote(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n"))
}
