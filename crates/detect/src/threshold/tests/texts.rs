//! The alert texts.

use super::*;

const GIB: f64 = 1024.0 * 1024.0 * 1024.0;
const NODE: &str = "node 10.0.0.2:2113 of cluster orders";

/// Returns the findings for pairs of numerator and denominator, ten seconds apart.
fn findings(subject: Subject, figures: &[(f64, f64)]) -> Vec<Finding> {
    let mut detector = subject.detector();
    let mut findings = Vec::new();
    for (round, (numerator, denominator)) in (0_i64..).zip(figures) {
        let resource = subject.resource("10.0.0.2:2113");
        detector.observe(&sample(subject.denominator, &resource, *denominator, round * 10), &mut findings);
        detector.observe(&sample(subject.numerator, &resource, *numerator, round * 10), &mut findings);
    }
    findings
}

/// Returns the summary, if there is one, and the cause.
fn texts(finding: &Finding) -> (&str, &str) {
    match &finding.condition {
        Condition::Met(details) => (&details.summary, &details.cause),
        Condition::Cleared { cause, .. } => ("", cause),
        Condition::Unknown { why } => ("", why),
    }
}

fn assert_texts(findings: &[Finding], expected: &[(String, &str)]) {
    let expected: Vec<(&str, &str)> = expected.iter().map(|(summary, cause)| (summary.as_str(), *cause)).collect();
    assert_eq!(findings.iter().map(texts).collect::<Vec<_>>(), expected);
}

#[test]
fn describes_core_load() {
    let mut figures = vec![(9.2, 4.0), (8.01, 4.0)];
    figures.extend([(4.4, 4.0); 31]);
    let findings = findings(CORE_LOAD, &figures);
    assert_texts(
        &findings,
        &[
            (
                format!("Load on {NODE} is 2.3 per core (limit 2.0)"),
                "Load 9.2 on 4 physical cores (2.3 per core, limit 2.0).",
            ),
            (
                format!("Load on {NODE} is 2.002 per core (limit 2.0)"),
                "Load 8.01 on 4 physical cores (2.002 per core, limit 2.0).",
            ),
            (
                format!("Load on {NODE} is 1.1 per core (limit 2.0)"),
                "Load 4.4 on 4 physical cores (1.1 per core, limit 2.0). The issue closes after 5 min below 2.0.",
            ),
            (String::new(), "Load 4.4 on 4 physical cores (1.1 per core, limit 2.0). Below 2.0 for 5 min."),
        ],
    );
    let evidence: Vec<_> = details(&findings[0]).evidence.iter().map(|r| (&*r.name, r.value, r.limit)).collect();
    let expected = [
        ("tidegate.core_load", 2.3, Some(2.0)),
        ("system.load.1m", 9.2, None),
        ("system.cpu.physical.count", 4.0, None),
    ];
    assert_eq!(evidence, expected);
    let one_core = self::findings(CORE_LOAD, &[(3.0, 1.0)]);
    assert_eq!(texts(&one_core[0]).1, "Load 3.0 on 1 physical core (3.0 per core, limit 2.0).");
}

#[test]
fn describes_disk_usage() {
    let mut figures = vec![(412.5 * GIB, 500.0 * GIB); 13];
    figures.extend([(460.0 * GIB, 500.0 * GIB), (400.0 * GIB, 500.0 * GIB)]);
    figures.extend([(100.0 * GIB, 500.0 * GIB); 13]);
    let findings = findings(DISK_USAGE, &figures);
    assert_texts(
        &findings,
        &[
            (
                format!("Disk /var on {NODE} is 82.5 % full (limit 80 %)"),
                "412.5 GiB of 500.0 GiB used (82.5 %, limit 80 %).",
            ),
            (
                format!("Disk /var on {NODE} is 92.0 % full (limit 80 %)"),
                "460.0 GiB of 500.0 GiB used (92.0 %, limit 80 %, critical from 90 %).",
            ),
            (
                format!("Disk /var on {NODE} is 80.0 % full (limit 80 %)"),
                "400.0 GiB of 500.0 GiB used (80.0 %, limit 80 %). The issue closes below 80 %.",
            ),
            (String::new(), "100.0 GiB of 500.0 GiB used (20.0 %, limit 80 %)."),
        ],
    );
    let units: Vec<&str> = details(&findings[1]).evidence.iter().map(|reading| &*reading.unit).collect();
    assert_eq!(units, ["1", "By", "By"]);
    assert_eq!(details(&findings[1]).evidence[0].limit, Some(0.80), "the limit in the title");
}

#[test]
fn describes_memory_usage() {
    assert_texts(
        &findings(MEMORY_USAGE, &[(15.0 * GIB, 16.0 * GIB), (14.4001 * GIB, 16.0 * GIB)]),
        &[
            (
                format!("Memory on {NODE} is 93.8 % used (limit 90 %)"),
                "15.0 GiB of 16.0 GiB used (93.8 %, limit 90 %).",
            ),
            (
                format!("Memory on {NODE} is 90.001 % used (limit 90 %)"),
                "14.4 GiB of 16.0 GiB used (90.001 %, limit 90 %).",
            ),
        ],
    );
}

#[test]
fn remedies_name_a_tool_that_finds_the_cause() {
    for (subject, figures, remedy, rest) in [
        (
            CORE_LOAD,
            (9.2, 4.0),
            "Run `top` on the node to find what causes the load.",
            ", and update `physical_cores` if you have set it.",
        ),
        (
            MEMORY_USAGE,
            (15.0, 16.0),
            "Run `top` on the node to find what uses the memory.",
            " or raise the container's limit. If you have set `physical_memory`, keep it at the memory of a voting node.",
        ),
    ] {
        let findings = findings(subject, &[figures]);
        let expected = format!("{remedy} If it persists, move to a larger instance{rest}");
        assert_eq!(&*details(&findings[0]).remedy, expected);
    }
}

#[test]
fn describes_missing_measurements() {
    for (subject, why) in [
        (CORE_LOAD, "The core load has not been measured for 60 s."),
        (DISK_USAGE, "The disk usage has not been measured for 60 s."),
        (MEMORY_USAGE, "The memory usage has not been measured for 60 s."),
    ] {
        let findings = subject.play(&mut subject.detector(), &[Ratio(0, 0.1), Tick(61)]);
        assert_texts(&findings, &[(String::new(), why)]);
    }
}

#[test]
fn a_scavenge_needs_room() {
    for (free, advice) in
        [(1.5, "A scavenge can free space, but needs"), (0.5, "Do not start a scavenge now: it needs")]
    {
        let findings = findings(DISK_USAGE, &[((100.0 - free) * GIB, 100.0 * GIB); 14]);
        let remedy = &crate::test_util::details(&findings[0]).remedy;
        assert!(
            remedy.contains(&format!("{advice} at least 1 GiB free on each node, and no running backup")),
            "{remedy}"
        );
        assert_eq!(remedy.contains("/admin/scavenge"), free > 1.0, "{remedy}");
    }
}
