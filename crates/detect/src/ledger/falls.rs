//! The falls of severities that have not taken effect yet. The events do not have them, so a reload passes them on.

use chrono::{DateTime, Utc};
use tidegate_event::{IssueKey, Severity};

use super::Ledger;

/// An issue, its lower severity, and since when it has that.
type Fall = (IssueKey, Severity, DateTime<Utc>);

impl Ledger {
    /// Returns the falls that wait for their time.
    #[doc(hidden)]
    pub fn falls(&self) -> Vec<Fall> {
        let lower = self.open.iter().filter_map(|(key, entry)| Some((key, entry.lower?)));
        lower.map(|(key, (severity, since))| (key.clone(), severity, since)).collect()
    }

    /// Continues the [falls](Self::falls) of the ledger from before a reload.
    #[doc(hidden)]
    pub fn resume_falls(&mut self, falls: Vec<Fall>) {
        for (key, severity, since) in falls {
            if let Some(entry) = self.open.get_mut(&key).filter(|entry| severity < entry.last.severity) {
                entry.lower = Some((severity, since));
                self.waiting.insert(key);
            }
        }
    }
}
