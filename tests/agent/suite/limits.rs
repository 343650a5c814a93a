//! The limits in the manual, compared with the constants in the source. `limits.txt` links them.

use std::fs;

use crate::manual::ROOT;

const LIST: &str = include_str!("limits.txt");
const WORDS: [&str; 5] = ["MAX", "MOST", "LIMIT", "LONGEST", "LARGEST"];
/// The page of a sink has the limits of its service. The other crates only simulate services.
const SKIPPED_CRATES: [&str; 4] = ["sinks", "testkit", "mock-kurrentdb", "simulated"];

/// Returns the name and value of the limit that a line of Rust declares.
fn limit(line: &str) -> Option<(&str, &str)> {
    let (visibility, declaration) = line.trim_start().split_once("const ")?;
    let (name, rest) = declaration.split_once(": ")?;
    let value = rest.split_once(" =")?.1.split(';').next()?.trim();
    let is_item = visibility.is_empty() || (visibility.starts_with("pub") && !visibility.contains('<'));
    (is_item && WORDS.iter().any(|word| name.contains(word))).then_some((name, value))
}

/// Returns the file, name and value of each limit in a folder of `crates`, without those of tests.
fn limits_in(folder: &str) -> Vec<(String, String, String)> {
    let mut limits = Vec::new();
    for entry in fs::read_dir(format!("{ROOT}/crates/{folder}")).expect("a folder") {
        let entry = entry.expect("an entry");
        let path = format!("{folder}{}", entry.file_name().display());
        if SKIPPED_CRATES.contains(&path.as_str()) || path.ends_with("/tests") || path.ends_with("/tests.rs") {
            continue;
        }
        if entry.path().is_dir() {
            limits.extend(limits_in(&format!("{path}/")));
        } else if path.contains("/src/") && entry.path().extension().is_some_and(|extension| extension == "rs") {
            let source = fs::read_to_string(entry.path()).expect("text");
            let lines = source.lines().take_while(|line| *line != "mod tests {");
            limits.extend(lines.filter_map(limit).map(|(name, value)| (path.clone(), name.into(), value.into())));
        }
    }
    limits
}

#[test]
fn manual_states_each_limit() {
    let mut errors = Vec::new();
    // The file, name and value of each constant in the list. An internal one has no value.
    let mut listed = Vec::new();
    let mut file = "";
    for line in LIST.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        if !line.starts_with(' ') {
            let (path, internal) = line.split_once(':').unwrap_or_else(|| panic!("expected `FILE:` in: {line}"));
            file = path;
            listed.extend(internal.split_whitespace().map(|name| (file, name, None)));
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
        listed.push((file, name, Some(value)));
    }

    for (file, name, value) in limits_in("") {
        let position = listed.iter().position(|entry| entry.0 == file && entry.1 == name);
        match position.map(|position| listed.remove(position).2) {
            None => errors.push(format!(
                "{file}: {name} is not listed; add it to docs/limits.md and the list, or list it as internal"
            )),
            Some(Some(stated)) if stated != value => {
                errors.push(format!("{file}: {name} is {value}, not {stated}; update the manual and the list"));
            }
            Some(_) => {}
        }
    }
    for (file, name, _) in listed {
        errors.push(format!("{file}: {name} does not exist; rename or remove it in the list, and check the manual"));
    }
    assert!(errors.is_empty(), "the list tests/agent/suite/limits.txt is out of date:\n{}", errors.join("\n"));
}
