//! Finds the pagers that a reload replaces or removes, so that the agent can close their alerts.

use tidegate::config::{ChangedSection, Difference, PlannedIntegration, Registry};
use tidegate::router::Integration;

use crate::run::configuration::ConfigFile;

/// Returns the pagers of `before` that `file` lacks or has with another key, each with its former key.
pub(super) fn leaving(
    before: &ConfigFile,
    file: &ConfigFile,
    changed: &[ChangedSection],
    registry: &Registry,
) -> Vec<Integration> {
    let is_leaving = |former: &&Integration| {
        let mut present = all(&file.integrations).chain(all(&file.created.integrations));
        former.has_incidents() && !present.any(|one| one.name() == former.name() && one.has_key_of(former))
    };
    // The API's deletions close their alerts at once. If a section is unchanged, its sink reads the new key from a file.
    let is_edited = |former: &&Integration| {
        changed.iter().any(|section| *section.name == **former.name() && section.difference != Difference::Removed)
    };
    let mut pagers: Vec<Integration> =
        all(&before.created.integrations).filter(is_leaving).filter(is_edited).cloned().collect();
    let mut of_file = all(&before.integrations).filter(is_leaving).peekable();
    if of_file.peek().is_none() {
        return pagers;
    }
    // A running sink reads its secret file for each request, so it may already use the new key.
    let plan = before.secrets.replay(|| before.config.build_degraded(registry)).ok();
    for running in of_file {
        let rebuilt =
            plan.as_ref().and_then(|plan| plan.integration(running.name())).map(PlannedIntegration::integration);
        match rebuilt {
            Some(former) if former.profile().address_hash() == running.profile().address_hash() => {
                pagers.push(former.clone());
            }
            _ => {
                tracing::warn!(integration = %running.name(), "the former key is unusable; close its alerts in the service");
            }
        }
    }
    pagers
}

fn all(planned: &[PlannedIntegration]) -> impl Iterator<Item = &Integration> {
    planned.iter().map(PlannedIntegration::integration)
}
