//! Follows `docs/start.md`, with Jira as the pager: a central agent and three node agents send to four services.
//!
//! `install.sh` needs root, so `packaging/verify-node` tests it. Here, each node runs the files in its directory.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};
use tempfile::TempDir;
use tidegate_base::{Clock as _, ManualClock, SystemClock};
use tidegate_testkit::acceptance::ClosedPort;
use tidegate_testkit::kurrentdb::{Cluster, Nodes};
use tidegate_testkit::model::OpsgenieService;
use tidegate_testkit::server::Server;

use crate::common::http::send;
use crate::common::site::{Agent, Site};
use crate::common::slack::{CHANNEL, Slack, TOKEN};
use crate::common::terminal::run_at_terminal;
use crate::common::{Ended, assert_contains, tidegate, wait_until};

const PAGE: &str = include_str!("../../../docs/start.md");
const PACKAGE_DEFAULT: &str = include_str!("../../../examples/agent/packaging/tidegate.toml");
const JIRA_KEY: &str = "01234567-89ab-cdef-0123-456789abcdef";
/// The size of the database volume, which no volume of the test machine has.
const DISK: u64 = 900 << 40;

struct User {
    directory: TempDir,
    cluster: Cluster,
    nodes: Nodes,
    slack: Slack,
    jira: OpsgenieService,
    jira_server: Server,
    status_port: ClosedPort,
    node_port: ClosedPort,
    /// Stands for `/etc/tidegate`.
    central: Site,
}

/// The results of the page's commands so far.
#[derive(Default)]
struct Progress {
    /// The output of `init --node-agents`.
    printed: String,
    service: Option<Agent>,
    node_agents: Vec<(Agent, Site)>,
}

fn variable(name: &str) -> String {
    std::env::var(name).unwrap_or_else(|_| panic!("{name} is not set"))
}

#[track_caller]
fn output(ended: Ended) -> String {
    assert_eq!(ended.code, Some(0), "{ended:?}");
    ended.stdout
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).expect("readable")
}

impl User {
    async fn new() -> Self {
        let clock = ManualClock::starting_at(SystemClock::new().now());
        let cluster = Cluster::builder().with_clock(clock).with_credentials("tidegate", "s3cret").build();
        (1..=3).for_each(|node| cluster.set_disk(node, DISK / 10, DISK, 0.0));
        let (running, mut steps) = (cluster.clone(), tokio::time::interval(Duration::from_millis(200)));
        tokio::spawn(async move {
            loop {
                steps.tick().await;
                running.advance(steps.period());
            }
        });
        let jira = OpsgenieService::jsm(JIRA_KEY);
        let mock = jira.clone();
        Self {
            directory: TempDir::new().expect("created"),
            nodes: cluster.serve_tls().expect("free ports"),
            cluster,
            slack: Slack::start().await,
            jira,
            jira_server: Server::start(move |request| mock.answer(request)).await,
            status_port: ClosedPort::for_server(),
            node_port: ClosedPort::for_server(),
            central: Site::new(&PACKAGE_DEFAULT.replace("state_dir", "# state_dir")),
        }
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = tidegate(words);
        command.current_dir(&self.directory);
        command
    }

    fn aws(&self, line: &str) -> Value {
        let mut python = Command::new(variable("TIDEGATE_PYTHON"));
        python.args(["-c", include_str!("aws.py")]).args(line.split(' ').skip(1)).current_dir(&self.directory);
        serde_json::from_str(&output(Ended::of(&mut python))).expect("JSON")
    }

    fn init(&self) {
        fs::write(self.directory.path().join("ca.crt"), self.nodes.ca_pem()).expect("written");
        let dialogue = [
            ("Addresses", &*format!("{}\n", self.nodes.urls()[0])),
            ("Name of the cluster", "orders\n"),
            ("Database user", "tidegate\n"),
            ("Password", "s3cret\n"),
            ("CA certificate", "ca.crt\n"),
            ("cores", "\n"),
            ("Memory", "\n"),
            ("this machine", "\n"),
            ("Send alerts", "slack\n"),
            ("Slack channel", &format!("{CHANNEL}\n")),
            ("Bot token", &format!("{TOKEN}\n")),
            ("Acknowledge button", "\n"),
            ("Send alerts", "jsm\n"),
            ("API key", &format!("{JIRA_KEY}\n")),
            ("Send alerts", "\n"),
            ("Heartbeat URL", "\n"),
        ];
        output(run_at_terminal(self.command(&["init"]), &dialogue));
        let file = self.directory.path().join("tidegate.toml");
        let config = format!(
            "state_dir = 'state'\n{}[detector.disk-usage]\nopen = {{ for = '1s' }}\n",
            self.redirect(&read(&file))
        );
        fs::write(&file, config).expect("written");
    }

