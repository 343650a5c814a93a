//! The coverage, for `status` and `check --probe`.

use std::collections::{HashMap, HashSet};
use std::fmt::Write as _;

use tidegate::router::{Coverage, CoverageLine, CoverageState};
use tidegate::sinks::console::escape;

/// The most clusters with different results, and the most lines of each, unless all are requested.
const BLOCKS: usize = 3;
const LINES: usize = 12;
/// The most kinds that a line with *does not apply* names, unless all are requested.
const KINDS: usize = 4;

/// Describes the coverage. Clusters with the same result share a block. `flag` is the one that sets `is_complete`.
pub(crate) fn describe(all: &[Coverage], is_complete: bool, flag: &str) -> String {
    let mut by_result: HashMap<&[CoverageLine], Vec<&Coverage>> = HashMap::new();
    for coverage in all {
        by_result.entry(&coverage.lines).or_default().push(coverage);
    }
    let mut blocks: Vec<Vec<&Coverage>> = by_result.into_values().collect();
    blocks.sort_by_cached_key(|block| block.first().map(|first| (first.urgency(), first.resource.clone())));
    let limit = |limit| if is_complete { usize::MAX } else { limit };
    let mut text = String::new();
    let mut is_cut = blocks.len() > limit(BLOCKS);
    for block in blocks.iter().take(limit(BLOCKS)) {
        let Some(first) = block.first() else { continue };
        let names: Vec<String> = block.iter().take(limit(BLOCKS)).map(|one| one.name()).collect();
        let others =
            if block.len() > names.len() { format!(" and {} more", block.len() - names.len()) } else { String::new() };
        let totals = if first.resource.is_empty() { String::new() } else { format!(" {}", first.totals()) };
        // Writing to a String cannot fail.
        let _ = writeln!(text, "Coverage of {}{others}:{totals}", escape(&names.join(", ")));
        // The totals stand for the watched kinds.
        let mut lines = first.lines.iter().filter(|line| is_complete || line.state != CoverageState::Watched);
        for line in lines.by_ref().take(limit(LINES)) {
            add_line(&mut text, line, limit(KINDS));
        }
        is_cut |= lines.any(|line| line.state == CoverageState::NotWatched);
    }
    if is_cut {
        let _ = writeln!(text, "Use {flag} for the rest of the coverage.");
    }
    text
}

/// Describes the coverage in one line. It names the kinds that were lost first.
pub(crate) fn summary(all: &[Coverage]) -> String {
    let mut lines: Vec<_> =
        all.iter().flat_map(|one| one.lines.iter()).filter(|line| line.state == CoverageState::NotWatched).collect();
    lines.sort_by_key(|line| (!line.is_lost, line.kinds.len()));
    let mut seen = HashSet::new();
    let kinds: Vec<&str> =
        lines.iter().flat_map(|line| &line.kinds).map(|kind| &**kind).filter(|kind| seen.insert(*kind)).collect();
    let applies = all.iter().flat_map(|one| one.lines.iter()).any(|line| line.state != CoverageState::NotApplicable);
    let named = match kinds.split_at(kinds.len().min(KINDS)) {
        // A node agent has no detectors.
        _ if !applies => return String::new(),
        ([], _) => return "Coverage: everything that applies is watched.\n".to_owned(),
        (named, []) => named.join(", "),
        (named, others) => format!("{} and {} more", named.join(", "), others.len()),
    };
    let verb = if kinds.len() == 1 { "is" } else { "are" };
    format!("Coverage: {} {verb} not watched. Use --all for the reasons.\n", escape(&named))
}

fn add_line(text: &mut String, line: &CoverageLine, max_kinds: usize) {
    let is_shortened = line.state == CoverageState::NotApplicable && line.kinds.len() > max_kinds;
    let kinds = if is_shortened { format!("{} kinds", line.kinds.len()) } else { line.subject() };
    let _ = writeln!(text, "  {}: {}", line.label(), escape(format!("{kinds}. {}", line.reason).trim_end()));
    if !line.fix.is_empty() {
        let _ = writeln!(text, "    {}", escape(&line.fix));
    }
}
