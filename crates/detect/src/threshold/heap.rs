//! The rule of `memory-usage` for the heap of a server.
//!
//! The size of a heap includes garbage, which can stay for minutes in an idle server. So a heap is full only if it stays
//! above the threshold although the server keeps collecting.

use tidegate_event::{Reading, Resource, Sample};

use super::Threshold;
use super::series::Crossing;
use crate::Finding;
use crate::machine::Heap;
use crate::pair::Quotient;
use crate::remedy::{Form, MORE_MEMORY, Target};
use crate::sequence::Span;

/// The responses above the threshold that open the issue, with a full collection from each to the next.
const RESPONSES: Span = Span { count: 3, milliseconds: 0 };

impl Threshold {
    pub(super) fn heap(&mut self, sample: &Sample, heap: Heap, findings: &mut Vec<Finding>) {
        let Heap { usage, collections } = heap;
        let share = Quotient { value: usage.used / usage.size, numerator: usage.used, denominator: usage.size };
        let mut rules = self.rules;
        rules.open.span = RESPONSES;
        let at = sample.at.timestamp_millis();
        let crossing = self.series.update(&sample.resource, at, |series, times| {
            if !series.advance(times) {
                return None;
            }
            let former = series.state.history.get_or_insert_default().collections.replace(collections);
            if !series.is_open() && former.is_none_or(|former| collections <= former) {
                series.state.end_sequence();
            }
            Some(series.measure(&rules, share, at, at))
        });
        if let Some(crossing @ (Crossing::Met | Crossing::Cleared)) = crossing {
            self.report(crossing, share, &sample.resource, sample, findings);
        }
    }

    pub(super) fn is_heap(&self, resource: &Resource) -> bool {
        self.refinements.has_heap && resource.part.as_deref() == Some(Heap::PART)
    }
}

pub(super) fn evidence(share: Quotient, limit: f64) -> Vec<Reading> {
    vec![
        Reading::new("tidegate.heap_usage", share.value, "1").with_limit(limit),
        Reading::new("tidegate.heap_size", share.numerator, "By"),
        Reading::new("tidegate.heap_limit", share.denominator, "By"),
    ]
}

pub(super) fn remedy(target: &Target<'_>) -> String {
    Form::numbered()
        .line("A full heap can fault projections or end the server.")
        .action("Look for persistent subscriptions without a consumer that buffer large events, and for projections with many partitions.")
        .action(target.check_restart())
        .action(MORE_MEMORY)
        .action(target.restart())
        .finish()
}
