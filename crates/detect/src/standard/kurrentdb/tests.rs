use tidegate_event::{Resource, Sample, Signal};

use super::*;
use crate::internal::Lifetime;
use crate::test_util::{at, cause, cluster, details, node, observe, tick, verdicts};
use crate::{Detector as _, Finding};

const MINUTE: i64 = 60;
const DAY: i64 = 86_400;

/// Observes a sample of node `a` with labels, in the form `projection=totals status=Faulted`.
fn measure(detector: &mut Threshold, name: &str, labels: &str, value: f64, seconds: i64) -> Vec<Finding> {
    measure_on("a", detector, name, labels, value, seconds)
}

fn measure_on(
    name_of_node: &str,
    detector: &mut Threshold,
    name: &str,
    labels: &str,
    value: f64,
    seconds: i64,
) -> Vec<Finding> {
    let sample = Sample::new(name, node(name_of_node), value, "1", at(seconds)).expect("finite");
    let labels = labels.split_terminator(';').map(|label| label.split_once('=').expect("a label"));
    observe(detector, &Signal::from(sample.with_labels(labels.collect())))
}

fn build(builder: ThresholdBuilder) -> Threshold {
    builder.build().expect("valid")
}

#[test]
fn certificate_opens_30_days_before_and_closes_with_a_new_one() {
    let mut detector = build(Threshold::certificate_expiry());
    let mut read = |days: i64, hours: i64| {
        let expires = (at(0).timestamp() + 60 * DAY + if days > 65 { 365 * DAY } else { 0 }) as f64;
        measure(&mut detector, "kurrentdb.certificate.not_after", "", expires, days * DAY + hours * 3_600)
    };
    assert_eq!(read(29, 23), []);
    let warning = read(40, 1);
    assert_eq!(details(&warning[0]).severity, Severity::Warning);
    assert_eq!(details(&warning[0]).summary, "Certificate on node a of cluster orders expires in 19 days");
    assert_eq!(cause(&warning[0]), "The certificate expires on 2024-01-13 22:13 UTC (limit 30 days).");
    let later = read(40, 20);
    assert_eq!(details(&later[0]), details(&warning[0]), "no update within a day");
    let critical = read(59, 12);
    assert_eq!(details(&critical[0]).severity, Severity::Critical);
    assert!(details(&critical[0]).summary.ends_with("expires in less than a day"), "{critical:?}");
    let expired = read(61, 0);
    assert_eq!(details(&expired[0]).summary, "Certificate on node a of cluster orders has expired");
    assert!(cause(&expired[0]).starts_with("The certificate expired on 2024-01-13 22:13 UTC"), "{expired:?}");
    let renewed = read(66, 0);
    assert_eq!(verdicts(&renewed), [format!("{} cleared", 66 * DAY)]);
}

#[test]
fn only_the_default_thresholds_fit_the_lifetime_of_a_certificate() {
    let default = Threshold::certificate_expiry;
    let open = || default().with_open(Rule::at_once(-10.0 * super::DAY)).with_close(Rule::at_once(-10.0 * super::DAY));
    let critical = || default().with_critical(-3.0 * super::DAY);
    for (builder, lifetime_days, hours_left, expected) in [
        (default(), 6, 48, ""),
        (default(), 6, 35, "(limit 1 d 12 h)."),
        (default(), 6, 14, "(limit 1 d 12 h, critical from 14 h 24 min)."),
        (default(), 90, 29 * 24, ""),
        (default(), 90, 22 * 24, "(limit 22 days)."),
        (default(), 365, 6 * 24, "(limit 30 days, critical from 7 days)."),
        (open(), 6, 5 * 24, "(limit 10 days)."),
        (critical(), 6, 71, "(limit 3 days, critical from 3 days)."),
    ] {
        let mut detector = build(builder);
        let lifetime = Lifetime(Duration::from_hours(lifetime_days * 24));
        observe(&mut detector, &Sample::carrying(Lifetime::METRIC, node("a"), lifetime, at(0)).into());
        let findings =
            measure(&mut detector, "kurrentdb.certificate.not_after", "", at(hours_left * 3_600).timestamp() as f64, 0);
        let cause = findings.first().map(cause).unwrap_or_default();
        assert_eq!(cause.split_once("UTC ").unwrap_or_default().1, expected, "{lifetime_days} {hours_left}");
    }
}

#[test]
fn certificate_names_the_authority_that_expires_first() {
    let mut detector = build(Threshold::certificate_expiry());
    let expires = (at(0).timestamp() + 3 * DAY) as f64;
    let chain = measure(&mut detector, "kurrentdb.certificate.not_after", "authority=middle", expires, 0);
    assert!(cause(&chain[0]).starts_with("The certificate of the authority \"middle\" expires on"), "{chain:?}");
    let own = measure(&mut detector, "kurrentdb.certificate.not_after", "", expires + 60.0, 30);
    assert!(cause(&own[0]).starts_with("The certificate expires on"), "{own:?}");
}

