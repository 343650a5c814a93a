use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::{Condition, Detector, Finding, NodeFatal, ScavengeFailed};
use tidegate_event::internal::Kind;
use tidegate_event::{
    ClusterViews, EpisodeId, IssueEvent, IssueKey, Member, MemberRole, Name, NodeView, Resource, Sample, Severity,
    Signal, View,
};
use tidegate_sink_console::{Output, Screen};

use crate::{Config, Plan, Registry};

mod tolerance;

/// Builds a configuration with `section`.
fn plan(section: &str) -> Plan {
    let screen = Screen::new(Output::nowhere(), Output::nowhere()).expect("a thread");
    let registry = Registry::standard().with_console(screen);
    let text = format!("{section}\n[[integration]]\nname = \"a\"\nsink = \"console\"\n");
    let plan = Config::parse("a.toml", text).expect("valid TOML").build(&registry);
    plan.unwrap_or_else(|errors| panic!("{errors}"))
}

/// Returns the detector `kind` of a configuration with `section`.
fn detector(kind: &str, section: &str) -> Box<dyn Detector> {
    plan(section).detectors.into_iter().find(|detector| detector.kind() == kind).expect("active by default")
}

fn at(seconds: i64) -> DateTime<Utc> {
    DateTime::from_timestamp(1_795_489_200, 0).expect("24 November 2026") + TimeDelta::seconds(seconds)
}

/// Returns the findings for shares of a memory or volume, each at its second.
fn shares(detector: &mut dyn Detector, names: [&str; 2], shares: &[(i64, f64)]) -> Vec<Finding> {
    let mut findings = Vec::new();
    let node = Resource::new().with_node("a").with_part("/var");
    for (seconds, share) in shares {
        for (name, value) in names.into_iter().zip([share * 1e9, 1e9]) {
            let sample = Sample::new(name, node.clone(), value, "By", at(*seconds)).expect("finite");
            detector.observe(&Signal::from(sample), &mut findings);
        }
    }
    findings
}

const MEMORY: [&str; 2] = ["system.memory.used", "system.memory.total"];
const DISK: [&str; 2] = ["system.filesystem.used", "system.filesystem.size"];

/// Returns the time and severity of the first finding that opens an issue.
fn opened(findings: &[Finding]) -> Option<(DateTime<Utc>, Severity)> {
    findings.iter().find_map(|finding| match &finding.condition {
        Condition::Met(symptom) => Some((finding.at, symptom.severity)),
        _ => None,
    })
}

fn cleared(findings: &[Finding]) -> Option<DateTime<Utc>> {
    findings.iter().find(|finding| matches!(finding.condition, Condition::Cleared { .. })).map(|finding| finding.at)
}

#[test]
fn threshold_keys_configure_the_detector() {
    let mut memory = detector(
        "memory-usage",
        "[detector.memory-usage]\nopen = { above = 0.5, for = \"10s\", samples = 2 }\n\
         close = { below = 0.4, for = \"20s\" }\ncritical = 0.7\nseverity = \"info\"\nremedy = \"Add some.\"\n",
    );
    let findings = shares(&mut *memory, MEMORY, &[(0, 0.6), (10, 0.6), (20, 0.45), (30, 0.3), (50, 0.3)]);
    assert_eq!(opened(&findings), Some((at(10), Severity::Info)));
    assert_eq!(cleared(&findings), Some(at(50)));
    let Condition::Met(symptom) = &findings[0].condition else { panic!("no issue") };
    assert_eq!(&*symptom.remedy, "Add some.");
    let findings = shares(&mut *memory, MEMORY, &[(60, 0.7), (70, 0.7)]);
    assert_eq!(opened(&findings), Some((at(70), Severity::Critical)));
}

#[test]
fn missing_keys_keep_their_defaults() {
    let mut disk = detector("disk-usage", "[detector.disk-usage]\nopen = { above = 0.5 }\n");
    let samples: Vec<_> = (0..=12).map(|n| (n * 10, 0.6)).collect();
    // The duration keeps its default of two minutes; the limit for closing follows the limit for opening.
    assert_eq!(opened(&shares(&mut *disk, DISK, &samples)), Some((at(120), Severity::Warning)));
    let samples: Vec<_> = (13..=25).map(|n| (n * 10, 0.49)).collect();
    assert_eq!(cleared(&shares(&mut *disk, DISK, &samples)), Some(at(130)));
}

