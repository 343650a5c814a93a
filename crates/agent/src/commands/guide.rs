//! `tidegate guide`: prints the guide to a kind of issue.

use tidegate::config::Registry;
use tidegate::event::text;

use crate::failure::Failure;

/// Returns the section on `kind`, or without one the introduction and all kinds.
pub(crate) fn run(kind: Option<&str>, registry: &Registry) -> Result<String, Failure> {
    let Some(kind) = kind else {
        return Ok(format!("{}\nKinds of issue:\n{}\n", tidegate_guide::introduction(), list()));
    };
    tidegate_guide::section(kind).ok_or_else(|| {
        if registry.issue_kinds().contains(&kind) {
            return Failure::Failed(format!("the guide has no section on `{kind}`; see the remedy in the alert"));
        }
        let nearest = text::nearest(kind, tidegate_guide::kinds().chain([tidegate_guide::RECOVERY]));
        let suggestion = nearest.map(|nearest| format!("; did you mean `{nearest}`?")).unwrap_or_default();
        let kind = kind.escape_debug();
        Failure::Usage(format!("unknown kind of issue `{kind}`{suggestion}\n\nKinds of issue:\n{}", list()))
    })
}

/// Lists the kinds alphabetically, one in each line.
fn list() -> String {
    let mut lines: Vec<String> = tidegate_guide::kinds().map(|kind| format!("  {kind}")).collect();
    lines.sort_unstable();
    lines.join("\n")
}
