use std::io::Write as _;

use chrono::TimeDelta;
use flate2::Compression;
use flate2::write::GzEncoder;
use hmac_sha256::{HMAC, Hash};

use super::*;
use crate::ManualClock;
use crate::sample::at;

const KEY: (&str, &str) = ("AKIDEXAMPLE", "wJalrXUtnFEMI");

fn service() -> CloudWatchService {
    CloudWatchService::new(KEY.0, KEY.1).with_clock(ManualClock::new())
}

/// Creates a request signed by `key` at `at`.
fn request(at: DateTime<Utc>, operation: &str, mut body: Vec<u8>, key: (&str, &str)) -> Request<Bytes> {
    let is_compressed = body.len() >= COMPRESSED;
    if is_compressed {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(&body).expect("written");
        body = encoder.finish().expect("compressed");
    }
    let date = at.format("%Y%m%dT%H%M%SZ").to_string();
    let (day, path) = (&date[..8], format!("{OPERATIONS}{operation}"));
    let hash = hex::encode(Hash::hash(&body));
    let canonical = format!("POST\n{path}\n\nhost:a.example\nx-amz-date:{date}\n\nhost;x-amz-date\n{hash}");
    let scope = format!("{day}/eu-west-1/monitoring/aws4_request");
    let text = format!("AWS4-HMAC-SHA256\n{date}\n{scope}\n{}", hex::encode(Hash::hash(canonical.as_bytes())));
    // Computed here, not by the code under test.
    let signing_key = HMAC::mac(day, format!("AWS4{}", key.1));
    let signing_key = HMAC::mac("aws4_request", HMAC::mac("monitoring", HMAC::mac("eu-west-1", signing_key)));
    let signature = hex::encode(HMAC::mac(text, signing_key));
    let authorization =
        format!("AWS4-HMAC-SHA256 Credential={}/{scope}, SignedHeaders=host;x-amz-date, Signature={signature}", key.0);
    let mut request = Request::post(path)
        .header("host", "a.example")
        .header("content-type", "application/cbor")
        .header("smithy-protocol", "rpc-v2-cbor")
        .header("accept", "application/cbor")
        .header("x-amzn-query-mode", "true")
        .header("x-amz-date", date)
        .header("authorization", authorization);
    if is_compressed {
        request = request.header("content-encoding", "gzip");
    }
    request.body(body.into()).expect("a request")
}

#[derive(Clone)]
struct Datum {
    name: &'static str,
    dimensions: Vec<(String, String)>,
    at: DateTime<Utc>,
    values: Vec<f64>,
    counts: Vec<f64>,
    unit: &'static str,
    value: Option<f64>,
}

fn datum() -> Datum {
    let dimensions = vec![("node".to_owned(), "a:1".to_owned())];
    let (values, counts) = (vec![1.0, 2.5], vec![3.0, 1.0]);
    Datum { name: "load", dimensions, at: at(), values, counts, unit: "Count", value: None }
}

fn encode(namespace: &str, datums: &[Datum]) -> Vec<u8> {
    cbor::encode(|encoder| {
        encoder.begin_map()?.str("Namespace")?.str(namespace)?;
        encoder.str("MetricData")?.array(datums.len() as u64)?;
        for datum in datums {
            encoder.begin_map()?.str("MetricName")?.str(datum.name)?;
            encoder.str("Dimensions")?.array(datum.dimensions.len() as u64)?;
            for (name, value) in &datum.dimensions {
                encoder.map(2)?.str("Name")?.str(name)?.str("Value")?.str(value)?;
            }
            #[expect(clippy::cast_precision_loss, reason = "seconds")]
            let seconds = datum.at.timestamp() as f64;
            encoder.str("Timestamp")?.tag(minicbor::data::Tag::new(1))?.f64(seconds)?;
            if let Some(value) = datum.value {
                encoder.str("Value")?.f64(value)?;
            }
            for (name, numbers) in [("Values", &datum.values), ("Counts", &datum.counts)] {
                encoder.str(name)?.array(numbers.len() as u64)?;
                for number in numbers {
                    encoder.f64(*number)?;
                }
            }
            encoder.str("Unit")?.str(datum.unit)?.end()?;
        }
        encoder.end().map(drop)
    })
}

fn put(service: &CloudWatchService, body: Vec<u8>) -> (u16, String) {
    send(service, &request(at(), "PutMetricData", body, KEY))
}

