use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use http::{Request, Response};
use tidegate_sink::{Delivery, FieldValues, Listener, Outcome, Probe, Profile, Receipt, SinkError};

/// The protocol of a service, as a pure function from the responses so far to the next request or the outcome.
///
/// A dialect never waits and sends nothing itself: [`HttpSink`](crate::HttpSink) does. If it keeps a state between
/// deliveries, the state must not change the steps that a delivery has taken. Tests call it with recorded responses.
pub trait Dialect: Send + Sync {
    /// Returns the service's capabilities and limits. They never change.
    fn profile(&self) -> &Profile;

    /// Returns the next step of a delivery.
    ///
    /// `responses` are those to this delivery's requests so far, in order, and empty at first. The body of a failure may
    /// be cut at 64 KiB; all others are complete, unless they are [optional](crate::OptionalBody). `now` is the time of
    /// the machine's clock, for signatures and for [`retry_after`](crate::retry_after).
    ///
    /// [`Rejected`](Outcome::Rejected) means that the service applied nothing of the delivery. If an earlier request was
    /// applied and a later one can never succeed, return [`Accepted`](Outcome::Accepted).
    ///
    /// # Errors
    /// If the delivery failed and may succeed later, as for [`Done`](Step::Done) with [`Outcome::Failed`].
    fn step(&self, delivery: &Delivery, responses: &[Response<Bytes>], now: DateTime<Utc>) -> Result<Step, SinkError>;

    /// Like [`step`](Self::step), with the values of the sink's [`Field`](tidegate_sink::Field)s. By default, it ignores them.
    ///
    /// # Errors
    /// Those of `step`.
    fn step_with_fields(
        &self,
        delivery: &Delivery,
        fields: &FieldValues,
        responses: &[Response<Bytes>],
        now: DateTime<Utc>,
    ) -> Result<Step, SinkError> {
        let _ = fields;
        self.step(delivery, responses, now)
    }

    /// Returns the next step of a [probe](tidegate_sink::Sink::probe), which checks the address and the credentials. It
    /// should leave nothing visible in the service if the protocol allows that.
    ///
    /// # Errors
    /// If the sink could not deliver at present. The error includes advice for the operator.
    fn probe(&self, responses: &[Response<Bytes>], now: DateTime<Utc>) -> Result<ProbeStep, SinkError>;

    /// Returns the sink's [listener](tidegate_sink::Sink::listener), which has its own transport. By default, there is none.
    fn listener(&self) -> Option<Arc<dyn Listener>> {
        None
    }
}

/// The next step of a delivery.
#[expect(clippy::large_enum_variant, reason = "a step is used at once and never stored")]
pub enum Step {
    /// Send a request.
    Send {
        /// The time to wait before sending.
        after: Duration,
        /// The request.
        request: Request<Bytes>,
    },
    /// The delivery has ended.
    Done(Outcome),
}

/// The next step of a probe.
#[expect(clippy::large_enum_variant, reason = "a step is used at once and never stored")]
pub enum ProbeStep {
    /// Send a request.
    Send {
        /// The time to wait before sending.
        after: Duration,
        /// The request.
        request: Request<Bytes>,
    },
    /// The probe has ended.
    Done(Probe),
}

impl Step {
    /// Sends `request` at once.
    pub fn send(request: Request<Bytes>) -> Self {
        Self::Send { after: Duration::ZERO, request }
    }
}

impl ProbeStep {
    /// Sends `request` at once.
    pub fn send(request: Request<Bytes>) -> Self {
        Self::Send { after: Duration::ZERO, request }
    }
}

impl fmt::Debug for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Send { after, request } => debug_send(f, *after, request),
            Self::Done(outcome) => f.debug_tuple("Done").field(outcome).finish(),
        }
    }
}

impl fmt::Debug for ProbeStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Send { after, request } => debug_send(f, *after, request),
            Self::Done(probe) => f.debug_tuple("Done").field(probe).finish(),
        }
    }
}

/// Shows the method and the host only. The path, headers and body may be secret.
fn debug_send(f: &mut fmt::Formatter<'_>, after: Duration, request: &Request<Bytes>) -> fmt::Result {
    let host = request.uri().host().unwrap_or("?");
    write!(f, "Send({} to {host}, {} bytes, after {after:?})", request.method(), request.body().len())
}

/// Marks a request, in its [extensions](Request::extensions_mut), that has applied nothing if the dialect continues after
/// it: a search that must be a `POST`, or an edit after which the dialect continues only if the service refused it.
/// `GET` and `HEAD` need no mark.
///
/// After any other request, a later failure counts as one that may have been applied, unless the response's status is a
/// clear refusal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Harmless;

/// The receipt for the next attempt, in the [extensions](Request::extensions_mut) of a request. It applies if the delivery
/// fails at this request or a later one, and something may have been applied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Progress(pub Receipt);

macro_rules! forward {
    ($pointer:ident) => {
        #[deny(clippy::missing_trait_methods)]
        impl<T: Dialect + ?Sized> Dialect for $pointer<T> {
            fn profile(&self) -> &Profile {
                (**self).profile()
            }

            fn step(
                &self,
                delivery: &Delivery,
                responses: &[Response<Bytes>],
                now: DateTime<Utc>,
            ) -> Result<Step, SinkError> {
                (**self).step(delivery, responses, now)
            }

            fn step_with_fields(
                &self,
                delivery: &Delivery,
                fields: &FieldValues,
                responses: &[Response<Bytes>],
                now: DateTime<Utc>,
            ) -> Result<Step, SinkError> {
                (**self).step_with_fields(delivery, fields, responses, now)
            }

            fn probe(&self, responses: &[Response<Bytes>], now: DateTime<Utc>) -> Result<ProbeStep, SinkError> {
                (**self).probe(responses, now)
            }

            fn listener(&self) -> Option<Arc<dyn Listener>> {
                (**self).listener()
            }
        }
    };
}

forward!(Box);
forward!(Arc);
