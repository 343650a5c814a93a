//! The closes that a destination does not receive.

use chrono::{DateTime, Utc};
use tidegate_event::{EpisodeId, IssueEvent, IssueKey};
use tidegate_sink::{Keeps, Profile};

use super::decide::{closed_at, returns_in_time, was_due};
use crate::Timing;
use crate::lane::{Outbox, Progress};

/// Drops the closed episodes of an issue or a group that need no message.
pub(super) fn drop_needless(issue: &IssueKey, timing: &Timing, outbox: &mut Outbox, now: DateTime<Utc>) {
    while let Some(episode) = find_needless(issue, timing, outbox, now) {
        outbox.drop_episode(issue, episode, now);
    }
}

/// Drops an issue that waits for its first message, so that its close is not sent either.
pub(super) fn drop_unsent(issue: &IssueKey, outbox: &mut Outbox, now: DateTime<Utc>) {
    if let Some(episode) = find_unsent(issue, outbox).map(|unsent| unsent.episode) {
        outbox.drop_episode(issue, episode, now);
    }
}

/// Returns the latest event of an open issue that waits for its first message.
fn find_unsent<'a>(issue: &IssueKey, outbox: &'a Outbox) -> Option<&'a IssueEvent> {
    outbox.episodes(issue).last()?.unsent()
}

/// Returns whether `send_resolved` lets a close be sent. It omits no close that only edits a message.
pub(super) fn is_allowed(progress: Progress<'_>, timing: &Timing, profile: &Profile) -> bool {
    let edits_messages = profile.keeps() != Keeps::Alerts && !profile.has_separate_updates();
    // A pager would add the alert for the new recipients to the old one. The members of a digest move to other keys.
    let must_end = is_moved(progress) && !progress.key().is_some_and(IssueKey::is_digest);
    timing.send_resolved || must_end || (edits_messages && progress.delivered().receipt.is_some())
}

fn is_moved(progress: Progress<'_>) -> bool {
    progress.outgoing().is_some_and(IssueEvent::is_moved)
}

fn find_needless(issue: &IssueKey, timing: &Timing, outbox: &Outbox, now: DateTime<Utc>) -> Option<EpisodeId> {
    let mut closing = outbox.episodes(issue).filter(|progress| progress.is_closing() && !progress.is_in_flight());
    closing.find(|progress| is_needless(*progress, timing, outbox.profile(), now)).map(Progress::episode)
}

fn is_needless(progress: Progress<'_>, timing: &Timing, profile: &Profile, now: DateTime<Utc>) -> bool {
    // An issue that the destination never saw needs no alert. A chat gets one resolved message, unless the issue was held.
    if progress.is_unseen() && (profile.keeps() == Keeps::Alerts || progress.is_held() || is_moved(progress)) {
        return true;
    }
    let Some(closed) = progress.pending_close() else { return false };
    let delivered = progress.delivered();
    let was_brief = progress.is_unseen() && delivered.attempts == 0 && !was_due(closed, timing);
    let may_return =
        progress.is_only() && delivered.accepted.is_some() && returns_in_time(closed_at(closed), now, timing);
    was_brief || !(is_allowed(progress, timing, profile) || may_return)
}
