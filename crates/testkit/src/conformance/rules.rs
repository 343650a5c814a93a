//! The list of all rules, each with its expectation and a hint.

use std::panic::AssertUnwindSafe;

use futures::FutureExt;
use tidegate_sink::Sink;

use super::Suite;
use super::report::{Report, Rule, Verdict};

/// Checks each rule and adds the result to the report. `after` names a rule that it builds on.
macro_rules! rules {
    ($report:ident, $suite:ident: $($name:ident $(after $basic:ident)?: $expectation:literal, $hint:literal;)+) => {$(
        let result = AssertUnwindSafe($suite.$name()).catch_unwind().await;
        let (name, after) = (stringify!($name), stringify!($($basic)?));
        let rule = Rule { name, after, expectation: $expectation, hint: $hint };
        $report.add(rule, Verdict::new(result));
    )+};
}
#[cfg(feature = "acceptance")]
pub(crate) use rules;

pub(super) async fn run<S: Sink + 'static, F: AsyncFn() -> S>(suite: &Suite<S, F>) -> Report {
    let mut report = Report::default();
    check_deliveries(suite, &mut report).await;
    check_behaviour(suite, &mut report).await;
    // Other sinks do not list it, because their tests can compare the skipped rules.
    if AssertUnwindSafe(suite.accepts_lines()).catch_unwind().await.unwrap_or_default() {
        rules! { report, suite:
            accepted_items_are_stored after every_kind_of_its_profile_is_taken:
                "the service has each accepted log line and sample",
                "write each item of the batch, and return `Accepted` only after the service has confirmed it";
        }
    }
    report
}

async fn check_deliveries<S: Sink + 'static, F: AsyncFn() -> S>(suite: &Suite<S, F>, report: &mut Report) {
    rules! { report, suite:
        an_empty_batch_has_no_outcome:
            "an empty batch returns an empty list",
            "create one outcome for each item of the batch, and return early if there are none";
        each_item_has_one_outcome:
            "one outcome for each item, in the same order",
            "push an outcome on every path through the loop; an item that was not sent is `Outcome::Untouched`";
        a_full_batch_has_one_outcome_each after each_item_has_one_outcome:
            "a batch of the maximum size is accepted",
            "lower `Profile::with_batch` or `with_batch_bytes` to the limits of the service";
        a_rejected_item_is_told_in_its_place after each_item_has_one_outcome:
            "an item that the service rejects is `Rejected`, and all other items are delivered",
            "read the result of each item from the response, or send one request for each item";
        every_kind_of_its_profile_is_taken after each_item_has_one_outcome:
            "every kind of event in the profile is accepted",
            "remove unsupported kinds with `Profile::with_kinds`";
        the_profile_stays_the_same after each_item_has_one_outcome:
            "the profile never changes, is the same for the same settings, and names its destination",
            "create the profile once in the constructor, from the settings only";
        an_issue_opens_is_updated_and_closes after every_kind_of_its_profile_is_taken:
            "an issue has one message or alert: open, then updated, then closed",
            "return the id of the message as `Receipt`, and edit the message in `Delivery::prior`; or send the key of the \
             issue to a service that deduplicates by it";
        an_issue_that_was_never_open_there_closes after an_issue_opens_is_updated_and_closes:
            "a close of an issue that the service does not have is accepted, and the issue is not shown as open",
            "post a closed message, or accept the service's `no such alert`";
        a_second_close_does_no_harm after an_issue_opens_is_updated_and_closes:
            "a repeated close is accepted",
            "accept the service's `already closed`";
        another_episode_opens_anew after an_issue_opens_is_updated_and_closes:
            "the next episode of a closed issue has a new, open message or alert",
            "identify messages by `IssueEvent::episode`; the key is the same for all episodes";
        issues_do_not_touch_each_other after an_issue_opens_is_updated_and_closes:
            "an event of one issue changes no other issue",
            "use only `Delivery::prior` and the key of the event; keep no state in the sink between calls";
        what_may_have_been_applied_is_taken after an_issue_opens_is_updated_and_closes:
            "a delivery with `maybe_applied` is accepted, whether or not it was applied",
            "look the message up; update it if it exists, and otherwise post it";
        what_may_have_been_applied_does_not_stand_twice after what_may_have_been_applied_is_taken:
            "a delivery with `maybe_applied` that was applied creates no second copy",
            "look the episode up before posting, or send a key that the service deduplicates by";
        a_receipt_is_short after every_kind_of_its_profile_is_taken:
            "a receipt has at most 4096 bytes",
            "store the id of the message in it, not its text";
        a_receipt_of_another_shape_is_as_good_as_none after an_issue_opens_is_updated_and_closes:
            "an invalid receipt is ignored: an older version may have written it",
            "ignore errors of `Receipt::read`, for example with `.and_then(|receipt| receipt.read().ok())`";
        a_notification_is_revised after every_kind_of_its_profile_is_taken:
            "a notification is accepted, also when it is repeated or revised",
            "edit the message in `Delivery::prior`, or post again";
        what_is_accepted_is_applied after an_issue_opens_is_updated_and_closes:
            "with a service that queues requests, `Accepted` means that the request was processed",
            "poll the status of the request; after a timeout, return `Unconfirmed`";
        what_somebody_deleted_is_told_anew after an_issue_opens_is_updated_and_closes:
            "after a user deleted a message, the next update posts it once again, and a close is accepted",
            "if the message no longer exists, create it again, or accept the close";
        a_revoked_secret_holds_everything_until_there_is_a_good_one after an_issue_opens_is_updated_and_closes:
            "a revoked secret fails with `Unauthorized` or `Misconfigured`, its probe proves nothing, and the same sink \
             delivers with the next secret to the same destination",
            "distinguish a rejected secret from a rejected item, and read the secret for each request";
    }
}

