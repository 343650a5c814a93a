use super::Assumed::{Estimated, Learned, Unknown};
use super::*;

fn tracker(assumed: Assumed) -> SizeTracker {
    let mut saved = SizeMemory::default();
    match assumed {
        Unknown => {}
        Estimated(voters) => saved.estimate(voters),
        Learned(voters) => saved.learn(voters),
    }
    SizeTracker::new(saved, None)
}

#[test]
fn reported_size_is_learned_unless_a_survivor_reports_it() {
    for (before, reported, expected) in [
        (Unknown, Some(1), Learned(1)),
        (Estimated(3), Some(1), Estimated(3)),
        (Learned(3), Some(1), Learned(3)),
        (Estimated(5), Some(3), Learned(3)),
        (Estimated(3), None, Estimated(3)),
    ] {
        let mut tracker = tracker(before);
        tracker.set_reported(reported);
        assert_eq!(tracker.saved.assumed(), expected, "{before:?} {reported:?}");
    }
}

#[test]
fn size_for_each_assumption() {
    // The assumption, the number of configured addresses, and the size with its source.
    for (assumed, listed, expected) in [
        (Learned(3), 5, (3, SizeSource::Learned)),
        (Estimated(1), 3, (1, SizeSource::Estimated)),
        (Estimated(3), 4, (3, SizeSource::Estimated)),
        (Estimated(3), 5, (5, SizeSource::Estimated)),
        (Unknown, 2, (2, SizeSource::Estimated)),
    ] {
        let size = tracker(assumed).size(&Members::default(), listed);
        assert_eq!((size.voters, size.source), expected, "{assumed:?} {listed}");
    }
}
