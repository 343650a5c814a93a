use chrono::TimeDelta;
use serde_json::{Value, json};
use tidegate_event::{
    ClusterViews, Detail, Member, MemberRole, NodeView, Resource, Sample, Signal, View, ViewError, ViewErrorKind,
};

use super::site::{NODE, Site, now};

fn cluster() -> Resource {
    Resource::new().with_cluster("orders")
}

/// Returns a round from some seconds ago. Each text is the view of `a`, `b` or `c`, with a letter for each member: `L`eader,
/// `F`ollower or `D`ead. An empty one is a failed request.
pub(super) fn round(age: i64, views: &[&str]) -> Signal {
    let member = |(name, letter): (&str, char)| Member {
        node: name.into(),
        state: if letter == 'L' { "Leader" } else { "Follower" }.into(),
        role: if letter == 'L' { MemberRole::Leader } else { MemberRole::Follower },
        alive: letter != 'D',
        read_only: false,
        written: Some(0),
        details: vec![Detail { name: Detail::VERSION.into(), value: "25.1.0".into() }],
    };
    let names = ["a", "b", "c"];
    let polled = |(name, letters): (&str, &&str)| {
        let members = names.into_iter().zip(letters.chars()).map(member).collect();
        let view = View { digest: 0, own: Some(name.into()), seeds: 0, members };
        let error = ViewError { kind: ViewErrorKind::Refused, message: "connection refused".to_owned() };
        NodeView { node: name.into(), view: if letters.is_empty() { Err(error) } else { Ok(view) } }
    };
    let nodes = names.into_iter().zip(views).map(polled).collect();
    Signal::Views(ClusterViews { resource: cluster(), at: now() - TimeDelta::seconds(age), expected: Some(3), nodes })
}

fn sample(age: i64, resource: Resource, name: &str, value: f64) -> Sample {
    Sample::new(name, resource, value, "1", now() - TimeDelta::seconds(age)).expect("finite")
}

/// Returns the page and the JSON of the cluster after the signals.
async fn after(signals: Vec<Signal>) -> (String, Value) {
    let site = Site::start().await;
    site.handle.publish(signals).await.expect("the router runs");
    (site.get("/clusters/orders").await.body, site.json("/api/v1/clusters/orders").await)
}

fn healths(cluster: &Value) -> Vec<&str> {
    cluster["nodes"].as_array().into_iter().flatten().filter_map(|node| node["health"].as_str()).collect()
}

#[tokio::test]
async fn values_of_a_dead_node_are_not_current() {
    let node = || cluster().with_node("a");
    let labels = [("projection", NODE), ("status", "Running")].into_iter().collect();
    let (page, cluster) = after(vec![
        round(20, &["LFF", "LFF", "LFF"]),
        sample(10, node(), "tidegate.memory_usage", 0.61).into(),
        sample(10, node(), "kurrentdb.projection_status", 1.0).with_labels(labels).into(),
        round(5, &["", "DLF", "DLF"]),
    ])
    .await;
    assert_eq!(healths(&cluster), ["dead", "up", "up"]);
    assert_eq!(cluster["leaders"], json!(["b"]));
    assert_eq!(cluster["nodes"][0]["state"], Value::Null);
    assert_eq!(cluster["projections"][0]["current"], false);
    for text in ["<b>no data</b> <small>was 61 %, <time", "connection refused", "No data, last: Running"] {
        assert!(page.contains(text), "{text}: {page}");
    }
    for text in ["<b>61 %", "Broken link", NODE] {
        assert!(!page.contains(text), "{text}: {page}");
    }
}

#[tokio::test]
async fn current_values_have_the_limit_of_their_detector() {
    let site = Site::start().await;
    site.open_issue("a").await;
    let page = site.get("/clusters/orders").await.body;
    assert!(page.contains("<b>92 %</b> <small>above threshold 90 %</small>"), "{page}");
    assert_eq!(site.get("/clusters/billing").await.code, 404);
}

