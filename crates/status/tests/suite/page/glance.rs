//! What the home page and the cluster page show at a glance.

use std::sync::Arc;
use std::time::Duration;

use tidegate_detect::{ClusterConsensus, Rule, Threshold};
use tidegate_event::{Resource, Sample, Signal};
use tidegate_router::Router;
use tidegate_status::StatusPage;
use tidegate_store::{MemoryLog, MemoryState, Space, StateStore as _};
use tokio::time::{sleep, timeout};

use super::clusters::round;
use super::site::{Site, now};
use crate::client::TIMEOUT;

const HEALTHY: [&str; 3] = ["LFF"; 3];
const ALONE: [&str; 3] = ["FDD", "", ""];

pub(super) async fn start(signals: Vec<Signal>) -> Site {
    start_with(&Arc::default(), signals).await
}

async fn start_with(state: &Arc<MemoryState>, signals: Vec<Signal>) -> Site {
    let router = Router::builder()
        .with_storage(MemoryLog::bounded(1 << 20), Arc::clone(state))
        .with_detector(ClusterConsensus::availability().build().expect("valid"))
        .with_detector(ClusterConsensus::builder().build().expect("valid"))
        .with_detector(Threshold::memory_usage().with_close(Rule::at_once(0.9)).build().expect("valid"))
        .with_steady_issues(false);
    let site = Site::serve(router, StatusPage::new(), |status| status).await;
    site.handle.publish(signals).await.expect("the router runs");
    site
}

pub(super) fn memory(cluster: &str, node: &str, age: i64, percent: f64) -> [Signal; 2] {
    let node = Resource::new().with_cluster(cluster).with_node(node);
    let at = now() - chrono::TimeDelta::seconds(age);
    [("system.memory.total", 100.0), ("system.memory.used", percent)]
        .map(|(name, value)| Sample::new(name, node.clone(), value, "By", at).expect("finite").into())
}

#[tokio::test]
async fn headline_states_the_impact() {
    for (views, headline, badge, state) in [
        (&ALONE[..], "Cluster orders accepts no writes.", "down", "problem"),
        (&["LDF", "DLF", "LLF"], "Cluster orders has more than one leader.", "several leaders", "problem"),
        (&["LDD", "", ""], "Cluster orders may accept no writes.", "may be down", "problem"),
        (&["FDD"], "Cluster orders may accept no writes.", "may be down", "problem"),
        (&["", "", ""], "Cluster orders cannot be reached, so its health is unknown.", "unreachable", "unknown"),
    ] {
        let site = start(vec![round(20, views), round(0, views)]).await;
        site.wait_for_text("/clusters/orders", headline).await;
        let home = site.wait_for_text("/", &format!("class=\"verdict\">{badge}<")).await;
        let (card, _) = home.split_once("</section>").expect("a card");
        assert!(card.matches("no writes").count() <= 1 && !card.contains("problem"), "{card}");
        assert_eq!(site.json("/api/v1/clusters/orders").await["verdict"]["state"], state, "{headline}");
    }
}

#[tokio::test]
async fn ended_outage_stays_on_the_home_page_of_many_clusters() {
    let mut signals: Vec<_> = (0..20).flat_map(|number| memory(&format!("a{number}"), "a", 0, 10.0)).collect();
    signals.extend(
        [(90, HEALTHY), (70, ALONE), (50, ALONE), (40, ALONE), (30, HEALTHY), (0, HEALTHY)]
            .map(|(age, views)| round(age, &views)),
    );
    let page = start(signals).await.wait_for_text("/", "Last incident").await;
    let card = page.split("data-key=\"cluster-").nth(1).expect("a card");
    for text in ["<b>Leader</b>", "55.5", "outages 40 s", "lasted 40 s"] {
        assert!(card.contains(text), "{text}: {card}");
    }
    assert!(!card.contains("no writes"), "{card}");
}

