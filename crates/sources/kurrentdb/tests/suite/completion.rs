//! The requests that complete a node's metrics.

use bytes::Bytes;
use http::Response;
use tidegate_base::Clock as _;
use tidegate_event::internal::Audience;
use tidegate_event::{Event, Sample, Signal};
use tidegate_source_kurrentdb::KurrentDb;
use tidegate_testkit::ManualClock;
use tidegate_testkit::server::{Server, text};

use super::scene::Scene;
use super::{Intakes, json, seconds};

/// Starts a node that responds to these paths.
async fn node(pages: impl IntoIterator<Item = (&'static str, String)>) -> Server {
    let pages: Vec<_> = pages.into_iter().collect();
    Server::start(move |request| {
        let page = pages.iter().find(|(path, _)| *path == request.uri().path());
        page.map_or_else(|| text(404, ""), |(path, body)| response(path, body))
    })
    .await
}

fn response(path: &str, body: &str) -> Response<Bytes> {
    let body = Bytes::from(body.to_owned());
    if path == "/metrics" { text(200, body) } else { json(body) }
}

fn samples(signals: Vec<Signal>) -> Vec<Sample> {
    let sample = |signal| if let Signal::Event(Event::Metric(sample)) = signal { Some(sample) } else { None };
    signals.into_iter().filter_map(sample).collect()
}

/// Opens a source that requests only metrics.
async fn open(node: &Server, clock: ManualClock) -> Intakes {
    Intakes::open(KurrentDb::builder("orders").with_nodes([node.url()]).without_gossip().with_clock(clock)).await
}

/// Formats the samples of projections as `name projection status value`, and the reasons as `fault projection: reason`.
async fn projections(statuses: &[(&str, [u8; 3])], statistics: &str) -> Vec<String> {
    let series = |(projection, values): &(&str, [u8; 3])| {
        let line = |(status, value)| {
            format!("eventstore_projection_status{{projection=\"{projection}\",status=\"{status}\"}} {value}\n")
        };
        ["Running", "Faulted", "Stopped"].into_iter().zip(values).map(line).collect::<String>()
    };
    let metrics = statuses.iter().map(series).collect();
    let node = node([("/metrics", metrics), ("/projections/any", statistics.to_owned())]).await;
    let found = samples(open(&node, ManualClock::new()).await.next().await.signals);
    let label = |sample: &Sample, name: &str| sample.labels.value(name).map(ToString::to_string).unwrap_or_default();
    let line = |sample: &Sample| match &*sample.name {
        "kurrentdb.projection_fault" if sample.audience != Audience::Detectors => {
            assert_eq!(label(sample, "reason"), "", "a reason can quote an event, so no sink may get it");
            None
        }
        "kurrentdb.projection_fault" => {
            Some(format!("fault {}: {}", label(sample, "projection"), label(sample, "reason")))
        }
        "kurrentdb.projection_status" if sample.value() > 0.0 => {
            Some(format!("{} {}", label(sample, "projection"), label(sample, "status")))
        }
        _ => None,
    };
    found.iter().filter_map(line).collect()
}

#[tokio::test(start_paused = true)]
async fn statistics_add_the_reason_of_a_fault_and_correct_the_status() {
    let statistics = format!(
        r#"{{"projections":[
            {{"name":"order-totals","status":"Faulted (Enabled)","stateReason":"The handler failed.\r\n\r\nMessage:\r\n\r\nno value"}},
            {{"name":"long","status":"Faulted","stateReason":"{}"}},
            {{"name":"$streams","status":"Running","stateReason":""}}
        ]}}"#,
        "x".repeat(1_000)
    );
    // Servers before 24.10.5 report no status for the first one. The last one was deleted.
    let statuses = [("order-totals", [0, 0, 0]), ("long", [0, 1, 0]), ("$streams", [1, 0, 0]), ("old", [0, 1, 0])];
    let expected = [
        "fault order-totals: The handler failed. Message: no value".to_owned(),
        format!("fault long: {}…", "x".repeat(299)),
        "order-totals Faulted".to_owned(),
        "long Faulted".to_owned(),
        "$streams Running".to_owned(),
    ];
    assert_eq!(projections(&statuses, &statistics).await, expected);
    assert_eq!(projections(&statuses[1..3], "").await, ["long Faulted", "$streams Running"], "without statistics");
}

