//! The one issue for a leader that runs no projections at all.

use std::time::Duration;

use tidegate_event::Severity;

use super::StalledBuilder;
use crate::kinds::metrics::{SUBSYSTEM_DOWN, SUBSYSTEM_DOWN_REASON};
use crate::remedy::{Form, Remedy, Target};
use crate::{DetectError, Figures, Measure, Rule, Threshold, Wording};

/// The part in the resource of the issue for the projection subsystem.
pub const PART: &str = "projections";
/// A new leader loads its projections within seconds, so this issue need not wait as long as that of one projection.
const OPEN_AFTER: Duration = Duration::from_mins(3);

pub(super) fn threshold(settings: &StalledBuilder) -> Result<Threshold, DetectError> {
    let measure =
        Measure::value(SUBSYSTEM_DOWN, "1").with_reason(SUBSYSTEM_DOWN_REASON, "reason").with_part(PART).of_cluster();
    let open = Rule::consistently(0.0, OPEN_AFTER.min(settings.open_after));
    let builder = Threshold::builder(settings.subject.kind, measure, open)
        .with_severity(settings.common.severity.unwrap_or(Severity::Error))
        .with_stale_after(settings.common.stale_after)
        .with_subject("state of the projections")
        .with_wording(Down);
    match &settings.common.remedy {
        Remedy::Text(text) => builder.with_remedy(text.clone()).build(),
        Remedy::Command { .. } => builder.with_command(remedy).build(),
    }
}

fn remedy(target: &Target<'_>) -> String {
    let node = target.node();
    Form::numbered()
        .line("Do steps 1 and 2 only if there are other nodes.")
        .action(target.check_reload("A new leader"))
        .action(target.resign())
        .action(format!("Check RunProjections on {node}. It must be System or All, as on any other node."))
        .action(target.check_restart())
        .action(target.restart())
        .finish()
}

#[derive(Debug)]
struct Down;

impl Wording for Down {
    fn summary(&self, figures: &Figures<'_>) -> String {
        let cluster = figures.resource.without_part();
        format!("The projections of {cluster} do not run")
    }

    fn cause(&self, figures: &Figures<'_>) -> String {
        let leader = figures.reporter.map_or_else(|| "the leader".to_owned(), |node| format!("the leader {node}"));
        match figures.reason {
            _ if figures.value == 0.0 => {
                "The projection subsystem works again, or is turned off on all nodes.".to_owned()
            }
            Some("off") => format!("Projections are turned off on {leader}, but on for another node."),
            Some("empty") => format!("The projection subsystem of {leader} lists no projections, not even its own."),
            _ => format!("The projection subsystem of {leader} does not respond."),
        }
    }
}
