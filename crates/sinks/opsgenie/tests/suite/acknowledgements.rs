//! Acknowledgements on their way to both services, and the new alert after their end.

use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response};
use tidegate_event::{Acknowledgement, IssueEvent, Notice, Stability};
use tidegate_harness::pager::Lane;
use tidegate_http::{HttpSink, Transport, TransportError};
use tidegate_sink::{Outcome, Sink as _};
use tidegate_sink_opsgenie::{Flavor, Opsgenie};
use tidegate_testkit::model::OpsgenieService;
use tidegate_testkit::sample::{self, Episode};
use tidegate_testkit::server;

use crate::common::{KEY, jsm, opsgenie};

const FLAVORS: [Flavor; 2] = [Flavor::Opsgenie, Flavor::Jsm];

fn new_lane(flavor: Flavor) -> Lane<Opsgenie, OpsgenieService> {
    if flavor == Flavor::Jsm {
        Lane::new(jsm(), OpsgenieService::jsm(KEY))
    } else {
        Lane::new(opsgenie(), OpsgenieService::new(KEY))
    }
}

fn acknowledged(issue: IssueEvent) -> IssueEvent {
    issue.with_acknowledgement(Some(Acknowledgement::new("anna", sample::at()).with_note("on it")))
}

#[tokio::test(start_paused = true)]
async fn notifies_once_after_an_acknowledgement_ends_whichever_response_is_lost() {
    for flavor in FLAVORS {
        for lost in 1..=18 {
            let mut lane = new_lane(flavor);
            let disk = Episode::new("disk-usage");
            lane.lose(lost);
            lane.deliver(disk.open()).await;
            lane.deliver(acknowledged(disk.update())).await;
            assert_eq!(lane.states(), ["acknowledged"], "{flavor} {lost}");
            lane.deliver(disk.update().with_notice(Notice::Reminder)).await;
            lane.deliver(disk.update().with_notice(Notice::Reminder)).await;
            assert_eq!(lane.states(), ["closed", "open"], "{flavor} {lost}");
            let notes = lane.network.mock.alerts().remove(0).notes;
            let expected =
                ["Acknowledged by anna: on it", "The acknowledgement has ended. A new alert replaces this one."];
            assert_eq!(notes[notes.len() - 2..], expected);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn notifies_after_an_acknowledgement_that_was_never_confirmed() {
    for flavor in FLAVORS {
        let mut lane = new_lane(flavor);
        let disk = Episode::new("disk-usage");
        lane.lose(4);
        assert!(!lane.attempt(acknowledged(disk.open())).await);
        assert_eq!(lane.states(), ["acknowledged"]);
        lane.deliver(disk.update()).await;
        assert_eq!(lane.states(), ["closed", "open"]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_alert_is_acknowledged_once_and_again_after_it_is_created_again() {
    for flavor in FLAVORS {
        let mut lane = new_lane(flavor);
        let mock = lane.network.mock.clone();
        let disk = Episode::new("disk-usage");
        lane.deliver(acknowledged(disk.open())).await;
        lane.deliver(acknowledged(disk.update())).await;
        assert!(mock.close(&mock.alerts()[0].id));
        lane.deliver(acknowledged(disk.update())).await;
        assert_eq!(lane.states(), ["closed", "acknowledged"]);
        lane.deliver(acknowledged(disk.close())).await;
        assert_eq!(mock.requests().iter().filter(|request| request.operation == "acknowledge").count(), 2);
    }
}

#[tokio::test(start_paused = true)]
async fn the_longest_texts_leave_room_for_the_acknowledgement_and_the_link() {
    let long = "é".repeat(20_000);
    let issue = IssueEvent { cause: long.clone(), remedy: long.as_str().into(), ..sample::issue() };
    let issue = issue.with_acknowledgement(Some(Acknowledgement::new(&long, sample::at()).with_note(&long)));
    let mut lane = new_lane(Flavor::Opsgenie);
    lane.deliver(issue.with_external_url("https://tidegate.example.com")).await;
    let description = lane.network.mock.alerts().remove(0).description;
    assert!(description.starts_with("Acknowledged by é"));
    assert!(description.contains("Details: https://tidegate.example.com/issues/"));
}

#[tokio::test(start_paused = true)]
async fn notifies_after_an_acknowledgement_whose_receipt_was_lost() {
    for flavor in FLAVORS {
        let mut lane = new_lane(flavor);
        let disk = Episode::new("disk-usage");
        lane.deliver(acknowledged(disk.open())).await;
        lane.lose_receipt();
        lane.deliver(disk.update().with_notice(Notice::AcknowledgementEnded)).await;
        assert_eq!(lane.states(), ["closed", "open"]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_alert_whose_acknowledgement_is_rejected_counts_as_delivered() {
    struct Rejecting(OpsgenieService);

    #[async_trait]
    impl Transport for Rejecting {
        async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, TransportError> {
            if request.uri().path().ends_with("/acknowledge") {
                return Ok(server::json(400, &serde_json::json!({ "message": "Not processable.", "requestId": "1" })));
            }
            Ok(self.0.answer(&request))
        }
    }

    let sink = HttpSink::new(opsgenie(), Rejecting(OpsgenieService::new(KEY)));
    let outcome = sink.deliver(&[sample::delivery(acknowledged(sample::issue()))]).await.expect("outcomes").remove(0);
    let Outcome::Accepted(Some(receipt)) = outcome else { panic!("{outcome:?}") };
    assert!(receipt.note().is_some_and(|note| note.starts_with("not acknowledged")), "{receipt:?}");
}

#[tokio::test(start_paused = true)]
async fn a_more_severe_member_notifies_once_whichever_response_is_lost() {
    for flavor in FLAVORS {
        for lost in 0..=5 {
            let mut lane = new_lane(flavor);
            let group = Episode::new("disk-usage");
            lane.deliver(group.open()).await;
            lane.lose(lost);
            lane.deliver(group.update().with_notice(Notice::HigherSeverity)).await;
            assert_eq!(lane.states(), ["closed", "open"], "{flavor} {lost}");
            lane.deliver(group.update().with_notice(Notice::HigherSeverity)).await;
            lane.deliver(acknowledged(group.update()).with_notice(Notice::HigherSeverity)).await;
            assert_eq!(lane.states(), ["closed", "closed", "acknowledged"], "{flavor} {lost}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_relapse_reopens_an_alert_that_someone_has_closed() {
    for flavor in FLAVORS {
        let mut lane = new_lane(flavor);
        let disk = Episode::new("disk-usage");
        lane.deliver(disk.open()).await;
        assert!(lane.network.mock.close(&lane.network.mock.alerts()[0].id));
        lane.deliver(disk.update().with_stability(Stability::Recovering)).await;
        assert_eq!(lane.states(), ["closed"], "{flavor}");
        lane.deliver(disk.update()).await;
        assert_eq!(lane.states(), ["closed", "open"], "{flavor}");
    }
}
