use tidegate_event::Signal;
use tidegate_event::internal::magnitude;

use super::*;
use crate::essentials::Essentials;
use crate::kinds::Consumers;
use crate::test_util::{at, cluster, details, node};
use crate::{Detector, Stalled};

/// Returns the backlog of a hanging subscription in its alert, on the page and in the essential metrics.
fn backlogs(unit: &str, checkpoint: f64, end: f64) -> [Option<f64>; 3] {
    let mut detector = Stalled::subscription().build().expect("valid");
    let (mut page, mut essentials) = (Consumers::default(), Essentials::default());
    let (mut findings, mut metrics) = (Vec::new(), Vec::new());
    let mut values = [
        (format!("checkpointed_event_{unit}"), checkpoint),
        (format!("last_known_event_{unit}"), end),
        ("in_flight_messages".to_owned(), 1.0),
    ];
    for minute in 0..12 {
        values.rotate_left(1);
        for (name, value) in &values {
            let sample =
                Sample::new(format!("kurrentdb.persistent_sub_{name}"), node("a"), *value, "1", at(minute * 60));
            let labels = [("event_stream_id", "orders"), ("group_name", "billing")];
            let sample = sample.expect("finite").with_labels(labels.into_iter().collect());
            page.observe(&sample);
            essentials.observe(&sample, &mut metrics);
            detector.observe(&Signal::from(sample), &mut findings);
        }
    }
    let alert = magnitude(&details(&findings[0]).evidence).map(|reading| reading.value);
    [alert, page.of_cluster(cluster().cluster.as_ref())[0].backlog, metrics.last().map(Sample::value)]
}

#[test]
fn alert_page_and_metrics_have_the_same_backlog() {
    for (unit, checkpoint, end, expected) in [
        ("number", 100.0, 400.0, Some(300.0)),
        ("number", 0.0, 400.0, Some(400.0)),
        ("number", 500.0, 400.0, Some(0.0)),
        ("number", 100.0, 0.0, None),
        ("number", 100.0, i64::MAX as f64, None),
        ("commit_position", 4e9, 5e9, Some(1e9)),
        ("commit_position", 0.0, 5e9, None),
        ("commit_position", -1.0, 5e9, None),
        ("commit_position", 4e9, 0.0, None),
    ] {
        assert_eq!(backlogs(unit, checkpoint, end), [expected; 3], "{unit} from {checkpoint} to {end}");
    }
}

#[test]
fn saved_form_of_earlier_versions_keeps_its_meaning() {
    let saved =
        "[null,null,null,null,null,null,null,null,7.0,500.0,511.0,null,null,1.0,2.0,null,3.0,4.0,5.0,6.0,30.0,10.0]";
    let reading: ConsumerReading = serde_json::from_str(saved).expect("valid");
    let it = reading.subscription();
    assert_eq!([it.delivered, it.checkpoint(), it.end(), it.connections], [7.0, 500.0, 511.0, 1.0].map(Some));
    assert_eq!([it.in_flight, it.parked, it.exhausted], [2.0, 3.0, 4.0].map(Some));
    // The last values are details, which are no longer metrics.
    assert_eq!(serde_json::to_string(&reading).expect("JSON"), saved.replace(",5.0,6.0,30.0,10.0", ""));

    let reading: ConsumerReading = serde_json::from_str("[9,0.5,1,null,null,77,2,3]").expect("valid");
    let it = reading.projection();
    assert_eq!([it.processed, it.progress(), it.position, it.backlog()], [9.0, 0.5, 77.0, 5.0].map(Some));
}
