//! Disables the sink's rules one at a time. Some schedule must fail without each.

use tidegate_sink::{Delivery, Outcome, SinkError, SinkErrorKind};

use super::{Mode, flood};
use tidegate_harness::simulation::disabled_rules::{
    assert_rules_needed, disabled, is_disabled, not_applied, with_disabled, without_wait,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rule {
    /// Search for a message that may exist before posting it.
    Search,
    /// Edit the existing message.
    Edit,
    /// Treat a request without a response as possibly applied.
    MaybeApplied,
    /// Report the `Retry-After` time.
    RetryAfter,
    /// Add metadata to each message.
    Metadata,
    /// Do not repeat a confirmed post.
    Once,
}

/// Changes a delivery before it reaches the sink.
pub(super) fn before(delivery: &mut Delivery) {
    if is_disabled(Rule::Search) {
        delivery.maybe_applied = false;
    }
    if is_disabled(Rule::Edit) {
        delivery.prior = None;
    }
}

/// Changes an outcome before it reaches the lane.
pub(super) fn after(delivery: &Delivery, outcome: Outcome) -> Outcome {
    match (disabled(), outcome) {
        (Some(Rule::Once), Outcome::Accepted(_)) if !delivery.maybe_applied => {
            Outcome::Failed(SinkError::new(SinkErrorKind::Unconfirmed, "changed for the test"))
        }
        (Some(Rule::MaybeApplied), outcome) => not_applied(outcome),
        (Some(Rule::RetryAfter), outcome) => without_wait(outcome),
        (_, outcome) => outcome,
    }
}

assert_rules_needed! {
    crate::world;
    searches_before_posting_again: Search, seed 10, "Slack, Bot: promise 1: 2 messages";
    treats_lost_responses_as_possibly_applied: MaybeApplied, seed 1, "Slack, Bot: promise 1: 2 messages";
    waits_as_long_as_slack_asks: RetryAfter, seed 1, "before the Retry-After time";
    adds_metadata_to_messages: Metadata, seed 1, "Slack, Bot: promise 1: 2 messages";
    does_not_repeat_confirmed_posts: Once, seed 2, "promise 1: 2 messages for 1 deliveries";
}

/// Uses the flood, because with faults a search finds the message again.
#[test]
fn edits_existing_messages() {
    let result = with_disabled(Rule::Edit, || flood::run(Mode::Bot));
    println!("{}", result.expect_err("each event needs a search"));
}