/// Returns the status, and the error code and message.
fn send(service: &CloudWatchService, request: &Request<Bytes>) -> (u16, String) {
    let response = service.answer(request);
    let body = Value::read(response.body()).expect("CBOR");
    let code = response.headers().get("x-amzn-query-error").map_or("", |code| code.to_str().expect("text"));
    let message = body.get("message").and_then(Value::text).unwrap_or_default();
    (response.status().as_u16(), format!("{code} {message}").trim().to_owned())
}

#[test]
fn stores_values_by_metric() {
    let service = service();
    let again = Datum { at: at() + TimeDelta::minutes(1), ..datum() };
    let both = Datum { unit: "None", value: Some(7.0), values: vec![], counts: vec![], ..datum() };
    assert_eq!(put(&service, encode("ns", &[datum(), again])).0, 200);
    assert_eq!(put(&service, encode("ns", &[both])).0, 400, "a value next to an empty list");
    let [series] = &service.series()[..] else { panic!("{:?}", service.series()) };
    assert_eq!((series.sample_count(), series.points.len(), &*series.unit), (8.0, 4, "Count"));
    assert_eq!(series.maximum().into_values().collect::<Vec<_>>(), [2.5, 2.5]);
    let listed = service.answer(&request(at(), "ListMetrics", encode("ns", &[]), KEY));
    assert_eq!(Value::read(listed.body()).expect("CBOR").get("Metrics").and_then(Value::list).map(<[_]>::len), Some(1));
    assert_eq!(service.complaints(), [""; 0]);
}

#[test]
fn enforces_the_documented_limits() {
    let many = |count: usize| -> Vec<f64> { (0..count).map(|value| value as f64).collect() };
    let named = |count: usize| (0..count).map(|number| (format!("d{number}"), "v".to_owned())).collect();
    let dimension = |name: &str, value: &str| vec![(name.to_owned(), value.to_owned())];
    let with_value = |value: f64| Datum { values: vec![value], counts: vec![1.0], ..datum() };
    let valid = [
        vec![datum(); 1_000],
        vec![Datum { values: many(150), counts: vec![1.0; 150], ..datum() }],
        vec![Datum { dimensions: named(30), ..datum() }],
        vec![Datum { dimensions: dimension(&"n".repeat(255), &"v".repeat(1_024)), ..datum() }],
        vec![Datum { at: at() - TimeDelta::weeks(2), ..datum() }, Datum { at: at() + TimeDelta::hours(2), ..datum() }],
        vec![with_value(2_f64.powi(360)), with_value(-2_f64.powi(360))],
        vec![with_value(2_f64.powi(-359)), with_value(-2_f64.powi(-359)), with_value(0.0)],
    ];
    for datums in valid {
        assert_eq!(put(&service(), encode("ns", &datums)), (200, String::new()));
    }
    let invalid = [
        (vec![datum(); 1_001], "must not have a size greater than 1000"),
        (vec![], "MissingParameter"),
        (vec![datum(), Datum { name: "", ..datum() }], "MetricData.member.2.MetricName is required"),
        (vec![Datum { name: "é", ..datum() }], "MetricData.member.1.MetricName is invalid"),
        (vec![Datum { values: many(151), counts: vec![1.0; 151], ..datum() }], "member.1.Values must not have a size"),
        (vec![Datum { values: vec![1.0, 1.0], ..datum() }], "a value more than once"),
        (vec![Datum { counts: vec![1.0], ..datum() }], "InvalidParameterCombination"),
        (vec![Datum { value: Some(1.0), ..datum() }], "are mutually exclusive"),
        (vec![Datum { dimensions: named(31), ..datum() }], "Dimensions must not have a size"),
        (vec![Datum { dimensions: dimension(":n", "v"), ..datum() }], "Dimensions.member.1.Name is invalid"),
        (vec![Datum { dimensions: dimension("n", " "), ..datum() }], "Dimensions.member.1.Value is invalid"),
        (vec![Datum { dimensions: dimension("n", &"v".repeat(1_025)), ..datum() }], "member.1.Value is invalid"),
        (vec![Datum { at: at() - TimeDelta::weeks(2) - TimeDelta::seconds(1), ..datum() }], "two weeks in the past"),
        (vec![Datum { at: at() + TimeDelta::hours(2) + TimeDelta::seconds(1), ..datum() }], "two hours in the future"),
        (vec![with_value(f64::NAN)], "The value NaN for parameter MetricData.member.1.Values is invalid"),
        (vec![with_value(2_f64.powi(361))], "is invalid"),
        (vec![with_value(-2_f64.powi(-361))], "is invalid"),
        (vec![Datum { unit: "By", ..datum() }], "The value By for parameter MetricData.member.1.Unit is invalid"),
    ];
    for (datums, expected) in invalid {
        let service = service();
        let (status, error) = put(&service, encode("ns", &datums));
        assert!(status == 400 && error.contains(expected), "{status} {error} instead of {expected}");
        assert_eq!(service.series(), [], "{expected}");
    }
    assert_eq!(put(&service(), encode("AWS/x", &[datum()])).0, 400);
    let large = Datum { dimensions: (0..30).map(|n| (format!("d{n}"), "v".repeat(1_000))).collect(), ..datum() };
    assert_eq!(put(&service(), encode("ns", &vec![large; 40])).0, 413);
}

