//! Turns the batches of node agents into intakes.
//!
//! While a store fails, the nodes keep their lines and send the later ones ahead. The detectors then have positions of their own,
//! so that they see each line once, until the stored lines have caught up.

use chrono::{DateTime, TimeDelta, Utc};
use futures::FutureExt as _;
use serde::{Deserialize, Serialize};
use tidegate_event::{Cursor, Event, Signal, text};
use tidegate_source::{Ack, AckReceiver, Intake, LineUse};

use crate::nodes::{Expected, Nodes};
use crate::positions::Positions;
use crate::volumes::UsedLists;
use crate::wire::{Batch, Item, MAX_NAME, Pulse, Sender, gap_of, has_valid_names, is_report_of_lost_lines};

/// The age from which a sample is dropped, because detectors treat each sample as the present state.
const MAX_AGE: TimeDelta = TimeDelta::seconds(30);
/// The difference between the clocks from which the time of a sample is corrected. A smaller one can be a slow request.
const MAX_SKEW: TimeDelta = TimeDelta::seconds(5);

/// The response to a batch.
#[derive(Debug)]
pub(crate) enum Response {
    Accepted,
    /// It follows from the confirmation.
    Pending(AckReceiver),
    Unsaved,
}

/// The cursor of the source.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct State {
    positions: Positions,
    pub(crate) nodes: Nodes,
    #[serde(skip)]
    lists: UsedLists,
    /// The positions of the detectors, while they are ahead.
    #[serde(skip)]
    ahead: Option<Positions>,
    /// The confirmation of a batch that waits for a failing store.
    #[serde(skip)]
    delayed: Option<AckReceiver>,
}

impl State {
    /// Restores the state. Returns the first intake too.
    pub(crate) fn restore(from: Option<&Cursor>, ahead: Option<&Cursor>, expected: &Expected) -> (Self, Intake) {
        let mut state: Self = from.and_then(|cursor| serde_json::from_str(cursor.as_str()).ok()).unwrap_or_default();
        state.ahead = ahead.and_then(|cursor| serde_json::from_str(cursor.as_str()).ok());
        let first = Intake::new(state.nodes.configure(expected)).with_cursor(to_cursor(&state));
        (state, first)
    }

    /// Records that a store fails until `confirmation` completes.
    pub(crate) fn delay(&mut self, confirmation: AckReceiver) {
        self.delayed = Some(confirmation);
        self.ahead.get_or_insert_with(|| self.positions.clone());
    }

    fn is_store_failing(&mut self) -> bool {
        self.delayed.take_if(|confirmation| confirmation.now_or_never().is_some());
        self.delayed.is_some()
    }

    pub(crate) fn tick(&mut self, expected: &Expected, now: DateTime<Utc>) -> Vec<Intake> {
        let mut intake = Intake::new(self.nodes.remove_renamed(expected, now));
        intake.signals.extend(self.nodes.remove_replaced(now));
        intake.cursor = (!intake.signals.is_empty()).then(|| to_cursor(self));
        intake.signals.extend(self.nodes.samples(now));
        let mut intakes = vec![intake];
        if self.ahead.is_some() {
            let is_failing = self.is_store_failing();
            self.ahead.take_if(|ahead| !is_failing && self.positions.have_reached(ahead));
            intakes.push(self.for_detectors(Vec::new()));
        }
        intakes
    }

    pub(crate) fn take(
        &mut self,
        batch: Batch,
        sender: Sender,
        expected: &Expected,
        now: DateTime<Utc>,
    ) -> (Vec<Intake>, Response) {
        let is_live = batch.is_live();
        let Batch { sent_at, mut items, .. } = batch;
        remove_long_names(&mut items);
        if is_live && sender != Sender::Ahead {
            return (vec![Intake::new(self.signals(items, sent_at, expected, now))], Response::Accepted);
        }
        // A node that is ahead returns to its unsaved lines when its batch is accepted.
        let unstored = match (sender, self.is_store_failing()) {
            (Sender::InOrder | Sender::Ahead, true) => Some(Response::Unsaved),
            (Sender::Ahead, false) => Some(Response::Accepted),
            (Sender::InOrder, false) | (Sender::NeedsConfirmation, _) => None,
        };
        if let Some(response) = unstored {
            self.ahead.get_or_insert_with(|| self.positions.clone()).keep_new(&mut items, now);
            let signals = self.signals(items, sent_at, expected, now);
            return (vec![self.for_detectors(signals)], response);
        }
        let mut intakes = Vec::new();
        let (signals, line_use) = if let Some(ahead) = &mut self.ahead {
            let mut unseen = items.clone();
            ahead.keep_new(&mut unseen, now);
            let signals = self.signals(unseen, sent_at, expected, now);
            intakes.push(self.for_detectors(signals));
            self.positions.keep_new(&mut items, now);
            let lines = items.into_iter().map(|item| item.event).filter(|event| matches!(event, Event::Log(_)));
            (lines.map(Signal::from).collect(), LineUse::Store)
        } else {
            self.positions.keep_new(&mut items, now);
            (self.signals(items, sent_at, expected, now), LineUse::DetectAndStore)
        };
        let (ack, confirmation) =
            if sender == Sender::NeedsConfirmation { Ack::early(line_use) } else { Ack::durable(line_use) };
        // A repeated batch waits for a save too, because its first copy may not be durable yet.
        intakes.push(Intake::new(signals).with_cursor(to_cursor(self)).with_ack(ack));
        (intakes, Response::Pending(confirmation))
    }

    fn for_detectors(&self, signals: Vec<Signal>) -> Intake {
        Intake { signals, cursor: self.ahead.as_ref().map(to_cursor), ack: Ack::durable(LineUse::Detect).0 }
    }

    fn signals(
        &mut self,
        items: Vec<Item>,
        sent_at: DateTime<Utc>,
        expected: &Expected,
        now: DateTime<Utc>,
    ) -> Vec<Signal> {
        let mut signals = Vec::with_capacity(items.len());
        for Item { mut event, position } in items {
            let age = sent_at - event.at();
            let is_current = age <= MAX_AGE;
            if let Some(mut pulse) = Pulse::of(&event) {
                if let Some(list) = pulse.volumes.take()
                    && is_current
                {
                    signals.extend(self.lists.use_once(&pulse.node, list, now));
                }
                self.nodes.observe(pulse, is_current, position, expected, now);
            } else if let Some(gap) = gap_of(&event) {
                // A source reports a gap only once, so an old one may still apply.
                signals.push(gap);
            } else if is_current || matches!(event, Event::Log(_)) || is_report_of_lost_lines(&event) {
                if let Event::Metric(sample) = &mut event {
                    self.lists.observe(sample);
                    if (now - sent_at).abs() > MAX_SKEW {
                        sample.at = now - age.max(TimeDelta::zero());
                    }
                }
                signals.push(event.into());
            }
        }
        signals
    }
}

fn to_cursor(value: &impl Serialize) -> Cursor {
    // Serializing texts and integers cannot fail.
    Cursor::new(serde_json::to_string(value).unwrap_or_default())
}

/// Removes the events whose names are too long. Refusing the batch would lose the others too.
fn remove_long_names(items: &mut Vec<Item>) {
    let removed: Vec<Item> = items.extract_if(.., |item| !has_valid_names(item.event.resource())).collect();
    if let Some(first) = removed.first() {
        let (events, first) = (removed.len(), text::line(&first.event.resource().to_string(), 100));
        tracing::warn!(
            events,
            first,
            "dropped events of a node agent: `cluster` or `node` has more than {MAX_NAME} bytes"
        );
    }
}
