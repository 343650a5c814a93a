//! The behaviour that is specific to Discord.

use std::time::Duration;

use serde_json::json;
use tidegate_event::{IssueEvent, Severity};
use tidegate_sink::SinkErrorKind::{Misconfigured, Throttled};
use tidegate_sink::{Outcome, Sink, SinkError};
use tidegate_testkit::acceptance::{deliver, deliver_until_accepted, serve};
use tidegate_testkit::sample::{self, Episode};
use tidegate_testkit::server::{self, Fault, Point};

use crate::mock::{discord, error};
use crate::{sink, sink_with_query};

/// Opens an issue with `faults`, and returns the messages.
async fn messages(issue: IssueEvent, faults: impl IntoIterator<Item = Fault>) -> Vec<String> {
    let channel = discord();
    let server = serve(&channel).await;
    server.script(faults);
    deliver_until_accepted(&sink(&server.url()), issue, None).await;
    channel.messages()
}

async fn outcome(fault: Fault) -> Outcome {
    let server = serve(&discord()).await.with_fault(fault);
    deliver(&sink(&server.url()), &sample::delivery(sample::issue())).await
}

async fn failure(fault: Fault) -> SinkError {
    match outcome(fault).await {
        Outcome::Failed(error) => error,
        other => panic!("no failure: {other:?}"),
    }
}

/// The mock checks in each request that `@everyone` notifies nobody.
#[tokio::test]
async fn the_text_of_a_user_forms_no_mention_and_no_link() {
    let text = r"<@1> [Open](https://a.example) \[Open](https://a.example)";
    let issue = IssueEvent { summary: text.to_owned(), cause: text.to_owned(), remedy: text.into(), ..sample::issue() };
    let message = messages(issue, []).await.remove(0);
    let escaped = r"\<@1\> \[Open\](https://a.example) \\\[Open\](https://a.example)";
    assert_eq!(message.matches(escaped).count(), 3, "{message}");
}

#[tokio::test]
async fn a_wrong_address_names_the_setting() {
    let advice = "copy the URL into `webhook_url`";
    let table = [(404, 10_003, advice), (404, 10_015, advice), (401, 50_027, advice), (400, 220_001, "thread_id")];
    for (status, code, advice) in table {
        let error = failure(Fault::Instead(error(status, code))).await;
        assert_eq!(error.kind(), Misconfigured, "{code}");
        assert!(error.to_string().contains(advice), "{code}: {error}");
    }
}

#[tokio::test]
async fn a_rate_limit_has_the_wait_from_the_body() {
    let error = failure(Fault::Instead(server::json(429, &json!({ "retry_after": 1.5 })))).await;
    assert_eq!(error.kind(), Throttled);
    assert_eq!(error.retry_after(), Some(Duration::from_millis(1_500)));
}

#[tokio::test]
async fn a_rejected_message_is_sent_again_without_details() {
    for code in [50_035, 50_006, 200_000, 240_000] {
        let fault = Fault::Instead(error(400, code));
        let message = messages(sample::issue(), [fault.clone()]).await.remove(0);
        assert!(message.contains("Disk over 80 % full") && message.contains("rejected the details"), "{message}");
        assert!(matches!(outcome(fault).await, Outcome::Rejected(_)), "{code}");
    }
}

#[tokio::test]
async fn only_a_post_that_may_have_arrived_causes_the_duplicate_note() {
    let is_marked = |messages: Vec<String>| messages.iter().map(|text| text.contains("duplicate")).collect::<Vec<_>>();
    assert_eq!(is_marked(messages(sample::issue(), [Fault::status(429)]).await), [false]);
    let faults = [Fault::Reset(Point::Applied), Fault::status(429)];
    assert_eq!(is_marked(messages(sample::issue(), faults).await), [false, true]);
}

fn edit_limit(seconds: u64) -> Fault {
    Fault::Instead(server::json(429, &json!({ "code": 30_046, "retry_after": seconds })))
}

#[tokio::test]
async fn a_limit_on_edits_is_waited_out() {
    let channel = discord();
    let server = serve(&channel).await;
    server.script([Fault::None, edit_limit(120), edit_limit(3), Fault::Close(Point::HalfBody)]);
    let sink = sink(&server.url());
    let disk = Episode::new("disk-usage");
    let receipt = deliver_until_accepted(&sink, disk.open(), None).await;
    deliver_until_accepted(&sink, disk.close(), receipt).await;
    assert_eq!(channel.messages().len(), 1, "{channel:?}");
    assert!(channel.messages()[0].starts_with("**Resolved**"), "{channel:?}");
    assert_eq!(server.received().len(), 4, "an edit needs no body");
}

#[tokio::test]
async fn only_a_short_limit_on_edits_delays_other_issues() {
    let short = failure(edit_limit(5)).await;
    assert_eq!((short.kind(), short.retry_after()), (Throttled, Some(Duration::from_secs(5))));
    let long = failure(edit_limit(6)).await;
    assert!(long.is_of_item() && long.kind().backs_off(), "{long:?}");
}

#[tokio::test]
async fn a_long_limit_on_edits_causes_a_new_message() {
    let channel = discord();
    let server = serve(&channel).await;
    server.script([Fault::None, edit_limit(121)]);
    let sink = sink(&server.url());
    let disk = Episode::new("disk-usage");
    let receipt = deliver_until_accepted(&sink, disk.open(), None).await;
    deliver_until_accepted(&sink, disk.close(), receipt).await;
    assert!(channel.messages()[1].starts_with("**Resolved**"), "{channel:?}");
}

#[tokio::test]
async fn each_request_goes_to_the_thread_in_the_address() {
    let server = serve(&discord()).await;
    let sink = sink_with_query(&server.url(), "?thread_id=7");
    let disk = Episode::new("disk-usage");
    let receipt = deliver_until_accepted(&sink, disk.open(), None).await;
    deliver_until_accepted(&sink, disk.update_at(Severity::Critical), receipt).await;
    let received = server.received();
    let queries: Vec<_> = received.iter().filter_map(|one| one.request.uri().query()).collect();
    assert_eq!(queries, ["thread_id=7&wait=true", "thread_id=7&wait=true", "thread_id=7"]);
}

#[test]
fn another_thread_is_another_destination() {
    let destination = |query| sink_with_query("https://discord.example", query).profile().destination().clone();
    assert_ne!(destination("?thread_id=7"), destination("?thread_id=8"));
}

#[tokio::test]
async fn an_acknowledgement_of_a_deleted_message_is_posted_without_a_notification() {
    let channel = discord();
    let server = serve(&channel).await;
    let sink = sink(&server.url());
    let receipt = deliver_until_accepted(&sink, sample::issue(), None).await;
    channel.delete_all();
    deliver_until_accepted(&sink, sample::acknowledged(sample::issue()), receipt).await;
    let flags = |body: &[u8]| serde_json::from_slice::<serde_json::Value>(body).expect("JSON")["flags"].as_u64();
    let flags: Vec<_> = server.received().iter().map(|one| flags(one.request.body())).collect();
    assert_eq!(flags, [None, None, Some(4_096)]);
}

#[tokio::test]
async fn a_command_is_code_without_backslashes_and_is_never_cut() {
    let remedy = format!("*Run* `a_b | [c](https://d)`, ``e`` or `rm /{}`", "x".repeat(5_000));
    let message = messages(IssueEvent { remedy: remedy.into(), ..sample::issue() }, []).await.remove(0);
    assert!(message.contains(r"\*Run\* `a_b | [c](https://d)`, \`\`e\`\` or …"), "{message}");
}
