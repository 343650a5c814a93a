//! The conformance suite passes correct sinks and detects each broken rule.

mod broken;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use broken::{Broken, Fault};
use futures::executor::block_on;
use tidegate_event::{Event, EventKind, IssueEvent, Severity};
use tidegate_sink::{Sink, SinkErrorKind};
use tidegate_testkit::conformance::{Failure, Report, Shown, Suite, check};
use tidegate_testkit::faults::{self, FaultySink, Script};
use tidegate_testkit::model::{Alert, AlertService, BatchService, MessageService};
use tidegate_testkit::sample::{self, Episode};

fn shown_in_chat(chat: &MessageService, issue: &IssueEvent) -> Shown {
    let copies = chat.posts(issue.episode).iter().filter(|message| !message.gone).count();
    Shown { open: copies > 0 && chat.open().contains(&issue.episode), copies }
}

#[test]
fn mocks_pass_directly_and_behind_wrappers() {
    block_on(async {
        check(async || MessageService::new("chat")).await;
        check(async || BatchService::new("logs")).await;
        check(async || FaultySink::new(AlertService::new("pager"), Script::default())).await;
        check(async || Box::new(MessageService::new("chat")) as Box<dyn Sink>).await;
        check(async || Arc::new(BatchService::new("logs")) as Arc<dyn Sink>).await;
    });
}

#[test]
fn mocks_pass_with_a_view_of_the_service() {
    block_on(async {
        let report = Suite::new(async || MessageService::new("chat"))
            .with_lookup()
            .with_view(shown_in_chat)
            .with_secrets(["xoxb-1234"])
            .with_deletion(|chat: &MessageService, issue| {
                for message in chat.posts(issue.episode) {
                    chat.delete(message.id);
                }
            })
            .with_failing(
                [SinkErrorKind::Unreachable, SinkErrorKind::Gone]
                    .map(|kind| MessageService::new("chat").with_faults(move |_: &[_]| faults::Fault::fail(kind))),
            )
            .run()
            .await;
        report.assert_passed();
        let without_information = [
            "a_rejected_item_is_told_in_its_place",
            "what_is_accepted_is_applied",
            "a_revoked_secret_holds_everything_until_there_is_a_good_one",
            "a_failure_says_what_may_have_been_applied",
        ];
        assert_eq!(report.skipped(), without_information);

        let view = |chat: &MessageService, issue: &IssueEvent| shown_in_chat(chat, issue);
        Suite::new(async || MessageService::new("chat").with_lookup(false)).with_view(view).run().await.assert_passed();

        let view = |pager: &AlertService, issue: &IssueEvent| {
            let alerts = pager.opened_for(issue.episode);
            Shown { open: alerts.iter().any(Alert::is_open), copies: alerts.len() }
        };
        Suite::new(async || AlertService::new("pager")).with_view(view).run().await.assert_passed();
    });
}

#[test]
fn rules_for_unsupported_kinds_are_skipped() {
    let report = block_on(Suite::new(async || BatchService::new("logs")).run());
    report.assert_passed();
    let text = report.to_string();
    assert!(text.contains("skipped  a_second_close_does_no_harm: the sink does not accept issues\n"), "{text}");
    assert!(text.contains("passed   any_text_is_taken\n"), "{text}");
}

#[test]
fn stored_lines_are_checked_if_they_can_be_read() {
    const RULE: &str = "accepted_items_are_stored";
    let suite = || Suite::new(async || BatchService::new("logs"));
    assert!(block_on(suite().run()).skipped().contains(&RULE));
    // The last case loses all but the first item of a batch.
    for (kinds, most, is_broken) in [(2, usize::MAX, false), (1, usize::MAX, true), (2, 1, true)] {
        let has_stored = move |logs: &BatchService, event: &Event| {
            [EventKind::Log, EventKind::Metric][..kinds].contains(&event.kind())
                && logs.items().iter().take(most).any(|item| *item.event == *event)
        };
        let report = block_on(suite().with_stored(has_stored).run());
        assert_eq!((report.broken() == [RULE], report.skipped().contains(&RULE)), (is_broken, false), "{report}");
    }
}