    /// Points a configuration at the mocks, and shortens its timers. The alerts of this machine must not start a digest.
    fn redirect(&self, config: &str) -> String {
        let alerts =
            |server: &Server| format!("endpoint = '{}'\nnew_issues_per_minute = 0\nrate = '100/s'", server.url());
        let aws = format!(
            "endpoint = '{}'\naccess_key_id = 'AKIATEST'\nsecret_access_key = 'test'\nlinger = '1s'",
            variable("TIDEGATE_MOTO")
        );
        let mut config =
            config.replace("127.0.0.1:2115", &self.status_port.address().to_string()).replace("\"15m\"", "\"1s\"");
        for (line, keys) in [
            ("type = \"kurrentdb\"", "gossip_interval = '5s'\nmetrics_interval = '5s'"),
            ("sink = \"slack\"", &alerts(&self.slack.server)),
            ("sink = \"opsgenie\"", &alerts(&self.jira_server)),
            ("sink = \"cloudwatch-metrics\"", &aws),
            ("sink = \"cloudwatch-logs\"", &aws),
        ] {
            config = config.replace(line, &format!("{line}\n{keys}"));
        }
        config
    }

    /// Returns a command of the page with the paths and addresses of this run.
    fn localise(&self, line: &str) -> String {
        let line = line.replace("/etc/tidegate/", &self.central.path("").display().to_string());
        let line = line.replace("pagerduty-key slack-token", "jsm-key slack-token").replace("pagerduty", "jsm");
        (1..=3).fold(line.replace("central.example.net", &self.node_port.address().to_string()), |line, node| {
            let directory = self.nodes.address(node).to_string().replace(':', "-");
            line.replace(&format!("node{node}-2113"), &directory).replace(&format!(" node{node}"), " 127.0.0.1")
        })
    }

    /// Starts a node agent whose log has one line with the name of its directory.
    fn start_node(&self, directory: &str) -> (Agent, Site) {
        let site = Site::new("");
        for file in fs::read_dir(self.directory.path().join(directory)).expect("a directory") {
            let file = file.expect("a file");
            let text = read(&file.path()).replace("/var/lib/tidegate", "state");
            site.write(
                &file.file_name().to_string_lossy(),
                text.replace("\"/var/log/kurrentdb\"", "'logs'\nfrom = 'beginning'"),
            );
        }
        let line = json!({ "@t": SystemClock::new().now().to_rfc3339(), "@mt": directory, "@l": "Information" });
        site.write("logs/cluster-node/log20270101.json", format!("{line}\n"));
        assert_contains(&output(site.run(&["check", "--probe"])), &["log20270101.json", "accepts the token"]);
        (site.start(), site)
    }

    /// Runs the commands of the page and saves its files.
    async fn follow_page(&self) -> Progress {
        let mut progress = Progress::default();
        for (language, block) in PAGE.split("```").skip(1).step_by(2).filter_map(|block| block.split_once('\n')) {
            match language {
                "json" => fs::write(self.directory.path().join("tidegate-policy.json"), block).expect("written"),
                "toml" => {
                    let config = read(&self.central.path("tidegate.toml")) + &self.redirect(block);
                    self.central.write("tidegate.toml", config);
                }
                "sh" => {
                    for line in block.replace("\\\n", "").lines() {
                        self.run_line(&self.localise(line), &mut progress).await;
                    }
                }
                _ => {}
            }
        }
        progress
    }

    async fn run_line(&self, line: &str, progress: &mut Progress) {
        let words: Vec<_> = line.split(' ').collect();
        match &words[..] {
            // The test `tutorial` and the scripts in `packaging` run these.
            ["examples/agent/packaging/package" | "cp" | "mkdir" | "cd" | "for" | "printf", ..]
            | ["sudo", "apt", ..]
            | ["tidegate", "demo" | "health", ..]
            | ["tidegate", "test", "jsm", ..] => {}
            ["tidegate", "init"] => self.init(),
            ["tidegate", words @ ..] => _ = output(Ended::of(&mut self.command(words))),
            ["sudo", "tidegate", "init", ..] => progress.printed = output(Ended::of(&mut self.command(&words[2..]))),
            ["sudo", "tidegate", words @ ..] => _ = output(self.central.run(words)),
            ["sudo", "install", "-m", _, "-g", _, files @ .., _] => {
                for file in files {
                    self.central.write(file, read(&self.directory.path().join(file)));
                }
            }
            ["sudo", "systemctl", "restart", "tidegate"] => {
                let agent = self.central.start();
                agent.wait_until_started().await;
                progress.service = Some(agent);
            }
            ["aws", ..] => _ = self.aws(line),
            ["scp", "-r", directory, ..] => {
                assert_contains(&progress.printed, &[line]);
                progress.node_agents.push(self.start_node(directory));
            }
            ["rm", "-r", directory] => fs::remove_dir_all(self.directory.path().join(directory)).expect("deleted"),
            _ => panic!("the test cannot run {line}"),
        }
    }

