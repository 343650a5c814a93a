use std::fmt;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tidegate_base::{Clock, Random, SystemClock};
use tidegate_event::{
    EpisodeId, Event, EventKind, Facts, IssueEvent, IssueKey, IssueState, LogLevel, LogRecord, Name, Notification,
    Resource, Sample, Severity,
};
use tidegate_sink::{Delivery, DeliveryId, Outcome, Receipt, SinkErrorKind};

use crate::Integration;
use crate::sink_calls::SinkCaller;

/// How long a test issue with a chosen severity stays open.
const TEST_DURATION: Duration = Duration::from_secs(30);

/// Why a test message was not delivered.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct TestError {
    /// The error, with the response of the service.
    pub message: String,
    /// The kind of error; `None` if the service has rejected the message.
    pub kind: Option<SinkErrorKind>,
    /// Whether a test issue may have opened and was not closed.
    pub leaves_issue: bool,
}

/// Writes the message.
impl fmt::Display for TestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for TestError {}

/// Sends test messages to an integration: one message, or an issue that opens and closes. With a severity, it is an issue
/// that stays open for 30 seconds. `report` receives the description and the result of each delivery.
///
/// The messages do not wait for others, and are not part of the delivery history. Returns whether all were accepted.
pub async fn send_test(
    integration: &Integration,
    severity: Option<Severity>,
    report: impl FnMut(&str, Result<(), TestError>),
) -> bool {
    // The block delays the start of the timer until the issue is open.
    let wait = async { tokio::time::sleep(TEST_DURATION).await };
    send_test_until(integration, severity, wait, report).await
}

/// Like [`send_test`], but an issue with a severity stays open until `wait` completes.
///
/// `wait` is first polled after the service has accepted the issue.
pub async fn send_test_until(
    integration: &Integration,
    severity: Option<Severity>,
    wait: impl Future<Output = ()>,
    mut report: impl FnMut(&str, Result<(), TestError>),
) -> bool {
    let accepted = integration.subscription().kinds().intersection(integration.sink().profile().kinds());
    // The least intrusive kind first: a message rather than an alert that wakes somebody.
    let kinds = [EventKind::Notification, EventKind::Issue, EventKind::Log, EventKind::Metric];
    let is_possible = |kind: &EventKind| accepted.contains(*kind) && (severity.is_none() || *kind == EventKind::Issue);
    let Some(kind) = kinds.into_iter().find(is_possible) else {
        let why = if severity.is_some() { "issues, so a severity has no effect" } else { "events" };
        report("a test message", Err(TestError::new(format!("the integration accepts no {why}"))));
        return false;
    };
    let mut wait = pin!(wait);
    let mut passed = true;
    let mut delivered = Delivered::default();
    for (label, event) in messages(integration.name(), kind, severity.unwrap_or(Severity::Info)) {
        let is_close = matches!(&event, Event::Issue(issue) if issue.is_closed());
        if is_close && severity.is_some() && passed {
            wait.as_mut().await;
        }
        let mut result = delivered.deliver(integration, event.clone()).await;
        if is_close && result.is_err() {
            report(label, result);
            result =
                delivered.deliver(integration, event).await.map_err(|error| TestError { leaves_issue: true, ..error });
        }
        let has_failed = result.is_err();
        report(label, result);
        passed &= !has_failed;
        // An issue that may have opened must be closed even after an error.
        if has_failed && (kind != EventKind::Issue || !delivered.maybe_applied) {
            return false;
        }
    }
    passed
}

impl TestError {
    fn new(message: String) -> Self {
        Self { message, kind: None, leaves_issue: false }
    }
}

/// The result of the previous deliveries of the same issue.
#[derive(Default)]
struct Delivered {
    receipt: Option<Receipt>,
    maybe_applied: bool,
}

impl Delivered {
    async fn deliver(&mut self, integration: &Integration, event: Event) -> Result<(), TestError> {
        let identity = Random::from_entropy().bytes::<16>();
        let id = DeliveryId::namespace(integration.name()).of(identity);
        let mut delivery = self.receipt.iter().cloned().fold(Delivery::new(id, Arc::new(event)), Delivery::with_prior);
        if self.maybe_applied {
            delivery = delivery.with_maybe_applied();
        }
        let outcomes = SinkCaller::new(integration).deliver(&[delivery]).await;
        match outcomes.map(|outcomes| outcomes.into_iter().next()) {
            Ok(Some(Outcome::Accepted(receipt))) => {
                self.maybe_applied = true;
                self.receipt = receipt.or(self.receipt.take());
                Ok(())
            }
            Ok(Some(Outcome::Rejected(reason))) => Err(TestError::new(format!("rejected: {reason}"))),
            Ok(Some(Outcome::Failed(error))) | Err(error) => {
                self.maybe_applied |= error.kind().may_have_applied();
                self.receipt = error.receipt().cloned().or(self.receipt.take());
                Err(TestError { kind: Some(error.kind()), ..TestError::new(error.words()) })
            }
            Ok(Some(Outcome::Untouched) | None) => Err(TestError::new("the sink did not send it".to_owned())),
        }
    }
}

/// Returns the test messages of a kind with their labels, in order.
fn messages(integration: &Name, kind: EventKind, severity: Severity) -> Vec<(&'static str, Event)> {
    let at = SystemClock::new().now();
    let mut random = Random::from_entropy();
    let text = format!("This is a test of the tidegate integration {integration}. It works, and there is no problem.");
    let resource = Resource::new().with_part(format!("integration {integration}"));
    match kind {
        EventKind::Notification => {
            let id = format!("test-{}", EpisodeId::new(at, random.bytes()));
            let notification = Notification::new(id, "test", text, at).with_resource(resource);
            vec![("a test notification", notification.into())]
        }
        EventKind::Issue => {
            let open = IssueEvent {
                key: IssueKey::new("test", resource),
                episode: EpisodeId::new(at, random.bytes()),
                sequence: 1,
                state: IssueState::Open,
                severity,
                summary: format!("Test of the tidegate integration {integration}"),
                cause: text,
                remedy: "No action is needed: this issue closes by itself.".into(),
                evidence: Vec::new(),
                stale: false,
                opened_at: at,
                at,
                facts: Facts::default(),
            }
            .truncated();
            let closed = IssueEvent { sequence: 2, state: IssueState::Closed, ..open.clone() };
            vec![("a test issue", open.into()), ("the end of the test issue", closed.into())]
        }
        EventKind::Log => {
            vec![("a test log record", LogRecord::new(resource, text, at).with_level(LogLevel::Information).into())]
        }
        // 1 is finite.
        EventKind::Metric => Sample::new("tidegate.test", resource, 1.0, "1", at)
            .map(|sample| ("the test metric tidegate.test", sample.into()))
            .into_iter()
            .collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_event_kind_has_messages_marked_as_tests() {
        for kind in [EventKind::Notification, EventKind::Issue, EventKind::Log, EventKind::Metric] {
            let messages = messages(&"ops".into(), kind, Severity::Info);
            assert!(!messages.is_empty(), "{kind}");
            for (_, event) in &messages {
                assert_eq!(event.kind(), kind);
                assert!(format!("{event:?}").contains("test"), "{event:?}");
            }
        }
        let issues = messages(&"ops".into(), EventKind::Issue, Severity::Critical);
        let [(_, Event::Issue(open)), (_, Event::Issue(closed))] = issues.as_slice() else { panic!("{issues:?}") };
        assert!(open.episode == closed.episode && !open.is_closed() && closed.is_closed());
        assert_eq!([open.severity, closed.severity], [Severity::Critical; 2]);
    }
}
