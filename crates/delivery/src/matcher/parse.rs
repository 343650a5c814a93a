//! The text form of matchers. Braces around the list and quotes around simple values are optional.

use std::str::FromStr;

use tidegate_event::text::line;

use super::{Matcher, MatcherError, Matchers, Operator};

/// `=~` comes before its prefix `=`.
const OPERATORS: [Operator; 4] = [Operator::Matches, Operator::Equal, Operator::NotEqual, Operator::NotMatches];

impl FromStr for Matchers {
    type Err = MatcherError;

    fn from_str(text: &str) -> Result<Self, MatcherError> {
        let text = text.trim();
        let mut rest = text.strip_prefix('{').and_then(|text| text.strip_suffix('}')).unwrap_or(text).trim();
        let mut matchers = Vec::new();
        while !rest.is_empty() {
            let (name, after) = word(rest, is_in_name)?;
            let found =
                OPERATORS.into_iter().find_map(|operator| Some((operator, after.strip_prefix(operator.as_str())?)));
            let (operator, after) = found.ok_or_else(|| expected("`=`, `!=`, `=~` or `!~`", after))?;
            let (value, after) = word(after.trim_start(), |letter| !",=\"'`“”„".contains(letter))?;
            matchers.push(Matcher::new(name, operator, value)?);
            rest = match after.strip_prefix(',') {
                Some(after) => after.trim_start(),
                None if after.is_empty() => after,
                None => return Err(expected("one value in double quotes, then a comma", after)),
            };
        }
        Ok(Self(matchers))
    }
}

impl TryFrom<String> for Matchers {
    type Error = MatcherError;

    fn try_from(text: String) -> Result<Self, MatcherError> {
        text.parse()
    }
}

/// Returns whether a name with this character needs no quotes.
pub(super) fn is_in_name(letter: char) -> bool {
    letter.is_alphanumeric() || "_:.-/".contains(letter)
}

pub(super) fn quote(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n"))
}

/// Reads a name or a value, with or without quotes. Returns it and the remaining text.
fn word(text: &str, is_plain: fn(char) -> bool) -> Result<(String, &str), MatcherError> {
    let Some(quoted) = text.strip_prefix('"') else {
        let (word, rest) = text.split_at(text.find(|letter| !is_plain(letter)).unwrap_or(text.len()));
        return Ok((word.trim_end().to_owned(), rest.trim_start()));
    };
    let (mut word, mut letters) = (String::new(), quoted.chars());
    while let Some(letter) = letters.next() {
        match letter {
            '"' => return Ok((word, letters.as_str().trim_start())),
            '\\' => match letters.next() {
                Some('n') => word.push('\n'),
                Some(letter @ ('"' | '\\')) => word.push(letter),
                // An escape of a regular expression, such as `\d`.
                Some(letter) => word.extend(['\\', letter]),
                None => break,
            },
            letter => word.push(letter),
        }
    }
    Err(expected("a closing quote", ""))
}

fn expected(valid: &str, rest: &str) -> MatcherError {
    let found = if rest.is_empty() { "the end".to_owned() } else { format!("`{}`", line(rest, 40)) };
    MatcherError(format!("invalid matcher: expected {valid}, found {found}; write it like team=\"db\", env!=\"dev\""))
}
