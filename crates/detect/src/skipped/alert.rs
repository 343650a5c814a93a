//! The texts of `subscription-skipped`.

use chrono::DateTime;
use tidegate_event::figure::time;
use tidegate_event::{IssueKey, Reading, Severity};

use super::Before;
use crate::IssueDetails;
use crate::compose::CLOSE;
use crate::consumer_reading::{Exposure, LogPosition};
use crate::figure::capitalized;

pub(super) const REPLACED: &str =
    "Replaced by the issue about a later skip. tidegate has not seen these messages return.";
/// The milliseconds between two details above which the cause mentions the gap. By default, they are 15 s apart.
const LONG_GAP: i64 = 40_000;
const REPLAY_AGAIN: &str = "set `$tb` to 0 in the metadata of the group's parked stream before the next scavenge, and replay \
    again while a consumer runs. That also repeats earlier replays.";
const MISSING: &str = "tidegate.skipped_messages";
/// The names of the two parts of the safe checkpoint in the evidence.
const SAFE: [&str; 2] = ["tidegate.safe_commit_position", "tidegate.safe_prepare_position"];

/// A reload after which messages are missing.
#[derive(Debug)]
pub(super) struct Skip {
    pub(super) before: Before,
    /// The time of the first details after the reload.
    pub(super) reloaded_at: i64,
    /// The deliveries since the reload, and the unfinished messages.
    pub(super) delivered: u64,
    pub(super) unfinished: u64,
    pub(super) missing: u64,
}

impl Skip {
    /// `is_repeated`: it replaces the issue about an earlier skip.
    pub(super) fn describe(&self, key: &IssueKey, severity: Severity, is_repeated: bool) -> IssueDetails {
        let Self { before, delivered, unfinished, missing, .. } = self;
        let [seen_at, reloaded_at] =
            [before.at, self.reloaded_at].map(|at| time(DateTime::from_timestamp_millis(at).unwrap_or_default()));
        let cause = format!(
            "Unfinished messages at {seen_at}: {}. By {reloaded_at}, the server had loaded the group again, as after a change of \
             the leader. Deliveries since then: {delivered}; unfinished messages: {unfinished}. So about {missing} are missing. \
             {}{}{}",
            before.details.unfinished(),
            if self.reloaded_at - before.at > LONG_GAP {
                "The consumers may have finished them between these two times. "
            } else {
                ""
            },
            before.details.explain_exposure().unwrap_or_default(),
            if is_repeated { " The group may also have skipped messages earlier." } else { "" }
        );
        let remedy = format!(
            "Check which events the consumer has missed. If it can handle an event twice, {}{} This issue stays open until you \
             close it: {CLOSE}",
            repair(before),
            if before.details.may_also_replay() {
                format!(" If someone has replayed parked messages, {REPLAY_AGAIN}")
            } else {
                String::new()
            },
        );
        let safe = before.safe.into_iter().flat_map(|safe| SAFE.into_iter().zip([safe.commit, safe.prepare]));
        let positions = safe.map(|(name, position)| Reading::new(name, position as f64, "1"));
        IssueDetails::new(severity, format!("{} may have skipped messages", capitalized(&key.resource().to_string())))
            .with_cause(cause)
            .with_remedy(remedy)
            .with_evidence([Reading::new(MISSING, *missing as f64, "{message}")].into_iter().chain(positions))
    }
}

fn repair(before: &Before) -> String {
    match (before.exposure, before.safe) {
        (Exposure::Filter, Some(safe)) => format!(
            "create a second group with the same filter that starts at `{safe}`, and let the consumer read it until it has \
             caught up. That is the last known checkpoint before the waiting messages."
        ),
        (Exposure::Filter, None) => "create a second group with the same filter that starts before the missed events, and let \
             the consumer read it until it has caught up."
            .to_owned(),
        (Exposure::NoCheckpoint, _) => {
            "create a second group that starts before the missed events, and let the consumer read it until it has caught up."
                .to_owned()
        }
        (Exposure::Replay, _) => REPLAY_AGAIN.to_owned(),
    }
}

/// Reads the safe checkpoint from the evidence of an issue.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "they are the whole numbers of a position")]
pub(super) fn safe_checkpoint(evidence: &[Reading]) -> Option<LogPosition> {
    let [commit, prepare] = SAFE.map(|name| evidence.iter().find(|reading| *reading.name == *name));
    Some(LogPosition { commit: commit?.value as u64, prepare: prepare?.value as u64 })
}
