use tidegate_base::Random;
use tidegate_detect::Ledger;
use tidegate_event::Labels;
use tidegate_event::Severity;
use tidegate_matcher::Matchers;

use super::*;

mod blind_spots;
mod restarts;
mod values;

fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

fn matchers(text: &str) -> Matchers {
    text.parse().unwrap()
}

fn node() -> Resource {
    Resource::new().with_cluster("shop").with_node("a")
}

fn rule(query: Query, open: Limit) -> MetricRuleBuilder {
    MetricRule::builder(RuleAlert::new("r"), query, open)
}

fn depth() -> MetricRuleBuilder {
    rule(Query::value("m"), Limit::above(100.0))
}

fn absent() -> MetricRuleBuilder {
    MetricRule::absent(RuleAlert::new("r"), Query::value("m"), seconds(60))
}

/// A rule with a ledger. Each scrape is followed by 15 ticks.
struct Run {
    rule: MetricRule,
    ledger: Ledger,
    second: i64,
    events: Vec<IssueEvent>,
}

impl Run {
    fn new(rule: MetricRuleBuilder) -> Self {
        let mut ledger = Ledger::new(Random::seeded(1));
        ledger.set_steady_issues(false);
        Self { rule: rule.build().unwrap(), ledger, second: 0, events: Vec::new() }
    }

    fn reload(&mut self, rule: MetricRuleBuilder) {
        self.rule = rule.build().unwrap();
        self.show_issues();
    }

    fn show_issues(&mut self) {
        for issue in self.ledger.open() {
            self.rule.observe(&Signal::Event(issue.clone().into()), &mut Vec::new());
        }
    }

    fn step(&mut self, signals: impl IntoIterator<Item = Signal>) {
        let mut findings = Vec::new();
        for signal in signals {
            self.rule.observe(&signal, &mut findings);
        }
        for _ in 0..15 {
            self.second += 1;
            self.rule.tick(texts::date(self.second * 1_000), &mut findings);
        }
        self.events.extend(findings.into_iter().filter_map(|finding| self.ledger.apply(finding)));
    }

    /// Submits samples as metric, value of the label `k`, and value.
    fn scrape(&mut self, samples: &[(&str, &str, f64)]) {
        let at = texts::date(self.second * 1_000);
        self.step(samples.iter().map(|(name, label, value)| {
            let sample = Sample::new(*name, node(), *value, "1", at).unwrap();
            sample.with_labels([("k", *label)].into_iter().collect()).into()
        }));
    }

    fn values(mut self, values: &[f64]) -> Self {
        for value in values {
            self.scrape(&[("m", "x", *value)]);
        }
        self
    }

    fn silence(mut self, scrapes: usize) -> Self {
        (0..scrapes).for_each(|_| self.scrape(&[]));
        self
    }

    /// Marks the end of the series of `m` with these values of `k`, in a scrape without samples.
    fn end(mut self, labels: &[&str]) -> Self {
        let at = texts::date(self.second * 1_000);
        self.step(labels.iter().map(|label| {
            let marker = Sample::new(SERIES_ENDED, node(), 1.0, "1", at).unwrap();
            marker.with_labels([(METRIC_LABEL, "m"), ("k", *label)].into_iter().collect()).into()
        }));
        self
    }

    fn gaps(mut self, scrapes: usize) -> Self {
        let gap = Signal::Gap { resource: node().with_part("metrics"), why: "refused".to_owned() };
        (0..scrapes).for_each(|_| self.step([gap.clone()]));
        self
    }

    /// Returns the events, such as `open 30, closed 45`.
    fn story(&self) -> String {
        let state = |event: &IssueEvent| if event.stale { "stale" } else { event.state.as_str() };
        let events = self.events.iter().map(|event| format!("{} {}", state(event), event.at.timestamp()));
        events.collect::<Vec<_>>().join(", ")
    }

    fn last(&self) -> &IssueEvent {
        self.events.last().unwrap()
    }
}

