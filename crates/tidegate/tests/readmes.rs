//! The README of each library is the introduction of its documentation. `TIDEGATE_GOLDEN=1` writes the files.

use std::fs;
use std::path::Path;

const MAP: &str = include_str!("../../README.md");

/// Returns the paragraphs of a crate's documentation before the first heading, table or example.
fn introduction(source: &str) -> String {
    let lines = source.lines().map_while(|line| line.strip_prefix("//!"));
    let lines = lines.map(|line| line.strip_prefix(' ').unwrap_or(line));
    let prose: Vec<&str> = lines.take_while(|line| !line.starts_with(['#', '|']) && !line.starts_with("```")).collect();
    let text = prose.join("\n");
    let text = text.trim_end();
    // A final colon announces the part that is left out.
    let end = [". ", ".\n"].iter().filter_map(|stop| text.rfind(stop)).max().filter(|_| text.ends_with(':'));
    without_item_links(end.map_or(text, |end| &text[..=end]))
}

/// Replaces the links that only rustdoc resolves with their text.
fn without_item_links(text: &str) -> String {
    let link = regex::Regex::new(r"`[^`]*`|\[([^\]]+)\](?:\(([^)]+)\))?").expect("a valid expression");
    let replace = |found: &regex::Captures<'_>| {
        let is_external = found.get(2).is_some_and(|target| target.as_str().starts_with("https://"));
        found.get(1).filter(|_| !is_external).map_or(&found[0], |label| label.as_str()).to_owned()
    };
    link.replace_all(text, replace).into_owned()
}

fn readme(folder: &Path) -> String {
    let manifest = fs::read_to_string(folder.join("Cargo.toml")).expect("a manifest");
    let name = manifest.split('"').nth(1).expect("the name is the first value");
    let introduction = introduction(&fs::read_to_string(folder.join("src/lib.rs")).expect("a library"));
    let project = if name == "tidegate" {
        ""
    } else {
        "This crate is a part of tidegate, which monitors database clusters and sends alerts, logs and metrics.\n"
    };
    format!(
        "<!-- Generated from src/lib.rs. -->\n# {name}\n\n{introduction}\n\n{project}\
         For the whole documentation, run `cargo doc -p {name} --open`.\n"
    )
}

#[test]
fn readmes_match_the_documentation() {
    let folders: Vec<&str> = MAP.lines().filter_map(|line| line.strip_prefix("| [`")?.split('`').next()).collect();
    assert!(folders.contains(&"sinks/slack"), "{folders:?}");
    for name in folders {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(name);
        let path = folder.join("README.md");
        let expected = readme(&folder);
        if std::env::var_os("TIDEGATE_GOLDEN").is_some() {
            fs::write(&path, &expected).expect("a writable folder");
        }
        assert_eq!(fs::read_to_string(path).unwrap_or_default(), expected, "run this test with TIDEGATE_GOLDEN=1");
    }
}

#[test]
fn introduction_has_no_dead_links() {
    let source =
        "//! A [`Sink`] for `[[rule]]`, see [this](Self::x) and [that](https://a.example). For example:\n//! ```\n";
    assert_eq!(introduction(source), "A `Sink` for `[[rule]]`, see this and [that](https://a.example).");
}
