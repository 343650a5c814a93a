//! The texts of `subscription-skipped`.

use chrono::DateTime;
use tidegate_event::figure::time;
use tidegate_event::{IssueKey, Labels, Reading, Severity, text};

use super::Before;
use crate::IssueDetails;
use crate::compose::CLOSE;
use crate::figure::capitalized;
use crate::kurrentdb::consumer_reading::{Exposure, LogPosition};
use crate::remedy::{Form, plain_name};

pub(super) const REPLACED: &str =
    "Replaced by the issue about a later skip. tidegate has not seen these messages return.";
/// The milliseconds between two details above which the cause mentions the gap. By default, they are 15 s apart.
pub(super) const LONG_GAP: i64 = 40_000;
const UNKNOWN_AMOUNT: &str =
    "The number of missing messages is unknown, because the server shows only the start of a backlog.";
const STILL_WORKING: &str = "The number of missing messages is unknown, because the consumers were still working.";
/// The longest name of a stream or a group in a remedy, in characters.
const MAX_NAME: usize = 200;
const MISSING: &str = "tidegate.skipped_messages";
/// The names of the two parts of the safe checkpoint in the evidence.
const SAFE: [&str; 2] = ["tidegate.safe_commit_position", "tidegate.safe_prepare_position"];

/// A reload after which messages are missing.
#[derive(Debug)]
pub(super) struct Skip {
    pub(super) before: Before,
    /// The time of the first details after the reload.
    pub(super) reloaded_at: i64,
    pub(super) sign: Sign,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Sign {
    /// The deliveries since the reload and the unfinished messages are fewer than the backlog was.
    Fewer { delivered: u64, unfinished: u64, missing: u64 },
    /// The checkpoint had passed a full buffer.
    PassedBuffer,
}

impl Skip {
    /// `is_repeated`: it replaces the issue about an earlier skip. `labels`: those of the group's samples.
    pub(super) fn describe(
        &self,
        key: &IssueKey,
        labels: &Labels,
        severity: Severity,
        is_repeated: bool,
    ) -> IssueDetails {
        let before = &self.before;
        // They may have finished any number of messages between the last details and the reload.
        let were_working = before.details.delivered > before.earlier.delivered
            || before.details.unfinished() < before.earlier.unfinished();
        let (seen, missing) = match self.sign {
            Sign::Fewer { delivered, unfinished, missing } => (
                format!("Deliveries since then: {delivered}; unfinished messages: {unfinished}."),
                (before.details.is_live && !were_working).then_some(missing),
            ),
            Sign::PassedBuffer => ("Its checkpoint had already passed the waiting messages.".to_owned(), None),
        };
        let amount = match missing {
            Some(count) => format!("So at least {count} are missing."),
            None if before.details.is_live && were_working => STILL_WORKING.to_owned(),
            None => UNKNOWN_AMOUNT.to_owned(),
        };
        let [seen_at, reloaded_at] =
            [before.at, self.reloaded_at].map(|at| time(DateTime::from_timestamp_millis(at).unwrap_or_default()));
        let cause = format!(
            "Unfinished messages at {seen_at}: {}{}. By {reloaded_at}, the server had loaded the group again, as after a change of \
             the leader. {seen} {amount} {}{}{}",
            if before.details.is_live { "" } else { "at least " },
            before.details.unfinished(),
            if self.reloaded_at - before.at > LONG_GAP {
                "The consumers may have finished them between these two times. "
            } else {
                ""
            },
            before.details.explain_exposure().unwrap_or_default(),
            if is_repeated { " The group may also have skipped messages earlier." } else { "" }
        );
        let safe = before.safe.into_iter().flat_map(|safe| SAFE.into_iter().zip([safe.commit, safe.prepare]));
        let positions = safe.map(|(name, position)| Reading::new(name, position as f64, "1"));
        IssueDetails::new(severity, format!("{} may have skipped messages", capitalized(&key.resource().to_string())))
            .with_cause(cause)
            .with_remedy(remedy(before, labels))
            .with_evidence(
                missing.map(|count| Reading::new(MISSING, count as f64, "{message}")).into_iter().chain(positions),
            )
    }
}

fn remedy(before: &Before, labels: &Labels) -> String {
    let may_replay = before.details.may_replay();
    let mut form = if may_replay { Form::numbered() } else { Form::paragraph() };
    form.action("Check which events the consumer has missed.");
    form.action(format!("If the consumer can handle an event twice, {}", repair(before)));
    if may_replay {
        let name = |label| plain_name(&text::line(labels.value(label).map_or("", |name| name), MAX_NAME));
        let parked = format!("$persistentsubscription-{}::{}-parked", name("event_stream_id"), name("group_name"));
        form.line("If someone has replayed parked messages:")
            .action(format!("Before the next scavenge, set `$tb` to 0 in the metadata of `{parked}`."))
            .action("While a consumer runs, replay again. This also repeats earlier replays.");
    }
    form.text(format!("This issue stays open until you close it: {CLOSE}")).finish()
}

fn repair(before: &Before) -> String {
    let filter = if before.details.is_of_all { " with the same filter" } else { "" };
    let (start, reason) = match (before.exposure, before.safe) {
        (Exposure::Filter, Some(safe)) => {
            (format!("at `{safe}`"), " That is the last known checkpoint before the waiting messages.")
        }
        _ => ("before the missed events".to_owned(), ""),
    };
    format!(
        "create a second group{filter} that starts {start}, and let the consumer read it until it has caught up.{reason}"
    )
}

/// Reads the safe checkpoint from the evidence of an issue.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "they are the whole numbers of a position")]
pub(super) fn safe_checkpoint(evidence: &[Reading]) -> Option<LogPosition> {
    let [commit, prepare] = SAFE.map(|name| evidence.iter().find(|reading| *reading.name == *name));
    Some(LogPosition { commit: commit?.value as u64, prepare: prepare?.value as u64 })
}