#[test]
fn opens_after_its_duration_and_closes_at_the_limit() {
    let open = Limit::above(100.0).with_duration(seconds(30));
    let run = Run::new(rule(Query::value("m"), open)).values(&[101.0, 100.0, 101.0, 102.0, 120.0, 100.0]);
    assert_eq!(run.story(), "open 60, closed 75");
    assert_eq!(run.events[0].summary, r#"r: m{k="x"} is 120 on node a of cluster shop (limit 100)"#);
    assert_eq!((&*run.events[0].cause, run.events[0].began_at().timestamp()), ("Rule: m above 100 for 30 s.", 30));
}

#[test]
fn a_lower_limit_has_its_own_close_and_critical_value() {
    let rule = rule(Query::value("m"), Limit::below(10.0)).with_critical(2.0);
    let rule = rule.with_close(Limit::above(20.0).with_duration(seconds(15)));
    let run = Run::new(rule).values(&[10.0, 9.0, 2.0]);
    assert_eq!((run.story().as_str(), run.last().severity), ("open 15, open 30", Severity::Critical));
    let run = run.values(&[20.0, 21.0]);
    assert!(run.last().is_recovered());
    assert!(run.values(&[21.0]).story().ends_with("open 45, open 60, closed 75"));
}

#[test]
fn a_gap_restarts_the_duration_and_closes_nothing() {
    let open = Limit::above(100.0).with_duration(seconds(15));
    let run = Run::new(rule(Query::value("m"), open)).values(&[200.0]).gaps(1).values(&[200.0, 200.0]).gaps(20);
    assert_eq!((run.story().as_str(), run.last().cause.as_str()), ("open 45, stale 60", "refused"));
}

#[test]
fn a_gap_without_a_node_does_not_affect_the_series_of_a_node() {
    let mut run = Run::new(depth());
    let sample = Sample::new("m", node().with_part("logs"), 200.0, "1", texts::date(0)).unwrap();
    run.step([Signal::Event(sample.into())]);
    run.step([Signal::Gap { resource: Resource::new().with_part("logs"), why: "no file".to_owned() }]);
    assert_eq!(run.story(), "open 0");
}

#[test]
fn a_vanished_series_is_stale_until_the_rule_excludes_it() {
    let mut run = Run::new(depth()).values(&[200.0]).silence(40);
    assert_eq!(run.story(), "open 0, stale 61");
    assert!(run.last().cause.contains("tidegate close"));
    run.reload(rule(Query::value("m").with_matchers(matchers(r#"k!="x""#)), Limit::above(100.0)));
    assert_eq!(run.silence(1).last().cause, "The rule no longer matches this series.");
}

#[test]
fn a_vanished_series_can_close_unless_its_target_fails() {
    let run = Run::new(depth().with_close_absent(seconds(120))).values(&[200.0]).gaps(20);
    assert_eq!(run.story(), "open 0, stale 15");
    assert_eq!(run.silence(10).story(), "open 0, stale 15, stale 361, closed 420");
}

#[test]
fn one_side_of_a_ratio_closes_nothing() {
    let mut run = Run::new(rule(Query::value("m").with_divisor("all", Matchers::default()), Limit::above(0.5)));
    run.scrape(&[("m", "x", 9.0), ("all", "x", 10.0)]);
    (0..6).for_each(|_| run.scrape(&[("all", "x", 100.0)]));
    assert_eq!(run.story(), "open 0, stale 61");
}

#[test]
fn a_rate_continues_through_a_reset() {
    let run = Run::new(rule(Query::rate("m", Duration::ZERO), Limit::above(1.0)));
    assert_eq!(run.values(&[1_000.0, 1_015.0, 1_045.0, 30.0, 45.0]).story(), "open 30, closed 60");
}

#[test]
fn a_partial_rate_proves_only_a_high_value() {
    let high = || rule(Query::rate("m", seconds(60)), Limit::above(0.0));
    let mut run = Run::new(high()).values(&[0.0, 1.0, 1.0]);
    run.reload(high());
    assert_eq!(run.values(&[1.0; 6]).story(), "open 15, closed 105");
    let low = Run::new(rule(Query::rate("m", seconds(60)), Limit::below(1.0)));
    assert_eq!(low.values(&[0.0, 15.0, 30.0, 45.0, 60.0, 74.0]).story(), "open 75");
}

#[test]
fn a_long_rate_drops_old_increases() {
    let run = Run::new(rule(Query::rate("m", seconds(3_600)), Limit::above(0.0))).values(&[0.0]).values(&[5.0; 260]);
    assert!(run.last().is_closed() && (3_500..3_750).contains(&run.last().at.timestamp()), "{}", run.story());
}

#[test]
fn a_ratio_pairs_equal_labels() {
    let query = Query::rate("sum", Duration::ZERO).with_divisor("count", Matchers::default());
    let mut run = Run::new(rule(query, Limit::above(0.5)));
    for step in [0.0, 1.0, 1.0, 1.0, 1.0, 1.0, 1.0] {
        run.scrape(&[
            ("sum", "x", 6.0 * step),
            ("sum", "y", 6.0 * step),
            ("count", "y", 20.0 * step),
            ("count", "x", 10.0 * step),
        ]);
    }
    assert_eq!(run.story(), "open 15, closed 30", "the traffic has stopped");
    assert_eq!(run.last().key.resource().part.as_deref(), Some(r#"k="x""#));
    assert!(run.last().cause.starts_with("The ratio has no value, as when both sides are 0."));
}

#[test]
fn a_ratio_adds_up_the_labels_of_its_divisor() {
    let query = Query::value("m").with_matchers(matchers(r#"k!="200", instance="a""#));
    let mut run = Run::new(rule(query.with_divisor("m", matchers(r#"k!="""#)), Limit::above(0.1)));
    for failed in [1.0, 10.0, 1.0] {
        run.scrape(&[("m", "500", failed), ("m", "503", failed), ("m", "200", 80.0)]);
    }
    assert_eq!(run.story(), "open 15, closed 30");
    assert_eq!(run.events[0].summary, r#"r: the share of m{k!="200"} is 0.2 on node a of cluster shop (limit 0.1)"#);
}

#[test]
fn reports_a_metric_that_never_appeared_and_a_series_that_vanished() {
    let mut run = Run::new(absent()).silence(5).values(&[1.0]).silence(5);
    run.reload(absent());
    let run = run.silence(1).values(&[1.0]);
    assert_eq!(run.story(), "open 61, closed 75, open 135, closed 180");
    assert!(run.events[0].key.resource().is_empty() && !run.last().key.resource().is_empty());
}

#[test]
fn a_step_forward_does_not_count_as_absence() {
    let mut run = Run::new(absent()).values(&[1.0]);
    run.second += 7_200;
    run.rule.step_clock(chrono::TimeDelta::hours(2));
    assert_eq!(run.silence(4).story(), "open 7260");
}

#[test]
fn the_series_of_a_failing_target_are_not_absent() {
    assert_eq!(Run::new(absent()).values(&[1.0]).gaps(20).silence(4).story(), "open 360");
}

#[test]
fn reports_the_series_beyond_the_limit() {
    let mut run = Run::new(depth().with_max_series(1));
    run.scrape(&[("m", "x", 1.0), ("m", "y", 200.0), ("m", "z", 1.0)]);
    assert!(run.last().cause.contains(r#"at least 2 more, such as k="y" on node a"#));
    let status = run.rule.status().unwrap();
    assert_eq!((status.matched, status.left_out), (1, 2));
    let mut run = run.silence(20);
    run.scrape(&[("m", "y", 200.0)]);
    assert_eq!(run.story(), "open 1, closed 61, open 315");
}

#[test]
fn an_open_issue_follows_a_changed_rule() {
    let labelled = |team: &str| {
        let alert = RuleAlert::new("r").with_labels([("k", team)].into_iter().collect()).unwrap();
        MetricRule::builder(alert, Query::value("m"), Limit::above(100.0))
    };
    let mut run = Run::new(labelled("db")).values(&[200.0]);
    run.reload(labelled("ops"));
    let mut run = run.values(&[200.0]);
    assert_eq!((run.story().as_str(), &**run.last().label_view().value("k").unwrap()), ("open 0, open 15", "ops"));
    run.reload(rule(Query::value("other"), Limit::above(100.0)));
    assert!(run.silence(1).last().is_closed());
}

#[test]
fn the_part_of_an_issue_identifies_its_series() {
    for part in [None, Some(Name::from("/var"))] {
        for value in ["", "a\", b=\"c", "\\n\n", "x {y}"] {
            let labels: Labels = [("a", value), ("z", "1")].into_iter().collect();
            assert_eq!(identity::parse(identity::format(part.as_ref(), &labels).as_ref()), (part.clone(), labels));
        }
        assert_eq!(identity::parse(part.as_ref()), (part, Labels::new()));
    }
}

#[test]
fn rejects_invalid_settings() {
    for (rule, start) in [
        (depth().with_close(Limit::above(1.0)), "`close.above` has the same direction"),
        (depth().with_close(Limit::below(101.0)), "`close.below` is 101"),
        (depth().with_critical(99.0), "`critical` is 99"),
        (depth().with_max_series(0), "`max_series` is 0"),
        (absent().with_critical(1.0), "`critical` cannot"),
        (rule(Query::value("m{a=\"b\"}"), Limit::above(1.0)), "`metric` is"),
        (rule(Query::value("m"), Limit::above(f64::NAN)), "`open.above` is NaN"),
        (rule(Query::value("m").with_divisor("m", Matchers::default()), Limit::above(1.0)), "`divided_by` is the same"),
    ] {
        let error = rule.build().unwrap_err().to_string();
        assert!(error.starts_with(start), "{error}");
    }
}

fn server_errors() -> MetricRuleBuilder {
    let query = Query::rate("m", seconds(30)).with_matchers(matchers(r#"k="500""#));
    rule(query.with_divisor("m", matchers(r#"k!="""#)), Limit::above(0.1)).with_stale_after(seconds(600))
}

#[test]
fn a_share_without_a_dividend_is_zero() {
    let mut run = Run::new(server_errors());
    for count in [0.0, 10.0, 20.0] {
        run.scrape(&[("m", "200", count), ("m", "500", count)]);
    }
    for count in [5.0, 15.0] {
        run.scrape(&[("m", "200", count)]);
    }
    assert_eq!(run.story(), "open 15, closed 60");
}

#[test]
fn a_dividend_beyond_max_series_is_not_zero() {
    let rule = || server_errors().with_max_series(2);
    let mut run = Run::new(rule());
    for count in [0.0, 10.0, 20.0] {
        run.scrape(&[("m", "200", count), ("m", "500", count)]);
    }
    run.reload(rule());
    for count in [30.0, 40.0, 50.0, 60.0, 70.0] {
        run.scrape(&[("m", "200", count), ("m", "404", count), ("m", "500", count)]);
    }
    assert!(run.story().starts_with("open 15") && !run.story().contains("closed"), "{}", run.story());
}

#[test]
fn a_vanished_series_does_not_dilute_a_ratio() {
    let mut run = Run::new(server_errors());
    for count in [0.0, 1.0, 2.0] {
        run.scrape(&[("m", "200", count * 1_000.0), ("m", "500", count)]);
    }
    for count in [3.0, 4.0] {
        run.scrape(&[("m", "500", count)]);
    }
    assert_eq!(run.story(), "open 60");
}

#[test]
fn a_partial_rate_is_a_lower_bound_and_keeps_the_severity() {
    let calls = || rule(Query::rate("m", seconds(60)), Limit::above(1.0)).with_critical(5.0);
    let mut run = Run::new(calls()).values(&[0.0, 600.0]);
    run.reload(calls());
    let run = run.values(&[0.0, 70.0, 140.0, 210.0]);
    assert!(run.events.iter().all(|event| event.severity == Severity::Critical));
    assert!(run.events[0].summary.starts_with(r#"r: the rate of m{k="x"} is at least 10"#));
    let run = run.values(&[280.0]);
    assert!(run.last().severity == Severity::Warning && !run.last().summary.contains("at least"));
}

#[test]
fn a_closed_issue_has_a_neutral_title() {
    let title = r#"Rule r for k="x" on node a of cluster shop"#;
    assert_eq!(Run::new(depth()).values(&[200.0, 1.0]).last().summary, title);
    let mut run = Run::new(depth()).values(&[200.0]);
    let key = run.last().key.clone();
    assert_eq!(run.ledger.close(&key, "Removed.", texts::date(0)).unwrap().summary, title);
}

#[test]
fn the_cause_has_the_value_if_the_summary_is_a_template() {
    let alert = RuleAlert::new("r").with_summary("Too many").unwrap();
    let run = Run::new(MetricRule::builder(alert, Query::value("m"), Limit::above(100.0))).values(&[200.0]);
    assert!(run.last().cause.starts_with("Measured 200 (limit 100). Rule:"));
}

#[test]
fn a_metric_is_not_called_absent_while_a_target_fails() {
    let mut run = Run::new(absent()).gaps(5);
    assert_eq!(run.last().summary, "r: no sample of m has arrived, and node a of cluster shop could not be read");
    run = run.silence(5);
    assert_eq!(run.ledger.tick(texts::date(1_000_000))[0].summary, "r: m is absent");
}

#[test]
fn an_issue_that_is_shown_again_counts_once() {
    let mut run = Run::new(depth().with_max_series(2)).values(&[200.0]);
    run.show_issues();
    run.scrape(&[("m", "y", 200.0)]);
    assert_eq!(run.last().key.resource().part.as_deref(), Some(r#"k="y""#));
}

#[test]
fn keeps_counting_when_the_clock_is_set_back() {
    for query in [Query::value("m"), Query::rate("m", seconds(30))] {
        for step in [40, 70, 90, 3_600] {
            let run =
                Run { second: 10_000, ..Run::new(rule(query.clone(), Limit::above(1.0).with_duration(seconds(75)))) };
            let mut run = run.values(&[100.0, 200.0, 300.0, 400.0, 500.0]);
            run.second -= step + 15;
            let run = run.silence(1).values(&[600.0]);
            assert_eq!(run.story(), "", "{query:?} {step}");
            assert!(run.values(&[700.0, 800.0]).story().starts_with("open"), "{query:?} {step}");
        }
    }
}

#[test]
fn recovery_and_relapse_are_reported_at_once() {
    let run = Run::new(depth().with_close(Limit::below(100.0).with_duration(seconds(300)))).values(&[500.0, 5.0]);
    assert!(run.last().is_recovered());
    assert!(!run.values(&[500.0]).last().is_recovered());
}

#[test]
fn a_rule_for_absent_series_receives_no_replacement_for_them() {
    assert!(!absent().build().expect("valid").inputs().has_fallback());
}