#[test]
fn verifies_signatures_and_permissions() {
    let service = service();
    let put = |key, offset| send(&service, &request(at() + offset, "PutMetricData", encode("ns", &[datum()]), key));
    let (zero, hour) = (TimeDelta::zero(), TimeDelta::hours(1));
    assert_eq!(put(KEY, zero).0, 200);
    assert!(put(("AKIDOTHER", KEY.1), zero).1.starts_with("InvalidClientTokenId;Sender"));
    assert!(put((KEY.0, "other"), zero).1.starts_with("SignatureDoesNotMatch;Sender The request signature"));
    assert!(put(KEY, -hour).1.contains("Signature expired"));
    assert!(put(KEY, hour).1.contains("Signature not yet current"));
    service.set_allowed(false);
    let denied = "AccessDenied;Sender User: AKIDEXAMPLE is not authorized to perform: cloudwatch:PutMetricData";
    assert_eq!(put(KEY, zero).1, denied);
}

#[test]
fn complains_about_other_protocols() {
    let service = service();
    let mut query = request(at(), "PutMetricData", encode("ns", &[datum()]), KEY);
    query.headers_mut().insert("content-type", "application/x-www-form-urlencoded".parse().expect("a value"));
    assert_eq!(service.answer(&query).status(), 400);
    let mut get = request(at(), "PutMetricData", vec![], KEY);
    *get.method_mut() = Method::GET;
    assert_eq!(service.answer(&get).status(), 400);
    assert_eq!(service.answer(&request(at(), "DeleteAlarms", encode("ns", &[]), KEY)).status(), 400);
    assert_eq!(put(&service, b"\xffnothing".to_vec()).0, 400);
    assert_eq!(service.complaints().len(), 4, "{:?}", service.complaints());
}

#[test]
fn names_the_refused_datum() {
    let service = service().with_refused("odd");
    let (status, error) = put(&service, encode("ns", &[datum(), Datum { name: "odd", ..datum() }]));
    let expected =
        "InvalidParameterValue;Sender The value \u{fffd} for parameter MetricData.member.2.Value is invalid.";
    assert_eq!((status, &*error), (400, expected));
    let response = service.without_query_errors().answer(&request(at(), "PutMetricData", encode("", &[]), KEY));
    assert!(!response.headers().contains_key("x-amzn-query-error"));
}

#[test]
fn reads_a_recorded_request() {
    // One datum with a value of 95 s at 2026-01-01, and one with values and counts.
    let recorded = "a2694e616d6573706163657154696465676174652f436c7573746572736a4d65747269634461746182a56a4d65747269634e616d656e5265706c69636174696f6e4c61676a44696d656e73696f6e7381a2644e616d6567436c75737465726556616c7565696f72646572732d64626954696d657374616d70c1fb41da556e400000006556616c7565fb4057c0000000000064556e6974675365636f6e6473a66a4d65747269634e616d6569517565727954696d656954696d657374616d70c1fb41da556e400000006656616c75657382fb3ff0000000000000fb400400000000000066436f756e747382fb4008000000000000fb3ff000000000000064556e69746c4d696c6c697365636f6e64737153746f726167655265736f6c7574696f6e183c";
    let bytes = (0..recorded.len()).step_by(2).map(|at| u8::from_str_radix(&recorded[at..at + 2], 16).expect("hex"));
    let new_year = DateTime::from_timestamp(1_767_225_600, 0).expect("a time");
    let service = CloudWatchService::new(KEY.0, KEY.1).with_clock(ManualClock::starting_at(new_year));
    assert_eq!(send(&service, &request(new_year, "PutMetricData", bytes.collect(), KEY)), (200, String::new()));
    let counts: Vec<(String, f64)> =
        service.series().into_iter().map(|series| (series.name.clone(), series.sample_count())).collect();
    assert_eq!(counts, [("ReplicationLag".to_owned(), 1.0), ("QueryTime".to_owned(), 4.0)]);
}
