//! A node agent and its central agent.

use std::fs::File;
use std::io::Write as _;
use std::ops::Range;

use tidegate::base::{Clock, SystemClock};
use tidegate::status::node_token;
use tidegate_testkit::model::WebhookReceiver;
use tidegate_testkit::server::Server;

use crate::common::http::send;
use crate::common::services::SIGNING_SECRET;
use crate::common::site::Site;
use crate::common::{assert_contains, wait_until};

fn central_config(webhook: &str) -> String {
    format!(
        "[status]\nlisten = \"127.0.0.1:0\"\n\
         [[source]]\ntype = \"agents\"\ntoken = \"t0ken\"\ninterval = \"1s\"\nnodes = [\"orders/a\", \"orders/never\"]\n\
         [detector.memory-usage]\nopen = {{ above = 0.00001, for = \"0\" }}\n\
         [detector.not-measured]\nopen = {{ for = \"1s\" }}\n\
         [[integration]]\nname = \"hook\"\nsink = \"webhook\"\nurl = \"{webhook}\"\nsecret = \"{SIGNING_SECRET}\"\n\
         source = [\"issues\", \"logs\"]\nlinger = \"10ms\"\n"
    )
}

fn node_config(address: &str) -> String {
    format!(
        "state_dir = \"state\"\n\
         [[source]]\ntype = \"host\"\ncluster = \"orders\"\nnode = \"a\"\ninterval = \"1s\"\n\
         [[source]]\ntype = \"tail\"\ncluster = \"orders\"\nnode = \"a\"\npath = \"logs\"\nfrom = \"beginning\"\n\
         interval = \"100ms\"\n\
         [[integration]]\nname = \"central\"\nsink = \"tidegate\"\nurls = [\"http://{address}\"]\ntoken = \"t0ken\"\n\
         linger = \"10ms\"\n"
    )
}

