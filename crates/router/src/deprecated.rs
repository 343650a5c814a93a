//! Former names.

use tidegate_store::{EventLog, StateStore};

use crate::RouterBuilder;

impl RouterBuilder {
    /// Sets the stores, with the journal of state of format 1.
    #[deprecated(since = "0.1.0", note = "use `with_storage`, and `with_journal` for state of format 1")]
    pub fn with_stores(
        self,
        journal: impl EventLog + 'static,
        bulk: impl EventLog + 'static,
        state: impl StateStore + 'static,
    ) -> Self {
        self.with_storage(bulk, state).with_journal(journal)
    }
}
