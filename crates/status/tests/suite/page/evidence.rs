use std::sync::Arc;

use chrono::TimeDelta;
use tidegate_detect::{IssueDetails, Rule, Threshold};
use tidegate_event::{Fields, IssueKey, LogRecord, Resource, Sample, Severity, Signal};
use tidegate_router::Router;
use tidegate_status::StatusPage;
use tidegate_store::{Change, MemoryLog, MemoryState, Space, StateStore};

use super::clusters::round;
use super::site::{Site, now};

async fn start(state: &Arc<MemoryState>) -> Site {
    let memory = Threshold::memory_usage().with_close(Rule::at_once(0.9)).build().expect("valid limits");
    let router = Router::builder().with_detector(memory).with_storage(MemoryLog::bounded(1 << 20), Arc::clone(state));
    Site::serve(router, StatusPage::new(), |status| status).await
}

fn node(name: &str) -> Resource {
    Resource::new().with_cluster("orders").with_node(name)
}

fn memory(age: i64, percent: f64) -> Vec<Signal> {
    let at = now() - TimeDelta::seconds(age);
    let sample = |name: &str, value| Sample::new(name, node("b"), value, "By", at).expect("finite").into();
    vec![sample("system.memory.total", 100.0), sample("system.memory.used", percent)]
}

fn line(name: &str, message: &str) -> Signal {
    LogRecord::new(node(name), message, now() - TimeDelta::seconds(50)).into()
}

#[tokio::test]
async fn closed_issue_has_its_evidence_after_a_restart() {
    let state = Arc::default();
    let site = start(&state).await;
    let before = [round(45, &["LFF"; 3]), line("b", "<b>short read</b>\n# of chunk 7"), line("a", "another node")];
    let opening = [memory(2_400, 10.0), memory(600, 40.0), before.to_vec(), memory(30, 91.0)];
    site.handle.publish(opening.concat()).await.expect("the router runs");
    let issues = site.wait_for("/api/v1/issues", |issues| issues["total"] == 1).await;
    let path = format!("/issues/{}", issues["items"][0]["episode"].as_str().expect("an episode"));
    let rest = [memory(20, 94.0), vec![round(15, &["LFD", "LFD", ""])], memory(10, 92.0)];
    site.handle.publish(rest.concat()).await.expect("the router runs");
    site.wait_for_text(&path, "highest 94 %").await;
    site.handle.stop();

    let site = start(&state).await;
    site.handle.publish(memory(0, 30.0)).await.expect("the router runs");
    site.wait_for_text(&path, "memory: lowest 30 %, highest 94 %").await;
    site.handle.stop();

    let site = start(&state).await;
    let page = site.wait_for_text(&path, "memory: lowest 30 %, highest 94 %").await;
    for text in ["is 94.0 % used", "short read", "c changed to", "marker-resolved\" x1"] {
        assert!(page.contains(text), "{text}: {page}");
    }
    for text in ["another node", "<b>short", "tidegate.memory"] {
        assert!(!page.contains(text), "{text}: {page}");
    }
    let export = site.get(&format!("{path}/export.md")).await.body;
    for text in
        ["is 94.0 % used", "is 91.0 % used", "| a | Leader | 25.1.0 |", "| c | Dead |", "| 40 % |", "</b> # of chunk 7"]
    {
        assert!(export.contains(text), "{text}: {export}");
    }
}

#[tokio::test]
async fn container_log_is_evidence_for_its_pod_and_its_machine() {
    let site = start(&Arc::default()).await;
    let in_pod = |pod: &str| {
        let fields: Fields = [("k8s.pod.name", pod), ("k8s.namespace.name", "shop")].into_iter().collect();
        Signal::from(LogRecord::new(node("worker-1"), format!("line of {pod}"), now()).with_fields(fields))
    };
    site.handle.publish([in_pod("db-0"), in_pod("db-1")]).await.expect("the router runs");
    for (name, has_other_pod) in [("shop/db-0", false), ("worker-1", true)] {
        let details = IssueDetails::new(Severity::Error, "It fails");
        site.handle.raise(IssueKey::new("failing", node(name)), details).await.expect("the router runs");
        let issues = site.wait_for(&format!("/api/v1/issues?q={name}"), |issues| issues["total"] == 1).await;
        let path = format!("/issues/{}", issues["items"][0]["episode"].as_str().expect("an episode"));
        assert_eq!(site.wait_for_text(&path, "line of db-0").await.contains("line of db-1"), has_other_pod);
    }
}

#[tokio::test]
async fn export_keeps_a_rare_line_and_a_later_diagnosis() {
    let site = start(&Arc::default()).await;
    let repeated = (0..100).map(|view| line("b", &format!("ELECTIONS: (V={view}) TIMED OUT")));
    let lines = std::iter::once(line("b", "NO QUORUM EMERGED")).chain(repeated);
    site.handle.publish(lines.chain([round(0, &["LFF"; 3])])).await.expect("the router runs");
    for (severity, summary) in [(Severity::Error, "It is starting"), (Severity::Critical, "It rebuilds its index")] {
        let details = IssueDetails::new(severity, summary);
        site.handle.raise(IssueKey::new("failing", node("b")), details).await.expect("the router runs");
    }
    let issues = site.wait_for("/api/v1/issues", |issues| issues["total"] == 1).await;
    let path = format!("/issues/{}/export.md", issues["items"][0]["episode"].as_str().expect("an episode"));
    let export = site.wait_for_text(&path, "How the problem changed").await;
    assert!(export.contains("NO QUORUM EMERGED") && export.contains("V=99"), "{export}");
}

#[tokio::test]
async fn timeline_shows_when_no_router_ran() {
    let state = Arc::new(MemoryState::default());
    let last_save = format!("{}\n", (now() - TimeDelta::hours(2)).timestamp_millis());
    state.save(&[Change::put(Space::Catalog, "progress/(coverage)", last_save)]).await.expect("a working store");
    let site = start(&state).await;
    site.handle.publish([round(0, &["LFF"; 3])]).await.expect("the router runs");
    site.wait_for_text("/clusters/orders/timeline", "tidegate was not running for up to 2 h").await;
    assert_eq!(site.get("/clusters/other/timeline").await.code, 404);
}

#[tokio::test]
async fn home_page_starts_with_the_cluster_that_has_a_problem() {
    let site = start(&Arc::default()).await;
    assert!(!site.get("/").await.body.contains("id=\"clusters\""));
    let quiet = |number| {
        let node = Resource::new().with_cluster(format!("a{number}")).with_node("a");
        Signal::from(Sample::new("tidegate.disk_usage", node, 0.1, "1", now()).expect("finite"))
    };
    site.handle.publish((0..20).map(quiet).chain(memory(0, 93.0))).await.expect("the router runs");
    let page = site.wait_for_text("/", "class=\"verdict\">warning<").await;
    assert!(page.split_once("</section>").is_some_and(|(cards, _)| cards.contains("is 93.0 % used")), "{page}");
    assert!(page.find("cluster-orders") < page.find("cluster-a0") && page.contains("Show all 21 clusters"), "{page}");
}
