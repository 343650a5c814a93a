//! Former names.

use tidegate_base::setting::{SettingError, SettingErrorKind};
use tidegate_sink::{Outcome, Reason, SinkError};

use crate::{RefusalStreak, Refusals};

/// The former name of [`SettingError`].
#[deprecated(since = "0.1.0", note = "use `tidegate_base::setting::SettingError`")]
pub type AwsError = SettingError;

/// The former name of [`SettingErrorKind`].
#[deprecated(since = "0.1.0", note = "use `tidegate_base::setting::SettingErrorKind`")]
pub type AwsErrorKind = SettingErrorKind;

/// The former name of [`RefusalStreak`].
#[deprecated(since = "0.1.0", note = "use `RefusalStreak`")]
pub type Suspicion = RefusalStreak;

/// The result of [`Refusals::verdict`].
#[deprecated(since = "0.1.0", note = "use `Refusals::finish`")]
#[derive(Debug)]
pub enum Verdict {
    /// The events at these positions are rejected.
    Rejected(Vec<(usize, Reason)>),
    /// The service refuses every event.
    Vain(SinkError),
}

#[expect(deprecated, reason = "`Verdict` is deprecated too")]
impl Refusals<'_> {
    /// The former name of [`accepted`](Self::accepted).
    #[deprecated(since = "0.1.0", note = "use `accepted`")]
    pub fn taken(&self) {
        self.accepted();
    }

    /// The former name of [`rejected`](Self::rejected).
    #[deprecated(since = "0.1.0", note = "use `rejected`")]
    pub fn named(&self, places: impl IntoIterator<Item = usize>, reason: &Reason) {
        self.rejected(places, reason);
    }

    /// Whether the service accepted nothing. If so, rejected `outcomes` become untouched.
    #[deprecated(since = "0.1.0", note = "use `Outcomes`")]
    pub fn is_unheard<'o>(&self, outcomes: impl IntoIterator<Item = &'o mut Outcome>) -> bool {
        if self.has_accepted() {
            return false;
        }
        for outcome in outcomes.into_iter().filter(|outcome| matches!(outcome, Outcome::Rejected(_))) {
            *outcome = Outcome::Untouched;
        }
        true
    }

    /// Like [`finish`](Self::finish).
    #[deprecated(since = "0.1.0", note = "use `finish`")]
    pub fn verdict(self, finished: bool) -> Verdict {
        self.finish(finished).map_or_else(Verdict::Vain, Verdict::Rejected)
    }
}