#[test]
fn a_full_batch_is_skipped_only_if_no_item_fits() {
    let report = |bytes| {
        let make = async || {
            let logs = BatchService::new("logs");
            let profile = logs.profile().clone().with_batch_bytes(bytes);
            logs.with_profile(profile).with_faults(move |batch: &[_]| {
                if batch.is_empty() { faults::Fault::None } else { faults::Fault::fail(SinkErrorKind::Unavailable) }
            })
        };
        block_on(Suite::new(make).run())
    };
    let text = report(1).to_string();
    let skipped = "skipped  a_full_batch_has_one_outcome_each: its batch_bytes are too low for any item\n";
    assert!(text.contains(skipped), "{text}");
    let metric = sample::event(EventKind::Metric, 0).size_bytes();
    assert!(metric < sample::event(EventKind::Log, 0).size_bytes());
    assert!(report(metric).broken().contains(&"a_full_batch_has_one_outcome_each"), "a metric fits");
}

/// Runs the suite with all information for a sink with `fault`.
fn report(fault: Fault) -> Report {
    const WAIT: Duration = Duration::from_secs(7);
    let rejected = Episode::numbered("refused", 9).with_severity(Severity::Info).open();
    let with = |service_fault: fn() -> faults::Fault| {
        Broken::new(fault, MessageService::new("chat").with_faults(move |_: &[_]| service_fault()))
    };
    block_on(
        Suite::new(async || Broken::new(fault, MessageService::new("chat")))
            .with_lookup()
            .with_view(|sink: &Broken, issue| shown_in_chat(&sink.chat, issue))
            .with_rejected(rejected)
            .with_secrets([broken::TOKEN])
            .with_failing([with(|| faults::Fault::fail(SinkErrorKind::Unauthorized))])
            .with_failing_as(Failure::InDoubt, [with(|| faults::Fault::lost(SinkErrorKind::Unavailable))])
            .with_failing_as(Failure::Throttled(Some(WAIT)), [with(|| faults::Fault::throttled(WAIT))])
            .with_failing_as(Failure::Applied, [with(|| faults::Fault::None)])
            .with_slow([with(|| faults::Fault::None).slow()])
            .with_deletion(Broken::delete)
            .with_rotation(|sink: &Broken| sink.set_key_good(false), |sink| sink.set_key_good(true))
            .run(),
    )
}

#[test]
fn each_rule_detects_a_sink_that_breaks_it() {
    let mut detected = BTreeSet::new();
    for (fault, rules) in broken::FAULTS {
        let report = report(*fault);
        assert!(rules.iter().all(|rule| report.broken().contains(rule)), "{fault:?}:\n{report}");
        detected.extend(*rules);
    }
    let report = report(Fault::None);
    report.assert_passed();
    assert_eq!(report.skipped(), [""; 0]);
    assert_eq!(detected, report.rules().map(|(rule, _)| rule).collect());
}

#[test]
#[should_panic(expected = "BROKEN   an_empty_batch_has_no_outcome: 1 outcomes for 0 items")]
fn a_failed_check_panics_with_the_report() {
    block_on(check(async || Broken::new(Fault::OutcomeForEmptyBatch, MessageService::new("chat"))));
}

#[test]
fn a_broken_rule_has_an_expectation_and_a_hint() {
    let text = report(Fault::FailsSecondClose).to_string();
    let lines: Vec<&str> = text.lines().collect();
    let index = lines.iter().position(|line| line.starts_with("BROKEN   a_second_close_does_no_harm: ")).expect(&text);
    assert_eq!(lines[index + 1], "         expected: a repeated close is accepted");
    assert_eq!(lines[index + 2], "         hint: accept the service's `already closed`");
    assert_eq!(lines.last(), Some(&"28 passed, 1 broken, 0 skipped"), "{text}");
}

#[test]
fn receipts_of_other_versions_are_not_valid_ids() {
    report(Fault::TrustsShortReceipts).assert_passed();
}

#[test]
fn rules_that_build_on_a_broken_one_are_not_checked() {
    for (fault, rule) in [
        (Fault::OmitsLastOutcome, "each_item_has_one_outcome"),
        (Fault::IgnoresCloses, "an_issue_opens_is_updated_and_closes"),
    ] {
        let text = report(fault).to_string();
        assert_eq!(text.matches("BROKEN").count(), 1, "{text}");
        assert!(text.contains(&format!("a_second_close_does_no_harm: not checked; fix {rule} first")), "{text}");
    }
}

#[test]
fn a_changing_destination_is_explained() {
    let text = report(Fault::ChangesProfile).to_string();
    assert!(text.contains("if the test starts a server with a new port for each sink"), "{text}");
}
