//! The sources that read this machine, for `tidegate check --probe`.

use std::time::Duration;

use chrono::TimeDelta;
use tidegate::config::{ConfiguredSource, Plan};
use tidegate::event::figure;
use tidegate::source::Inspection;

use super::round::Round;
use crate::failure::chain;

/// The age from which a log may be abandoned.
const OLD: Duration = Duration::from_hours(24);

/// Reads the log files or the machine of a source; `None` for other sources, and if the coverage has the result.
pub(super) async fn inspect(source: &ConfiguredSource, plan: &Plan, round: &Round) -> Option<Inspection> {
    if source.has_coverage() && !plan.is_node_agent() {
        return None;
    }
    let mut inspection = Inspection::default();
    let result = if let Some(tail) = source.tail() {
        tail.inspect().await.map(|found| inspection = with_age(found))
    } else {
        inspection.warnings.extend(round.gaps.get(source.source().name()).into_iter().flatten().cloned());
        source.details().await?.map(|details| inspection.found.push(details))
    };
    inspection.failures.extend(result.err().map(|error| chain(&error)));
    // An agent with other work can run before a log file exists.
    if !plan.is_node_agent() {
        inspection.warnings.append(&mut inspection.failures);
    }
    Some(inspection)
}

/// Adds a warning if all the log files that were found are old.
fn with_age(mut inspection: Inspection) -> Inspection {
    let newest = inspection.found.iter().filter_map(|path| std::fs::metadata(path).ok()?.modified().ok()).max();
    if let Some(age) = newest.and_then(|at| at.elapsed().ok()).filter(|age| *age >= OLD) {
        let age = figure::span(TimeDelta::from_std(age).unwrap_or(TimeDelta::MAX));
        inspection.warnings.push(format!("no file has changed for {age}; check that the log is still written here"));
    }
    inspection
}
