//! Rules on a real node exporter, from the file to Slack. `TIDEGATE_NODE_EXPORTER` names the program.

use std::ffi::OsStr;
use std::process::{Child, Command, Stdio};

use tidegate_testkit::acceptance::ClosedPort;
use tidegate_testkit::model::SlackMessage;

use crate::common::http::get;
use crate::common::site::Site;
use crate::common::slack::Slack;
use crate::common::{assert_contains, wait_until};

const RULES: &str = r#"
[[rule]]
name = "mail-queue"
metric = "queue_depth"
match = 'queue="mail"'
open = { above = 100, for = "2s" }

[[rule]]
name = "memory-present"
metric = "node_memory_MemTotal_bytes"
open = { above = 1 }
"#;

struct Exporter(Child);

impl Exporter {
    fn start(program: &OsStr, site: &Site, address: &str) -> Self {
        let mut command = Command::new(program);
        command.args([
            "--collector.disable-defaults",
            "--collector.cpu",
            "--collector.meminfo",
            "--collector.textfile",
        ]);
        command.args(["--collector.textfile.directory=.", &format!("--web.listen-address={address}")]);
        Self(command.current_dir(site.path("")).stderr(Stdio::null()).spawn().expect("started"))
    }
}

impl Drop for Exporter {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

fn set_depth(site: &Site, depth: u32) {
    let text = format!("queue_depth{{queue=\"mail\"}} {depth}\nqueue_depth{{queue=\"print\"}} 500\n");
    std::fs::rename(site.write("queues.new", text), site.path("queues.prom")).expect("renamed");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a node exporter in TIDEGATE_NODE_EXPORTER"]
async fn rule_on_a_node_exporter_opens_outlasts_an_outage_and_closes() {
    let program = std::env::var_os("TIDEGATE_NODE_EXPORTER").expect("TIDEGATE_NODE_EXPORTER");
    let port = ClosedPort::for_server();
    let (address, slack) = (port.address().to_string(), Slack::start().await);
    let site = Site::new(&format!(
        "[status]\nlisten = \"127.0.0.1:0\"\n[[source]]\ntype = \"prometheus\"\ncluster = \"shop\"\ntargets = [\"http://{address}/metrics\"]\n\
         interval = \"2s\"\n{RULES}{}",
        slack.integration("ops", "")
    ));
    let about = |text: &str| slack.service.all().into_iter().filter(|one| one.mentions(text)).collect::<Vec<_>>();
    let failed = site.run(&["check", "--probe"]);
    assert_ne!(failed.code, Some(0));
    assert_contains(&(failed.stdout + &failed.stderr), &[&format!("cannot read the metrics of node {address}")]);

    set_depth(&site, 250);
    let exporter = Exporter::start(&program, &site, &address);
    wait_until("the exporter listens", || std::net::TcpStream::connect(&address).is_ok()).await;
    let agent = site.start();
    let has_opened = || !about("queue_depth").is_empty() && !about("node_memory_MemTotal_bytes").is_empty();
    wait_until("both rules open", has_opened).await;

    drop(exporter);
    wait_until("the target is an issue", || about("Cannot read the metrics").iter().any(|one| !one.is_green())).await;
    assert!(!about("queue_depth").iter().any(SlackMessage::is_green), "missing data closes nothing");
    let clusters = get(&agent.address(), "/api/v1/clusters").await.body;
    assert_contains(&clusters, &["\"nodes\":[]"]);

    set_depth(&site, 3);
    let _exporter = Exporter::start(&program, &site, &address);
    wait_until("the rule closes", || about("queue_depth").iter().any(SlackMessage::is_green)).await;
    for message in slack.service.all() {
        message.history.iter().for_each(|body| println!("{body}"));
    }
    let first = about("queue_depth").remove(0);
    assert_contains(&first.history[0].to_string(), &["250", "100", "mail", &address]);
    assert!(about("print").is_empty());
    assert_eq!(slack.service.complaints(), [""; 0]);
    agent.stop().await;
}