#[tokio::test]
async fn muted_outage_says_so() {
    let site = start(vec![round(20, &ALONE), round(0, &ALONE)]).await;
    assert_eq!(site.submit("/mutes/plan", "cluster=orders&duration=1h&author=anna").await.code, 303);
    site.wait_for_text("/", "Muted: <a").await;
    let page = site.wait_for_text("/clusters/orders", "Cluster orders accepts no writes. It has ").await;
    assert!(page.contains(" muted.</p>"), "{page}");
}

#[tokio::test]
async fn menu_has_the_notifications_once_there_is_one() {
    const TAB: &str = ">Notifications</a>";
    let state = Arc::<MemoryState>::default();
    let site = start_with(&state, Vec::new()).await;
    assert!(!site.get("/").await.body.contains(TAB));
    assert_eq!(site.get("/notifications").await.code, 200);
    site.handle.publish([tidegate_testkit::sample::notification("backup")]).await.expect("the router runs");
    site.wait_for_text("/", TAB).await;
    site.handle.stop();
    start_with(&state, Vec::new()).await.wait_for_text("/", TAB).await;
}

#[tokio::test]
async fn outage_is_saved_when_it_opens_and_continues_after_a_restart() {
    let state = Arc::<MemoryState>::default();
    let site = start_with(&state, vec![round(70, &HEALTHY), round(60, &ALONE), round(40, &ALONE)]).await;
    site.wait_for_text("/", "outages 20 s").await;
    let is_saved = async || {
        let records = state.load(Space::Catalog, "daily/").await.expect("a working store");
        records.iter().any(|(_, value)| String::from_utf8_lossy(value).contains("uptime"))
    };
    let saved = async {
        while !is_saved().await {
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(TIMEOUT, saved).await.expect("a save without a stop");
    site.handle.stop();

    let site = start_with(&state, vec![round(20, &ALONE), round(10, &ALONE), round(5, &HEALTHY)]).await;
    site.wait_for_text("/", "outages 35 s").await;
}

#[tokio::test]
async fn chart_marks_only_its_own_issues() {
    let history = [(90, 50.0), (60, 95.0), (30, 50.0)].map(|(age, used)| [("a", age, 50.0), ("b", age, used)]);
    let signals = history.as_flattened().iter().flat_map(|(node, age, used)| memory("orders", node, *age, *used));
    let site = start(signals.chain(memory("orders", "c", 0, 95.0)).collect()).await;
    let page = site.wait_for_text("/clusters/orders", "class=\"marker-resolved\" x1").await;
    let nodes: Vec<_> = page.split("<h3>").skip(1).collect();
    let markers: Vec<_> = nodes.iter().map(|node| node.matches("<line class=\"marker-").count()).collect();
    assert_eq!(markers, [0, 2, 1], "{page}");
    let collapsed: Vec<_> = nodes.iter().map(|node| node.contains("data-key=\"healthy\"")).collect();
    assert_eq!(collapsed, [true, true, false], "{page}");
}

#[tokio::test]
async fn outage_comes_before_an_earlier_critical_issue() {
    let site = start(memory("orders", "a", 60, 99.0).into()).await;
    site.handle.publish([round(20, &ALONE), round(0, &ALONE)]).await.expect("the router runs");
    let details = site.json("/api/v1/clusters/orders").await;
    assert_eq!(details["problems"][0]["kind"], "cluster-unavailable");
    let home = site.get("/").await.body;
    let (card, _) = home.split_once("</section>").expect("a card");
    assert!(card.contains("no writes") && !card.contains("Memory"), "{card}");
}

#[tokio::test]
async fn heading_counts_the_recovered_issues() {
    let site = Site::start().await;
    for (age, percent) in [(120, 99.0), (90, 50.0), (60, 50.0), (30, 50.0), (0, 50.0)] {
        let signals = [memory("orders", "a", age, percent), memory("orders", "b", age, 99.0)];
        site.handle.publish(signals.concat()).await.expect("the router runs");
    }
    site.wait_for_text("/", "<h1>2 open issues, 1 recovered</h1>").await;
}
