//! The built-in sinks use only the documented API, so that a custom sink can do all that they do.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use regex::Regex;

const HIDDEN: &str = "#[doc(hidden)]";
/// The crates on which a sink may depend.
const LIBRARIES: [&str; 7] = ["aws", "base", "chat", "event", "http", "sink", "template"];

/// The names of public items, by their visibility in the documentation.
#[derive(Default)]
struct Names {
    hidden: BTreeSet<String>,
    visible: BTreeSet<String>,
}

impl Names {
    /// Adds the items of formatted source code. A hidden `impl` block hides its items.
    fn add(&mut self, code: &str) {
        let item = regex(
            r"^\s*(?:pub (?:async )?(?:fn|struct|enum|const|mod|trait|type) |(?:async )?fn |macro_rules! |pub )(\w+)",
        );
        let export = regex(r"(\w+)[,;}]");
        let (mut is_next_hidden, mut is_in_hidden_block) = (false, false);
        for line in code.lines() {
            if line.trim_start().starts_with(['#', '/']) {
                is_next_hidden |= line.trim() == HIDDEN;
                continue;
            }
            let is_hidden = std::mem::take(&mut is_next_hidden);
            is_in_hidden_block = (is_in_hidden_block && line != "}") || (is_hidden && line.starts_with("impl"));
            match (line.contains("pub use "), is_hidden || is_in_hidden_block) {
                (true, true) => self.hidden.extend(export.captures_iter(line).map(|name| name[1].to_owned())),
                (false, true) => self.hidden.extend(item.captures(line).map(|name| name[1].to_owned())),
                // A hidden re-export also hides a type without the attribute, so only members count as visible.
                (false, false) if line.starts_with("    ") => {
                    self.visible.extend(item.captures(line).map(|name| name[1].to_owned()));
                }
                (_, false) => {}
            }
        }
    }

    /// Returns the hidden names in `code`. It skips those that a visible member or `own` code has too.
    fn used_in(&self, code: &str, own: &str) -> BTreeSet<String> {
        let is_own = |name: &str| regex(&format!(r"\b(?:fn|struct|enum|const|mod) {name}\b|\b{name}: ")).is_match(own);
        let is_used = |name: &str| {
            let is_member = name.starts_with(char::is_lowercase);
            let pattern = if is_member {
                format!(r"(?:\.|tidegate_\w+::|Self::|[A-Z]\w+::|setting::){name}\b")
            } else {
                format!(r"\b{name}\b")
            };
            regex(&pattern).is_match(code)
        };
        let candidates = self.hidden.difference(&self.visible).filter(|name| code.contains(*name));
        candidates.filter(|name| is_used(name) && !is_own(name)).cloned().collect()
    }
}

fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("a pattern")
}

fn crates() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../crates")
}

/// Returns the code below `path`, without comments and unit tests.
fn source(path: &Path) -> String {
    if path.file_stem().is_some_and(|name| name == "tests") {
        return String::new();
    }
    if path.is_dir() {
        return fs::read_dir(path)
            .expect("a directory")
            .map(|entry| source(&entry.expect("an entry").path()))
            .collect();
    }
    let text = fs::read_to_string(path).expect("a text file");
    let lines =
        text.lines().take_while(|line| *line != "mod tests {").filter(|line| !line.trim_start().starts_with("//"));
    lines.flat_map(|line| [line, "\n"]).collect()
}

fn library_names() -> Names {
    let mut names = Names::default();
    for library in LIBRARIES {
        names.add(&source(&crates().join(library).join("src")));
    }
    names
}

#[test]
fn no_sink_uses_or_has_a_hidden_item() {
    let names = library_names();
    let sinks = fs::read_dir(crates().join("sinks")).expect("a directory").map(|entry| entry.expect("an entry").path());
    let sinks: Vec<PathBuf> = sinks.chain([crates().join("chat")]).collect();
    assert!(sinks.len() > 15, "{sinks:?}");
    for sink in sinks {
        let code = source(&sink.join("src"));
        let used = names.used_in(&code, &code);
        assert!(used.is_empty(), "{} uses the hidden {used:?}; document them, or do without", sink.display());
        assert!(!code.contains(HIDDEN), "{} has a hidden item", sink.display());
    }
}

#[test]
fn search_finds_each_form_of_hidden_item() {
    let names = library_names();
    for (code, name) in [
        ("use tidegate_event::internal::stated;", "internal"),
        ("use tidegate_base::setting::marker::PATH;", "marker"),
        ("use tidegate_sink::{BulkNote, Delivery};", "BulkNote"),
        ("issue.facts.memo()", "memo"),
        ("profile.for_central_agent()", "for_central_agent"),
        ("registration.set_external_url = set;", "set_external_url"),
    ] {
        assert_eq!(names.used_in(code, ""), [name.to_owned()].into(), "{code}");
    }
}