#[tokio::test]
async fn members_that_are_not_polled_come_from_the_gossip() {
    let (_, cluster) = after(vec![round(0, &["LFD"])]).await;
    assert_eq!(healths(&cluster), ["up", "not_polled", "dead"]);
}

#[tokio::test]
async fn old_gossip_names_no_leader_and_its_nodes_stay() {
    let (page, cluster) = after(vec![round(7_200, &["LFF", "LFF", "LFF"])]).await;
    assert_eq!(healths(&cluster), ["no_data"; 3]);
    assert!(page.contains("Leader unknown") && !page.contains("link-intact"), "{page}");
}

#[tokio::test]
async fn broken_link_stays_visible_while_a_third_node_passes_on_gossip() {
    let broken = || round(30, &["LFF", "LFD", "LDF"]);
    let (page, _) = after(vec![broken()]).await;
    assert!(page.contains("Broken link between b and c") && page.matches("link-intact").count() == 2, "{page}");
    let (page, _) = after(vec![broken(), round(0, &["LFF", "LFF", "LFF"])]).await;
    assert!(page.contains("Unstable link between b and c"), "{page}");
}

#[tokio::test]
async fn only_leaders_with_a_majority_are_named() {
    let (page, _) = after(vec![round(0, &["LDF", "DLF", "LLF"])]).await;
    assert!(page.contains("2 leaders: a, b"), "{page}");
    let (_, cluster) = after(vec![round(0, &["LDD", "DLF", "DLF"])]).await;
    assert_eq!(cluster["leaders"], json!(["b"]));
    let (page, cluster) = after(vec![round(0, &["LDD", "DFF", "DFF"])]).await;
    assert_eq!(cluster["leaders"], json!([]));
    assert!(page.contains("No leader found") && page.contains("No majority"), "{page}");
}

#[tokio::test]
async fn values_of_a_slow_source_are_current_until_they_are_overdue() {
    for (interval, age, is_current) in [(300, 290, true), (90, 80, true), (300, 1_000, false), (15, 110, false)] {
        let signals = |age| {
            let node = || cluster().with_node("a");
            let labels = [("projection", "totals"), ("status", "Running")].into_iter().collect();
            let projection = sample(age, node(), "kurrentdb.projection_status", 1.0).with_labels(labels);
            [round(age, &["LFF"; 3]), sample(age, node(), "tidegate.memory_usage", 0.61).into(), projection.into()]
        };
        let (_, cluster) = after([age + interval, age].into_iter().flat_map(signals).collect()).await;
        assert_eq!(healths(&cluster), [if is_current { "up" } else { "no_data" }; 3], "{cluster}");
        let readings = &cluster["nodes"][0]["readings"];
        for value in [&readings[0], &readings[1], &cluster["projections"][0]] {
            assert_eq!(value["current"], is_current, "every {interval} s, {age} s old: {value}");
        }
    }
}

#[tokio::test]
async fn list_of_a_thousand_clusters_begins_with_the_failing_one() {
    let site = Site::start().await;
    let node = |number| Resource::new().with_cluster(format!("EU/{number:03}")).with_node("a");
    let samples: Vec<_> = (0..999).map(|number| sample(0, node(number), "tidegate.core_load", 0.5)).collect();
    site.handle.publish(samples).await.expect("the router runs");
    site.open_issue("a").await;
    let page = site.get("/clusters").await.body;
    let names: Vec<_> =
        page.split("<h2><a href=\"/clusters/").skip(1).filter_map(|rest| rest.split('"').next()).collect();
    assert_eq!((names.len(), &names[..2]), (50, &["orders", "EU%2F000"][..]));
    let found = site.get("/clusters?name=eu/9").await.body;
    assert!(found.contains("99 clusters") && found.contains("?name=eu%2F9&amp;after="), "{found}");
    assert_eq!(site.get("/clusters/EU%2F998").await.code, 200);
}