/// Returns the expiry dates that the source reports in two hours, in seconds from the start.
async fn license_dates(license: &str) -> Vec<f64> {
    let node =
        node([("/metrics", "kurrentdb_elections_count_total 3\n".to_owned()), ("/license", license.to_owned())]).await;
    let clock = ManualClock::new();
    let start = clock.now().timestamp() as f64;
    let mut intakes = open(&node, clock.clone()).await;
    let mut dates = Vec::new();
    for _ in 0..480 {
        let samples = samples(intakes.next().await.signals).into_iter();
        let licenses = samples.filter(|sample| &*sample.name == "kurrentdb.license.not_after");
        dates.extend(licenses.map(|sample| sample.value() - start));
        clock.advance(seconds(15));
    }
    dates
}

#[tokio::test(start_paused = true)]
async fn reports_the_expiry_date_of_the_licence_every_hour() {
    let license = |days: &str| format!(r#"{{"isExpired":"false","daysRemaining":"{days}"}}"#);
    let dates = license_dates(&license("30.00")).await;
    assert_eq!((dates.len(), dates[0]), (2, 2_592_000.0));
    assert!((dates[1] - dates[0] - 3_600.0).abs() <= 15.0, "an hour, at the next request: {dates:?}");
    assert_eq!(license_dates(&license("0.00")).await, [0.0, 0.0], "the date of an expired licence does not move");
    for none in [&license("2,912,775.00"), "\"Invalid license\"", ""] {
        assert_eq!(license_dates(none).await, [0.0; 0], "{none}");
    }
}

#[tokio::test(start_paused = true)]
async fn rejected_licence_key_expires_at_once_and_has_the_reason() {
    let node = Server::start(|request| match request.uri().path() {
        "/metrics" => text(200, "kurrentdb_elections_count_total 3\n"),
        "/license" => text(404, r#""The license is suspended""#),
        _ => text(404, ""),
    });
    let node = node.await;
    let found = samples(open(&node, ManualClock::new()).await.next().await.signals);
    let date = found.iter().find(|sample| &*sample.name == "kurrentdb.license.not_after").expect("a date");
    let rejection = date.labels.value("rejection").expect("a reason");
    assert_eq!(&**rejection, "The license is suspended");
    assert_eq!(date.value().to_string(), date.at.timestamp().to_string());
}

#[tokio::test(start_paused = true)]
async fn statistics_add_the_position_and_the_waiting_events() {
    let progress = |name: &str| format!("kurrentdb_projection_progress{{projection=\"{name}\"}} 1\n");
    let statistics = r#"{"projections":[
        {"name":"v1","position":"C:12/P:11","bufferedEvents":3,
         "writePendingEventsBeforeCheckpoint":4,"writePendingEventsAfterCheckpoint":5},
        {"name":"v2","position":"","bufferedEvents":0}
    ]}"#;
    let node =
        node([("/metrics", progress("v1") + &progress("v2")), ("/projections/any", statistics.to_owned())]).await;
    let builder = KurrentDb::builder("orders").with_nodes([node.url()]).without_gossip();
    let builder = builder.with_exclude(["*_buffered_events"]);
    let found = samples(Intakes::open(builder).await.next().await.signals);
    let line = |sample: &Sample| {
        let name = sample.name.strip_prefix("kurrentdb.projection_")?;
        let projection = sample.labels.value("projection").filter(|_| !["progress", "listed"].contains(&name))?;
        Some(format!("{projection} {name} {}", sample.value()))
    };
    assert_eq!(found.iter().filter_map(line).collect::<Vec<_>>(), ["v1 position 12", "v1 pending_writes 9"]);
}

#[tokio::test(start_paused = true)]
async fn projection_beyond_the_series_limit_reports_its_fault() {
    let mut scene = Scene::start().await;
    scene.set_lists(r#"{"name":"totals","mode":"Continuous","status":"Faulted","stateReason":"boom"}"#, "");
    scene.run(2, |_| "kurrentdb_projection_status{otel_metric_overflow=\"true\"} 0\n".to_owned()).await;
    assert_eq!(scene.open_kinds(), ["projection-faulted"]);
}
