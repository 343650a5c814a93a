//! What changed in the configuration since the last start or reload.

use std::fmt::Write as _;
use std::path::Path;

use tidegate::config::ChangedSection;

use crate::run::private_file;

/// The file in the state folder with the summary of the last start.
pub(crate) const LAST_START: &str = "last-start.txt";

/// Returns the changed lines of the summary with a title, and saves it for the next start.
pub(crate) fn since_last_start(dir: &Path, summary: &str) -> String {
    let changes = since_last_summary(dir, summary);
    if changes.is_empty() { changes } else { format!("Changed since the last start:\n{changes}") }
}

/// Lists the changes of a reload after a title, one in each line. Saves the summary for the next start or reload.
pub(crate) fn describe(title: String, changed: &[ChangedSection], dir: Option<&Path>, summary: &str) -> String {
    let mut text = title + if changed.is_empty() { "; no setting has changed.\n" } else { ":\n" };
    for section in changed {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "  {section}");
    }
    text + &dir.map(|dir| since_last_summary(dir, summary)).unwrap_or_default()
}

/// Returns whether the saved summary is from a version up to 0.1.5. Only those end it with a line break.
///
/// They wrote it in place, so its owner is the first user who ran the agent, not the last one.
pub(crate) fn has_summary_of_unknown_user(dir: &Path) -> bool {
    let file = dir.join(LAST_START);
    file.is_file() && std::fs::read(file).is_ok_and(|summary| summary.ends_with(b"\n"))
}

/// Returns the changed lines of the summary, and saves it for the next start or reload.
fn since_last_summary(dir: &Path, summary: &str) -> String {
    let file = dir.join(LAST_START);
    let before = std::fs::read_to_string(&file).unwrap_or_else(|_| summary.to_owned());
    if let Err(error) = private_file::replace(&file, summary.trim_end_matches('\n').as_bytes()) {
        tracing::warn!(%error, file = %file.display(), "cannot save the summary of the configuration");
    }
    missing(&before, summary, '-') + &missing(summary, &before, '+')
}

/// Returns the lines of `one` that `other` does not have.
fn missing(one: &str, other: &str, sign: char) -> String {
    let mut text = String::new();
    for line in one.lines().filter(|line| other.lines().all(|known| known != *line)) {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "  {sign} {}", line.trim_start());
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_changed_limits_and_new_sources() {
        let dir = tempfile::tempdir().expect("a folder");
        let [before, after] = ["80", "85"].map(|limit| format!("  detector  disk: above {limit} %\n  source  host\n"));
        assert_eq!(since_last_start(dir.path(), &before), "", "the first start");
        assert_eq!(since_last_start(dir.path(), &before), "");
        let expected =
            "Changed since the last start:\n  - detector  disk: above 80 %\n  + detector  disk: above 85 %\n";
        assert_eq!(since_last_start(dir.path(), &after), expected);
    }
}
