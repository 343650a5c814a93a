//! The 30 days of load, memory and disk.

use chrono::{NaiveTime, TimeDelta};
use tidegate_detect::Threshold;
use tidegate_detect::internal::{ServerFigures, Usage};
use tidegate_event::{Resource, Sample, Signal};
use tidegate_health::HealthReport;
use tidegate_router::Router;
use tidegate_status::StatusPage;

use super::clusters::round;
use super::glance::{memory, start};
use super::site::{Site, now};

const GIB: f64 = 1_073_741_824.0;

fn cluster() -> Resource {
    Resource::new().with_cluster("orders")
}

#[tokio::test]
async fn days_are_on_the_cluster_page_and_on_the_issue_of_a_member() {
    let site = start(
        [&[round(0, &["LFF"; 3])][..], &memory("orders", "a", 0, 99.0), &memory("orders", "app", 0, 91.0)].concat(),
    )
    .await;
    let midnight = |age| now().date_naive().and_time(NaiveTime::MIN).and_utc() - TimeDelta::days(age);
    for (day, load, memory) in [(midnight(3), 1.0, 0.5), (midnight(1), 2.04, 0.92)] {
        for minute in (0..60).map(TimeDelta::minutes) {
            site.handle.readings().add_past_usage(&cluster(), day + minute, load, memory);
        }
    }
    let details = site.json("/api/v1/clusters/orders").await;
    assert_eq!(details["figures"]["core_load"][1]["busiest_hour"], 2.04);
    let [member, other] =
        [0, 1].map(|index| format!("/issues/{}", details["problems"][index]["episode"].as_str().expect("open")));
    for path in ["/clusters/orders", &member] {
        let page = site.get(path).await.body;
        for text in [
            "average 1.52, busiest hour 2.04 (measured for 2 h)",
            "1 of 2 days had an hour above 90 %",
            &format!("{}: no data", midnight(2).date_naive()),
            " 100V8h16V100z",
        ] {
            assert!(page.contains(text), "{text}: {page}");
        }
    }
    assert!(!site.get(&other).await.body.contains("busiest hour"));
}

#[tokio::test]
async fn missing_figure_names_its_setting_and_the_disk_is_current() {
    let site = start([&[round(0, &["LFF"; 3])][..], &memory("orders", "a", 0, 50.0)].concat()).await;
    for (node, age, gib) in [("a", 15, 42), ("a", 0, 95), ("app", 0, 99)] {
        let at = now() - TimeDelta::seconds(age);
        site.handle
            .publish(Sample::volume(&cluster().with_node(node), "/data", gib << 30, 100 << 30, at))
            .await
            .expect("published");
    }
    let page = site.get("/clusters/orders").await.body;
    for text in ["It needs physical_cores", "now 95.0 GiB of 100.0 GiB"] {
        assert!(page.contains(text), "{text}: {page}");
    }
    assert!(!page.contains("It needs physical_memory") && !page.contains("30 days of"), "{page}");

    // The charts come with the second day.
    for (age, minute) in [2, 1].into_iter().flat_map(|age| (0..2).map(move |minute| (age, minute))) {
        let at = now() - TimeDelta::days(age) + TimeDelta::minutes(minute);
        site.handle.readings().add_past_usage(&cluster(), at, 1.0, 0.5);
    }
    let page = site.get("/clusters/orders").await.body;
    assert!(page.contains("30 days of used space") && page.contains(": 95.0 GiB"), "{page}");
}

#[tokio::test]
async fn other_volume_is_shown_only_above_its_threshold_or_without_a_database_volume() {
    for (has_database, boot_mib, is_shown) in [(true, 30, false), (true, 85, true), (false, 30, true)] {
        let router = Router::builder().with_detector(Threshold::disk_usage().build().expect("valid"));
        let site = Site::serve(router, StatusPage::new(), |status| status).await;
        let node = cluster().with_node("a");
        let mut signals = vec![round(0, &["LFF"; 3])];
        for at in [now() - TimeDelta::seconds(10), now()] {
            signals.extend(Sample::volume(&node, "/boot/efi", boot_mib << 20, 100 << 20, at).map(Signal::from));
            signals.extend(Sample::volume(&node, "/data", 10 << 30, 100 << 30, at).map(Signal::from));
        }
        let volumes = vec![("/data".into(), Usage { used: 10.0 * GIB, size: 100.0 * GIB })];
        let figures = ServerFigures { is_fallback: true, volumes, ..ServerFigures::default() };
        signals.extend(has_database.then(|| Sample::carrying(ServerFigures::METRIC, node, figures, now()).into()));
        site.handle.publish(signals).await.expect("published");

        let page = site.get("/clusters/orders").await.body;
        let (summary, table) = page.split_once("id=\"capacity\"").expect("a section");
        let (headline, rows) = summary.split_once("cluster-nodes").expect("a list");
        let report = HealthReport::of_cluster(&site.handle, "orders").await.expect("a report").to_string();
        let line = |start: &str| report.lines().find(|line| line.starts_with(start)).expect("a line");
        for text in [headline, rows, line("a "), line("Least free space"), &site.get("/clusters").await.body] {
            assert_eq!(text.contains("/boot/efi"), is_shown, "{has_database} {boot_mib}: {text}");
            assert!(text.contains("/data") || !has_database, "{boot_mib}: {text}");
        }
        assert!(table.contains("<tr><th>/boot/efi") && table.contains("<tr><th>/data"), "{table}");
    }
}
