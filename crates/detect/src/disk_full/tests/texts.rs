//! The alert texts.

use super::*;

#[test]
fn describes_a_filling_volume() {
    let findings = fill(&mut detector(), 0, 190, ramp);
    let place = "/data on node a of cluster orders";
    let warning = details(&findings[0]);
    let critical = details(findings.last().expect("some"));
    assert_eq!(warning.summary, format!("Disk {place} will be full in about 2 h 30 min (limit 4 h)"));
    assert_eq!(
        warning.cause,
        "The disk has filled at 100.0 GiB/h for 1 h 21 min: 740.0 GiB of 1000.0 GiB used, full in about 2 h 30 min (limit \
         4 h)."
    );
    assert_eq!(warning.severity, Severity::Warning);
    assert_eq!(critical.summary, format!("Disk {place} will be full in about 50 min (limit 4 h)"));
    assert_eq!(
        critical.cause,
        "The disk has filled at 100.0 GiB/h for 2 h 57 min: 915.0 GiB of 1000.0 GiB used, full in about 50 min (limit 4 h, \
         critical below 1 h)."
    );
    let evidence: Vec<_> = warning.evidence.iter().map(tidegate_event::figure::reading).collect();
    assert_eq!(evidence, ["2.6 h (limit 4 h)", "100 GiB/h", "740.0 GiB", "1000.0 GiB"]);
    assert_eq!(critical.evidence[0].limit, Some(4.0), "the limit of the title");
    assert!(warning.remedy.contains("on node a (`du -xhd1 /data`)"), "{}", warning.remedy);
}

#[test]
fn describes_a_volume_that_recovers_or_is_full() {
    let place = "/data on node a of cluster orders";
    let emptied = |minute: f64| if minute < 120.0 { ramp(minute) } else { 40.0 };
    let findings = fill(&mut detector(), 0, 140, emptied);
    let [.., calm, cleared] = &findings[..] else { panic!("two") };
    assert_eq!(details(calm).summary, format!("Disk {place} is no longer filling"));
    assert_eq!(
        cause(calm),
        "The disk is no longer filling: 400.0 GiB of 1000.0 GiB used. The issue closes after 10 min with more than 6 h left."
    );
    assert_eq!(
        cause(cleared),
        "The disk is no longer filling: 400.0 GiB of 1000.0 GiB used. More than 6 h left for 10 min."
    );
    let full = fill(&mut detector(), 0, 600, |minute| ramp(minute).min(100.0));
    let full = details(full.last().expect("some"));
    assert_eq!(full.summary, format!("Disk {place} is full"));
    assert_eq!(full.cause, "Less than 256 MiB are free: 1000.0 GiB of 1000.0 GiB used.");
    let almost = fill(&mut detector(), 0, 600, |minute| ramp(minute).min(98.5));
    assert_eq!(details(almost.last().expect("some")).summary, format!("Disk {place} is almost full"));
}

#[test]
fn small_volume_is_full_when_the_next_chunk_does_not_fit() {
    let mut detector = detector();
    let mut findings = Vec::new();
    for minute in 0..180 {
        // 60 MiB per hour, until 250 MiB are free.
        let used = 650.0 + f64::from(minute).min(124.0);
        for (sample, mebibytes) in [(system::VOLUME_SIZE, 1024.0), (system::VOLUME_USED, used)] {
            let bytes = mebibytes * GIB / 1024.0;
            let sample = Sample::new(sample, volume("a"), bytes, "By", at(i64::from(minute) * 60)).expect("finite");
            detector.observe(&Signal::from(sample), &mut findings);
        }
    }
    let last = details(findings.last().expect("some"));
    assert_eq!((last.severity, last.summary.ends_with(" is full")), (Severity::Critical, true), "{}", last.summary);
    assert_eq!(last.cause, "Less than 256 MiB are free: 774.0 MiB of 1.0 GiB used.");
}

#[test]
fn describes_missing_measurements() {
    let mut detector = detector();
    measure(&mut detector, "a", 0, 60.0);
    let findings = tick(&mut detector, 61);
    let why = "The disk usage has not been measured for 60 s.";
    assert_eq!(findings.iter().map(cause).collect::<Vec<_>>(), [why]);
}

#[test]
fn old_measurements_are_not_reported_after_missing_data() {
    let after_gap = |second| {
        let mut detector = detector();
        fill(&mut detector, 0, 121, ramp);
        observe(&mut detector, &gap(cluster()));
        measure(&mut detector, "a", second, 95.0)
    };
    let short = after_gap(121 * 60);
    assert!(cause(&short[0]).contains("950.0 GiB of 1000.0 GiB used"), "{short:?}");
    let long = after_gap(600 * 60);
    assert!(cause(&long[0]).starts_with("The disk usage is measured again, but"), "{long:?}");
}
