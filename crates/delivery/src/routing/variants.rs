//! The issues that a selector names although the configuration does not list them, such as one subscription.

use tidegate_event::Labels;

use super::example::Example;
use crate::{Matcher, Matchers, Operator};

/// The most variants for one list of matchers.
const MAX_VARIANTS: usize = 50;

/// Values for the open labels of an example.
#[derive(Debug, Clone, Default)]
pub(super) struct Variant {
    pub(super) names: Labels,
    /// The issues that it stands for, such as `subscription="billing"`. Empty for all others.
    pub(super) text: String,
}

/// Returns the names that a matcher lists, such as `a` and `b` for `a|b`; `None` for any other regular expression.
pub(super) fn listed_names(matcher: &Matcher) -> Option<Vec<&str>> {
    if !matcher.operator().is_regex() {
        return Some(vec![matcher.value()]);
    }
    let is_plain = |letter: char| letter.is_alphanumeric() || "|-_:/. ".contains(letter);
    let list = matcher.value().trim_start_matches(['^', '(']).trim_end_matches(['$', ')']);
    list.chars().all(is_plain).then(|| list.split('|').collect())
}

/// Splits a regular expression such as `a|b-.*`. Any other matcher stays whole.
pub(super) fn alternatives(matcher: &Matcher) -> Vec<Matcher> {
    let text = matcher.value().trim_start_matches('^').trim_end_matches('$');
    let list = text.strip_prefix('(').and_then(|rest| rest.strip_suffix(')')).unwrap_or(text);
    let is_list = matcher.operator() == Operator::Matches && list.contains('|') && !list.contains('(');
    let parts = || {
        list.split('|')
            .map(|part| Matcher::new(matcher.name(), Operator::Matches, part).ok())
            .collect::<Option<Vec<_>>>()
    };
    is_list.then(parts).flatten().unwrap_or_else(|| vec![matcher.clone()])
}

/// Returns the variants of an example that `matchers` distinguish. `is_new`: whether a matcher is about unknown names.
///
/// # Errors
/// The regular expression for which no matching name was found.
pub(super) fn variants<'m>(
    example: &Example<'_>,
    matchers: &'m Matchers,
    is_new: impl Fn(&Matcher) -> bool,
) -> Result<Vec<Variant>, &'m Matcher> {
    let is_open = |matcher: &&Matcher| is_new(matcher) && !is_named(matcher, example.value(matcher.name()));
    let may_match = |one: &Matcher| one.name() == "severity" || one.matches(example.value(one.name())) || is_open(&one);
    if !matchers.as_slice().iter().all(may_match) {
        return Ok(Vec::new());
    }
    let mut variants = vec![Variant::default()];
    for matcher in matchers.as_slice().iter().filter(is_open) {
        let named = Matcher::new(matcher.name(), Operator::Matches, matcher.value())
            .ok()
            .filter(|_| matcher.operator().is_regex());
        let values: Option<Vec<_>> = alternatives(named.as_ref().unwrap_or(matcher)).iter().map(values).collect();
        let values = values.ok_or(matcher)?.concat();
        let extended = variants
            .iter()
            .flat_map(|variant| values.iter().map(|(value, text)| variant.with(matcher.name(), value, text)));
        let extended: Vec<Variant> = extended.take(MAX_VARIANTS).collect();
        // All other names match a negation.
        variants.retain(|_| matcher.operator().is_negated());
        variants.extend(extended);
    }
    variants.retain(|variant| !variant.text.is_empty());
    Ok(variants)
}

/// Returns whether a matcher names a value, to select or to exclude it.
pub(super) fn is_named(matcher: &Matcher, value: &str) -> bool {
    matcher.matches(value) != matcher.operator().is_negated()
}

/// Returns values that a matcher names, each with its description.
fn values(matcher: &Matcher) -> Option<Vec<(String, String)>> {
    let name = matcher.name();
    if let Some(names) = listed_names(matcher) {
        let names = names.into_iter().filter(|value| !value.is_empty());
        return Some(names.map(|value| (value.to_owned(), format!("{name}={value:?}"))).collect());
    }
    let literal = matcher.value().replace(".*", "*").replace(".+", "*").replace(['^', '(', ')', '\\'], "");
    let value = literal.split('|').map(|text| text.trim_end_matches('$')).find(|text| is_named(matcher, text))?;
    Some(vec![(value.to_owned(), format!("{name}=~{:?}", matcher.value()))])
}

impl Variant {
    fn with(&self, name: &str, value: &str, text: &str) -> Self {
        let names = self.names.iter().map(|(name, value)| (&**name, &**value)).chain([(name, value)]).collect();
        Self { names, text: if self.text.is_empty() { text.to_owned() } else { format!("{}, {text}", self.text) } }
    }
}
