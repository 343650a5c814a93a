//! The clients that may use each route of the HTTP server. The cases with other accounts need root.

use std::collections::BTreeSet;
use std::fs;
use std::net::{SocketAddr, UdpSocket};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use rustix::process::geteuid;
use tidegate::status::node_token;

use crate::common::http::{Response, send_as};
use crate::common::site::{Agent, Site};
use crate::common::{assert_contains, run};

const SERVICE: u32 = 901;
const OTHER: u32 = 902;
const JSON: &str = "content-type: application/json\r\n";
const STOP: &str = r#"{"id":"a","kind":"instances-provision-failed","resource":{"cluster":"orders"}}"#;
const SOURCES: &str = "[[source]]\ntype = 'alertmanager'\n[[source]]\ntype = 'agents'\ntoken = { file = 'node' }\n\
    [[check]]\nname = 'a'\nheartbeat = '25h'\n[[integration]]\nname = 'console'\nsink = 'console'\n";
const TOKENS: &str = "token = { file = 'shared' }\nread_token = { file = 'reader' }\nusers = { anna = { file = 'anna' } }\n\
    [intake]\ntoken = { file = 'intake' }\n";
const PUBLIC: &str = "/health/live /health/ready /health/active /-/healthy /-/ready /metrics /guide /docs /docs/ /docs/a \
    /style.css /script.js /logout /oauth/token";

/// The access that a route requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Need {
    Nothing,
    Intake,
    /// A notification that stops the monitoring.
    Stop,
    Node,
    Read,
    Change,
}

