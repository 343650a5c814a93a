//! The source `prometheus` and a real Prometheus read the same odd pages.

use std::collections::BTreeSet;
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::{Value, json};
use tidegate::event::internal::desaturate;
use tidegate_testkit::acceptance::ClosedPort;
use tidegate_testkit::server::{Server, text};
use tokio::time::sleep;

use super::Prometheus;
use crate::common::http::send;
use crate::common::site::Site;

/// The name, status, a header and the body of a response, and tidegate's result if it differs on purpose.
type Page = (&'static str, u16, (&'static str, &'static str), &'static [u8], Option<&'static str>);

const TEXT: (&str, &str) = ("content-type", "text/plain; version=0.0.4");
const OPEN_METRICS: (&str, &str) = ("content-type", "application/openmetrics-text; version=1.0.0");
const HTML: (&str, &str) = ("content-type", "text/html");

/// The responses that are compared with Prometheus. The differences are those from version 2.42.
const PAGES: &[Page] = &[
    ("plain", 200, TEXT, b"a 1\n", None),
    ("no-final-line-feed", 200, TEXT, b"a 1\nb 2", None),
    ("final-comment", 200, TEXT, b"a 1\n# end", None),
    ("empty", 200, TEXT, b"", None),
    ("only-comments", 200, TEXT, b"# HELP a An example.\n# TYPE a gauge\n", None),
    ("sent-as-html", 200, HTML, b"a 1\n", None),
    ("sent-as-json", 200, ("content-type", "application/json"), b"a 1\n", None),
    ("invalid-content-type", 200, ("content-type", ";;"), b"a 1\n", None),
    ("no-content-type", 200, ("x-other", "1"), b"a 1\n", None),
    ("charset-as-encoding", 200, ("content-encoding", "utf-8"), b"a 1\n", None),
    ("web-page", 200, HTML, b"<html>\nError 404\n</html>\n", None),
    ("json", 200, TEXT, b"{\"a\": 1}\n", None),
    ("status-204", 204, TEXT, b"", None),
    ("status-500", 500, TEXT, b"a 1\n", None),
    ("redirect-301", 301, ("location", "/plain"), b"", None),
    ("redirect-twice", 307, ("location", "redirect-301"), b"", None),
    ("redirect-loop", 302, ("location", "/redirect-loop"), b"", None),
    ("redirect-to-login", 302, ("location", "/web-page"), b"", None),
    ("blanks", 200, TEXT, b"\n\na{ b = \"c\", }\t1  \n", None),
    ("escapes", 200, TEXT, b"a{b=\"\\\"\\\\\\n\\t\xc3\xa9\"} 1\n", None),
    ("numbers", 200, TEXT, b"a 1E3\nb +.5\nc -5.\n", None),
    ("infinities", 200, TEXT, b"a +Inf\nb -inf\nc Infinity\n", None),
    ("own-labels", 200, TEXT, b"a{instance=\"b\",team=\"c\",d=\"\"} 1\n", None),
    ("exemplar", 200, OPEN_METRICS, b"# TYPE a counter\na_total 1 # {id=\"b\"} 1\n# EOF\n", None),
    ("nan", 200, TEXT, b"a NaN\nb 1\n", Some("b 1")),
    ("created", 200, OPEN_METRICS, b"# TYPE a counter\na_total 1\na_created 2\n# EOF\n", Some("a_total 1")),
    ("old-timestamp", 200, TEXT, b"a 1\nb 2 1000\n", Some("a 1, b 2")),
    ("invalid-line", 200, TEXT, b"a 1\nb one\n", Some("a 1")),
    ("no-eof", 200, OPEN_METRICS, b"a 1\nb 2", Some("a 1")),
    ("crlf", 200, TEXT, b"a 1\r\n", Some("a 1")),
    ("byte-order-mark", 200, TEXT, b"\xef\xbb\xbfa 1\n", Some("a 1")),
    ("repeated-series", 200, TEXT, b"a 1\na 2\n", Some("a 1, a 2")),
    ("repeated-label", 200, TEXT, b"a{b=\"1\",b=\"2\"} 1\n", Some("a b=\"2\" 1")),
    // Prometheus reads these from version 3 on.
    ("quoted-names", 200, TEXT, b"{\"a.b\",\"c.d\"=\"e\"} 1\n", Some("a.b c.d=\"e\" 1")),
];

/// A sample of either program.
struct Sample {
    page: String,
    name: String,
    labels: Value,
    value: f64,
}

/// Describes the samples of a page. `is_down` recognises the sample of a failed request.
fn result(samples: &[Sample], page: &str, is_down: impl Fn(&Sample) -> bool) -> String {
    let own: Vec<&Sample> = samples.iter().filter(|sample| sample.page == page).collect();
    assert!(!own.is_empty(), "{page} was not requested");
    if own.iter().any(|sample| is_down(sample)) {
        return "unavailable".to_owned();
    }
    let describe = |sample: &&Sample| {
        let labels = sample.labels.as_object().expect("labels").iter();
        let labels = labels.filter(|(name, _)| !["__name__", "instance", "job", "team"].contains(&name.as_str()));
        let labels: BTreeSet<String> = labels.map(|(name, value)| format!(" {name}={value}")).collect();
        format!("{}{} {}", sample.name, String::from_iter(labels), sample.value)
    };
    let is_scraped = |sample: &&&Sample| !["up", "scrape_", "tidegate."].iter().any(|own| sample.name.starts_with(own));
    let lines: BTreeSet<String> = own.iter().filter(is_scraped).map(describe).collect();
    if lines.is_empty() { "no samples".to_owned() } else { Vec::from_iter(lines).join(", ") }
}

fn read_with_tidegate(site: &Site) -> Vec<Sample> {
    let sample = |line: &str| {
        let sample: Value = line.parse().expect("JSON");
        Sample {
            page: sample["resource"]["node"].as_str().expect("a node").to_owned(),
            name: sample["name"].as_str().expect("a name").to_owned(),
            labels: sample["labels"].clone(),
            value: desaturate(sample["value"].as_f64().expect("a value")),
        }
    };
    site.run(&["metrics", "--json"]).stdout.lines().map(sample).collect()
}

async fn read_with_prometheus(site: &Site, server: &Server) -> Vec<Sample> {
    let target = |(name, ..): &Page| {
        let labels = json!({ "__metrics_path__": format!("/{name}"), "instance": name, "team": "db" });
        json!({ "targets": [server.address()], "labels": labels })
    };
    let targets: Value = PAGES.iter().map(target).collect();
    let job = json!({ "job_name": "pages", "scrape_interval": "3s", "static_configs": targets });
    site.write("prometheus.yml", json!({ "scrape_configs": [job] }).to_string());
    let port = ClosedPort::for_server();
    let address = port.address().to_string();
    let mut command = Command::new(std::env::var_os("TIDEGATE_PROMETHEUS").expect("TIDEGATE_PROMETHEUS"));
    command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=data", "--web.listen-address", &address]);
    let _prometheus = Prometheus(command.current_dir(site.path("")).stderr(Stdio::null()).spawn().expect("started"));
    let sample = |series: &Value| Sample {
        page: series["metric"]["instance"].as_str().expect("an instance").to_owned(),
        name: series["metric"]["__name__"].as_str().expect("a name").to_owned(),
        labels: series["metric"].clone(),
        value: series["value"][1].as_str().and_then(|value| value.parse().ok()).expect("a value"),
    };
    for _ in 0..120 {
        sleep(Duration::from_secs(1)).await;
        let response = send(&address, "GET /api/v1/query?query=%7Bjob%3D%22pages%22%7D", "").await;
        let body = response.map(|response| response.body).unwrap_or_default();
        // A long response comes in chunks: lines with a size alternate with lines of data.
        let body = if body.starts_with('{') { body } else { body.split("\r\n").skip(1).step_by(2).collect() };
        let body: Value = body.parse().unwrap_or_default();
        let samples: Vec<Sample> = body["data"]["result"].as_array().into_iter().flatten().map(sample).collect();
        if samples.iter().filter(|sample| sample.name == "up").count() == PAGES.len() {
            return samples;
        }
    }
    panic!("Prometheus has not requested all pages");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Prometheus in TIDEGATE_PROMETHEUS"]
async fn odd_pages_have_the_same_samples_as_in_prometheus() {
    let server = Server::start(|request| {
        let page = PAGES.iter().find(|(name, ..)| request.uri().path()[1..] == **name);
        let &(_, status, (header, value), body, _) = page.expect("a page");
        let mut response = text(status, body);
        response.headers_mut().clear();
        response.headers_mut().insert(header, value.parse().expect("a header"));
        response
    })
    .await;
    let url = server.url();
    let target = |(name, ..): &Page| format!(r#"{{ url = "{url}/{name}", name = "{name}", labels.team = "db" }}"#);
    let targets = PAGES.iter().map(target).collect::<Vec<_>>().join(", ");
    let site = Site::new(&format!(
        "[[source]]\ntype = \"prometheus\"\ncluster = \"shop\"\ninterval = \"3s\"\ntargets = [{targets}]\n\
         [[integration]]\nname = \"terminal\"\nsink = \"console\"\n"
    ));
    let (ours, theirs) = (read_with_tidegate(&site), read_with_prometheus(&site, &server).await);
    let mut wrong = Vec::new();
    println!("| page | Prometheus | tidegate | |\n|---|---|---|---|");
    for (page, .., intended) in PAGES {
        let ours = result(&ours, page, |sample| sample.name == "tidegate.target_failing" && sample.value > 0.0);
        let theirs = result(&theirs, page, |sample| sample.name == "up" && sample.value == 0.0);
        println!("| {page} | {theirs} | {ours} | {} |", if ours == theirs { "same" } else { "differs" });
        if ours != intended.unwrap_or(&theirs) {
            wrong.push(page);
        }
    }
    assert!(wrong.is_empty(), "unintended results: {wrong:?}");
}
