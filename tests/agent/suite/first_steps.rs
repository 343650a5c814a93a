//! Inputs that new users try first.

use std::fs;
use std::io::Write as _;
use std::process::Stdio;

use tidegate_testkit::server::{self, Server};

use crate::common::site::Site;
use crate::common::{Ended, Process, assert_contains, run, tidegate, wait_until};

const CONSOLE: &str = "[[integration]]\nname = 'print'\nsink = 'console'\n";

fn with_nodes(nodes: &str, keys: &str) -> Site {
    Site::new(&format!("{CONSOLE}[[source]]\ntype = 'kurrentdb'\ncluster = 'orders'\nnodes = '{nodes}'\n{keys}\n"))
}

#[test]
fn quickstart_string_is_valid() {
    with_nodes("esdb://admin:changeit@db.invalid:2113?tls=false&tlsVerifyCert=false", "").succeed(&["check"]);
}

#[test]
fn empty_ca_file_is_named() {
    let site = with_nodes("https://db.invalid:2113", "ca_file = 'ca.crt'");
    site.write("ca.crt", "");
    assert_contains(&site.succeed(&["check"]), &["ca.crt is empty"]);
}

#[test]
fn init_offers_jira_next_to_opsgenie() {
    let site = Site::new("");
    let file = site.path("new.toml").display().to_string();
    let ended = run(&["init", &file, "--integration=Jira", "--integration=opsgenie"]);
    assert_contains(&ended.stdout, &["jsm-key", "opsgenie-key"]);
    assert_contains(
        &fs::read_to_string(file).expect("written"),
        &["name = \"jsm\"\nsink = \"opsgenie\"\nflavor = \"jsm\""],
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn password_can_come_from_a_pipe() {
    let node = Server::start(|_| server::text(401, "")).await;
    let mut command = tidegate(&["health", &node.url(), "--password-file", "/dev/stdin"]);
    let mut child = command.stdin(Stdio::piped()).spawn().expect("started");
    child.stdin.take().expect("a pipe").write_all(b"changeit\r\n").expect("written");
    let _health = Process::of(child);
    let logins = || node.received().into_iter().filter_map(|one| one.request.headers().get("authorization").cloned());
    wait_until("the password", || logins().any(|login| login == "Basic YWRtaW46Y2hhbmdlaXQ=")).await;
}

#[test]
fn port_that_closes_plain_requests_may_require_https() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    let site = with_nodes(&format!("http://{}", listener.local_addr().expect("an address")), "");
    std::thread::spawn(move || listener.incoming().flatten().for_each(|stream| _ = stream.peek(&mut [0])));
    assert_contains(
        &site.run(&["check", "--probe"]).stdout,
        &["if the port uses TLS, the URL must begin with https://"],
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn probe_does_not_call_an_error_status_ok() {
    let receiver = Server::start(|_| server::text(501, "")).await;
    let site = Site::new(&format!("[[integration]]\nname = 'hook'\nsink = 'webhook'\nurl = '{}'\n", receiver.url()));
    let output = site.succeed(&["check", "--probe"]);
    let line = output.lines().find(|line| line.contains("501 Not"));
    assert!(line.is_some_and(|line| line.starts_with("  not checked")), "{output}");
}

#[test]
fn a_surprising_command_line_gets_one_hint() {
    let site = with_nodes("https://db.invalid:2113", "");
    let command = |line: &str| {
        let mut command = tidegate(&line.split(' ').collect::<Vec<_>>());
        command.current_dir(site.path(""));
        command
    };
    for (line, ending) in [
        ("status tidegate.toml", Some("tidegate status --config tidegate.toml")),
        ("status disk", None),
        ("route origin=tidegate alertname=cluster-consensus", Some("add severity=error")),
        ("route alertname=cluster-unavailable", Some("add origin=tidegate severity=critical")),
        ("route origin=tidegate alertname=cluster-consensus severity=error", None),
        ("route alertname=NodeDown", None),
    ] {
        let stderr = Ended::of(&mut command(line)).stderr;
        let hints: Vec<&str> = stderr.lines().filter(|line| line.starts_with("note: ")).collect();
        assert_eq!(hints.len(), ending.iter().len(), "{line}: {stderr}");
        assert!(ending.is_none_or(|ending| hints[0].ends_with(ending)), "{line}: {stderr}");
    }
}