#[test]
fn disk_usage_closes_at_once_unless_close_has_a_duration() {
    for (close, closed) in [("below = 0.7", 130), ("below = 0.7, for = \"1m\"", 190)] {
        let mut disk = detector("disk-usage", &format!("[detector.disk-usage]\nclose = {{ {close} }}\n"));
        let samples: Vec<_> = (0..=25).map(|n| (n * 10, if n <= 12 { 0.85 } else { 0.69 })).collect();
        assert_eq!(cleared(&shares(&mut *disk, DISK, &samples)), Some(at(closed)), "{close}");
    }
}

#[test]
fn duration_of_zero_needs_one_sample() {
    let mut disk = detector("disk-usage", "[detector.disk-usage]\nopen = { for = \"0s\" }\n");
    assert_eq!(opened(&shares(&mut *disk, DISK, &[(0, 0.85)])), Some((at(0), Severity::Warning)));
}

#[test]
fn critical_limit_follows_a_higher_limit_for_opening() {
    let mut memory = detector("memory-usage", "[detector.memory-usage]\nopen = { above = 0.97 }\n");
    assert_eq!(opened(&shares(&mut *memory, MEMORY, &[(0, 0.96)])), None);
    assert_eq!(opened(&shares(&mut *memory, MEMORY, &[(10, 0.98)])), Some((at(10), Severity::Critical)));
}

#[test]
fn stale_after_defaults_to_three_intervals_of_the_slowest_source() {
    let is_stale = |section: &str, seconds: i64| {
        let mut memory = detector("memory-usage", section);
        shares(&mut *memory, MEMORY, &[(0, 0.95)]);
        let mut findings = Vec::new();
        for second in 1..=seconds {
            memory.tick(at(second), &mut findings);
        }
        findings.iter().any(|finding| matches!(finding.condition, Condition::Unknown { .. }))
    };
    for (section, stale_after) in [
        ("", 60),
        ("[detector.memory-usage]\nstale_after = \"90s\"\n", 90),
        ("[[source]]\ntype = \"host\"\nname = \"b\"\ninterval = \"40s\"\n[[source]]\ntype = \"host\"\n", 120),
    ] {
        assert!(!is_stale(section, stale_after), "{section}");
        assert!(is_stale(section, stale_after + 2), "{section}");
    }
}

/// Returns the findings for a node that lags by a number of bytes, each at its second.
fn lags(detector: &mut dyn Detector, lags: &[(i64, u64)]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (seconds, lag) in lags {
        let node = |name: &str, role, written| {
            let (node, state) = (Name::from(name), "x".into());
            let member = Member {
                node,
                state,
                role,
                alive: true,
                read_only: false,
                written: Some(written),
                details: Vec::new(),
            };
            let view = View { digest: 0, own: Some(name.into()), seeds: 0, members: vec![member] };
            NodeView { node: name.into(), view: Ok(view) }
        };
        let nodes = vec![node("a", MemberRole::Leader, 10_000), node("b", MemberRole::Follower, 10_000 - lag)];
        let resource = Resource::new().with_cluster("orders");
        let views = ClusterViews { resource, at: at(*seconds), expected: None, nodes };
        detector.observe(&Signal::Views(views), &mut findings);
    }
    findings
}

#[test]
fn replication_keys_configure_the_detector() {
    let mut lag = detector(
        "replication-lag",
        "[detector.replication-lag]\nopen = { above = \"1KiB\", for = \"20s\", rounds = 2 }\n\
         close = { below = \"512B\", for = \"10s\", rounds = 3 }\nseverity = \"error\"\nremedy = \"Look.\"\n",
    );
    let rounds = [(0, 1_025), (19, 2_000), (20, 1_025), (30, 511), (39, 512), (50, 511), (59, 511), (60, 511)];
    let findings = lags(&mut *lag, &rounds);
    assert_eq!(opened(&findings), Some((at(20), Severity::Error)));
    assert_eq!(cleared(&findings), Some(at(60)));
    let Condition::Met(symptom) = &findings[0].condition else { panic!("no issue") };
    assert_eq!(&*symptom.remedy, "Look.");
}

