//! Reads the answers through the functions that the page and the commands call.

use std::time::Duration;

use serde_json::Value;
use tidegate_base::Clock;
use tidegate_event::{IssueEvent, Severity};
use tidegate_source_kurrentdb::{KurrentDb, StopCheck};
use tidegate_status::HealthReport;
use tokio::time::sleep;

use crate::agent::Agent;
use crate::world::{World, number};

#[derive(Debug)]
pub(crate) struct Answers {
    pub(crate) alerts: Vec<Alert>,
    /// The agent's report, which `health` prints too.
    pub(crate) page: Answer,
    /// The report of `health` without an agent.
    pub(crate) health: Answer,
    pub(crate) probe: Answer,
    /// The results with and without an agent.
    pub(crate) stop: StopCheck,
    pub(crate) stop_alone: StopCheck,
}

/// An open issue about the nodes or the writes.
#[derive(Debug)]
pub(crate) struct Alert {
    pub(crate) severity: Severity,
    pub(crate) node: Option<usize>,
    pub(crate) summary: String,
}

#[derive(Debug)]
pub(crate) struct Answer {
    /// `None` if it is in doubt.
    pub(crate) size: Option<usize>,
    pub(crate) leaders: Vec<usize>,
    pub(crate) alive: Vec<usize>,
    pub(crate) dead: Vec<usize>,
    /// The state and the text. The probe has no verdict.
    pub(crate) verdict: Option<(String, String)>,
}

impl Answers {
    pub(crate) async fn collect(world: &World, agent: &Agent) -> Self {
        let issues = agent.handle().snapshot().await.expect("a running agent").issues;
        let alerts = issues.iter().filter_map(Alert::new).collect();
        let page = report(world, agent).await;
        let cursor = agent.handle().cursor("kurrentdb").await.expect("a running agent");
        let remembering = agent.source.clone().remembering(cursor.expect("a cursor"));
        let target = world.cluster.address(world.plan.target);
        let (health, probe, stop, stop_alone) = tokio::join!(
            health(world, agent.source.clone()),
            probe(&remembering),
            remembering.ok_to_stop(&target),
            agent.source.ok_to_stop(&target)
        );
        Self { alerts, page, health, probe, stop, stop_alone }
    }
}

impl Alert {
    fn new(issue: &IssueEvent) -> Option<Self> {
        let node = issue.key.resource().node.as_deref().map(number);
        let is_relevant = issue.key.kind().starts_with("cluster-") && !issue.is_recovered();
        is_relevant.then(|| Self { severity: issue.severity, node, summary: issue.summary.clone() })
    }
}

async fn health(world: &World, source: KurrentDb) -> Answer {
    let mut run = Agent::with_source(source.for_short_run(), world.clock);
    run.start();
    sleep(Duration::from_secs(11)).await;
    report(world, &run).await
}

async fn report(world: &World, agent: &Agent) -> Answer {
    let reports =
        HealthReport::of_clusters(agent.handle(), &["orders"], world.clock.now()).await.expect("a running agent");
    let report = serde_json::to_value(&reports[0]).expect("JSON");
    let list = |field: &str| report[field].as_array().expect("a list").iter();
    let text = |value: &Value| value.as_str().expect("a text").to_owned();
    let nodes = |has: fn(&&Value) -> bool| list("nodes").filter(has).map(|node| number(&text(&node["name"]))).collect();
    let size = report["size"]["voters"].as_u64().filter(|_| report["size"]["in_doubt"] == false);
    let kinds: Vec<String> = list("problems").map(|problem| text(&problem["kind"])).collect();
    Answer {
        size: size.map(|size| size.try_into().expect("small")),
        leaders: list("leaders").map(|name| number(&text(name))).collect(),
        alive: nodes(|node| node["state"].is_string()),
        dead: nodes(|node| node["health"] == "dead"),
        verdict: Some((text(&report["verdict"]["state"]), format!("{} {kinds:?}", report["verdict"]["text"]))),
    }
}

async fn probe(source: &KurrentDb) -> Answer {
    let (_, state) = source.inspect_with_state().await;
    Answer {
        size: (!state.size.is_in_doubt).then_some(state.size.voters),
        leaders: state.leaders.iter().map(|name| number(name)).collect(),
        alive: state.nodes.iter().filter(|node| node.is_alive()).map(|node| number(&node.name)).collect(),
        dead: state.nodes.iter().filter(|node| node.is_down()).map(|node| number(&node.name)).collect(),
        verdict: None,
    }
}
