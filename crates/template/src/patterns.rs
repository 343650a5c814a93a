//! Regular expressions in templates.

use minijinja::{Environment, Error, State};
use regex::{Regex, RegexBuilder};

use crate::filters::invalid;

/// The largest compiled expression, in bytes.
const MAX_SIZE: usize = 1 << 20;

/// The cost of compiling an expression.
const STEPS: u64 = 50;

pub(crate) fn register(environment: &mut Environment<'_>) {
    environment.add_filter("regex_replace", regex_replace);
    environment.add_test("matching", matching);
}

fn compile(state: &State<'_, '_>, pattern: &str, text: &str) -> Result<Regex, Error> {
    state.consume_fuel(STEPS + (pattern.len() + text.len()) as u64 / 64)?;
    RegexBuilder::new(pattern).size_limit(MAX_SIZE).build().map_err(|error| {
        let error = error.to_string();
        let cause = error.lines().last().unwrap_or_default().trim_start_matches("error: ");
        invalid(format!("invalid regular expression {pattern:.80?}: {cause}"))
    })
}

fn matching(state: &State<'_, '_>, text: &str, pattern: &str) -> Result<bool, Error> {
    Ok(compile(state, pattern, text)?.is_match(text))
}

fn regex_replace(state: &State<'_, '_>, text: &str, pattern: &str, replacement: &str) -> Result<String, Error> {
    let references = replacement.matches('$').count();
    let mut replaced = String::new();
    let mut end = 0;
    for groups in compile(state, pattern, text)?.captures_iter(text) {
        let found = groups.get_match();
        // The result can be far larger than the arguments, so it is charged before it is built.
        state.consume_fuel(1 + references.saturating_mul(found.len()).saturating_add(replacement.len()) as u64 / 64)?;
        replaced.push_str(&text[end..found.start()]);
        groups.expand(replacement, &mut replaced);
        end = found.end();
    }
    Ok(replaced + &text[end..])
}
