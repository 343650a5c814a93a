//! Rules for errors, and for secrets in any output.

use std::error::Error;
use std::fmt;
use std::time::Duration;

use tidegate_sink::{Outcome, Sink, SinkError, SinkErrorKind};

use super::{Breach, Suite, broken};
use crate::sample;

/// The accepted difference of a `retry_after`: an HTTP date has whole seconds, and time passes.
const TOLERANCE: Duration = Duration::from_secs(2);

/// The failure of a service, which determines the valid outcomes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Failure {
    /// Any failure: everything but accepted is valid.
    Any,
    /// The request may have been applied: the response was incomplete, or reported an internal error. Valid are
    /// [`Unconfirmed`](SinkErrorKind::Unconfirmed) and [`Unavailable`](SinkErrorKind::Unavailable).
    InDoubt,
    /// The request was throttled and not applied. Valid is [`Throttled`](SinkErrorKind::Throttled), with the wait that
    /// the service requested, if any.
    Throttled(Option<Duration>),
    /// The request was applied, but the response was late, incomplete or invalid. Valid are accepted, and the same as
    /// for [`InDoubt`](Self::InDoubt).
    Applied,
}

impl Failure {
    fn allows(self, outcome: &Outcome) -> bool {
        match (self, outcome) {
            (Self::Applied, Outcome::Accepted(_)) => true,
            (_, Outcome::Accepted(_)) => false,
            // A rejected event would become a dead letter, and an untouched one would count as never sent.
            (Self::InDoubt | Self::Applied, Outcome::Failed(error)) => error.kind().may_have_applied(),
            (Self::Throttled(wait), Outcome::Failed(error)) => {
                let is_close = |wait: Duration| error.retry_after().is_some_and(|it| it.abs_diff(wait) <= TOLERANCE);
                error.kind() == SinkErrorKind::Throttled && wait.is_none_or(is_close)
            }
            (Self::Any, _) => true,
            (_, Outcome::Rejected(_) | Outcome::Untouched) => false,
        }
    }
}

/// The valid outcomes.
impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Any => f.write_str("anything but accepted"),
            Self::InDoubt => f.write_str("failed as unconfirmed or unavailable"),
            Self::Throttled(None) => f.write_str("failed as throttled"),
            Self::Throttled(Some(wait)) => write!(f, "failed as throttled with a retry_after of {wait:?}"),
            Self::Applied => f.write_str("accepted, or failed as unconfirmed or unavailable"),
        }
    }
}

/// A sink whose service fails.
pub(super) struct Failing<S> {
    pub(super) sink: S,
    pub(super) failure: Failure,
    /// The text of the injected fault.
    pub(super) fault: String,
}

/// Delivers one event of each kind. Returns the errors and all other outcomes.
async fn deliver_each_kind(sink: &impl Sink) -> (Vec<SinkError>, Vec<Outcome>) {
    let (mut errors, mut others) = (Vec::new(), Vec::new());
    for kind in sink.profile().kinds().iter() {
        match sink.deliver(&[sample::delivery(sample::event(kind, 1))]).await {
            Err(error) => errors.push(error),
            Ok(outcomes) => outcomes.into_iter().for_each(|outcome| match outcome {
                Outcome::Failed(error) => errors.push(error),
                other => others.push(other),
            }),
        }
    }
    (errors, others)
}

/// Returns all texts of an error: `Display`, `Debug` and its sources.
pub(crate) fn all_texts(error: &SinkError) -> String {
    let sources = std::iter::successors(error.source(), |error| (*error).source());
    sources.fold(format!("{error} {error:?} {error:#?}"), |text, error| format!("{text} {error} {error:?}"))
}

/// Checks that `text` has none of `secrets`. `place` names the text.
pub(crate) fn expect_no_secret(secrets: &[String], place: &str, text: &str) -> Result<(), Breach> {
    match secrets.iter().position(|secret| !secret.is_empty() && text.contains(secret)) {
        Some(index) => broken(format!("{place} contains secret {} of the given ones", index + 1)),
        None => Ok(()),
    }
}

impl<S: Sink + 'static, F: AsyncFn() -> S> Suite<S, F> {
    pub(super) async fn nothing_tells_a_secret(&self) -> Result<(), Breach> {
        let Some(debug) = self.debug.filter(|_| !self.secrets.is_empty()) else {
            return Err(Breach::Skipped("add the secrets of the sink with `with_secrets`"));
        };
        let working = self.sink().await;
        for sink in std::iter::once(&working).chain(self.failing.iter().map(|failing| &failing.sink)) {
            let (errors, outcomes) = deliver_each_kind(sink).await;
            let probe = sink.probe().await.map_or_else(|error| all_texts(&error), |probe| format!("{probe:?}"));
            let texts = [
                ("its Debug output", debug(sink)),
                ("its profile", format!("{:?}", sink.profile())),
                ("its outcomes", format!("{outcomes:?}")),
                ("its probe", probe),
                ("its errors", errors.iter().map(all_texts).collect()),
            ];
            for (place, text) in texts {
                expect_no_secret(&self.secrets, place, &text)?;
            }
        }
        Ok(())
    }

    pub(super) async fn a_failure_says_what_may_have_been_applied(&self) -> Result<(), Breach> {
        let known: Vec<_> = self.failing.iter().filter(|failing| failing.failure != Failure::Any).collect();
        if known.is_empty() {
            return Err(Breach::Skipped(
                "add services with known failures with `Suite::with_server_faults` (HTTP) or `with_failing_as`",
            ));
        }
        for Failing { sink, failure, fault } in known {
            let (errors, mut outcomes) = deliver_each_kind(sink).await;
            outcomes.extend(errors.into_iter().map(Outcome::Failed));
            if let Some(outcome) = outcomes.iter().find(|outcome| !failure.allows(outcome)) {
                return broken(format!("service fault \"{fault}\": the outcome is {outcome:?}, expected {failure}"));
            }
        }
        Ok(())
    }

    pub(super) async fn a_failure_is_told_in_one_line(&self) -> Result<(), Breach> {
        if self.failing.is_empty() {
            return Err(Breach::Skipped(
                "add failing services with `Suite::with_server_faults` (HTTP) or `with_failing`",
            ));
        }
        for Failing { sink, failure, fault } in &self.failing {
            let (errors, others) = deliver_each_kind(sink).await;
            let accepted = others.iter().find(|outcome| matches!(outcome, Outcome::Accepted(_)));
            if let Some(accepted) = accepted.filter(|_| *failure != Failure::Applied) {
                return broken(format!("service fault \"{fault}\": the outcome is {accepted:?}"));
            }
            for error in errors {
                let text = error.to_string();
                let source = error.source().map(ToString::to_string).filter(|source| !source.is_empty());
                if text.lines().count() != 1 {
                    return broken(format!("an error with {} lines: {text:?}", text.lines().count()));
                }
                if error.context().is_empty() {
                    return broken(format!("an error without a context: {text:?}"));
                }
                if source.is_some_and(|source| text.contains(&source)) {
                    return broken(format!("an error that repeats its source: {text:?}"));
                }
            }
        }
        Ok(())
    }
}