#[test]
fn limit_for_closing_follows_the_limit_for_opening() {
    let mut lag =
        detector("replication-lag", "[detector.replication-lag]\nopen = { above = \"1KiB\", for = \"0s\" }\n");
    let findings = lags(&mut *lag, &[(0, 1_025), (30, 1_023), (90, 1_023)]);
    assert_eq!((opened(&findings), cleared(&findings)), (Some((at(0), Severity::Warning)), Some(at(90))));
}

#[test]
fn disk_full_keys_configure_the_detector() {
    let mut disk = detector(
        "disk-full-soon",
        "[detector.disk-full-soon]\nopen = { below = \"8h\" }\nclose = { above = \"9h\", for = \"0s\" }\ncritical = \"2h\"\n\
         window = \"1h\"\nmin_data = \"10m\"\nmin_fit = 0.5\nmin_used = 0.1\nreach = 100\nseverity = \"error\"\n\
         remedy = \"Make room.\"\n",
    );
    // Starts at 20 % and grows by 12 % an hour for 20 minutes.
    let share = |minute: i64| 0.2 + minute.min(20) as f64 * 0.002;
    let each: Vec<(i64, f64)> = (0..40).map(|minute| (minute * 60, share(minute))).collect();
    let findings = shares(&mut *disk, DISK, &each);
    assert_eq!(opened(&findings), Some((at(11 * 60), Severity::Error)));
    assert_eq!(cleared(&findings), Some(at(27 * 60)));
    let Condition::Met(symptom) = &findings[0].condition else { panic!("no issue") };
    assert_eq!(&*symptom.remedy, "Make room.");
}

#[test]
fn disk_full_defaults_follow_configured_limits() {
    for section in
        ["open = { below = \"12h\" }", "open = { below = \"30m\" }", "min_data = \"5h\"", "critical = \"4h\""]
    {
        detector("disk-full-soon", &format!("[detector.disk-full-soon]\n{section}\n"));
    }
}

#[test]
fn logs_of_kurrentdb_activate_the_detectors_that_read_them() {
    let tail = "type = \"tail\"\npath = \"/var/log/kurrentdb\"\n";
    for (source, is_active) in [
        (tail.to_owned(), true),
        (format!("{tail}format = \"json\"\n"), false),
        ("type = \"host\"\n".to_owned(), false),
    ] {
        let plan = plan(&format!("[[source]]\n{source}"));
        for kind in [NodeFatal::KIND, ScavengeFailed::KIND] {
            assert_eq!(plan.detectors().any(|known| known == kind), is_active, "{kind}: {source}");
        }
    }
}

#[test]
fn only_a_source_with_targets_activates_their_detectors() {
    let prometheus = "type = \"prometheus\"\ncluster = \"shop\"\ntargets = [\"http://localhost:9100\"]";
    for (source, is_active) in [(prometheus, true), ("type = \"host\"", false)] {
        let plan = plan(&format!("[[source]]\n{source}"));
        for kind in ["target-unavailable", "target-incomplete"] {
            assert_eq!(plan.detectors().any(|known| known == kind), is_active, "{kind}: {source}");
        }
    }
}

/// Returns the numbers in a text, each with its unit.
fn figures(text: &str) -> Vec<(f64, &str)> {
    // The rule of `archive-failing` has "10 quiet min".
    let words: Vec<&str> = text.split([' ', ',', ';']).filter(|word| *word != "quiet").collect();
    let unit = |index: usize| match words.get(index).map(|word| word.trim_end_matches('.')) {
        Some("day" | "days") => "d",
        Some(unit @ ("%" | "s" | "min" | "h" | "d" | "MiB")) => unit,
        _ => "",
    };
    words.iter().enumerate().filter_map(|(index, word)| Some((word.parse().ok()?, unit(index + 1)))).collect()
}

