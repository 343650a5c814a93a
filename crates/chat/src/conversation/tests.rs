use std::sync::Arc;

use bytes::Bytes;
use http::{Response, StatusCode};
use serde_json::Value;
use tidegate_base::Secret;
use tidegate_event::{IssueEvent, Notice, Severity};
use tidegate_http::{Dialect, Progress, Step};
use tidegate_sink::{Delivery, DeliveryId, Outcome, Receipt};
use tidegate_testkit::sample::{self, Episode};

use crate::{Access, Call, Chat, ChatBuilder, Format, Message, Reply};

struct Board;

impl Chat for Board {
    const NAME: &'static str = "Board";
    const FORMAT: Format = Format::new(2_000);
    const EDITS: bool = true;

    fn post(&self, access: &Access<'_>, message: &Message) -> Call {
        Call::post(access.url, "/new").with_body(message.plain_text())
    }

    fn edit(&self, access: &Access<'_>, id: &str, message: &Message) -> Call {
        Call::post(access.url, id).with_body(message.plain_text())
    }

    fn read(&self, status: StatusCode, body: &Value) -> Reply {
        match status.as_u16() {
            200 => Reply::Accepted(Some(body.to_string())),
            404 => Reply::NotEditable,
            _ => Reply::of(status),
        }
    }
}

/// One attempt: its requests as path and text, and its outcome. Without an outcome, the last response was lost.
struct Attempt {
    requests: Vec<(String, String)>,
    outcome: Option<Outcome>,
    receipt: Option<Receipt>,
}

impl Attempt {
    fn paths(&self) -> Vec<&str> {
        self.requests.iter().map(|(path, _)| path.as_str()).collect()
    }
}

/// Delivers an issue. A new message gets the sequence of the event as its ID.
fn attempt(issue: &IssueEvent, prior: Option<Receipt>, statuses: &[u16]) -> Attempt {
    let sink = ChatBuilder::new(Board, "url", Some(Secret::literal("https://board.example"))).build().expect("a sink");
    let id = DeliveryId::new("board", &issue.sequence.to_string());
    let delivery = Delivery { id, event: Arc::new(issue.clone().into()), maybe_applied: prior.is_some(), prior };
    let mut attempt = Attempt { requests: Vec::new(), outcome: None, receipt: None };
    let mut responses = Vec::new();
    loop {
        match sink.dialect().step(&delivery, &responses, sample::at()).expect("a step") {
            Step::Send { request, .. } => {
                let text = String::from_utf8_lossy(request.body()).into_owned();
                attempt.requests.push((request.uri().path().to_owned(), text));
                attempt.receipt = request.extensions().get::<Progress>().map(|progress| progress.0.clone());
            }
            Step::Done(outcome) => {
                if let Outcome::Accepted(receipt) = &outcome {
                    attempt.receipt.clone_from(receipt);
                }
                attempt.outcome = Some(outcome);
                return attempt;
            }
        }
        let Some(status) = statuses.get(responses.len()) else { return attempt };
        let body = Bytes::from(issue.sequence.to_string());
        responses.push(Response::builder().status(*status).body(body).expect("a response"));
    }
}

/// Returns an episode whose warning is the message 1, and its receipt.
fn warning() -> (Episode, Option<Receipt>) {
    let disk = Episode::new("disk-usage");
    let first = attempt(&IssueEvent { severity: Severity::Warning, ..disk.open() }, None, &[200]);
    assert_eq!(first.paths(), ["/new"]);
    (disk, first.receipt)
}

#[test]
fn an_update_and_the_close_edit_the_message() {
    let (disk, receipt) = warning();
    let update = attempt(&disk.update_at(Severity::Warning), receipt, &[200]);
    assert_eq!(update.paths(), ["/1"]);
    let close = attempt(&disk.close(), update.receipt, &[200]);
    assert_eq!(close.paths(), ["/1"]);
    assert!(close.requests[0].1.starts_with("Resolved: "));
}

