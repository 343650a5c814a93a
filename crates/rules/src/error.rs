/// An invalid setting of a rule.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct RuleError(String);

impl RuleError {
    /// A message that starts with a key, such as `` `open.count` is 0 ``, is reported at that key of the file.
    pub(crate) fn new(message: impl Into<String>) -> Self {
        Self(message.into())
    }
}