#[test]
fn manual_has_the_default_thresholds_and_severities_of_each_alert() {
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/alerts.md")).expect("the page");
    let rows: Vec<&str> = page.lines().filter(|line| line.starts_with("| [")).collect();
    assert_eq!(rows.len(), Kind::ALL.len(), "docs/alerts.md needs one row for each kind");

    let optional = Kind::ALL.iter().filter(|kind| kind.is_only_with_source);
    let plan = plan(&optional.map(|kind| format!("[detector.{}]\n", kind.name)).collect::<Vec<_>>().concat());
    for kind in Kind::ALL {
        let start = format!("| [{0}](issues.md#{0}) | ", kind.name);
        let row = rows.iter().find_map(|row| row.strip_prefix(&start)).unwrap_or_else(|| panic!("no row {start}"));
        let [opens, severity, closes] = row.split(" | ").collect::<Vec<_>>()[..] else { panic!("not 4 cells: {row}") };

        // A digest takes the severity of its members.
        if kind.name != "issue-digest" {
            let stated = Severity::ALL.into_iter().filter(|one| severity.contains(one.as_str()));
            assert_eq!(kind.severities(None), stated.collect(), "the severities of {} in docs/alerts.md", kind.name);
        }
        for clause in plan.detector_rule(kind.name).split([',', ';']).map(str::trim) {
            let cell = match clause.split(' ').next() {
                Some("critical") => severity,
                Some("closes") => closes,
                _ => opens,
            };
            let is_stated = figures(clause).iter().all(|figure| figures(cell).contains(figure));
            assert!(is_stated, "{} {clause}, but docs/alerts.md has: {cell}", kind.name);
        }
    }
}

#[test]
fn rule_in_words_has_the_time_that_the_samples_take() {
    let plan = plan(
        "[[source]]\ntype = \"host\"\n\
         [detector.memory-usage]\nopen = { for = \"2s\" }\nclose = { for = \"0\", samples = 3 }\n",
    );
    assert_eq!(
        plan.detector_rule("memory-usage"),
        "opens above 90 % for 2 s (at least 10 s: 2 samples, one every 10 s), critical from 95 %, closes below 90 % in 3 \
         samples"
    );
}

/// Returns the findings for a metric of KurrentDB with labels, each value at its minute.
fn measures(detector: &mut dyn Detector, name: &str, labels: &[(&str, &str)], values: &[(i64, f64)]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (minute, value) in values {
        let node = Resource::new().with_cluster("orders").with_node("a");
        let sample = Sample::new(format!("kurrentdb.{name}"), node, *value, "1", at(minute * 60)).expect("finite");
        let sample = sample.with_labels(labels.iter().copied().collect());
        detector.observe(&Signal::from(sample), &mut findings);
    }
    findings
}

#[test]
fn expiry_keys_configure_the_detector() {
    const DAY: i64 = 24 * 60;
    for (kind, metric) in [("certificate-expiry", "certificate"), ("license-expiry", "license")] {
        let section =
            format!("[detector.{kind}]\nopen = {{ below = \"10d\" }}\ncritical = \"2d\"\nseverity = \"info\"\n");
        let mut expiry = detector(kind, &section);
        let date = (at(0).timestamp() + 100 * 86_400) as f64;
        let dates = |minutes: &[i64]| minutes.iter().map(|minute| (*minute, date)).collect::<Vec<_>>();
        let metric = format!("{metric}.not_after");
        let findings = measures(&mut *expiry, &metric, &[], &dates(&[0, 89 * DAY, 91 * DAY]));
        assert_eq!(opened(&findings), Some((at(91 * DAY * 60), Severity::Info)));
        let findings = measures(&mut *expiry, &metric, &[], &dates(&[99 * DAY]));
        assert_eq!(opened(&findings), Some((at(99 * DAY * 60), Severity::Critical)));
    }
    // The limit for critical follows a shorter limit for opening.
    detector("certificate-expiry", "[detector.certificate-expiry]\nopen = { below = \"3d\" }\n");
}