async fn check_behaviour<S: Sink + 'static, F: AsyncFn() -> S>(suite: &Suite<S, F>, report: &mut Report) {
    rules! { report, suite:
        any_text_is_taken after every_kind_of_its_profile_is_taken:
            "any text is accepted: control characters, all scripts, the markup of the service",
            "escape the markup of the service, and remove the characters that it rejects";
        empty_texts_are_taken after every_kind_of_its_profile_is_taken:
            "empty and blank texts are accepted",
            "send a placeholder if the service requires a text";
        the_longest_texts_are_taken after every_kind_of_its_profile_is_taken:
            "texts of 64 KiB are accepted",
            "truncate to the limit of the service with `tidegate::event::text::cut` or `line`";
        a_call_may_be_dropped_at_any_await after every_kind_of_its_profile_is_taken:
            "a cancelled call does not prevent later deliveries",
            "the retry has `maybe_applied`, so search before you create; hold no flag or partial state across an await";
        calls_at_once_all_answer after every_kind_of_its_profile_is_taken:
            "as many concurrent calls as the profile allows are all delivered",
            "lower `Profile::with_concurrency`, or share no state between calls";
        boxed_and_shared_it_is_the_same after every_kind_of_its_profile_is_taken:
            "`Box<dyn Sink>` and `Arc<dyn Sink>` behave like the sink itself",
            "do not depend on the address of the sink or on the number of instances";
        a_working_sink_proves_something after every_kind_of_its_profile_is_taken:
            "the probe of a working sink lists what it could prove or could not, is repeatable, and changes nothing",
            "request the identity of the account; report everything that needs a post with `Probe::with_unproven`";
        a_failure_says_what_may_have_been_applied after each_item_has_one_outcome:
            "an error has the right kind: in doubt if the request may have been applied, or throttled with the wait that \
             the service requested",
            "see `SinkErrorKind`: 5xx is `Unavailable`; an incomplete response is `Unconfirmed`; 429 is `Throttled` with its \
             Retry-After in seconds or as a date; `tidegate::http::HttpSink` does all of this";
        a_failure_is_told_in_one_line after each_item_has_one_outcome:
            "an error is one line with a context that does not repeat its source; a failure is not accepted",
            "name the operation and the next step in the context, and add the cause with `SinkError::with_source`";
        nothing_tells_a_secret:
            "no secret appears in the sink's `Debug` output, profile, outcomes, probe or errors",
            "store it as a `tidegate::base::Secret`, and mask the responses of the service (`tidegate::http::masked`)";
    }
}