#[test]
fn a_rise_and_a_reminder_replace_the_message() {
    let (disk, receipt) = warning();
    let rise = attempt(&disk.update_at(Severity::Critical), receipt, &[200, 200]);
    assert_eq!(rise.paths(), ["/new", "/1"]);
    assert!(rise.requests[1].1.contains("A newer message has replaced this one."));
    let reminder = disk.update_at(Severity::Critical).with_notice(Notice::Reminder);
    let reminder = attempt(&reminder, rise.receipt, &[200, 404]);
    assert_eq!(reminder.paths(), ["/new", "/2"]);
    assert!(reminder.requests[0].1.starts_with("Reminder · Critical: "));
    assert_eq!(attempt(&disk.close(), reminder.receipt, &[200]).paths(), ["/3"]);
}

#[test]
fn a_confirmed_post_is_not_repeated_when_the_next_response_is_lost() {
    let (disk, receipt) = warning();
    let reminder = disk.update_at(Severity::Warning).with_notice(Notice::Reminder);
    let lost = attempt(&reminder, receipt, &[200]);
    assert!(lost.outcome.is_none());
    assert_eq!(attempt(&reminder, lost.receipt.clone(), &[200]).paths(), ["/1"]);
    assert_eq!(attempt(&disk.close(), lost.receipt, &[200, 200]).paths(), ["/2", "/1"]);
}

#[test]
fn an_unconfirmed_post_is_repeated_with_a_note() {
    let (disk, receipt) = warning();
    let rise = disk.update_at(Severity::Critical);
    let lost = attempt(&rise, receipt, &[]);
    assert!(!lost.requests[0].1.contains("duplicate"));
    let retry = attempt(&rise, lost.receipt, &[200, 200]);
    assert_eq!(retry.paths(), ["/new", "/1"]);
    assert!(retry.requests[0].1.contains("This may be a duplicate"));
}

#[test]
fn the_duplicate_note_stays_until_the_close() {
    let disk = Episode::new("disk-usage");
    let open = disk.open();
    let mut receipt = attempt(&open, None, &[]).receipt;
    for issue in [open, disk.update_at(Severity::Warning), disk.update_at(Severity::Critical), disk.close()] {
        let next = attempt(&issue, receipt, &[200, 200]);
        assert!(next.requests[0].1.contains("This may be a duplicate"), "{:?}", next.requests);
        receipt = next.receipt;
    }
}

#[test]
fn the_close_has_the_duplicate_note_only_after_an_unconfirmed_post() {
    for (statuses, has_note) in [(&[][..], true), (&[200], false), (&[200, 200], false)] {
        let (disk, receipt) = warning();
        let rise = attempt(&disk.update_at(Severity::Critical), receipt, statuses);
        let close = attempt(&disk.close(), rise.receipt, &[200, 200]);
        assert_eq!(close.requests[0].1.contains("duplicate"), has_note, "{statuses:?}");
    }
}

#[test]
fn a_deleted_message_is_posted_again() {
    let (disk, receipt) = warning();
    let update = attempt(&disk.update_at(Severity::Warning), receipt, &[404, 200]);
    assert_eq!(update.paths(), ["/1", "/new"]);
    assert!(matches!(update.outcome, Some(Outcome::Accepted(_))));
}

#[test]
fn a_rejected_message_is_sent_once_more_without_details() {
    let issue = IssueEvent { cause: "the cause".to_owned(), ..sample::issue() };
    let first = attempt(&issue, None, &[400, 400]);
    let has_cause: Vec<bool> = first.requests.iter().map(|(_, text)| text.contains("the cause")).collect();
    assert_eq!(has_cause, [true, false]);
    assert!(matches!(first.outcome, Some(Outcome::Rejected(_))));
}

#[test]
fn a_close_is_posted_if_the_service_rejects_every_edit() {
    let (disk, receipt) = warning();
    let close = attempt(&disk.close(), receipt, &[400, 400, 200]);
    assert_eq!(close.paths(), ["/1", "/1", "/new"]);
    assert!(matches!(close.outcome, Some(Outcome::Accepted(_))));
}
