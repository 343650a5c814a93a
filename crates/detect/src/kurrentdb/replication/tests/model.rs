//! Compares the detector with a simple definition that looks at all rounds.

use proptest::prelude::*;

use super::*;
use crate::test_util::is_gap;

const STALE_AFTER: i64 = 100;
const LIMIT: u64 = 64;

#[derive(Debug, Clone, Copy)]
struct Round {
    second: i64,
    mib: u64,
    catching_up: bool,
    follows_gap: bool,
}

/// Returns whether some latest rounds, without a gap, fulfil `all` for `seconds`.
fn is_consistent(rounds: &[Round], seconds: i64, least: usize, all: impl Fn(&Round) -> bool) -> bool {
    (0..rounds.len()).any(|start| {
        let stretch = &rounds[start..];
        stretch.iter().all(&all)
            && stretch.len() >= least
            && stretch[stretch.len() - 1].second - stretch[0].second >= seconds
            && !stretch.iter().skip(1).any(|round| round.follows_gap)
    })
}

/// Returns whether all rounds are over the limit, without a gap.
fn is_over(run: &[Round]) -> bool {
    run.iter().all(|round| round.mib > LIMIT) && !run.iter().skip(1).any(|round| round.follows_gap)
}

/// Random rounds, most of them on the same side of the limit as the one before.
fn rounds(catching_up: Just<bool>) -> impl Strategy<Value = Vec<Round>> {
    let mib = prop_oneof![6 => 65..90_u64, 1 => Just(LIMIT), 4 => 0..64_u64];
    let later = prop_oneof![30 => 6..60_i64, 1 => 95..105_i64];
    let stay = (mib, any::<bool>(), prop::collection::vec((later, 0..4_u64, catching_up), 1..40));
    let stay = stay.prop_map(|(mib, steady, rounds)| {
        let each = rounds.into_iter().map(|(later, off, catching_up)| Round {
            second: later,
            mib: if steady || mib <= LIMIT { mib } else { mib + off },
            catching_up,
            follows_gap: false,
        });
        each.collect::<Vec<_>>()
    });
    prop::collection::vec(stay, 0..6).prop_map(|stays| {
        let mut second = 0;
        let mut rounds = stays.concat();
        let mut steps = Vec::new();
        for round in &mut rounds {
            round.follows_gap = is_gap(round.second, &steps, STALE_AFTER);
            steps.extend((second > 0).then_some(round.second));
            second += round.second;
            round.second = second;
        }
        rounds
    })
}

fn step(round: Round) -> Step {
    if round.catching_up { Catching(round.second, round.mib) } else { Lag(round.second, round.mib) }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 512, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn follower_opens_and_closes_by_the_definition(rounds in rounds(Just(false))) {
        let mut open = false;
        let mut from = 0;
        let mut expected = Vec::new();
        for now in 0..rounds.len() {
            let seen = &rounds[from..=now];
            // Rounds over the limit count from before the last close; rounds below it, from when the issue opened.
            let changes = if open {
                is_consistent(seen, 60, 2, |round| round.mib < LIMIT)
            } else {
                is_consistent(&rounds[..=now], 600, 1, |round| round.mib > LIMIT)
            };
            if changes {
                open = !open;
                from = now + 1;
                expected.push(format!("{} {}", rounds[now].second, if open { "met" } else { "cleared" }));
            }
        }
        let steps: Vec<Step> = rounds.iter().map(|round| step(*round)).collect();
        prop_assert_eq!(verdicts(&steps), expected);
    }

    #[test]
    fn member_that_is_catching_up_opens_by_the_definition(rounds in rounds(Just(true))) {
        let expected = (0..rounds.len()).find(|now| {
            let run = (0..=*now).find_map(|start| {
                let run = &rounds[start..=*now];
                is_over(run).then_some(run)
            });
            let nearest = run.and_then(|run| run.iter().min_by_key(|round| round.mib));
            nearest.is_some_and(|nearest| rounds[*now].second - nearest.second >= 600)
        });
        let steps: Vec<Step> = rounds.iter().map(|round| step(*round)).collect();
        let expected = expected.map(|now| format!("{} met", rounds[now].second));
        prop_assert_eq!(verdicts(&steps).into_iter().next(), expected);
    }
}
