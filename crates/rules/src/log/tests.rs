use std::time::Duration;

use tidegate_detect::{IssueDetails, SeriesState};
use tidegate_event::{EpisodeId, Fields, IssueEvent, IssueKey, LogLevel, Severity};

use super::*;

fn at(seconds: i64) -> DateTime<Utc> {
    DateTime::UNIX_EPOCH + TimeDelta::days(20_000) + TimeDelta::seconds(seconds)
}

fn node(name: &str) -> Resource {
    Resource::new().with_cluster("shop").with_node(name)
}

fn payments() -> LogRuleBuilder {
    LogRule::builder(RuleAlert::new("payment-errors")).with_pattern(r"payment \d+ failed")
}

struct Run {
    rule: LogRule,
    now: i64,
    findings: Vec<Finding>,
}

impl Run {
    fn new(builder: LogRuleBuilder) -> Self {
        let mut run = Self { rule: builder.build().expect("valid"), now: -1, findings: Vec::new() };
        run.until(0);
        run
    }

    fn until(&mut self, end: i64) {
        while self.now < end {
            self.now += 1;
            self.rule.tick(at(self.now), &mut self.findings);
        }
    }

    fn send(&mut self, signal: impl Into<Signal>) {
        self.rule.observe(&signal.into(), &mut self.findings);
    }

    fn fail(&mut self, seconds: i64) {
        self.until(seconds);
        self.send(LogRecord::new(node("a"), format!("payment {} failed", seconds.abs()), at(seconds)));
    }

    /// Returns each change of state with its second.
    fn changes(&self) -> Vec<(&'static str, i64)> {
        let state = |finding: &Finding| match finding.condition {
            Condition::Met(_) => "open",
            Condition::Cleared { .. } => "closed",
            Condition::Unknown { .. } => "unknown",
        };
        let mut changes: Vec<_> =
            self.findings.iter().map(|one| (state(one), (one.at - at(0)).num_seconds())).collect();
        changes.dedup_by_key(|(state, _)| *state);
        changes
    }

    fn details(&self) -> &IssueDetails {
        let Some(Finding { condition: Condition::Met(details), .. }) = self.findings.last() else { panic!("not open") };
        details
    }
}

#[test]
fn opens_at_the_count_and_closes_below_it() {
    let mut run = Run::new(payments().with_count(3));
    for second in [0, 200, 400, 450, 600, 620] {
        run.fail(second);
    }
    run.until(700);
    assert_eq!(run.details().summary, "Rule payment-errors matches the log of node a of cluster shop");
    let cause = "5 lines with \"payment \\d+ failed\" since 2024-10-04 00:03:20 UTC. The issue opens at 3 lines within 5 min. \
                 At 2024-10-04 00:07:30 UTC: \"payment 450 failed\". At 2024-10-04 00:10:00 UTC: \"payment 600 failed\". \
                 At 2024-10-04 00:10:20 UTC: \"payment 620 failed\".";
    assert_eq!(run.details().cause, cause);
    run.until(2000);
    assert_eq!(run.changes(), [("open", 450), ("closed", 751)]);
}

#[test]
fn a_quiet_time_needs_no_matching_line() {
    let mut run = Run::new(payments().with_count(2).with_quiet(Duration::from_mins(10)));
    for second in [0, 1, 500] {
        run.fail(second);
    }
    run.until(3000);
    assert_eq!(run.changes(), [("open", 1), ("closed", 1100)]);
}

#[test]
fn late_lines_count_by_their_own_times() {
    let changes = |times: &[i64], has_ticked: bool| {
        let mut run = Run::new(payments().with_count(2));
        if !has_ticked {
            run.rule = payments().with_count(2).build().expect("valid");
        }
        for second in times {
            run.fail(*second);
        }
        run.until(1);
        run.changes().len()
    };
    for has_ticked in [true, false] {
        assert_eq!(changes(&[-7200, -7190, -3000], has_ticked), 1, "a burst while the agent was stopped");
        assert_eq!(changes(&[-7200, -3600, -1], has_ticked), 0, "single lines that are read together");
        assert_eq!(changes(&[-200_000, -199_999], has_ticked), 0, "history");
        assert_eq!(changes(&[-200_000, -199_999, -5, -4], has_ticked), 1, "a burst after history");
    }
}

