//! The warning about a large state of servers before 25.1.

use super::*;
use crate::Threshold;

fn detector() -> StateSize {
    StateSize::new(Threshold::projection_state_size().build().expect("valid"))
}

fn warning() -> Step {
    let fields = Fields::from_json(r#"{"projectionName":"totals","stateSize":16.200019}"#.to_owned()).expect("JSON");
    let message = "Checkpoint size for the Projection totals is greater than 8 MB.";
    Step::Signal(LogRecord::new(node("a"), message, at(0)).with_fields(fields).into())
}

fn sample(name: &str, label: (&str, &str), value: f64) -> Step {
    let sample = Sample::new(format!("kurrentdb.projection_{name}"), node("a"), value, "1", at(60)).expect("finite");
    Step::Signal(sample.with_labels([label].into_iter().collect()).into())
}

fn list(projection: &str) -> Vec<Step> {
    vec![sample("listed", ("projection", projection), 1.0), sample("count", ("x", "y"), 1.0)]
}

#[test]
fn warning_opens_an_issue_unless_the_server_has_the_metric() {
    let opened = play(&mut detector(), &[warning()]);
    assert_eq!(details(&opened[0]).summary, "State of projection totals on cluster orders is large");
    assert!(cause(&opened[0]).starts_with("The leader logged a checkpoint of 16.2 MB at 2023-11-14"), "{opened:?}");
    assert_eq!(play(&mut detector(), &[sample("state_size_bound", ("bound", "LIMIT"), 9.0), warning()]), []);
}

#[test]
fn issue_closes_after_a_deletion_an_upgrade_or_a_day() {
    let bound = || sample("state_size_bound", ("bound", "LIMIT"), 9.0);
    for (steps, expected) in [
        ([list("totals"), vec![Tick(86_399)]].concat(), None),
        (list("other"), Some("The projection was deleted.")),
        (vec![bound(), bound()], Some("The server now reports the size as a metric.")),
        (vec![Tick(86_400)], Some("The server has not logged the warning again for a day.")),
    ] {
        let opened = play(&mut detector(), &[warning()]).remove(0);
        let issue = open_issue(opened.key.kind(), opened.key.resource().clone(), details(&opened).clone());
        let steps = [vec![Step::Signal(issue.into())], steps].concat();
        let findings = play(&mut detector(), &steps);
        assert_eq!(findings.len(), usize::from(expected.is_some()), "{findings:?}");
        assert!(expected.is_none_or(|expected| cause(&findings[0]).starts_with(expected)), "{findings:?}");
    }
}

#[test]
fn restarts_pause_the_day() {
    let parts: [&[Step]; 3] = [&[warning()], &[Tick(5_000)], &[Tick(86_599), Tick(86_600)]];
    assert_eq!(restarts::across(detector, 100, &parts), ["0 met", "86600 cleared"]);
}
