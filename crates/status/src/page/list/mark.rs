//! The deliveries of a row as one mark.

use std::slice;

use tidegate_event::IssueEvent;
use tidegate_router::{Reach, Recipients, Records, RouterError};

use crate::api::deliveries::Stored;

/// It is empty for a row of several closed issues: reading the records of all would take too long.
#[derive(Default)]
pub(super) struct Mark(Option<Reach>);

impl Mark {
    pub(super) fn label(&self) -> &'static str {
        self.0.as_ref().map_or("", Reach::word)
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
