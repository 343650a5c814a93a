/// The result of querying a monitored system once, to check the settings of its source. Each entry is a line of text.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Inspection {
    /// The requests that have failed, such as for a wrong password.
    pub failures: Vec<String>,
    /// Limits of the monitoring, such as figures that the system does not report.
    pub notes: Vec<String>,
    /// Risks in the setup of the monitored system, such as a version without support, each with its remedy.
    pub advice: Vec<String>,
    /// Values that the source has read, such as the checkpoint of a consumer.
    pub found: Vec<String>,
    /// Settings that do not fit those values.
    pub warnings: Vec<String>,
}

impl Inspection {
    /// Returns the failures, then the notes, without the advice.
    pub fn into_sentences(self) -> Vec<String> {
        [self.failures, self.notes].concat()
    }
}
