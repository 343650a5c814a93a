//! Fuzzers for the parsers of external data. `tests/fuzz/README.md` describes how to run and add one.

mod exposition;
mod matchers;
mod metrics;
mod times;

use tidegate_source_kurrentdb::fuzzing::gossip;
use tidegate_source_tail::fuzzing::{clef, container, template};

/// Panics if a parser handles the input incorrectly.
pub type Check = fn(&[u8]);

/// The names of the fuzzers with their checks.
const FUZZERS: &[(&str, Check)] = &[
    ("alerts", tidegate_status::fuzzing::alerts),
    ("clef", |lines| lines.split(|byte| *byte == b'\n').for_each(clef)),
    ("container", container),
    ("exposition", exposition::check),
    // The responses of up to three nodes.
    ("gossip", |bodies| gossip(&bodies.splitn(3, |byte| *byte == 0).collect::<Vec<_>>())),
    ("import", |yaml| drop(tidegate_import::from_alertmanager(yaml))),
    ("matchers", matchers::check),
    ("metrics", metrics::check),
    ("template", template),
    // Also durations, sizes, addresses and severities.
    ("times", times::check),
];

/// Returns the check of the fuzzer with this name.
pub fn find(name: &str) -> Option<Check> {
    FUZZERS.iter().find(|(known, _)| *known == name).map(|(_, check)| *check)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use super::*;

    #[test]
    fn each_fuzzer_accepts_its_seeds() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        for (name, check) in FUZZERS {
            let patterns = fs::read_to_string(root.join("tests/fuzz/seeds").join(name)).expect("a list of seeds");
            for line in patterns.lines() {
                let pattern = root.join(line.trim_start_matches("split "));
                let mut seeds = glob::glob(&pattern.to_string_lossy()).expect("a valid pattern").peekable();
                assert!(seeds.peek().is_some(), "no file matches {line}");
                seeds.for_each(|path| check(&fs::read(path.expect("a readable folder")).expect("a readable seed")));
            }
        }
    }

    #[test]
    fn each_list_of_seeds_has_a_fuzzer() {
        for file in fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/seeds")).expect("the folder of seeds") {
            let name = file.expect("a readable folder").file_name();
            assert!(find(&name.to_string_lossy()).is_some(), "{} has no fuzzer", name.display());
        }
    }
}
