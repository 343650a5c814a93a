//! The heap of a server.

use super::*;
use crate::machine::{Heap, Usage};
use crate::test_util::{cause, observe, pending, verdicts};

/// Plays a response every 15 s from `start`: the used percent of the heap, and the number of full collections.
fn play(detector: &mut Threshold, start: i64, responses: &[(u8, u8)]) -> Vec<Finding> {
    let respond = |(&(percent, collections), seconds): (&(u8, u8), i64)| {
        let heap = Heap { usage: Usage { used: f64::from(percent), size: 100.0 }, collections: collections.into() };
        observe(detector, &Sample::carrying(Heap::METRIC, node("a").with_part(Heap::PART), heap, at(seconds)).into())
    };
    responses.iter().zip((start..).step_by(15)).flat_map(respond).collect()
}

fn detector() -> Threshold {
    Threshold::memory_usage().build().unwrap()
}

#[test]
fn opens_after_three_responses_with_a_collection_from_each_to_the_next() {
    let cases: [(&[_], &[&str]); 6] = [
        (&[(96, 7), (96, 8), (96, 9)], &["30 met"]),
        (&[(80, 7), (96, 7), (96, 8), (96, 9)], &["45 met"]),
        (&[(96, 7); 20], &[]),
        (&[(96, 7), (96, 8), (96, 8), (96, 9), (96, 9)], &[]),
        (&[(96, 7), (96, 8), (90, 9), (96, 10), (96, 11)], &[]),
        // The server has restarted.
        (&[(96, 7), (96, 8), (96, 1), (96, 2)], &[]),
    ];
    for (responses, expected) in cases {
        let mut detector = detector();
        assert_eq!(verdicts(&play(&mut detector, 0, responses)), expected, "{responses:?}");
        assert_eq!(pending(&detector), [], "{responses:?}");
    }
}

#[test]
fn stays_a_warning_without_further_collections_and_closes_after_five_minutes() {
    let mut detector = detector();
    let findings = play(&mut detector, 0, &[(96, 7), (96, 8), (96, 9), (99, 9), (99, 9)]);
    let last = details(findings.last().unwrap());
    assert_eq!(
        (&*last.summary, last.severity),
        ("Heap on node a of cluster orders is 99.0 % used (limit 90 %)", Severity::Warning)
    );
    assert_eq!(cause(&findings[0]), "96 B of 100 B used (96.0 %, limit 90 %).");
    assert!(last.remedy.contains("more memory") && last.remedy.contains("--ok-to-stop a`"), "{}", last.remedy);
    assert_eq!(verdicts(&play(&mut detector, 75, &[(20, 1); 21])), ["75 met", "375 cleared"]);
}

#[test]
fn has_the_threshold_and_the_remedy_of_its_kind() {
    let builder = Threshold::memory_usage().with_open(Rule::at_once(0.93)).with_remedy("Call us.");
    let findings = play(&mut builder.build().unwrap(), 0, &[(92, 1), (92, 2), (92, 3), (94, 4), (94, 5), (94, 6)]);
    assert_eq!(verdicts(&findings), ["75 met"]);
    assert_eq!(&*details(&findings[0]).remedy, "Call us.");
}

#[test]
fn title_names_the_heap_after_the_end() {
    let key = tidegate_event::IssueKey::new("memory-usage", node("a").with_part(Heap::PART));
    assert_eq!(crate::kinds::title::of(&key).as_deref(), Some("High heap usage on node a of cluster orders"));
}
