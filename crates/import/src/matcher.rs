//! Label matchers, in all syntaxes of Alertmanager.

use std::fmt;

use tidegate_delivery::{Matchers, Operator};

use crate::error::Result;
use crate::field::Field;

/// A matcher, with the comparisons that the conversion of routes needs.
#[derive(PartialEq, Eq)]
pub(crate) struct Matcher(tidegate_delivery::Matcher);

impl Matcher {
    /// Returns `true` if no alert can match both. Regular expressions are only compared as text.
    pub(crate) fn contradicts(&self, other: &Self) -> bool {
        use Operator::{Equal, Matches, NotEqual, NotMatches};
        self.0.name() == other.0.name()
            && match (self.0.operator(), other.0.operator()) {
                (Equal, Equal) => self.0.value() != other.0.value(),
                (Equal, NotEqual) | (NotEqual, Equal) | (Matches, NotMatches) | (NotMatches, Matches) => {
                    self.0.value() == other.0.value()
                }
                _ => false,
            }
    }
}

impl fmt::Display for Matcher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

pub(crate) fn join(matchers: &[impl ToString]) -> String {
    matchers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// Reads the keys `match`, `match_re` and `matchers`, each after a prefix such as `source_`.
pub(crate) fn read(parent: &Field<'_>, prefix: &str) -> Result<Vec<Matcher>> {
    let mut matchers = Vec::new();
    for (key, operator) in [("match", Operator::Equal), ("match_re", Operator::Matches)] {
        let Some(map) = parent.get(&format!("{prefix}{key}"))? else { continue };
        for (name, node) in map.entries()? {
            node.is_used.set(true);
            let field = map.child(name, node);
            let matcher = tidegate_delivery::Matcher::new(name.as_str(), operator, field.text()?);
            matchers.push(Matcher(matcher.map_err(|error| field.error(&error.to_string()))?));
        }
    }
    for field in parent.list(&format!("{prefix}matchers"))? {
        let parsed = Matchers::from_alertmanager(field.text()?).map_err(|error| field.error(&error.to_string()))?;
        matchers.extend(parsed.as_slice().iter().cloned().map(Matcher));
    }
    Ok(matchers)
}
