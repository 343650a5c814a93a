//! Decodes the sink's requests with OpenTelemetry's own package. `TIDEGATE_PYTHON` names a Python interpreter that has
//! `opentelemetry-proto`.

use std::io::Write as _;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use tidegate_event::{Event, Fields, Labels, LogFlag, Resource, SampleKind};
use tidegate_sink::{Outcome, Sink};
use tidegate_sink_otlp::OtlpConfig;
use tidegate_testkit::sample;
use tidegate_testkit::server::{self, Server};

/// The time of the samples.
const TIME: &str = "1795489200000000000";

/// Exports `events` in one request, and returns it in the JSON form of OTLP.
async fn export(events: Vec<Event>) -> Value {
    let server = Server::start(|_| server::text(200, "")).await;
    let mut config = OtlpConfig::default();
    config.endpoint = Some(server.url());
    config.gzip = true;
    config.resource_attributes.insert("service.name".to_owned(), "kurrentdb".to_owned());
    let batch: Vec<_> = events.into_iter().map(sample::delivery).collect();
    let outcomes = config.build_sink().expect("a sink").deliver(&batch).await.expect("outcomes");
    assert!(outcomes.iter().all(|outcome| matches!(outcome, Outcome::Accepted(_))), "{outcomes:?}");
    let request = server.received().remove(0).request;
    assert_eq!(request.headers()["content-encoding"], "gzip");
    let mut python = Command::new(std::env::var("TIDEGATE_PYTHON").expect("TIDEGATE_PYTHON is set"));
    python.args(["-c", include_str!("decode.py"), request.uri().path()]);
    let mut python = python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("Python starts");
    python.stdin.take().expect("a pipe").write_all(request.body()).expect("Python reads");
    serde_json::from_slice(&python.wait_with_output().expect("Python ends").stdout).expect("a decoded request")
}

fn text(name: &str, value: &str) -> Value {
    json!({ "key": name, "value": { "stringValue": value } })
}

#[tokio::test]
async fn log_lines_keep_their_fields_and_are_grouped_by_node() {
    let fields = r#"{"a":-3,"b":0.5,"c":[true,null],"d":{"e":"é"},"f":18446744073709551615}"#;
    let fields = Fields::from_json(fields.to_owned()).expect("an object");
    let message = "語".repeat(6_000);
    let line = sample::log(&message).with_fields(fields).with_exception("at Main").with_flag(LogFlag::Truncated);
    let id = sample::delivery(line.clone()).id.to_string();
    let mut other = sample::log("of another node");
    other.resource = Resource::new().with_cluster("payments");
    let events = vec![line.into(), other.into(), sample::issue().into(), sample::notification("n-1").into()];
    let request = export(events).await;

    let [node, alerts, other] = &request["resourceLogs"].as_array().expect("resources")[..] else {
        panic!("{request}")
    };
    let attributes = [
        text("service.instance.id", "10.0.0.2:2113"),
        text("tidegate.cluster", "orders"),
        text("service.name", "kurrentdb"),
    ];
    assert_eq!(node["resource"]["attributes"], json!(attributes));
    assert_eq!(other["scopeLogs"][0]["logRecords"][0]["body"]["stringValue"], "of another node");
    let records = &node["scopeLogs"][0]["logRecords"];
    let expected = json!({
        "timeUnixNano": TIME,
        "severityNumber": "SEVERITY_NUMBER_INFO",
        "severityText": "information",
        "body": { "stringValue": message },
        "attributes": [
            { "key": "a", "value": { "intValue": "-3" } },
            { "key": "b", "value": { "doubleValue": 0.5 } },
            { "key": "c", "value": { "arrayValue": { "values": [{ "boolValue": true }, {}] } } },
            { "key": "d", "value": { "kvlistValue": { "values": [text("e", "é")] } } },
            text("exception.stacktrace", "at Main"),
            text("f", "18446744073709551615"),
            { "key": "tidegate.flags", "value": { "arrayValue": { "values": [{ "stringValue": "truncated" }] } } },
            text("log.record.uid", &id),
        ],
    });
    assert_eq!(records[0], expected);
    let records = &alerts["scopeLogs"][0]["logRecords"];
    assert_eq!(records[0]["severityNumber"], "SEVERITY_NUMBER_WARN");
    assert!(records[0]["attributes"].as_array().expect("attributes").contains(&text("tidegate.state", "open")));
    assert!(records[1]["attributes"].as_array().expect("attributes").contains(&text("tidegate.notification", "n-1")));
}

#[tokio::test]
async fn samples_are_the_points_of_gauges_and_sums() {
    let mut read = sample::metric("read.size", 1.5).with_kind(SampleKind::Counter);
    read.unit = "By".into();
    read.resource = sample::node().with_part("/var");
    let load = |core, value| sample::metric("load", value).with_labels(Labels::from_iter([("core", core)])).into();
    let request = export(vec![load("0", 0.25), read.into(), load("1", 0.75)]).await;

    let point = |value: f64, attribute| json!({ "timeUnixNano": TIME, "asDouble": value, "attributes": [attribute, text("tidegate.cluster", "orders")] });
    let expected = json!([
        { "name": "load", "gauge": { "dataPoints": [point(0.25, text("core", "0")), point(0.75, text("core", "1"))] } },
        {
            "name": "read.size",
            "unit": "By",
            "sum": {
                "dataPoints": [point(1.5, text("tidegate.part", "/var"))],
                "aggregationTemporality": "AGGREGATION_TEMPORALITY_CUMULATIVE",
                "isMonotonic": true,
            },
        },
    ]);
    assert_eq!(request["resourceMetrics"][0]["scopeMetrics"][0]["metrics"], expected);
}

#[tokio::test]
async fn series_with_shared_labels_keep_their_cluster_and_part() {
    let [used, free] = ["used", "free"].map(|state| Labels::from_iter([("state", state)]));
    let disk = |cluster, part, labels: &Labels| {
        let mut sample = sample::metric("disk", 1.0).with_labels(labels.clone());
        sample.resource = Resource::new().with_cluster(cluster).with_part(part);
        sample.into()
    };
    let events = vec![disk("a", "/", &used), disk("b", "/db", &used), disk("a", "/", &free), disk("a", "/var", &used)];
    let request = export(events).await;

    let resources = request["resourceMetrics"].as_array().expect("resources");
    let gauges = resources.iter().map(|resource| &resource["scopeMetrics"][0]["metrics"][0]["gauge"]);
    let points = gauges.flat_map(|gauge| gauge["dataPoints"].as_array().expect("points"));
    let found: Vec<Value> = points.map(|point| point["attributes"].clone()).collect();
    let series = [("a", "/", "used"), ("a", "/", "free"), ("a", "/var", "used"), ("b", "/db", "used")];
    let expected = series.map(|(cluster, part, state)| {
        json!([text("state", state), text("tidegate.part", part), text("tidegate.cluster", cluster)])
    });
    assert_eq!(found, expected);
}
