//! `tidegate init --node-agents`, and the separate server for node agents.

use std::collections::BTreeMap;
use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use tidegate::http::{Call, HttpTransport, Transport as _, tls};
use tidegate_testkit::acceptance::ClosedPort;
use tidegate_testkit::kurrentdb::{Cluster, Nodes};

use crate::common::site::Site;
use crate::common::{Ended, assert_contains, run, tidegate, wait_until};

struct Central {
    site: Site,
    cluster: Cluster,
    nodes: Nodes,
    port: ClosedPort,
}

impl Central {
    fn new() -> Self {
        let cluster = Cluster::builder().build();
        let nodes = cluster.serve_tls().expect("free ports");
        let site = Site::new(&format!(
            "[[source]]\ntype = 'kurrentdb'\ncluster = 'orders'\nnodes = {:?}\nca_file = 'ca.crt'\n\
             [[integration]]\nname = 'console'\nsink = 'console' # the last line has no line break",
            nodes.urls()
        ));
        site.write("ca.crt", nodes.ca_pem());
        Self { site, cluster, nodes, port: ClosedPort::for_server() }
    }

    fn init_at(&self, address: &str) -> Ended {
        Ended::of(tidegate(&["init", "--node-agents", address]).current_dir(self.site.path("")))
    }

    #[track_caller]
    fn init(&self) -> String {
        let ended = self.init_at(&self.port.address().to_string());
        assert_eq!(ended.code, Some(0), "{ended:?}");
        ended.stdout
    }

    #[track_caller]
    fn assert_refused(&self, address: &str, error: &str) {
        let before = self.files();
        assert_contains(&self.init_at(address).stderr, &[error]);
        assert_eq!(self.files(), before);
    }

    fn files(&self) -> BTreeMap<PathBuf, String> {
        contents(&self.site.path("")).into_iter().collect()
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.site.path(name)).expect("readable")
    }

    fn edit(&self, old: &str, new: &str) {
        self.site.write("tidegate.toml", self.read("tidegate.toml").replace(old, new));
    }

    /// Returns whether the central agent accepts the files of the first node.
    fn accepts_node(&self) -> bool {
        let directory = self.nodes.address(1).to_string().replace(':', "-");
        let file = self.site.path(&format!("tidegate-nodes/{directory}/tidegate.toml"));
        run(&["check", "--probe", &file.display().to_string()]).stdout.contains("accepts the token")
    }
}

