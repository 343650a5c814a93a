//! The deliveries of a row as one mark.

use std::slice;

use tidegate_event::IssueEvent;
use tidegate_router::{Reach, ReachState, Recipients, Records, RouterError, Stage};

use crate::api::deliveries::Stored;

/// It is empty for a row of several closed issues: reading the records of all would take too long.
#[derive(Default)]
pub(super) struct Mark(Option<Reach>);

impl Mark {
    pub(super) fn label(&self) -> &'static str {
        self.0.as_ref().map_or("", Reach::word)
    }

    /// Returns the reason why nobody was notified, if that is a hold other than a mute.
    pub(super) fn hold(&self) -> Option<String> {
        let reach = self.0.as_ref().filter(|reach| reach.verdict == ReachState::Muted)?;
        let reason = reach.with_stage(Stage::Held).find(|standing| standing.mute.is_none())?.reason.as_ref()?;
        // Of several issues, only the first held one has a reason.
        Some(format!("{}{reason}", if reach.count > 1 { "for example, " } else { "" }))
    }

    pub(super) fn details(&self) -> String {
        self.0.as_ref().map_or_else(|| "Open the row to see the deliveries".to_owned(), Reach::to_string)
    }
}

/// Reads the marks of the visible rows. Only closed issues need the store.
pub(super) struct Marks<'a> {
    pub(super) records: &'a Records,
    pub(super) recipients: &'a Recipients<'a>,
}

impl Marks<'_> {
    pub(super) async fn read(&self, issues: &[&IssueEvent]) -> Result<Mark, RouterError> {
        Ok(Mark(match issues {
            [issue] if issue.is_closed() => {
                Some(Stored::read(self.records, slice::from_ref(issue)).await?.reach(self.recipients, issue))
            }
            [first, ..] if first.is_closed() => None,
            open => Some(self.recipients.of_open(open)),
        }))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn hold_is_shown_only_if_nobody_was_notified() {
        let standings = json!([
            { "integration": "chat", "stage": "excluded", "reason": "its severity is too low" },
            { "integration": "pager", "stage": "held", "reason": "another alert covers it" },
        ]);
        let mut reach = Reach::default();
        reach.standings = serde_json::from_value(standings).expect("valid");
        for (verdict, count, expected) in [
            (ReachState::Muted, 1, Some("another alert covers it")),
            (ReachState::Muted, 3, Some("for example, another alert covers it")),
            (ReachState::Delivered, 1, None),
        ] {
            (reach.verdict, reach.count) = (verdict, count);
            assert_eq!(Mark(Some(reach.clone())).hold().as_deref(), expected);
        }
    }
}