#[test]
fn limits_of_kurrentdb_metrics_are_numbers_or_durations() {
    let mut pause = detector("gc-pause", "[detector.gc-pause]\nopen = { above = \"2s\" }\ncritical = \"5s\"\n");
    let findings = measures(&mut *pause, "gc_pause_duration_max_seconds", &[], &[(0, 1.9), (1, 5.0)]);
    assert_eq!(opened(&findings), Some((at(60), Severity::Critical)));
    let section = "[detector.subscription-parked]\nopen = { above = 5, for = \"0\" }\nclose = { below = 0 }\n";
    let mut parked = detector("subscription-parked", section);
    let labels = [("event_stream_id", "orders"), ("group_name", "billing")];
    let findings =
        measures(&mut *parked, "persistent_sub_parked_messages", &labels, &[(0, 5.0), (1, 6.0), (2, 1.0), (3, 0.0)]);
    assert_eq!((opened(&findings), cleared(&findings)), (Some((at(60), Severity::Warning)), Some(at(180))));
}

#[test]
fn stalled_keys_configure_the_detector() {
    let mut stalled = detector("projection-stalled", "[detector.projection-stalled]\nopen = { for = \"2m\" }\n");
    let rounds: Vec<_> = (0..5).map(|minute| (minute, 0.5)).collect();
    let findings = measures(&mut *stalled, "projection_progress", &[("projection", "totals")], &rounds);
    assert_eq!(opened(&findings), Some((at(180), Severity::Warning)));
}

#[test]
fn issues_from_logs_close_when_their_source_is_removed() {
    let tail = |node: &str| format!("[[source]]\ntype = \"tail\"\npath = \"/var/log/kurrentdb\"\n{node}\n");
    let of_node = |kind| (kind, IssueKey::new(kind, Resource::new().with_node("a")));
    let of_pod = |kind| {
        let machine = [(tidegate_event::internal::MACHINE_LABEL, "a")].into_iter().collect();
        (kind, IssueKey::new(kind, Resource::new().with_node("shop/db-1")).with_extra_labels(machine))
    };
    let kinds = [NodeFatal::KIND, ScavengeFailed::KIND, "log-truncation"];
    for (kind, key) in kinds.map(of_node).into_iter().chain(kinds.map(of_pod)) {
        let issue = IssueEvent::new(key, EpisodeId::new(at(0), [0; 10]), Severity::Error, "Failed", at(0));
        for (source, closes) in [
            (tail("node = \"a\""), false),
            (tail(""), false),
            (tail("node = \"b\""), true),
            ("[[source]]\ntype = \"host\"\nnode = \"a\"\n".to_owned(), true),
        ] {
            let mut detector = detector(kind, &format!("{source}[detector.{kind}]\n"));
            let mut findings = Vec::new();
            detector.observe(&issue.clone().into(), &mut findings);
            detector.tick(at(1), &mut findings);
            let is_closed = findings.iter().any(|finding| matches!(finding.condition, Condition::Cleared { .. }));
            assert_eq!(is_closed, closes, "{kind}: {source}");
        }
    }
}

#[test]
fn issues_close_when_their_source_no_longer_measures_them() {
    let kurrentdb = |name: &str, keys: &str| {
        format!(
            "[[source]]\ntype = \"kurrentdb\"\nname = \"{name}\"\ncluster = \"{name}\"\nnodes = [\"http://a:2113\"]\n{keys}\n"
        )
    };
    let without_metrics = kurrentdb("orders", "metrics = false");
    let with_host = format!("{without_metrics}[[source]]\ntype = \"host\"\ncluster = \"orders\"\nnode = \"a:2113\"\n");
    for (kind, sources, closes) in [
        ("gc-pause", &without_metrics, true),
        ("disk-usage", &without_metrics, true),
        ("replication-lag", &without_metrics, false),
        ("gc-pause", &with_host, true),
        ("disk-usage", &with_host, false),
        ("gc-pause", &(kurrentdb("orders", "") + &kurrentdb("other", "metrics = false")), false),
        ("gc-pause", &kurrentdb("orders", "exclude = [\"kurrentdb.gc_*\"]"), true),
        ("client-leak", &kurrentdb("orders", "include = [\"kurrentdb.gc_*\"]"), true),
        ("client-leak", &kurrentdb("orders", "exclude = [\"kurrentdb.*grpc*\"]"), false),
        ("subscription-stalled", &kurrentdb("orders", "include = [\"kurrentdb.*_event_number\"]"), false),
        ("replication-lag", &kurrentdb("orders", "gossip = false"), true),
    ] {
        let key = IssueKey::new(kind, Resource::new().with_cluster("orders").with_node("a:2113"));
        let issue = IssueEvent::new(key, EpisodeId::new(at(0), [0; 10]), Severity::Error, "Failed", at(0));
        let mut detector = detector(kind, sources);
        let mut findings = Vec::new();
        detector.observe(&issue.into(), &mut findings);
        detector.tick(at(1), &mut findings);
        let is_closed = findings.iter().any(|finding| matches!(finding.condition, Condition::Cleared { .. }));
        assert_eq!(is_closed, closes, "{kind}: {sources}");
    }
}