#[test]
fn license_is_read_once_an_hour() {
    let mut detector = build(Threshold::license_expiry());
    let expires = (at(0).timestamp() + 20 * DAY) as f64;
    tick(&mut detector, 0);
    let opened = measure(&mut detector, "kurrentdb.license.not_after", "", expires, 0);
    assert_eq!(details(&opened[0]).summary, "License on node a of cluster orders expires in 20 days");
    assert_eq!(tick(&mut detector, 3 * 3_600), [], "not stale after a failed request");
    let later = measure(&mut detector, "kurrentdb.license.not_after", "", expires + 800.0, 4 * 3_600 - 900);
    assert_eq!(cause(&later[0]), "The license expires on 2023-12-04 (limit 30 days).");
    assert_eq!(cause(&later[0]), cause(&opened[0]), "the server rounds the date");
}

#[test]
fn projection_opens_at_once_with_its_reason_and_belongs_to_the_cluster() {
    let mut detector = build(Threshold::projection_faulted());
    let mut status = |node: &str, status: &str, value: f64, seconds| {
        let labels = format!("projection=totals;status={status}");
        measure_on(node, &mut detector, "kurrentdb.projection_status", &labels, value, seconds)
    };
    assert_eq!(status("a", "Running", 1.0, 0), []);
    assert_eq!(status("a", "Faulted", 0.0, 0), []);
    assert_eq!(verdicts(&status("a", "Faulted", 1.0, 15)), ["15 met"]);
    assert_eq!(status("a", "Running", 0.0, 15), [], "another status");
    assert_eq!(status("a", "Faulted", 1.0, 30), [], "no change");
    let moved = status("b", "Faulted", 1.0, 40);
    assert!(details(&moved[0]).remedy.contains("https://b/projection/totals/"), "the new leader: {moved:?}");
    assert_eq!(verdicts(&status("b", "Faulted", 0.0, 45)), ["45 cleared"]);

    let reason = "projection=totals;reason=Cannot read property 'value' of undefined";
    assert_eq!(measure(&mut detector, "kurrentdb.projection_fault", reason, 1.0, 60), []);
    let labels = "projection=totals;status=Faulted";
    let opened = measure(&mut detector, "kurrentdb.projection_status", labels, 1.0, 60);
    assert_eq!(*opened[0].key.resource(), cluster().with_part("projection totals"));
    let details = details(&opened[0]);
    let cause = cause(&opened[0]);
    assert_eq!(
        (&*details.summary, details.severity),
        ("Projection totals on cluster orders has faulted", Severity::Error)
    );
    assert_eq!(cause, "An error has stopped the projection: Cannot read property 'value' of undefined.");

    let other = "projection=totals;reason=Out of memory";
    measure(&mut detector, "kurrentdb.projection_fault", other, 1.0, 75);
    let updated = measure(&mut detector, "kurrentdb.projection_status", labels, 1.0, 75);
    assert_eq!(self::cause(&updated[0]), "An error has stopped the projection: Out of memory.");
    let closed = measure(&mut detector, "kurrentdb.projection_status", labels, 0.0, 90);
    assert_eq!(self::cause(&closed[0]), "The projection is no longer faulted.");
}

#[test]
fn fault_for_lack_of_memory_advises_more_memory_before_the_start() {
    for (builder, [reason, status], labels) in [
        (
            Threshold::projection_faulted(),
            ["kurrentdb.projection_fault", "kurrentdb.projection_status"],
            "projection=x;status=Faulted",
        ),
        (Threshold::connector_failed(), ["kurrentdb.connector_fault", "kurrentdb.connector_failed"], "connector=x"),
    ] {
        let mut detector = build(builder);
        measure(
            &mut detector,
            reason,
            &format!("{labels};reason=Exception of type 'System.OutOfMemoryException'"),
            1.0,
            0,
        );
        let opened = measure(&mut detector, status, labels, 1.0, 0);
        let (first, _) = details(&opened[0]).remedy.split_once("Then start the ").unwrap();
        assert!(first.contains("more memory") && !first.contains("Fix"), "{first}");
    }
}

#[test]
fn parked_messages_open_after_ten_minutes_and_close_at_zero() {
    let mut detector = build(Threshold::subscription_parked());
    let mut parked = |messages: f64, minutes: i64| {
        let labels = "event_stream_id=orders;group_name=billing";
        measure(&mut detector, "kurrentdb.persistent_sub_parked_messages", labels, messages, minutes * MINUTE)
    };
    assert_eq!((0..20).flat_map(|minute| parked(0.0, minute)).collect::<Vec<_>>(), []);
    let opened: Vec<_> = (20..=30).flat_map(|minute| parked(7.0, minute)).collect();
    assert_eq!(verdicts(&opened), ["1800 met"]);
    assert_eq!(
        details(&opened[0]).summary,
        "Subscription billing on stream orders in cluster orders has 7 parked messages"
    );
    assert_eq!(cause(&opened[0]), "Parked messages: 7 (limit 0).");
    assert_eq!(tidegate_event::internal::stated(&opened[0].key).times.began_at, Some(at(1_200)));
    assert_eq!(details(&parked(100.0, 31)[0]).severity, Severity::Critical);
    assert_eq!(verdicts(&parked(1.0, 32)), ["1920 met"]);
    let closed = parked(0.0, 33);
    assert_eq!(
        (&verdicts(&closed)[..], cause(&closed[0])),
        (&["1980 cleared".to_owned()][..], "Parked messages: 0 (limit 0).")
    );
}

