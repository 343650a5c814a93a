//! The signs of an auto-scavenge that has ended. Only a restart of the node starts it again.
//!
//! This is based on the server's source code, and has not been tested against a real server.

use tidegate_event::{LogRecord, Name, Severity};

use super::plugin::{Failure, Plugin, Sign};
use super::{LoggedIssue, is_interrupted, is_start};
use crate::remedy::{Form, SCAVENGE_NEEDS};

pub(super) const PLUGIN: Plugin =
    Plugin { kind: "auto-scavenge-failed", severity: Severity::Warning, remedy, failure, retry: |_| None, recovery };

fn remedy() -> Name {
    Form::numbered()
        .action("Read the exception in the log.")
        .action(format!("Until the node restarts, start scavenges by hand. Each {SCAVENGE_NEEDS}."))
        .action("In a cluster, check that the node may stop: `tidegate health --ok-to-stop NODE`")
        .action("Restart the node, in a cluster only if the check approves.")
        .finish()
        .into()
}

fn failure(record: &LogRecord, _is_open: bool) -> Option<Failure> {
    let has_ended =
        record.message.starts_with("Unexpected exception in auto-scavenge plugin") && !is_interrupted(record);
    let cause = "No scheduled scavenge runs while this node is the leader.";
    has_ended.then_some(Failure { summary: "Auto-scavenge has stopped", cause })
}

fn recovery(sign: Sign<'_>, issue: &mut LoggedIssue) -> Option<&'static str> {
    let has_restarted = match sign {
        Sign::Line(line) => is_start(line),
        Sign::UpTime(sample) => issue.has_started_since(sample),
    };
    has_restarted.then_some("The node has restarted, and with it auto-scavenge.")
}
