//! The cursor of the source: a line with the gossip memory, and an optional one with the scans for consumers.

use tidegate_event::Cursor;

#[derive(Default)]
pub(crate) struct Parts {
    gossip: String,
    scans: String,
}

impl Parts {
    pub(crate) fn of(cursor: Option<&Cursor>) -> Self {
        let mut lines = cursor.into_iter().flat_map(|cursor| cursor.as_str().lines()).map(str::to_owned);
        Self { gossip: lines.next().unwrap_or_default(), scans: lines.next().unwrap_or_default() }
    }

    pub(crate) fn gossip(&self) -> &str {
        &self.gossip
    }

    pub(crate) fn set_gossip(&mut self, gossip: &Cursor) -> Cursor {
        gossip.as_str().clone_into(&mut self.gossip);
        self.join()
    }

    #[cfg(feature = "consumers")]
    pub(crate) fn scans(&self) -> &str {
        &self.scans
    }

    /// Returns the cursor if it has changed.
    #[cfg(feature = "consumers")]
    pub(crate) fn set_scans(&mut self, scans: String) -> Option<Cursor> {
        (std::mem::replace(&mut self.scans, scans) != self.scans).then(|| self.join())
    }

    fn join(&self) -> Cursor {
        Cursor::new(format!("{}\n{}", self.gossip, self.scans))
    }
}
