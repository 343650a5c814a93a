//! The cursor of the source: a line with the gossip memory, and an optional one with the scans for consumers.

use tidegate_event::Cursor;

const SEPARATOR: &str = "\nscans=";

pub(crate) struct Parts {
    gossip: String,
    scans: String,
}

impl Parts {
    pub(crate) fn of(cursor: Option<&Cursor>) -> Self {
        let text = cursor.map_or("", Cursor::as_str);
        let (gossip, scans) = text.split_once(SEPARATOR).unwrap_or((text, ""));
        Self { gossip: gossip.to_owned(), scans: scans.to_owned() }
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
        Cursor::new(format!("{}{SEPARATOR}{}", self.gossip, self.scans))
    }
}
