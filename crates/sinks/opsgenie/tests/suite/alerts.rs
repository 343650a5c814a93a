//! The alerts that the sink leaves in the Opsgenie mock, over a transport without a network, in paused time.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response};
use tidegate_base::{Random, Secret};
use tidegate_event::{IssueEvent, Notice, Severity};
use tidegate_harness::extent::seeds;
use tidegate_http::{HttpSink, Transport, TransportError, TransportErrorKind};
use tidegate_sink::{Outcome, Sink, SinkErrorKind};
use tidegate_sink_opsgenie::{Flavor, OpsgenieSink};
use tidegate_testkit::model::{OpsgenieAlert, OpsgenieService, OpsgenieState};
use tidegate_testkit::sample::{self, Episode};
use tokio::time::Instant;

use crate::common::{
    KEY, body, deliver, deliver_until_accepted, delivered_before, is_accepted, kind, opsgenie, queued,
};
use tidegate_harness::simulation::clock::SimulatedClock;

/// The fate of a request.
#[derive(Debug, Clone, Copy)]
enum Fault {
    None,
    /// The request is applied, but its response is lost.
    ResponseLost,
    /// The request is lost.
    RequestLost,
}

/// Ends an alert as a user would.
type EndAlert = fn(&OpsgenieService, &str) -> bool;

type Faults = Box<dyn FnMut(&Request<Bytes>) -> Fault + Send>;

/// Passes requests to the mock without a network.
struct MockTransport {
    service: OpsgenieService,
    faults: Mutex<Faults>,
}

#[async_trait]
impl Transport for MockTransport {
    async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, TransportError> {
        let fault = (self.faults.lock().expect("no panic"))(&request);
        tokio::time::sleep(Duration::from_millis(20)).await;
        let response = || self.service.answer(&request);
        match fault {
            Fault::None => return Ok(response()),
            Fault::ResponseLost => drop(response()),
            Fault::RequestLost => {}
        }
        Err(TransportError::new(TransportErrorKind::Interrupted, "a simulated fault"))
    }
}

/// A mock whose queue delays each change by up to `lag`.
fn service(seed: u64, lag: Duration) -> OpsgenieService {
    OpsgenieService::new(KEY).with_clock(SimulatedClock::new()).with_lag(Random::seeded(seed), lag)
}

fn sink_with_faults(
    flavor: Flavor,
    service: &OpsgenieService,
    faults: impl FnMut(&Request<Bytes>) -> Fault + Send + 'static,
) -> impl Sink {
    let dialect = OpsgenieSink::builder()
        .with_api_key(Secret::literal(KEY))
        .with_flavor(flavor)
        .build_dialect()
        .expect("a dialect");
    let transport = MockTransport { service: service.clone(), faults: Mutex::new(Box::new(faults)) };
    HttpSink::new(dialect, transport).with_clock(SimulatedClock::new())
}

fn sink(service: &OpsgenieService) -> impl Sink {
    sink_with_faults(Flavor::Opsgenie, service, |_| Fault::None)
}

/// A sink that loses the first response to each kind of request.
fn sink_losing_first_responses(service: &OpsgenieService) -> impl Sink {
    let mut seen = BTreeSet::new();
    sink_with_faults(Flavor::Opsgenie, service, move |request| {
        let path = request.uri().path().split("/requests/").next().unwrap_or_default();
        if seen.insert(format!("{} {path}", request.method())) { Fault::ResponseLost } else { Fault::None }
    })
}

/// The description that an update about `issue` sets.
fn description(issue: &IssueEvent) -> String {
    let (_, request) = crate::common::request(&opsgenie(), &delivered_before(issue.clone()), &[queued()]);
    body(&request)["description"].as_str().expect("a text").to_owned()
}

