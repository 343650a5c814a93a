use std::sync::Arc;

use tidegate_base::Random;
use tidegate_event::Event;

use crate::{Delivery, DeliveryId, Outcome, Sink, SinkError, SinkErrorKind};

/// Sends one event to a sink, without a router.
///
/// It makes one attempt and keeps no [receipt](crate::Receipt). To retry, or to update and resolve an alert, use a router.
///
/// # Errors
/// Unless the service has accepted the event. A rejected event, or a kind that the sink does not accept, is
/// [`Misconfigured`](SinkErrorKind::Misconfigured), because a retry would fail too.
pub async fn send(sink: &(impl Sink + ?Sized), event: impl Into<Event>) -> Result<(), SinkError> {
    let (event, profile) = (event.into(), sink.profile());
    let error = |kind, problem: &str| Err(SinkError::new(kind, format!("{} {problem}", profile.destination())));
    if !profile.kinds().contains(event.kind()) {
        return error(SinkErrorKind::Misconfigured, &format!("does not accept {}s", event.kind()));
    }
    let id = DeliveryId::namespace(profile.destination()).of(Random::from_entropy().bytes::<16>());
    match sink.deliver(&[Delivery::new(id, Arc::new(event))]).await?.pop() {
        Some(Outcome::Accepted(_)) => Ok(()),
        Some(Outcome::Failed(error)) => Err(error),
        Some(Outcome::Rejected(reason)) => {
            error(SinkErrorKind::Misconfigured, &format!("rejected the event: {reason}"))
        }
        Some(Outcome::Untouched) => error(SinkErrorKind::Unreachable, "did not receive the event"),
        None => error(SinkErrorKind::Unconfirmed, "returned no outcome"),
    }
}

#[cfg(test)]
mod tests {
    use chrono::DateTime;
    use futures::FutureExt;
    use tidegate_event::{EventKind, Notification};

    use super::*;
    use crate::{Probe, Profile, Reason, async_trait};

    struct Fixed(Profile, Option<Outcome>);

    #[async_trait]
    impl Sink for Fixed {
        fn profile(&self) -> &Profile {
            &self.0
        }

        async fn deliver(&self, _: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
            Ok(self.1.iter().cloned().collect())
        }

        async fn probe(&self) -> Result<Probe, SinkError> {
            Ok(Probe::new())
        }
    }

    fn error(accepted: EventKind, outcome: Option<Outcome>) -> Option<String> {
        let sink: &dyn Sink = &Fixed(Profile::new("chat").with_kinds([accepted].into()), outcome);
        let sent = send(sink, Notification::new("1", "backup", "Done.", DateTime::UNIX_EPOCH)).now_or_never();
        sent.expect("ready").err().map(|error| error.to_string())
    }

    #[test]
    fn only_an_accepted_event_is_a_success() {
        for (outcome, expected) in [
            (Some(Outcome::Accepted(None)), None),
            (Some(SinkError::new(SinkErrorKind::Unauthorized, "bad token").into()), Some("bad token: unauthorized")),
            (
                Some(Outcome::Rejected(Reason::new("too long"))),
                Some("chat rejected the event: too long: misconfigured"),
            ),
            (Some(Outcome::Untouched), Some("chat did not receive the event: unreachable")),
            (None, Some("chat returned no outcome: unconfirmed")),
        ] {
            assert_eq!(error(EventKind::Notification, outcome).as_deref(), expected);
        }
        let unsupported = error(EventKind::Issue, Some(Outcome::Accepted(None)));
        assert_eq!(unsupported.as_deref(), Some("chat does not accept notifications: misconfigured"));
    }
}