#[test]
fn a_gap_keeps_the_issue_open_until_the_log_continues() {
    let mut run = Run::new(payments());
    run.fail(0);
    run.send(Signal::Gap { resource: node("a").with_part("logs"), why: "app.log is missing".to_owned() });
    run.until(1000);
    run.send(LogRecord::new(node("a"), "started", at(1000)));
    run.until(2000);
    assert_eq!(run.changes(), [("open", 0), ("unknown", 1), ("open", 1001), ("closed", 1301)]);
}

#[test]
fn an_open_issue_survives_a_restart() {
    let mut run = Run::new(payments().with_count(3));
    let key = IssueKey::new("payment-errors", node("a"));
    run.send(IssueEvent::new(key.clone(), EpisodeId::new(at(-900), [0; 10]), Severity::Warning, "Open", at(-900)));
    run.until(1000);
    assert_eq!((run.changes(), &run.findings[0].key), (vec![("closed", 301)], &key));
}

#[test]
fn a_line_must_meet_all_conditions() {
    let rule = payments().with_level(LogLevel::Error).with_field("shop", "köln/1").with_field("status", "500");
    let rule = rule.with_matchers("instance!=\"test\"".parse().expect("valid"));
    let fields = |json: &str| Fields::from_json(json.to_owned()).expect("an object");
    let line = LogRecord::new(node("a"), "payment 1 failed", at(0)).with_level(LogLevel::Fatal);
    let line = line.with_fields(fields(r#"{"shop":"k\u00f6ln\/1","status":500}"#));
    let other = || LogRecord { message: "payment failed".to_owned(), ..line.clone() };
    for (record, matches) in [
        (line.clone(), true),
        (other(), false),
        (other().with_exception("Error: payment 2 failed"), true),
        (line.clone().with_level(LogLevel::Warning), false),
        (LogRecord { level: None, ..line.clone() }, false),
        (LogRecord { resource: node("test"), ..line.clone() }, false),
        (line.clone().with_fields(fields(r#"{"shop":"köln/1","status":5000}"#)), false),
    ] {
        let mut run = Run::new(rule.clone());
        run.send(record.clone());
        assert_eq!(!run.findings.is_empty(), matches, "{record:?}");
    }
}

#[test]
fn quotes_are_short_plain_lines_and_no_templates() {
    let alert = RuleAlert::new("errors").with_labels(Labels::from_iter([("team", "pay")])).expect("valid");
    let alert = alert.with_summary("{{ labels.team }}: {{ value }} of {{ limit }} on {{ node }}").expect("valid");
    let mut run = Run::new(LogRule::builder(alert).with_pattern("failed"));
    run.send(LogRecord::new(node("a"), format!("failed\n\u{1b}{{{{ kind }}}} {}", "€".repeat(9000)), at(0)));
    assert_eq!(run.details().summary, "pay: 1 of 1 on a");
    let quote = &run.details().cause;
    assert!(quote.contains("UTC: \"failed {{ kind }} €") && quote.ends_with("…\".") && quote.len() < 800, "{quote}");
}

#[test]
fn nodes_beyond_the_limit_share_an_issue() {
    let mut run = Run::new(payments());
    for number in 0..MAX_NODES + 50 {
        run.send(LogRecord::new(node(&number.to_string()), "started", at(0)));
    }
    run.fail(0);
    assert_eq!(run.details().summary, "Rule payment-errors matches the logs of nodes beyond the limit of 10000");
    let status = run.rule.status().expect("a status");
    assert_eq!((status.matched, status.series.len()), (MAX_NODES + 1, RuleStatus::MAX_SERIES));
    assert_eq!((status.series[0].state, status.series[1].state), (SeriesState::Open, SeriesState::Ok));
    for second in [1, 200_000] {
        run.rule.tick(at(second), &mut run.findings);
    }
    assert!(run.rule.nodes.is_empty());
}

#[test]
fn the_issue_of_an_excluded_node_closes() {
    let mut run = Run::new(payments().with_matchers("instance!=\"a\"".parse().expect("valid")));
    let key = IssueKey::new("payment-errors", node("a"));
    run.send(IssueEvent::new(key, EpisodeId::new(at(-900), [0; 10]), Severity::Warning, "Open", at(-900)));
    run.send(Signal::Gap { resource: node("a").with_part("logs"), why: "app.log is missing".to_owned() });
    run.until(1000);
    assert_eq!(run.changes(), [("closed", 1)]);
}
