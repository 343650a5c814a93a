//! Infinities, ratios without a divisor, and series that come and go.

use super::*;

#[test]
fn an_infinity_is_beyond_the_limit() {
    let run = Run::new(depth().with_close_absent(seconds(30))).values(&[f64::MAX; 10]).values(&[f64::MIN]);
    assert_eq!(run.story(), "open 0, closed 150");
    assert_eq!(run.events[0].summary, r#"r: m{k="x"} is +Inf on node a of cluster shop (limit 100)"#);
    assert!(run.last().cause.starts_with("Measured -Inf (limit 100)."));
}

fn failures(open: Limit) -> MetricRuleBuilder {
    rule(Query::rate("m", Duration::ZERO).with_divisor("ok", Matchers::default()), open)
}

fn with_successes(mut run: Run, counts: &[(f64, f64)]) -> Run {
    for (failed, succeeded) in counts {
        run.scrape(&[("m", "x", *failed), ("ok", "x", *succeeded)]);
    }
    run
}

#[test]
fn a_ratio_opens_when_everything_fails() {
    let run = with_successes(Run::new(failures(Limit::above(0.1))), &[(0.0, 7.0), (5.0, 7.0)]);
    assert!(run.last().summary.contains("is +Inf"), "{}", run.last().summary);
}

#[test]
fn a_ratio_without_traffic_opens_nothing_and_closes_after_its_time() {
    assert_eq!(with_successes(Run::new(failures(Limit::below(0.5))), &[(1.0, 1.0); 5]).story(), "");
    let run = Run::new(failures(Limit::above(0.1)).with_close(Limit::below(0.1).with_duration(seconds(30))));
    let run = with_successes(run, &[(0.0, 0.0), (5.0, 5.0), (5.0, 5.0), (5.0, 5.0), (5.0, 5.0)]);
    assert_eq!(run.story(), "open 15, open 30, closed 60");
    assert!(run.events[1].is_recovered() && !run.events[0].is_recovered());
}

#[test]
fn a_scrape_without_the_series_restarts_the_duration_of_a_value_but_not_of_a_rate() {
    let open = Limit::above(1.0).with_duration(seconds(30));
    let story =
        |query| Run::new(rule(query, open)).values(&[0.0, 100.0]).end(&["x"]).values(&[300.0, 400.0, 500.0]).story();
    assert_eq!(story(Query::value("m")), "open 75");
    assert_eq!(story(Query::rate("m", Duration::ZERO)), "open 45");
}

#[test]
fn close_absent_takes_its_time_once_the_target_has_responded() {
    let open = || Run::new(depth().with_close_absent(seconds(20))).values(&[200.0]);
    assert_eq!(open().end(&["x"]).story(), "open 0, closed 20");
    assert_eq!(open().silence(1).gaps(5).story(), "open 0, stale 30", "the request has timed out");
}

#[test]
fn vanished_series_do_not_count_towards_max_series() {
    let vanish: [fn(Run) -> Run; 2] = [|run| run.end(&["x"]), |run| run.silence(5)];
    for vanish in vanish {
        let mut run = vanish(Run::new(depth().with_max_series(1)).values(&[200.0]));
        run.scrape(&[("m", "y", 200.0)]);
        assert_eq!(run.last().key.resource().part.as_deref(), Some(r#"k="y""#));
    }
}

#[test]
fn vanished_series_of_a_sum_do_not_count_towards_max_series() {
    let mut run = Run::new(server_errors().with_max_series(3));
    for (count, old) in [(0.0, true), (9.0, true), (18.0, false), (27.0, false)] {
        let all = [("m", "200", count), ("m", "201", 0.0), ("m", "202", 0.0)];
        run.scrape(&all[..if old { 3 } else { 1 }]);
    }
    for count in [36.0, 45.0] {
        run.scrape(&[("m", "200", count), ("m", "500", count)]);
    }
    assert_eq!((run.story().as_str(), &run.last().key.resource().part), ("open 75", &None));
}

#[test]
fn an_issue_that_a_person_has_closed_opens_again_only_with_new_values() {
    for (rule, expected) in [(depth(), "open 0, stale 61, open 240"), (absent(), "open 60")] {
        let mut run = Run::new(rule).values(&[200.0]).silence(5);
        let issue = run.last().clone();
        assert!(Ledger::can_close(&issue));
        run.ledger.close(&issue.key, "Closed.", issue.at);
        run.rule.forget_issue(&issue);
        for _ in 0..10 {
            run.scrape(&[("m", "y", 1.0)]);
        }
        assert_eq!(run.values(&[200.0]).story(), expected);
    }
}

#[test]
fn close_absent_of_a_sum_takes_its_time_once_all_its_series_have_ended() {
    let mut run = Run::new(server_errors().with_close_absent(seconds(20)));
    for count in [0.0, 10.0] {
        run.scrape(&[("m", "200", count), ("m", "500", count)]);
    }
    assert_eq!(run.end(&["200", "500"]).story(), "open 15, closed 35");
}