impl Need {
    /// A route that is not named here must be protected like the page.
    fn of(method: &str, path: &str) -> Self {
        match (method, path) {
            ("GET", "/login") => Self::Nothing,
            _ if PUBLIC.split_whitespace().any(|public| public == path) => Self::Nothing,
            ("POST", "/api/v2/alerts" | "/v1/notifications" | "/v1/heartbeats/a" | "/v1/heartbeats/a/fail") => {
                Self::Intake
            }
            (_, "/v1/forward") => Self::Node,
            ("GET", _) => Self::Read,
            _ => Self::Change,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Client {
    Root,
    AgentUser,
    OtherAccount,
    /// A proxy that runs as root or as the agent's user, and adds its header.
    Proxy,
    /// A client at this machine's network address.
    OtherMachine,
}

struct Server {
    /// Dropped first, because it prints a file of the site after a failure.
    agent: Agent,
    site: Site,
    port: u16,
}

impl Server {
    /// Starts an agent with further keys of `[status]`. The file of each token has its own name.
    async fn start(keys: &str) -> Self {
        let site = Site::new(&format!("[status]\nlisten = '0.0.0.0:0'\n{keys}{SOURCES}"));
        for name in ["shared", "reader", "anna", "intake", "node"] {
            site.write(name, name);
        }
        let site = if geteuid().is_root() { site.with_user(SERVICE) } else { site };
        let agent = site.start();
        agent.wait_until_started().await;
        let port = agent.address().parse::<SocketAddr>().expect("an address").port();
        Self { agent, site, port }
    }

    fn own_token(&self) -> String {
        fs::read_to_string(self.site.path("state/status-token")).expect("a token").trim().to_owned()
    }

    /// Returns `None` if this user or this machine cannot act as that client.
    fn send(&self, client: Client, line: &str, headers: &str, body: &str) -> Option<Response> {
        let (own, is_root, local) = (geteuid().as_raw(), geteuid().is_root(), "127.0.0.1".to_owned());
        let (user, host, header) = match client {
            Client::Root => (is_root.then_some(0)?, local, ""),
            Client::AgentUser => (if is_root { SERVICE } else { own }, local, ""),
            Client::OtherAccount => (is_root.then_some(OTHER)?, local, ""),
            Client::Proxy => (own, local, "x-forwarded-for: 192.0.2.1\r\n"),
            Client::OtherMachine => (own, network_address()?, ""),
        };
        Some(send_as(user, &format!("{host}:{}", self.port), line, &format!("{header}{headers}"), body))
    }

    fn status(&self, client: Client, line: &str, token: &str, body: &str) -> Option<u16> {
        let bearer = if token.is_empty() { String::new() } else { format!("authorization: Bearer {token}\r\n") };
        Some(self.send(client, line, &format!("{JSON}{bearer}"), body)?.status)
    }

    /// Returns each route as its method and path, with a body and its need. The paths come from the server's source code.
    fn routes(&self) -> Vec<(String, &'static str, Need)> {
        let mut paths = BTreeSet::from(["/v1/heartbeats/a/fail".to_owned()]);
        add_paths(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../crates/status/src"), &mut paths);
        let mut routes = vec![("POST /v1/notifications".to_owned(), STOP, Need::Stop)];
        for (path, method) in
            paths.iter().flat_map(|path| ["GET", "POST", "PUT", "DELETE"].map(|method| (path, method)))
        {
            let line = format!("{method} {path}");
            // The login has its own test. A reload would close the connections of the next requests.
            if line == "POST /login" || line == "POST /-/reload" {
                continue;
            }
            let response = self.send(Client::AgentUser, &line, "authorization: Bearer shared\r\n", "").expect("sent");
            if response.status != 405 && !response.body.contains("unknown path; the valid paths are") {
                routes.push((line, "{}", Need::of(method, path)));
            }
        }
        assert!(routes.len() > 80, "{routes:?}");
        routes
    }

    /// Requests each route as each client with each token. `granted` returns the needs that this must meet.
    fn assert_access(&self, tokens: &[&str], granted: impl Fn(Client, &str) -> Vec<Need>) {
        let (routes, mut wrong) = (self.routes(), Vec::new());
        for client in [Client::Root, Client::AgentUser, Client::OtherAccount, Client::Proxy, Client::OtherMachine] {
            for token in tokens {
                let granted = granted(client, token);
                let reload =
                    (!granted.contains(&Need::Change)).then(|| ("POST /-/reload".to_owned(), "", Need::Change));
                for (line, body, need) in routes.iter().chain(&reload) {
                    let Some(status) = self.status(client, line, token, body) else { break };
                    if matches!(status, 401 | 403) == (*need == Need::Nothing || granted.contains(need)) {
                        wrong.push(format!("{client:?} with {token:?} got {status} for {line} ({need:?})"));
                    }
                }
            }
        }
        assert!(wrong.is_empty(), "{wrong:#?}");
    }
}

/// Returns an address of this machine other than loopback. A UDP socket sends nothing when it connects.
fn network_address() -> Option<String> {
    let socket = UdpSocket::bind("0.0.0.0:0").ok()?;
    socket.connect("192.0.2.1:9").ok()?;
    Some(socket.local_addr().ok()?.ip().to_string())
}

/// Adds each string literal below `dir` that looks like a path, with `a` for its parameters.
fn add_paths(dir: &Path, paths: &mut BTreeSet<String>) {
    for path in fs::read_dir(dir).expect("a directory").map(|entry| entry.expect("an entry").path()) {
        if path.is_dir() {
            add_paths(&path, paths);
            continue;
        }
        let text = fs::read_to_string(path).expect("a source file");
        let is_path = |text: &&str| text.chars().all(|char| char.is_ascii_alphanumeric() || "/{}*._-".contains(char));
        for found in text.split('"').filter(|text| text.starts_with('/') && !text.starts_with("//")).filter(is_path) {
            paths.insert(
                found.split('/').map(|part| if part.contains('{') { "a" } else { part }).collect::<Vec<_>>().join("/"),
            );
        }
    }
}

#[tokio::test]
async fn without_tokens_only_root_and_the_agent_user_are_trusted() {
    let server = Server::start("").await;
    let (own, cluster) = (server.own_token(), node_token("node", "orders"));
    server.assert_access(&["", "wrong", &own, "node", &cluster], |client, token| {
        let mut granted = match client {
            Client::OtherAccount if token != own => vec![Need::Intake],
            Client::Root | Client::AgentUser | Client::OtherAccount => {
                vec![Need::Intake, Need::Stop, Need::Read, Need::Change]
            }
            Client::Proxy | Client::OtherMachine => Vec::new(),
        };
        granted.extend((token == "node" || token == cluster).then_some(Need::Node));
        granted
    });
}

#[tokio::test]
async fn with_tokens_each_gives_all_clients_the_same_access() {
    let server = Server::start(TOKENS).await;
    assert!(!server.site.path("state/status-token").exists());
    let cluster = node_token("node", "orders");
    server.assert_access(&["", "shared", "reader", "anna", "intake", "node", &cluster], |_, token| match token {
        "" => Vec::new(),
        "shared" | "anna" => vec![Need::Read, Need::Change],
        "reader" => vec![Need::Read],
        "intake" => vec![Need::Intake, Need::Stop],
        _ => vec![Need::Node],
    });
    let roles = "full: user anna, `token`; read-only: `read_token`";
    assert_contains(&server.site.succeed(&["check"]), &[roles]);
}

#[tokio::test]
async fn another_account_logs_in_with_the_token_that_the_refusal_names() {
    let server = Server::start("").await;
    let path = server.site.path("state/status-token");
    let (command, token) = (format!("sudo cat {}", path.display()), server.own_token());
    assert_eq!(path.metadata().expect("a file").mode() & 0o777, 0o600);
    for name in ["status", "check"] {
        assert_contains(&server.site.succeed(&[name]), &[&command]);
    }
    let Some(refusal) = server.send(Client::OtherAccount, "GET /mutes", "", "") else { return };
    assert_contains(&refusal.body, &["name=\"token\"", &command]);
    let log_in = |client, token: &str| {
        server.send(client, "POST /login", "", &format!("path=/mutes&token={token}")).expect("sent")
    };
    for refused in [log_in(Client::OtherAccount, "wrong"), log_in(Client::Proxy, &token)] {
        assert!(matches!(refused.status, 401 | 403) && !refused.body.contains("set-cookie"), "{refused:?}");
    }
    let response = log_in(Client::OtherAccount, &token).body;
    let cookie = response.split("set-cookie: ").nth(1).and_then(|rest| rest.split(';').next()).expect("a cookie");
    let page = |client| server.send(client, "GET /mutes", &format!("cookie: {cookie}\r\n"), "").expect("sent").status;
    assert_eq!([page(Client::OtherAccount), page(Client::Proxy)], [200, 403]);

    fs::remove_file(&path).expect("deleted");
    assert_eq!([page(Client::OtherAccount), page(Client::Root)], [401, 200]);
    server.site.succeed(&["reload"]);
    assert_ne!(server.own_token(), token);
    assert!(!server.agent.stop().await.contains(&token));
}

#[tokio::test]
async fn an_emptied_or_deleted_token_ends_and_opens_no_door() {
    let server = Server::start(TOKENS).await;
    let is_accepted =
        |line, token| !matches!(server.status(Client::AgentUser, line, token, "{}"), Some(401 | 403 | 503));
    for (name, line) in [
        ("shared", "GET /api/v1/issues"),
        ("reader", "GET /api/v1/issues"),
        ("anna", "GET /api/v1/issues"),
        ("intake", "POST /v1/notifications"),
        ("node", "POST /v1/forward"),
    ] {
        assert!(is_accepted(line, name), "{name}");
        let path = server.site.write(name, "\n");
        assert_eq!([is_accepted(line, name), is_accepted(line, "")], [false; 2], "{name} is empty");
        fs::remove_file(path).expect("deleted");
        assert_eq!([is_accepted(line, name), is_accepted(line, "")], [false; 2], "{name} is deleted");
    }
    server.site.run(&["reload"]);
    assert!(!is_accepted("GET /api/v1/issues", ""));
}

#[tokio::test]
async fn the_agent_starts_if_it_cannot_write_its_token() {
    let site = Site::new("[status]\nlisten = '127.0.0.1:0'\n[[integration]]\nname = 'console'\nsink = 'console'\n");
    site.write("state/status-token/file", "");
    let agent = site.start();
    agent.wait_until_started().await;
    assert_eq!(send_as(geteuid().as_raw(), &agent.address(), "GET /", "", "").status, 200);
    assert_contains(&agent.stop().await, &["cannot write `status-token`"]);
}

#[test]
fn check_refuses_a_user_with_the_name_of_a_key() {
    let site =
        Site::new(&format!("[status]\nlisten = ':2115'\n[status.users]\nanna = 'a'\nread_token = 'b'\n{SOURCES}"));
    site.write("node", "node");
    assert_contains(&site.run(&["check"]).stderr, &["tidegate.toml:6:", "move it above `[status.users]`"]);
}

#[test]
fn check_refuses_plain_http_of_a_shard_across_the_network() {
    for (keys, is_valid) in [
        ("advertise = 'http://agent1:2115'", false),
        ("advertise = 'http://[fd00::1]:2115'", false),
        ("advertise = 'http://agent1:2115'\nallow_http = true", true),
        ("advertise = 'http://localhost:2115'", true),
        ("advertise = 'http://[::1]:2115'", true),
    ] {
        let site = Site::new(&format!(
            "[status]\nlisten = ':2115'\ntoken = 'a'\n[[integration]]\nname = 'console'\nsink = 'console'\n\
             [shared_state]\npostgres = 'postgres://tidegate@localhost/tidegate'\ntoken = 's3cret-of-all-agents'\n{keys}\n"
        ));
        let ended = site.run(&["check"]);
        let found = (ended.code == Some(0), ended.stderr.contains("set `allow_http = true` in `[shared_state]`"));
        assert_eq!(found, (is_valid, !is_valid), "{keys}: {ended:?}");
    }
}

#[tokio::test]
async fn the_status_token_can_stop_the_monitoring() {
    let server = Server::start("token = { file = 'shared' }\nread_token = { file = 'reader' }\n").await;
    let is_refused =
        |token| server.status(Client::OtherAccount, "POST /v1/notifications", token, STOP).map(|status| status == 403);
    if geteuid().is_root() {
        assert_eq!(["", "reader", "shared"].map(is_refused), [true, true, false].map(Some));
    }
}

#[test]
fn check_refuses_a_source_of_another_cluster_than_the_token() {
    for (token, cluster, is_valid) in [
        (node_token("node", "orders"), "cluster = 'orders'", true),
        (node_token("node", "orders"), "cluster = 'billing'", false),
        (node_token("node", "orders"), "", false),
        ("node".to_owned(), "cluster = 'billing'", true),
    ] {
        let site = Site::new(&format!(
            "[[source]]\ntype = 'host'\nnode = 'a'\n{cluster}\n\
             [[integration]]\nname = 'central'\nsink = 'tidegate'\nurls = ['http://localhost:1']\ntoken = '{token}'\n"
        ));
        let ended = site.run(&["check"]);
        let found = (ended.code == Some(0), ended.stderr.contains("set `cluster = \"orders\"` in source host"));
        assert_eq!(found, (is_valid, !is_valid), "{cluster}: {ended:?}");
    }
}

#[test]
fn an_error_quotes_no_password_of_the_command_line() {
    let address = "esdb://ops:s3cret@localhost:1";
    for args in
        [&[address][..], &["check", address], &["health", "--config", address], &["health", "esdb://ops:s3cret"]]
    {
        let ended = run(args);
        assert!(ended.code != Some(0) && !ended.stderr.is_empty() && !ended.stderr.contains("s3cret"), "{ended:?}");
    }
}
