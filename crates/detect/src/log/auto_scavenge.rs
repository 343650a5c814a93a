//! The signs of an auto-scavenge that has ended. Only a restart of the node starts it again.
//!
//! This is based on the server's source code, and has not been tested against a real server.

use tidegate_event::{LogRecord, Severity};

use super::plugin::{Failure, Plugin, Sign};
use super::{LoggedIssue, is_interrupted};

/// The first words of a line that each start logs, from 25.0 and before.
const STARTS: [&str; 2] = ["DB VERSION:", "ES VERSION:"];
/// The most that the clocks of the node and the agent may differ, in seconds.
const SKEW: f64 = 5.0;

pub(super) const PLUGIN: Plugin = Plugin {
    kind: "auto-scavenge-failed",
    severity: Severity::Warning,
    remedy: "Read the exception in the log, then restart the node. In a cluster, first run \
             `tidegate health --ok-to-stop NODE`. Until the restart, start scavenges by hand.",
    failure,
    retry: |_| None,
    recovery,
};

fn failure(record: &LogRecord, _is_open: bool) -> Option<Failure> {
    let has_ended =
        record.message.starts_with("Unexpected exception in auto-scavenge plugin") && !is_interrupted(record);
    let cause = "No scheduled scavenge runs while this node is the leader.";
    has_ended.then_some(Failure { summary: "Auto-scavenge has stopped", cause })
}

fn recovery(sign: Sign<'_>, issue: &mut LoggedIssue) -> Option<&'static str> {
    let has_restarted = match sign {
        Sign::Line(line) => STARTS.iter().any(|start| line.message.contains(start)),
        Sign::UpTime(sample) => {
            let since_failure = sample.at.timestamp_millis() - issue.last.or(issue.opened_before_start)?;
            sample.value() + SKEW < since_failure as f64 / 1_000.0
        }
    };
    has_restarted.then_some("The node has restarted, and with it auto-scavenge.")
}
