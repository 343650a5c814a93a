/// The result of querying a monitored system once, to check the settings of its source. Each entry is a sentence.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Inspection {
    /// The requests that have failed, such as for a wrong password.
    pub failures: Vec<String>,
    /// Limits of the monitoring, such as figures that the system does not report.
    pub notes: Vec<String>,
}

impl Inspection {
    /// Returns the failures, then the notes.
    pub fn into_sentences(self) -> Vec<String> {
        [self.failures, self.notes].concat()
    }
}
