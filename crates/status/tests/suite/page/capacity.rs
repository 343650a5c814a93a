//! The 30 days of load, memory and disk.

use chrono::{NaiveTime, TimeDelta};
use tidegate_event::{Resource, Sample};

use super::clusters::round;
use super::glance::{memory, start};
use super::site::now;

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
    for text in ["It needs physical_cores", "now 95.0 GiB of 100.0 GiB", ": 95.0 GiB"] {
        assert!(page.contains(text), "{text}: {page}");
    }
    assert!(!page.contains("It needs physical_memory"), "{page}");
}
