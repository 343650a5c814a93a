use std::collections::VecDeque;

use chrono::{DateTime, Utc};
use tidegate_aws::{AwsFailure, Outcomes, Part, Refusals};
use tidegate_event::Event;
use tidegate_sink::{Delivery, Outcome, Reason, Receipt, SinkError};

use crate::issue::{self, RecentCloses};
use crate::piece::Grouping;
use crate::request::{Request, pack};

/// The progress of a delivery.
pub(crate) struct Progress<'a> {
    requests: VecDeque<Request>,
    /// The receipts for accepted items, by their positions in the batch.
    receipts: Vec<Option<Receipt>>,
    refusals: Refusals<'a>,
    outcomes: Outcomes,
    /// The failure that ended the delivery.
    failed: Option<SinkError>,
}

impl<'a> Progress<'a> {
    /// Plans the requests for the items of a batch that are not `skipped`.
    pub(crate) fn new(
        batch: &[Delivery],
        skipped: impl Fn(&Delivery) -> bool,
        namespace: &str,
        labels: Option<&[String]>,
        closes: &RecentCloses,
        now: DateTime<Utc>,
        refusals: Refusals<'a>,
    ) -> Self {
        let mut outcomes = Outcomes::new(batch.len());
        let mut receipts = vec![None; batch.len()];
        let (mut pieces, mut grouping) = (Vec::new(), Grouping::with_capacity(batch.len()));
        for (place, delivery) in batch.iter().enumerate().filter(|(_, delivery)| !skipped(delivery)) {
            let planned = match &*delivery.event {
                Event::Issue(issue) => {
                    let (piece, receipt) = issue::piece(issue, delivery, place, closes, now);
                    pieces.push(piece);
                    receipts[place] = receipt;
                    Ok(())
                }
                Event::Metric(sample) => grouping.add(sample, place, now),
                Event::Log(_) | Event::Notification(_) => Err(Reason::new("this sink accepts metrics and issues only")),
            };
            if let Err(reason) = planned {
                outcomes.record(place, Outcome::Rejected(reason));
            }
        }
        pieces.extend(grouping.pieces(labels, |place, reason| outcomes.record(place, Outcome::Rejected(reason))));
        Self { requests: pack(pieces, namespace), receipts, refusals, outcomes, failed: None }
    }

    pub(crate) fn is_finished(&self) -> bool {
        self.requests.is_empty()
    }

    /// Returns the next request to send; `None` after a failure.
    pub(crate) fn next(&mut self) -> Option<Request> {
        self.requests.pop_front_if(|_| self.failed.is_none())
    }

    /// Records the result of a request.
    pub(crate) fn record(&mut self, request: Request, result: Result<(), AwsFailure>) {
        match result {
            Ok(()) => {
                self.refusals.accepted();
                for place in request.places() {
                    self.outcomes.record(place, Outcome::Accepted(self.receipts[place].take()));
                }
            }
            Err(failure) if failure.is_refused() => self.refused(request, &failure),
            Err(failure) => {
                let error = SinkError::from(failure);
                for place in request.places() {
                    self.outcomes.record(place, Outcome::Failed(error.clone()));
                }
                // Further requests would fail too.
                self.failed = Some(error);
            }
        }
    }

    /// Repeats a refused request once without the datum that CloudWatch named. If it named none, or refuses the rest
    /// too, the request is split. Items that are not sent in this delivery follow in the next.
    fn refused(&mut self, mut request: Request, failure: &AwsFailure) {
        let reason = failure.reason();
        let member = invalid_member(failure.message()).filter(|_| request.size() > 1);
        let named = member.and_then(|member| request.remove(member));
        if let Some(piece) = &named {
            self.refusals.rejected(piece.places.iter().copied(), &reason);
        }
        if named.is_some() && (!request.repeated || request.size() == 1) {
            self.requests.push_front(Request { repeated: true, ..request });
        } else {
            // If the search ends here, the items stay untouched, and `finish` reports the error.
            let _ = self.refusals.refused(request, &reason, &mut self.requests);
        }
    }

    /// Returns the outcome of each item, and the failure that ended the delivery.
    ///
    /// # Errors
    /// If CloudWatch refuses all items.
    pub(crate) fn finish(self) -> Result<(Vec<Outcome>, Option<SinkError>), SinkError> {
        let (failed, finished) = (self.failed.is_some(), self.requests.is_empty());
        Ok((self.outcomes.finish(self.refusals, failed, finished)?, self.failed))
    }
}

/// Returns the number of the invalid datum in an error message: the last `MetricData.member.<n>`, since the text before
/// may quote a value. Datums are counted from 1.
fn invalid_member(message: &str) -> Option<usize> {
    let (_, rest) = message.rsplit_once("MetricData.member.")?;
    rest.split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_number_of_the_invalid_datum() {
        for (message, number) in [
            ("The value NaN for parameter MetricData.member.9.Value is invalid.", Some(9)),
            ("The value \u{fffd} for parameter MetricData.member.10.Value is invalid.", Some(10)),
            ("The value MetricData.member.1 for parameter MetricData.member.22.Value is invalid.", Some(22)),
            ("The parameter MetricData.member.1.MetricName is required.", Some(1)),
            ("MetricData.member.7", Some(7)),
            ("MetricData.member.", None),
            ("MetricData.member.99999999999999999999999", None),
            ("The collection MetricData must not have a size greater than 1000.", None),
            ("", None),
        ] {
            assert_eq!(invalid_member(message), number, "{message}");
        }
    }
}