#[test]
fn pause_opens_at_once() {
    let mut detector = build(Threshold::gc_pause());
    let mut pause = |seconds, at| {
        measure(&mut detector, "kurrentdb.gc_pause_duration_max_seconds", "range=16-20 seconds", seconds, at)
    };
    assert_eq!(pause(0.6, 0), []);
    let opened = pause(0.9, 15);
    assert_eq!(
        details(&opened[0]).summary,
        "Garbage collection pause on node a of cluster orders is 0.9 s (limit 0.7 s)"
    );
    assert_eq!(cause(&opened[0]), "The longest recent pause was 0.9 s (limit 0.7 s).");
}

#[test]
fn queues_of_a_node_are_independent() {
    let mut detector = build(Threshold::queue_delay());
    let mut findings = Vec::new();
    for minute in 0..=5 {
        for (queue, delay) in [("Readers", 1.5), ("Main", 0.1)] {
            let labels = format!("name={queue};range=16-20 seconds");
            let name = "kurrentdb.queue_queueing_duration_max_seconds";
            findings.extend(measure(&mut detector, name, &labels, delay, minute * MINUTE));
        }
    }
    assert_eq!(verdicts(&findings), ["300 met"]);
    assert_eq!(*findings[0].key.resource(), node("a").with_part("queue Readers"));
    assert_eq!(
        details(&findings[0]).summary,
        "Delay at queue Readers on node a of cluster orders is 1.5 s (limit 1.0 s)"
    );
}

#[test]
fn issues_of_the_cluster_stay_when_a_node_is_removed() {
    let mut detector = build(Threshold::projection_faulted());
    let labels = "projection=totals;status=Faulted";
    measure(&mut detector, "kurrentdb.projection_status", labels, 1.0, 0);
    observe(&mut detector, &crate::test_util::retired(node("a")));
    assert_eq!(detector.series(), 1);
    observe(&mut detector, &crate::test_util::retired(Resource::new().with_cluster("orders")));
    assert_eq!((detector.series(), detector.kind()), (0, "projection-faulted"));
}

#[test]
fn state_size_is_compared_with_the_limit_of_the_server() {
    const MIB: f64 = 1024.0 * 1024.0;
    let mut detector = build(Threshold::projection_state_size());
    let mut findings = Vec::new();
    let mut scrape = |minute: i64, sizes: &[(&str, f64)]| {
        let before = findings.len();
        for (labels, size) in sizes {
            findings.extend(measure(
                &mut detector,
                "kurrentdb.projection_state_size",
                labels,
                size * MIB,
                minute * MINUTE,
            ));
        }
        for (bound, size) in [("THRESHOLD", 8.0), ("LIMIT", 16.0)] {
            let labels = format!("bound={bound}");
            let name = "kurrentdb.projection_state_size_bound";
            findings.extend(measure(&mut detector, name, &labels, size * MIB, minute * MINUTE));
        }
        findings[before..].to_vec()
    };
    assert_eq!(scrape(0, &[]), []);
    let opened = scrape(1, &[("projection=totals", 8.8), ("projection=totals;partition=eu", 15.0)]);
    assert_eq!(verdicts(&opened), ["60 met", "60 met"]);
    assert_eq!(details(&opened[0]).summary, "State of projection totals on cluster orders is 55.0 % full (limit 50 %)");
    assert_eq!(cause(&opened[0]), "8.8 MiB of 16.0 MiB used (55.0 %, limit 50 %).");
    assert_eq!(*opened[1].key.resource(), cluster().with_part("partition eu of projection totals"));
    assert_eq!(details(&opened[1]).severity, Severity::Critical);
    let closed: Vec<_> = (2..8).flat_map(|minute| scrape(minute, &[("projection=totals", 8.8)])).collect();
    assert_eq!(verdicts(&closed), ["420 cleared"], "the partition is no longer reported");
    assert_eq!(closed[0].key, opened[1].key);
}

#[test]
fn remedy_for_a_silent_node_agent_explains_how_to_remove_it() {
    for (reason, expected) in [
        ("reason=the agent has sent no current data since noon", "add \"orders/a\" to `removed`"),
        ("reason=the agent has never sent current data", "add \"orders/a\" to `removed`"),
        ("reason=HTTP 401", "tidegate check --probe"),
    ] {
        let mut detector = build(Threshold::not_measured());
        let mut findings = Vec::new();
        for second in (0..=6 * MINUTE).step_by(15) {
            measure(&mut detector, METRICS_MISSING_REASON, reason, 1.0, second);
            findings.extend(measure(&mut detector, METRICS_MISSING, "", 1.0, second));
        }
        let remedy = &details(findings.last().expect("an issue")).remedy;
        assert!(remedy.contains(expected), "{reason}: {remedy}");
    }
}
