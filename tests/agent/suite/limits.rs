//! The limits in the manual, compared with the constants in the source. `limits.txt` links them.

use std::fs;

use crate::manual::ROOT;

const LIST: &str = include_str!("limits.txt");

/// Returns the value of the first constant with this name in a file of `crates`.
fn constant(file: &str, name: &str) -> Option<String> {
    let source = fs::read_to_string(format!("{ROOT}/crates/{file}")).ok()?;
    let declaration = source.split_once(&format!("const {name}: "))?.1;
    Some(declaration.split_once('=')?.1.split_once(';')?.0.trim().to_owned())
}

#[test]
fn manual_states_each_limit() {
    let mut errors = Vec::new();
    let mut file = "";
    for line in LIST.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        if let Some(path) = line.strip_suffix(':') {
            file = path;
            continue;
        }
        let parts = line.trim().split_once(" = ").and_then(|(name, rest)| Some((name, rest.split_once(" \"")?)));
        let (name, (value, quote)) = parts.unwrap_or_else(|| panic!("expected `NAME = VALUE \"QUOTE\"` in: {line}"));
        let (value, page) = value.split_once(" in ").unwrap_or((value, "limits.md"));
        let quote = quote.strip_suffix('"').unwrap_or(quote);
        let text = fs::read_to_string(format!("{ROOT}/docs/{page}")).unwrap_or_default();
        if !text.split_whitespace().collect::<Vec<_>>().join(" ").contains(quote) {
            errors.push(format!("{file}: docs/{page} lacks \"{quote}\"; state {name} there, or update its quote"));
        }
        let found = constant(file, name).unwrap_or_else(|| "missing".to_owned());
        if found != value {
            errors.push(format!("{file}: {name} is {found}, not {value}; update the manual and the list"));
        }
    }
    assert!(errors.is_empty(), "the list tests/agent/suite/limits.txt is out of date:\n{}", errors.join("\n"));
}