#[tokio::test(start_paused = true)]
async fn an_episode_leaves_one_closed_alert_with_the_last_description() {
    for (loses_responses, lag) in [(false, 0), (false, 60), (true, 0), (true, 5)] {
        for seed in seeds(5, 20) {
            let case = format!("loses responses: {loses_responses}, seed {seed}, lag {lag} s");
            let service = service(seed, Duration::from_secs(lag));
            let deliver = async |issue, receipt| {
                if loses_responses {
                    deliver_until_accepted(&sink_losing_first_responses(&service), issue, receipt).await
                } else {
                    deliver_until_accepted(&sink(&service), issue, receipt).await
                }
            };
            let episode = Episode::new("disk-usage");
            let mut last = episode.update_at(Severity::Critical);
            let mut receipt = deliver(last.clone(), None).await;
            for severity in [Severity::Error, Severity::Warning, Severity::Info] {
                last = episode.update_at(severity);
                receipt = deliver(last.clone(), receipt).await;
                assert_eq!(service.alerts()[0].description, description(&last), "{case}: accepted but not applied");
            }
            deliver(episode.close(), receipt).await;
            let alerts = service.alerts();
            let [alert] = alerts.as_slice() else { panic!("{case}: {alerts:?}") };
            assert_eq!(
                (alert.state, alert.count, alert.notes.len()),
                (OpsgenieState::Closed, 1, 1),
                "{case}: {alert:?}"
            );
            assert_eq!((&*alert.description, &*alert.priority), (&*description(&last), "P5"), "{case}");
            assert_eq!(service.complaints(), [""; 0], "{case}");
            if !loses_responses && lag == 0 {
                assert_eq!(service.requests().len(), 3 + 3 * 6 + 2, "no unnecessary requests");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn random_faults_leave_no_open_alert() {
    for seed in seeds(10, 60) {
        let service = service(seed, Duration::from_secs(5));
        let mut random = Random::seeded(seed);
        let sink = sink_with_faults(Flavor::Opsgenie, &service, move |_| match random.below(8) {
            0 => Fault::ResponseLost,
            1 => Fault::RequestLost,
            _ => Fault::None,
        });
        for number in 0..5 {
            let episode = Episode::numbered("disk-usage", number);
            let receipt = deliver_until_accepted(&sink, episode.open(), None).await;
            let last = episode.update_at(Severity::Critical);
            let receipt = deliver_until_accepted(&sink, last.clone(), receipt).await;
            deliver_until_accepted(&sink, episode.close(), receipt).await;
            let alerts = service.alerts_of(episode.key());
            assert!(alerts.iter().all(|alert| !alert.is_open()), "seed {seed}: {alerts:?}");
            assert_eq!(alerts.last().map(|alert| &alert.description), Some(&description(&last)), "seed {seed}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_queue_slower_than_all_polls_causes_no_second_alert() {
    let service = service(3, Duration::from_mins(10));
    let sink = sink(&service);
    for number in 0..5 {
        let episode = Episode::numbered("disk-usage", number);
        let receipt = deliver_until_accepted(&sink, episode.open(), None).await;
        let last = episode.update();
        let receipt = deliver_until_accepted(&sink, last.clone(), receipt).await;
        deliver_until_accepted(&sink, episode.close(), receipt).await;
        let alerts = service.alerts_of(episode.key());
        assert_eq!((alerts.len(), alerts[0].is_open()), (1, false), "{alerts:?}");
        assert_eq!(alerts[0].description, description(&last));
    }
}

#[tokio::test(start_paused = true)]
async fn a_repeated_creation_ends_with_the_latest_text_even_if_changes_overtake_it() {
    let mut retries = 0;
    for seed in 0..100 {
        let service = service(seed, Duration::from_mins(1)).with_overtaking();
        let mut is_first = true;
        let sink = sink_with_faults(Flavor::Opsgenie, &service, move |_| {
            if std::mem::take(&mut is_first) { Fault::ResponseLost } else { Fault::None }
        });
        let episode = Episode::new("disk-usage");
        let opened = deliver(&sink, &sample::delivery(episode.open())).await;
        assert_eq!(kind(&opened), Some(SinkErrorKind::Unconfirmed));
        let last = episode.update_at(Severity::Critical);
        let delivery = sample::delivery(last.clone()).with_maybe_applied();
        while !is_accepted(&deliver(&sink, &delivery).await) {
            retries += 1;
        }
        service.settle();
        let alerts = service.alerts();
        let [alert] = alerts.as_slice() else { panic!("seed {seed}: {alerts:?}") };
        assert!(alert.is_open(), "seed {seed}: {alert:?}");
        assert_eq!((&*alert.description, &*alert.priority), (&*description(&last), "P1"), "seed {seed}");
    }
    assert!(retries < 20, "most deliveries need no retry: {retries}");
}

#[tokio::test(start_paused = true)]
async fn an_update_recreates_an_alert_that_a_person_deleted_or_closed_and_a_close_does_not() {
    let cases = [Flavor::Opsgenie, Flavor::Jsm]
        .map(|flavor| [(flavor, OpsgenieService::delete as EndAlert), (flavor, OpsgenieService::close)]);
    for (flavor, end_alert) in cases.into_iter().flatten() {
        let service = if flavor == Flavor::Jsm { OpsgenieService::jsm(KEY) } else { OpsgenieService::new(KEY) };
        let service = service.with_clock(SimulatedClock::new()).with_lag(Random::seeded(1), Duration::from_secs(3));
        let sink = sink_with_faults(flavor, &service, |_| Fault::None);
        let episode = Episode::new("disk-usage");
        let receipt = deliver_until_accepted(&sink, episode.open(), None).await;
        assert!(end_alert(&service, &service.alerts()[0].id));
        let last = episode.update();
        let receipt = deliver_until_accepted(&sink, last.clone(), receipt).await;
        let alerts = service.alerts();
        assert_eq!((alerts.len(), alerts[1].is_open()), (2, true));
        assert_eq!(alerts[1].description, description(&last));
        assert!(end_alert(&service, &alerts[1].id));
        deliver_until_accepted(&sink, episode.close(), receipt).await;
        assert_eq!(service.alerts().len(), 2, "a close creates no alert");
    }
}

/// The services notify nobody about changes of an acknowledged alert.
#[tokio::test(start_paused = true)]
async fn a_higher_severity_opens_a_new_alert() {
    for flavor in [Flavor::Opsgenie, Flavor::Jsm] {
        let service = if flavor == Flavor::Jsm { OpsgenieService::jsm(KEY) } else { OpsgenieService::new(KEY) };
        let service = service.with_clock(SimulatedClock::new()).with_lag(Random::seeded(1), Duration::from_secs(1));
        let sink = sink_with_faults(flavor, &service, |_| Fault::None);
        let episode = Episode::new("disk-usage");
        let receipt = deliver_until_accepted(&sink, episode.open(), None).await;
        let receipt = deliver_until_accepted(&sink, episode.update_at(Severity::Critical), receipt).await;
        let states = |service: &OpsgenieService| {
            service.alerts().iter().map(|alert| (alert.priority.clone(), alert.is_open())).collect::<Vec<_>>()
        };
        assert_eq!(states(&service), [("P3".to_owned(), false), ("P1".to_owned(), true)], "{flavor:?}");
        assert_eq!(
            service.alerts()[0].notes,
            ["The severity has risen to critical. A new alert replaces this one."],
            "{flavor:?}"
        );
        deliver_until_accepted(&sink, episode.close(), receipt).await;
        assert_eq!(states(&service)[1..], [("P1".to_owned(), false)], "{flavor:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_integration_that_is_turned_off_pauses_and_gets_the_alert_later() {
    let service = OpsgenieService::jsm(KEY).with_clock(SimulatedClock::new());
    let sink = sink_with_faults(Flavor::Jsm, &service, |_| Fault::None);
    let delivery = sample::delivery(sample::issue());
    service.set_enabled(false);
    assert_eq!(kind(&deliver(&sink, &delivery).await), Some(SinkErrorKind::Unauthorized));
    assert_eq!(sink.probe().await.expect_err("turned off").kind(), SinkErrorKind::Unauthorized);
    service.set_enabled(true);
    sink.probe().await.expect("turned on");
    assert!(is_accepted(&deliver(&sink, &delivery).await));
    assert_eq!(service.alerts().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn each_episode_has_its_own_alert() {
    let service = service(1, Duration::from_secs(3));
    let sink = sink(&service);
    for number in 1..4 {
        let episode = Episode::of(sample::key("disk-usage"), sample::episode(number));
        // After a restart, each delivery may have been applied before.
        let open = sample::delivery(episode.open()).with_maybe_applied();
        let Outcome::Accepted(receipt) = deliver(&sink, &open).await else { panic!("not accepted") };
        assert!(service.alerts().last().is_some_and(OpsgenieAlert::is_open));
        deliver_until_accepted(&sink, episode.close(), receipt).await;
    }
    let alerts = service.alerts();
    assert_eq!((alerts.len(), alerts.iter().filter(|alert| alert.count == 1).count()), (3, 3), "{alerts:?}");
}

#[tokio::test(start_paused = true)]
async fn a_key_without_read_access_is_sufficient() {
    let service = service(1, Duration::from_secs(3));
    service.set_may_read(false);
    let sink = sink(&service);
    let episode = Episode::new("disk-usage");
    let receipt = deliver_until_accepted(&sink, episode.open(), None).await;
    let receipt = deliver_until_accepted(&sink, episode.update(), receipt).await;
    deliver_until_accepted(&sink, episode.close(), receipt).await;
    service.settle();
    let alerts = service.alerts();
    assert_eq!((alerts.len(), alerts[0].is_open()), (1, false));
}

#[tokio::test(start_paused = true)]
async fn an_alert_ignored_by_the_integration_is_rejected_with_the_reason() {
    let service = service(1, Duration::from_secs(3)).with_filter("Disk");
    let outcome = deliver(&sink(&service), &sample::delivery(sample::issue())).await;
    let Outcome::Rejected(reason) = outcome else { panic!("{outcome:?}") };
    assert!(reason.to_string().contains("ignored by integration filter"), "{reason}");
}

#[tokio::test(start_paused = true)]
async fn a_rate_limit_ends_the_delivery_with_its_period() {
    let service = service(1, Duration::ZERO).with_rate(6, Duration::from_mins(1));
    let sink = sink(&service);
    let episode = Episode::new("disk-usage");
    let receipt = deliver_until_accepted(&sink, episode.open(), None).await.expect("a receipt");
    let update = sample::delivery(episode.update()).with_prior(receipt);
    let start = Instant::now();
    let Outcome::Failed(error) = deliver(&sink, &update).await else { panic!("accepted") };
    let wait = Some(Duration::from_mins(1));
    assert_eq!((error.kind(), error.retry_after()), (SinkErrorKind::Unconfirmed, wait), "the changes are queued");
    assert_eq!(start.elapsed().as_secs(), 1, "the delivery ends at once");
    tokio::time::sleep(Duration::from_mins(1)).await;
    assert!(is_accepted(&deliver(&sink, &update).await));
    assert_eq!(service.requests().iter().filter(|request| request.status == 429).count(), 1);
    let first = sample::delivery(Episode::numbered("disk-usage", 2).open());
    let Outcome::Failed(error) = deliver(&sink, &first).await else { panic!("accepted") };
    assert_eq!((error.kind(), error.retry_after()), (SinkErrorKind::Throttled, wait));
}

#[tokio::test(start_paused = true)]
async fn jira_service_management_has_one_alert_with_the_latest_text_in_a_note() {
    for seed in seeds(10, 40) {
        let service = OpsgenieService::jsm(KEY).with_clock(SimulatedClock::new());
        let service = service.with_lag(Random::seeded(seed), Duration::from_secs(5));
        let mut random = Random::seeded(seed);
        let faults = move |_: &_| if random.one_in(3) { Fault::ResponseLost } else { Fault::None };
        let sink = sink_with_faults(Flavor::Jsm, &service, faults);
        let episode = Episode::new("disk-usage");
        let receipt = deliver_until_accepted(&sink, episode.open(), None).await;
        let worse = episode.update();
        let receipt = deliver_until_accepted(&sink, worse.clone(), receipt).await;
        service.settle();
        let notes = service.alerts()[0].notes.clone();
        assert!(notes.last().is_some_and(|note| note.contains(&description(&worse))), "seed {seed}: {notes:?}");
        deliver_until_accepted(&sink, episode.close(), receipt).await;
        service.settle();
        let alerts = service.alerts();
        assert_eq!((alerts.len(), alerts[0].is_open()), (1, false), "seed {seed}: {alerts:?}");
        assert_eq!(service.complaints(), [""; 0], "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_notice_updates_the_open_alert() {
    for flavor in [Flavor::Opsgenie, Flavor::Jsm] {
        let service = if flavor == Flavor::Jsm { OpsgenieService::jsm(KEY) } else { OpsgenieService::new(KEY) };
        let service = service.with_clock(SimulatedClock::new());
        let sink = sink_with_faults(flavor, &service, |_| Fault::None);
        let episode = Episode::new("disk-usage");
        let mut receipt = deliver_until_accepted(&sink, episode.open(), None).await;
        for notice in [Notice::NewAlert, Notice::Reminder] {
            receipt = deliver_until_accepted(&sink, episode.open().with_notice(notice), receipt).await;
        }
        assert!(matches!(&service.alerts()[..], [alert] if alert.is_open()), "{flavor:?}");
    }
}