#[test]
fn issues_that_need_no_excluded_metric_stay_open() {
    let source = "[[source]]\ntype = \"kurrentdb\"\ncluster = \"orders\"\nnodes = [\"http://a:2113\"]\n\
                  exclude = [\"kurrentdb.projection_*\"]\n";
    for (kind, part, metric) in
        [("projection-stalled", "projections", "other"), ("projection-state-size", "projection x", "log.lines")]
    {
        let key = IssueKey::new(kind, Resource::new().with_cluster("orders").with_part(part));
        let mut issue = IssueEvent::new(key, EpisodeId::new(at(0), [0; 10]), Severity::Error, "Failed", at(0));
        issue.evidence.push(tidegate_event::Reading::new(metric, 1.0, "1"));
        let mut detector = detector(kind, source);
        let mut findings = Vec::new();
        detector.observe(&issue.into(), &mut findings);
        detector.tick(at(1), &mut findings);
        assert_eq!(findings, [], "{kind}");
    }
}

#[test]
fn rule_with_the_name_of_a_newer_detector_replaces_it() {
    let plan = plan("[[rule]]\nname = \"storage-errors\"\nlog = \"I/O error\"\n");
    let named: Vec<_> = plan.detectors.iter().filter(|detector| detector.kind() == "storage-errors").collect();
    assert!(matches!(named[..], [rule] if rule.status().is_some()));
}

#[test]
fn rule_with_the_name_of_a_detector_is_not_that_kind() {
    let mut rule = detector(
        "calls-failing",
        "[[rule]]\nname = \"calls-failing\"\nmetric = \"kurrentdb.errors\"\nopen = { above = 0 }\n",
    );
    let findings = measures(&mut *rule, "errors", &[], &[(0, 1.0), (1, 1.0)]);
    assert!(Kind::of(&findings[0].key).is_none());
}

#[test]
fn single_pause_opens_only_with_a_limit_in_the_file() {
    for (keys, opens) in [("severity = \"error\"", false), ("open = { above = \"700ms\" }", true)] {
        let mut pauses = detector("gc-pause", &format!("[detector.gc-pause]\n{keys}"));
        measures(&mut *pauses, "gc_pause_single", &[], &[(0, 1.0)]);
        let findings = measures(&mut *pauses, "gc_pause_duration_max_seconds", &[], &[(0, 1.0)]);
        assert_eq!(opened(&findings).is_some(), opens, "{keys}");
    }
}

#[test]
fn old_parked_messages_are_critical_only_after_growth_or_with_a_limit_in_the_file() {
    for (keys, growth, is_critical) in [("", 0.0, false), ("", 1.0, true), ("critical = 100", 0.0, true)] {
        let mut parked = detector("subscription-parked", &format!("[detector.subscription-parked]\n{keys}"));
        let values: Vec<_> = (0..15).map(|minute| (minute, 500.0 + growth * minute as f64)).collect();
        let labels = [("event_stream_id", "orders"), ("group_name", "billing")];
        let (_, severity) =
            opened(&measures(&mut *parked, "persistent_sub_parked_messages", &labels, &values)).expect("an issue");
        assert_eq!(severity == Severity::Critical, is_critical, "{keys} {growth}");
    }
}

#[test]
fn age_of_a_scavenge_continues_after_an_interruption_but_not_after_its_end() {
    for (between, opens) in [(1.0, true), (0.0, false)] {
        let mut slow = detector("scavenge-slow", "");
        let ages = [(0, 80_000.0), (1, between), (2, 7_000.0)];
        assert_eq!(
            opened(&measures(&mut *slow, "maintenance_seconds", &[("task", "scavenge")], &ages)).is_some(),
            opens
        );
    }
}
