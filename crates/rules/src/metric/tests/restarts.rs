//! The progress of a rule survives a restart, and the time without the rule does not count.

use super::*;

impl Run {
    fn restart(mut self, rule: MetricRuleBuilder, pause: u32) -> Self {
        let saved = self.rule.save_progress();
        self.second += i64::from(pause);
        self.reload(rule);
        if let Some(saved) = saved {
            self.rule.restore_progress(&saved, seconds(pause.into()));
        }
        self
    }
}

fn for_a_minute(limit: f64) -> MetricRuleBuilder {
    rule(Query::value("m"), Limit::above(limit).with_duration(seconds(60)))
}

#[test]
fn the_time_beyond_the_limit_continues_without_the_pause() {
    for (limit, pause, expected) in [
        (100.0, 0, "open 60"),
        (100.0, 30, "open 90"),
        (100.0, 1_000, "open 1060"),
        (100.0, 4_000, "open 4105"),
        (150.0, 0, "open 105"),
    ] {
        let run = Run::new(for_a_minute(100.0)).values(&[200.0; 3]).restart(for_a_minute(limit), pause);
        assert_eq!(run.values(&[200.0; 6]).story(), expected);
    }
}

#[test]
fn a_restart_after_each_sample_still_opens_and_closes() {
    let rule = || {
        let open = Limit::above(1.0).with_duration(seconds(30));
        rule(Query::rate("m", seconds(60)), open).with_close(Limit::below(1.0).with_duration(seconds(30)))
    };
    let mut run = Run::new(rule());
    for scrape in 0..14 {
        run = run.values(&[f64::from(scrape.min(5)) * 100.0]).restart(rule(), 5);
    }
    let story = run.story();
    assert!(story.starts_with("open 60") && story.ends_with("closed 200"), "{story}");
}

#[test]
fn a_share_keeps_its_counters() {
    let mut run = Run::new(server_errors());
    for count in [0.0, 10.0] {
        run.scrape(&[("m", "200", count), ("m", "500", count)]);
        run = run.restart(server_errors(), 5);
    }
    assert_eq!(run.story(), "open 20");
}

#[test]
fn a_series_that_vanishes_before_a_restart_is_absent_after_it() {
    let run = Run::new(absent()).values(&[1.0]).silence(1).restart(absent(), 500).silence(3);
    assert_eq!((run.story().as_str(), run.last().key.resource().is_empty()), ("open 560", false));
    assert_eq!(Run::new(absent()).silence(2).restart(absent(), 500).silence(3).story(), "open 561");
}

#[test]
fn a_healthy_value_has_no_progress_and_unknown_progress_is_ignored() {
    let mut run = Run::new(for_a_minute(100.0)).values(&[1.0]);
    assert_eq!(run.rule.save_progress(), None);
    run.rule.restore_progress("{\"rule\":7", seconds(1));
    assert_eq!(run.values(&[200.0; 5]).story(), "open 75");
}

#[test]
fn a_rate_continues_after_a_pause_longer_than_its_period() {
    let rule = || rule(Query::rate("m", seconds(60)), Limit::above(5.0).with_duration(seconds(60)));
    let counts = |range: std::ops::Range<u32>| range.map(|scrape| f64::from(scrape) * 100.0).collect::<Vec<_>>();
    let run = Run::new(rule()).values(&counts(0..8)).restart(rule(), 600);
    assert_eq!(run.values(&counts(8..11)).story(), "open 735");
}

#[test]
fn closing_the_last_absent_series_opens_no_further_issue() {
    let mut run = Run::new(absent()).values(&[1.0]).silence(5);
    let story = run.story();
    let issue = run.last().clone();
    run.rule.forget_issue(&issue);
    let run = run.silence(1).restart(absent(), 5).silence(10);
    assert!(!run.story().replace(&story, "").contains("open"), "{}", run.story());
    assert!(run.rule.blind_spot().is_some());
}

#[test]
fn a_series_that_continues_with_further_labels_is_not_absent() {
    let mut run = Run::new(absent());
    run.step([Sample::new("m", node(), 1.0, "1", texts::date(0)).unwrap().into()]);
    let mut run = run.restart(absent(), 5);
    (0..10).for_each(|_| run.scrape(&[("m", "db", 1.0)]));
    assert_eq!(run.story(), "");
}

#[test]
fn reloads_do_not_keep_the_issue_about_max_series_open() {
    let rule = || for_a_minute(100.0).with_max_series(1);
    let mut run = Run::new(rule());
    run.scrape(&[("m", "x", 1.0), ("m", "y", 1.0)]);
    for _ in 0..6 {
        run = run.restart(rule(), 0).silence(1);
    }
    assert_eq!(run.story(), "open 1, closed 61");
}

#[test]
fn reloads_do_not_hide_that_an_issue_is_stale() {
    let mut run = Run::new(for_a_minute(100.0)).values(&[200.0; 5]);
    for _ in 0..6 {
        run = run.restart(for_a_minute(100.0), 0).silence(1);
    }
    assert!(run.last().stale, "{}", run.story());
}