fn write_lines(log: &mut File, level: &str, numbers: Range<usize>) {
    let now = SystemClock::new().now().to_rfc3339();
    for number in numbers {
        writeln!(log, r#"{{"@t":"{now}","@mt":"line {number}","@l":"{level}","ProcessId":1}}"#).expect("written");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_central_agent_alerts_once_and_receives_each_line_once_through_kills() {
    let webhook = WebhookReceiver::new([SIGNING_SECRET]);
    let mock = webhook.clone();
    let server = Server::start(move |request| mock.answer(request)).await;
    let opened = |text: &str| {
        let messages = webhook.messages().into_iter().filter(|message| message.r#type == "issue.opened");
        messages.filter(|message| message.data.to_string().contains(text)).count()
    };
    let (central_site, node_site) = (Site::new(&central_config(&server.url())), Site::new(""));
    let mut central = central_site.start();
    central.wait_until_started().await;
    assert_eq!(send(&central.address(), "POST /v1/forward", "{}").await.expect("a response").status, 401);
    node_site.write("tidegate.toml", node_config(&central.address()));
    let mut log = File::create(node_site.write("logs/log20260725.json", "")).expect("created");
    let mut node = node_site.start();
    write_lines(&mut log, "Fatal", 0..1);
    wait_until("the alerts", || opened("\"memory-usage\"") > 0 && opened("\"node-fatal\"") > 0).await;
    assert!(!node.output().contains("warning:"), "{}", node.output());

    // The killed node has not saved its position, so it repeats lines.
    for end in [1500, 3000] {
        let before = webhook.item_count();
        write_lines(&mut log, "Information", (end - 1500).max(1)..end);
        wait_until("a part of the lines", || webhook.item_count() > before).await;
        central.kill();
        node.kill();
        central = central_site.start();
        central.wait_until_started().await;
        node_site.write("tidegate.toml", node_config(&central.address()));
        node = node_site.start();
        wait_until("the lines", || webhook.item_count() >= end).await;
    }
    write_lines(&mut log, "Information", 3000..3001);
    wait_until("the last line", || webhook.items().last().is_some_and(|item| item["message"] == "line 3000")).await;
    let lines: Vec<_> = webhook.items().iter().map(|item| item["message"].as_str().map(str::to_owned)).collect();
    assert!(lines.iter().cloned().eq((0..3001).map(|number| Some(format!("line {number}")))), "{} lines", lines.len());
    assert_eq!((opened("\"memory-usage\""), opened("\"node-fatal\"")), (1, 1));

    let status = node_site.succeed(&["status"]);
    assert!(status.starts_with("Open issues: 0\nSources:"), "a node agent watches nothing itself: {status}");
    node.stop().await;
    let received = |text: &str| webhook.messages().iter().any(|message| message.data.to_string().contains(text));
    wait_until("the silent node", || received("The agent has sent no current data since")).await;
    assert_eq!(opened("The agent on node never of cluster orders sends no data"), 1);
    // On a busy machine, that alert can be from one of the kills.
    let is_listed_first = || central_site.succeed(&["status"]).contains("Node agents:\n  orders/a: last report ");
    wait_until("the silent node at the top of the list", is_listed_first).await;
    assert_contains(&central_site.succeed(&["status"]), &["\n  orders/never: no report yet\n"]);
    let status: serde_json::Value = serde_json::from_str(&central_site.succeed(&["status", "--json"])).expect("JSON");
    assert_eq!([0, 1].map(|index| status["node_agents"][index]["last_report_at"].is_string()), [true, false]);

    let without = central_config(&server.url()).replace(", \"orders/never\"", "]\nremoved = [\"orders/never\"");
    central_site.write("tidegate.toml", format!("state_dir = \"state\"\n{without}"));
    central_site.succeed(&["reload"]);
    wait_until("the close", || received("has removed the agent of node never")).await;
    central.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_corrected_cluster_name_leaves_no_entry_of_a_database_node() {
    let (central_site, node_site) = (Site::new(&central_config("http://127.0.0.1:9")), Site::new(""));
    let central = central_site.start();
    central.wait_until_started().await;
    let config = node_config(&central.address()).replace("\"a\"", "\"db:2113\"");
    node_site.write("tidegate.toml", config.replace("orders", "typo"));
    node_site.write("logs/log20260725.json", "");
    let node = node_site.start();
    let has_entry = |name: &str| central_site.succeed(&["status"]).contains(&format!("  {name}: last report"));
    wait_until("the wrong name", || has_entry("typo/db:2113")).await;
    node_site.write("tidegate.toml", config);
    node_site.succeed(&["reload"]);
    wait_until("only the new name", || has_entry("orders/db:2113") && !has_entry("typo/db:2113")).await;
    node.stop().await;
    central.stop().await;
}

#[test]
fn a_file_whose_problems_nobody_would_detect_is_an_error() {
    let node = node_config("127.0.0.1:2115");
    let cluster = "[[source]]\ntype = \"kurrentdb\"\ncluster = \"orders\"\nnodes = [\"http://127.0.0.1:2113\"]\n";
    let agents = "[[source]]\ntype = \"agents\"\ntoken = \"t0ken\"\n";
    let own = format!("{agents}listen = '0.0.0.0:2116'\ntls_certificate = 'a'\ntls_key = 'b'\n");
    for (config, expected) in [
        (own.replace("tls_", "# "), "`listen` requires TLS"),
        (own.replace("listen", "# "), "`tls_certificate` needs `listen`"),
        (format!("{own}[status]\nlisten = '127.0.0.1:2116'\n"), "has the port of `[status]`"),
        (format!("{own}[shared_state]\n"), "does not work with `[shared_state]`"),
        (format!("{node}concurrency = 2\n"), "batches are sent in order"),
        (format!("{node}source = \"logs\"\n"), "needs the samples of all sources"),
        (format!("{node}[[rule]]\nname = \"a\"\nlog = \"a\"\n"), "forwards no issues"),
        (format!("{node}{cluster}"), "source `kurrentdb` cannot be forwarded"),
        (node.replace("node = \"a\"\npath", "path"), "source `tail` needs `node`"),
        (node.replace("\"orders\"", &format!("'{}'", "x".repeat(256))), "more than 255 bytes"),
        (node.replace("127.0.0.1", "central.example"), "invalid URL in `urls`"),
        (agents.to_owned(), "`agents` needs an address"),
        (format!("{agents}nodes = [\"orders/\"]\n"), "write \"CLUSTER/NODE\""),
    ] {
        let site = Site::new("");
        site.write("tidegate.toml", config);
        assert_contains(&site.run(&["check"]).stderr, &[expected]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_on_a_node_read_its_sources_and_forward_nothing() {
    let central =
        Server::start(|_| http::Response::builder().status(202).body(bytes::Bytes::new()).expect("valid")).await;
    let config = node_config(central.url().trim_start_matches("http://"));
    for format in ["kurrentdb", "json"] {
        let site = Site::new("");
        site.write("tidegate.toml", config.replace("path =", &format!("format = '{format}'\npath =")));
        assert_contains(&site.run(&["metrics", "system"]).stdout, &["system.load.1m"]);
        assert_contains(&site.run(&["check", "--probe"]).stderr, &["source tail failed the check"]);
        let mut log = File::create(site.write("logs/log20260725.json", "")).expect("created");
        write_lines(&mut log, "Fatal", 0..1);
        log.set_modified(std::time::UNIX_EPOCH).expect("changed");
        let probed = site.run(&["check", "--probe"]);
        assert!(probed.code == Some(0) && !probed.stdout.contains(" 0 series"), "{probed:?}");
        assert_contains(&probed.stdout, &["log20260725.json", "no file has changed for", "of memory"]);
    }
    let is_empty = |body: &[u8]| String::from_utf8_lossy(body).contains("\"items\":[]");
    assert_eq!(central.received().iter().map(|one| is_empty(one.request.body())).collect::<Vec<_>>(), [true; 4]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_keeps_its_lines_while_its_token_is_that_of_another_cluster() {
    let webhook = WebhookReceiver::new([SIGNING_SECRET]);
    let mock = webhook.clone();
    let server = Server::start(move |request| mock.answer(request)).await;
    let has = |text: &str| webhook.messages().iter().any(|message| message.data.to_string().contains(text));
    let (central_site, node_site) = (Site::new(&central_config(&server.url())), Site::new(""));
    let central = central_site.start();
    central.wait_until_started().await;
    let configure = |name: &str, token_of: &str| {
        let config = node_config(&central.address()).replace("t0ken", &node_token("t0ken", token_of));
        node_site.write("tidegate.toml", config.replace("cluster = \"orders\"", &format!("cluster = \"{name}\"")));
    };
    configure("former", "orders");
    let mut log = File::create(node_site.write("logs/log20260725.json", "")).expect("created");
    write_lines(&mut log, "Information", 0..1);
    let node = node_site.start();
    wait_until("a refusal", || node.output().contains("valid only for cluster orders")).await;
    let is_waiting =
        || node_site.succeed(&["status"]).lines().any(|line| line.contains("central:") && !line.contains("waiting 0"));
    wait_until("a waiting line", is_waiting).await;
    assert!(!has("former") && !has("line 0"));

    node.stop().await;
    configure("orders", "orders");
    write_lines(&mut log, "Information", 1..2);
    let _node = node_site.start();
    wait_until("both lines", || has("line 0") && has("line 1")).await;
    assert!(!has("former"));
}