    /// Waits until Slack and Jira each have one alert with all these texts, and it has this state.
    async fn wait_for_alert(&self, texts: [&str; 2], is_open: bool) {
        let matches = |text: String| texts.iter().all(|part| text.contains(part));
        wait_until(&format!("{texts:?}, open: {is_open}"), || {
            let messages =
                self.slack.service.all().into_iter().filter(|one| matches(one.history[0]["text"].to_string()));
            let alerts = self.jira.alerts().into_iter().filter(|one| matches(one.message.clone()));
            messages.map(|one| one.is_open()).take(1).eq([is_open]) && alerts.map(|one| one.is_open()).eq([is_open])
        })
        .await;
    }

    fn has_log_line(&self, node: &str) -> bool {
        let found = self.aws("aws logs filter-log-events --log-group-name /tidegate");
        found["events"].as_array().expect("events").iter().any(|event| {
            let event: Value = serde_json::from_str(event["message"].as_str().expect("text")).expect("JSON");
            event["node"] == node && event["message"] == format!("tidegate-nodes/{}", node.replace(':', "-"))
        })
    }

    /// Returns the highest value of an essential metric of the cluster, or of a node.
    fn maximum(&self, name: &str, node: Option<&str>) -> Option<f64> {
        let dimensions = [("cluster", "orders")].into_iter().chain(node.map(|node| ("node", node)));
        let dimensions: Value = dimensions.map(|(name, value)| json!({ "Name": name, "Value": value })).collect();
        let [start, end] = [-600, 600].map(|seconds| SystemClock::new().now().timestamp() + seconds);
        let found = self.aws(&format!(
            "aws cloudwatch get-metric-statistics --namespace tidegate --metric-name tidegate.essential.{name} \
             --dimensions {dimensions} --start-time {start} --end-time {end} --period 1200 --statistics [\"Maximum\"]"
        ));
        found["Datapoints"][0]["Maximum"].as_f64()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a new moto server at TIDEGATE_MOTO, and a Python with boto3 in TIDEGATE_PYTHON"]
async fn alerts_metrics_and_the_log_of_each_node_arrive() {
    let user = User::new().await;
    user.aws("aws iam create-role --role-name ROLE --assume-role-policy-document {}");
    let Progress { service, node_agents: agents, .. } = user.follow_page().await;
    let central = service.expect("started");
    assert_eq!(agents.len(), 3);
    let nodes = [1, 2, 3].map(|node| user.nodes.address(node).to_string());

    let (disk, down) = (["/var/lib/kurrentdb", &nodes[1]], ["is down", &nodes[2]]);
    user.cluster.set_disk(2, DISK / 100 * 97, DISK, 0.0);
    user.wait_for_alert(disk, true).await;
    user.cluster.kill(3);
    user.wait_for_alert(down, true).await;
    user.cluster.set_disk(2, DISK / 10, DISK, 0.0);
    user.cluster.start(3);
    for node in &nodes {
        wait_until("the log line", || user.has_log_line(node)).await;
        // The file has no `physical_cores`, so only a node agent can measure this.
        wait_until("the load", || user.maximum("core_load", Some(node)).is_some()).await;
    }
    assert_eq!(user.maximum("live_nodes", None), Some(3.0));
    user.wait_for_alert(disk, false).await;
    user.wait_for_alert(down, false).await;

    let failure = r#"{"id":"1","kind":"instances-provision-failed","resource":{"cluster":"payments"}}"#;
    let response =
        send(&user.status_port.address().to_string(), "POST /v1/notifications", failure).await.expect("a response");
    assert_eq!(response.status, 202);
    wait_until("the notification", || {
        user.slack.service.all().iter().any(|one| one.body().to_string().contains("payments"))
    })
    .await;
    assert_eq!(user.jira.complaints(), [""; 0]);
    central.stop().await;
}
