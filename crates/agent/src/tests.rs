//! The rules for imports between the folders of this crate.

use std::fs;
use std::path::{Path, PathBuf};

fn source(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("src").join(path)
}

/// Asserts that no file in or below `path` has `forbidden` in its code.
fn assert_absent(path: &Path, forbidden: &str) {
    for file in files(path) {
        assert!(!code(&file).contains(forbidden), "{} must not use `{forbidden}`", file.display());
    }
}

fn files(path: &Path) -> Vec<PathBuf> {
    if path.is_file() {
        return vec![path.to_owned()];
    }
    let entries = fs::read_dir(path).expect("a folder");
    entries.flat_map(|entry| files(&entry.expect("an entry").path())).collect()
}

/// Returns the text of a file without its comments and its module of tests.
fn code(file: &Path) -> String {
    let text = fs::read_to_string(file).expect("a source file");
    let lines = text.lines().take_while(|line| *line != "mod tests {");
    lines.filter(|line| !line.trim_start().starts_with("//")).collect()
}

#[test]
fn a_command_imports_no_other_command() {
    let commands = source("commands");
    for file in files(&commands) {
        let depth = file.strip_prefix(&commands).expect("a file in the folder").iter().count();
        assert_absent(&file, &"super::".repeat(depth));
        assert_absent(&file, "commands::");
    }
}

#[test]
fn run_and_report_import_no_command() {
    for path in ["run.rs", "run", "report.rs", "report"] {
        assert_absent(&source(path), "commands::");
    }
}

#[test]
fn report_does_not_import_run() {
    for path in ["report.rs", "report"] {
        assert_absent(&source(path), "run::");
    }
}

#[test]
fn the_rights_of_root_do_not_depend_on_the_agent() {
    for path in ["user.rs", "user", "state_files.rs"] {
        assert_absent(&source(path), "crate::run");
        assert_absent(&source(path), "crate::failure");
    }
}
