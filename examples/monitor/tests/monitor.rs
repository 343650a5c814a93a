//! Runs the program with its sample settings against mocks, and without settings.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tidegate::base::{Clock, SystemClock};
use tidegate::serde_json::{self, Value, json};
use tidegate_testkit::kurrentdb::Cluster;
use tidegate_testkit::model::{CloudWatchService, LogsService, OpsgenieService, SlackService};
use tidegate_testkit::server::Server;
use tokio::time::Instant;

const SECRET: &str = "xoxb-secret";
const STEP: Duration = Duration::from_millis(200);

struct Program(Child);

impl Drop for Program {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

#[tokio::test]
async fn each_service_receives_its_events() -> Result<(), Box<dyn std::error::Error>> {
    let cluster = Cluster::builder().insecure().build();
    cluster.set_memory(1, 15 << 30, 16 << 30);
    let nodes = cluster.serve().await?;
    let slack = SlackService::new("C0123456789", SECRET).with_clock(SystemClock::new());
    let opsgenie = OpsgenieService::new(SECRET).with_clock(SystemClock::new());
    let logs = LogsService::new(SECRET, SECRET).with_clock(SystemClock::new()).with_group("/tidegate/orders");
    let metrics = CloudWatchService::new(SECRET, SECRET).with_clock(SystemClock::new());
    let mocks = (slack.clone(), opsgenie.clone(), logs.clone(), metrics.clone());
    let servers = [
        ("slack", Server::start(move |request| mocks.0.answer(request)).await),
        ("opsgenie", Server::start(move |request| mocks.1.answer(request)).await),
        ("logs", Server::start(move |request| mocks.2.answer(request)).await),
        ("metrics", Server::start(move |request| mocks.3.answer(request)).await),
    ];

    let directory = tempfile::tempdir()?;
    let mut log = File::create(directory.path().join("log20270102.json"))?;
    let mut settings: Value = serde_json::from_str(include_str!("../settings.json"))?;
    settings["cluster"]["nodes"] = json!(nodes.urls());
    settings["cluster"]["log_dir"] = json!(directory.path());
    for (name, server) in &servers {
        settings[name]["endpoint"] = json!(server.url());
    }
    fs::write(directory.path().join("settings.json"), settings.to_string())?;
    let secrets =
        ["KURRENTDB_PASSWORD", "SLACK_TOKEN", "OPSGENIE_API_KEY", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"];
    let mut command = Command::new(env!("CARGO_BIN_EXE_monitor"));
    command.arg("settings.json").current_dir(&directory).env_clear().envs(secrets.map(|name| (name, SECRET)));
    let mut program = Program(command.stdout(Stdio::null()).spawn()?);

    let is_posted = |text| slack.messages().iter().any(|message| message.body().to_string().contains(text));
    let received = || {
        [
            is_posted("Memory"),
            is_posted("no capacity in eu-west-1a"),
            opsgenie.alerts().iter().any(|alert| alert.message.contains("Memory")),
            logs.events("orders/node1_2113").iter().any(|event| event.message.contains("A line of the server")),
            metrics.series().iter().any(|series| series.dimensions.get("cluster").is_some_and(|name| name == "orders")),
        ]
    };
    let start = Instant::now();
    let mut is_stopping = false;
    while program.0.try_wait()?.is_none() {
        // The metrics wait for a minute, or for the end of the program.
        if !is_stopping && matches!(received(), [true, true, true, true, _]) {
            kill_process(Pid::from_child(&program.0), Signal::INT)?;
            is_stopping = true;
        }
        assert!(start.elapsed() < Duration::from_mins(2), "{:?}", received());
        writeln!(log, "{}", json!({ "@t": SystemClock::new().now(), "@mt": "A line of the server" }))?;
        cluster.advance(STEP);
        tokio::time::sleep(STEP).await;
    }
    assert_eq!((program.0.wait()?.code(), received()), (Some(0), [true; 5]));
    Ok(())
}

#[test]
fn simulation_prints_an_alert() -> std::io::Result<()> {
    let mut program = Program(Command::new(env!("CARGO_BIN_EXE_monitor")).stdout(Stdio::piped()).spawn()?);
    let output = BufReader::new(program.0.stdout.as_mut().expect("a pipe"));
    assert!(output.lines().map_while(Result::ok).any(|line| line.contains("  OPEN  ")));
    Ok(())
}
