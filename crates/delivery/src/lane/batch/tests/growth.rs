//! The size of the batches of a lane that falls behind.

use tidegate_sink::SinkErrorKind;

use super::*;
use crate::Health;
use crate::lane::fixture::{failed, rejected};

fn rig() -> Rig {
    let profile = Profile::new("hook").with_batch(2).with_largest_batch(20, 1 << 20);
    Rig::with(profile, Policy::new().with_linger(Duration::ZERO))
}

/// Delivers a backlog with one call per second. Returns the sizes of the batches.
fn sizes(rig: &mut Rig, calls: usize) -> Vec<usize> {
    let call = |_| {
        rig.offer_many(50_usize.saturating_sub(rig.lane.waiting()));
        let sent = rig.sent();
        rig.pass(1_000);
        rig.accept(&sent);
        sent.batch.len()
    };
    (0..calls).map(call).collect()
}

#[test]
fn batches_grow_only_during_a_lasting_backlog() {
    let mut rig = rig();
    for _ in 0..10 {
        rig.offer_many(8);
        for _ in 0..4 {
            let sent = rig.sent();
            rig.pass(1_000);
            rig.accept(&sent);
            assert_eq!(sent.batch.len(), 2, "a burst of 4 s");
        }
    }
    assert_eq!(sizes(&mut rig, 10), [2, 2, 2, 2, 2, 4, 8, 16, 20, 20]);
}

#[test]
fn failed_size_is_avoided_for_ten_minutes_and_neither_pauses_nor_rejects() {
    for result in [failed(SinkErrorKind::Unauthorized), failed(SinkErrorKind::Unconfirmed), Ok(vec![rejected(); 16])] {
        let mut rig = rig();
        sizes(&mut rig, 7);
        let large = rig.sent();
        rig.settle(&large, result);
        assert_eq!((large.batch.len(), rig.gate.health()), (16, Health::Working));
        rig.pass(2_000);
        let again = rig.sent();
        assert_eq!(again.said(), large.said()[..2]);
        rig.accept(&again);
        assert_eq!(sizes(&mut rig, 590).into_iter().max(), Some(8));
        assert_eq!((sizes(&mut rig, 15).into_iter().max(), rig.lane.rejected()), (Some(20), 0));
    }
}