/// Returns the files and directories below `directory`, except those of a running agent.
fn contents(directory: &Path) -> Vec<(PathBuf, String)> {
    let entries = fs::read_dir(directory).into_iter().flatten().map(|entry| entry.expect("readable"));
    let entries = entries
        .filter(|entry| entry.file_name() != "state" && !entry.file_name().to_string_lossy().starts_with(".tmp"));
    let with_children = |path: PathBuf| {
        contents(&path).into_iter().chain([(path.clone(), fs::read_to_string(path).unwrap_or_default())])
    };
    entries.map(|entry| entry.path()).flat_map(with_children).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn running_agent_accepts_the_nodes_after_the_setup_a_reload_and_new_secrets() {
    let central = Central::new();
    let agent = central.site.start();
    wait_until("the control socket", || central.site.path("state/control.sock").exists()).await;
    let before = central.files();
    assert_contains(&central.init(), &["Reloaded", "five minutes"]);
    assert!(central.accepts_node());
    let first = central.files();
    for (path, text) in first.iter().filter(|(path, _)| !before.contains_key(*path)) {
        assert_eq!(path.metadata().expect("a file").permissions().mode() & 0o077, 0, "{path:?}");
        assert_eq!(text.contains("PRIVATE KEY"), *path == central.site.path("node-agents.key"));
    }

    let trusted = tls::configure(central.read("node-agents.crt").as_bytes(), None).expect("valid");
    let client = HttpTransport::builder().with_tls(trusted).build().expect("valid");
    for (path, status) in
        [("/v1/forward", 401), ("/v1/notifications", 404), ("/metrics", 404), ("/health/live", 404), ("/", 404)]
    {
        let request = Call::post(&format!("https://{}", central.port.address()), path).build().expect("valid");
        assert_eq!(client.send(request).await.expect("a response").status(), status, "{path}");
    }

    assert_contains(&central.init(), &["Reloaded"]);
    assert_eq!(central.files(), first);
    let entry = format!("\"orders/{}\"", central.nodes.address(2));
    central.edit(&entry, "'orders/old'");
    central.site.succeed(&["reload"]);
    let secrets = ["node-token", "node-agents.key"].map(|name| central.site.path(name));
    for path in &secrets {
        fs::remove_file(path).expect("deleted");
    }
    assert_contains(&central.init(), &["install every node again", &format!("add {entry} to `nodes`")]);
    assert!(secrets.iter().all(|path| central.files()[path] != first[path]) && central.accepts_node());
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_setup_changes_nothing() {
    let central = Central::new();
    let agent = central.site.start();
    wait_until("the control socket", || central.site.path("state/control.sock").exists()).await;
    let taken = TcpListener::bind("127.0.0.1:0").expect("a free port");
    central.assert_refused(&taken.local_addr().expect("bound").to_string(), "in use");
    agent.stop().await;

    central.init();
    fs::remove_file(central.site.path("node-token")).expect("deleted");
    central.assert_refused("other.example", "is not valid for other.example");
    central.assert_refused("127.0.0.1:1", "change its `listen` first");
    (1..=3).for_each(|node| central.cluster.kill(node));
    central.assert_refused("127.0.0.1", "no node of cluster orders responds");
    central.edit("\ntls_", "\n# ");
    central.edit("\nlisten", "\n# ");
    central.edit("[[integration]]", "[status]\nlisten = '127.0.0.1:0'\n[[integration]]");
    central.assert_refused("127.0.0.1", "without `listen`");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn file_keeps_its_byte_order_mark_and_line_breaks() {
    for line_break in ["\r\n", "\n"] {
        let central = Central::new();
        let before = format!("\u{feff}{}", central.read("tidegate.toml").replace('\n', line_break));
        central.site.write("tidegate.toml", &before);
        assert_contains(&central.init(), &["start or restart the agent"]);
        let after = central.read("tidegate.toml");
        assert!(after.starts_with(&before) && !after.replace(line_break, "").contains('\n'), "{after:?}");
        assert_contains(&central.site.succeed(&["check"]), &[&format!("https://{}", central.port.address())]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_is_appended_to_a_file_in_utf_16() {
    let central = Central::new();
    let text = format!("\u{feff}{}", central.read("tidegate.toml"));
    let before: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let file = central.site.write("tidegate.toml", &before);
    let ended = central.init_at(&central.port.address().to_string());
    assert_contains(&ended.stderr, &["it is not UTF-8; save it as UTF-8"]);
    assert_eq!(std::fs::read(&file).expect("readable"), before);
    assert!(!file.with_file_name("node-token").exists());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn agent_alerts_without_its_server_for_nodes_and_starts_it_later() {
    let central = Central::new();
    central.init();
    let key = central.read("node-agents.key");
    central.site.write("node-agents.key", "");
    assert_contains(&central.site.fail(&["check"]), &["source `agents`: ", "node-agents.key"]);
    let agent = central.site.start();
    wait_until("the alert", || agent.output().contains("Node agents cannot report")).await;
    central.site.write("node-agents.key", key);
    wait_until("the recovery", || agent.output().contains("All settings are usable")).await;

    // As for `[status]`, a reload refuses files with which the next start would fail.
    central.site.write("node-agents.key", "");
    assert_contains(&central.site.fail(&["reload"]), &["not reloaded", "source `agents`: ", "node-agents.key"]);
    assert!(central.accepts_node());
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn local_node_and_removed_one_get_no_agent() {
    let central = Central::new();
    let [local, removed] = [1, 2].map(|node| central.nodes.address(node));
    central.edit(
        "[[integration]]",
        &format!("[[source]]\ntype = 'host'\ncluster = 'orders'\nnode = '{local}'\n[[integration]]"),
    );
    assert_contains(&central.init(), &["needs no node agent", "add a `tail` source"]);
    assert!(!central.read("tidegate.toml").contains(&format!("orders/{local}")));
    central.edit(&format!("orders/{removed}"), "orders/other");
    central.edit("\nlisten", &format!("\nremoved = ['orders/{removed}']\nlisten"));
    let printed = central.init();
    assert!(printed.matches("scp ").count() == 1 && !printed.contains("to `nodes`"), "{printed}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_that_is_down_keeps_its_step_and_a_former_one_gets_none() {
    let central = Central::new();
    assert_contains(&central.init(), &["They contain the token of their cluster."]);
    let first = fs::read_dir(central.site.path("tidegate-nodes")).expect("a directory").next().expect("a node");
    let token = fs::read_to_string(first.expect("an entry").path().join("node-token")).expect("a token");
    assert_eq!(token, tidegate::status::node_token(central.read("node-token").trim(), "orders"));
    central.edit("nodes = [\"orders/", "nodes = [\"orders/old:2113\", \"orders/");
    central.cluster.kill(3);
    let before = central.read("tidegate.toml");
    let printed = central.init();
    assert_contains(&printed, &["no longer has \"orders/old:2113\";", "from `nodes` to `removed`", "tidegate reload"]);
    assert_eq!((printed.matches("scp ").count(), central.read("tidegate.toml")), (3, before), "{printed}");
}
