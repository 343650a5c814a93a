use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};

use async_trait::async_trait;
use futures::FutureExt;
use futures::stream::{self, BoxStream, StreamExt};
use tidegate_event::{Cursor, Signal};
use tidegate_source::{Ack, AckReceiver, Intake, Source, SourceError, SourceErrorKind};
use tokio::sync::Notify;

/// A source that keeps all its intakes, repeats them from any position, and records the acknowledgements.
#[derive(Clone, Default)]
pub struct Feed {
    state: Arc<Mutex<State>>,
    changed: Arc<Notify>,
}

#[derive(Default)]
struct State {
    intakes: Vec<Vec<Signal>>,
    /// The number of the last acknowledged intake.
    acknowledged: usize,
    pending_acks: VecDeque<(usize, AckReceiver)>,
    failing: bool,
    /// For each intake, the numbers of its first and last submission.
    submitted: BTreeMap<usize, (usize, usize)>,
    submissions: usize,
    /// The signals of an intake between `begin_intake` and `end_intake`.
    incomplete: Option<Vec<Signal>>,
    breaches: Vec<String>,
}

impl Feed {
    /// Collects all signals until [`end_intake`](Feed::end_intake) in one intake.
    pub fn begin_intake(&self) {
        self.lock().incomplete = Some(Vec::new());
    }

    pub fn end_intake(&self) {
        let signals = self.lock().incomplete.take();
        self.publish(signals.unwrap_or_default());
    }

    /// Publishes an intake. Returns its number, from 1.
    pub fn publish(&self, signals: Vec<Signal>) -> usize {
        let mut state = self.lock();
        let next = state.intakes.len() + 1;
        if let Some(incomplete) = &mut state.incomplete {
            incomplete.extend(signals);
            return next;
        }
        state.intakes.push(signals);
        self.changed.notify_waiters();
        state.intakes.len()
    }

    /// Ends the stream with an error. The source can be opened again at once.
    pub fn fail(&self) {
        self.lock().failing = true;
        self.changed.notify_waiters();
    }

    /// Returns the number of the last acknowledged intake.
    pub fn acknowledged(&self) -> usize {
        let mut state = self.lock();
        while let Some((number, ack)) = state.pending_acks.front_mut() {
            let number = *number;
            match ack.now_or_never() {
                Some(Ok(())) => state.acknowledged = state.acknowledged.max(number),
                Some(Err(_)) => {}
                None => break,
            }
            state.pending_acks.pop_front();
        }
        state.acknowledged
    }

    /// Returns whether the intake `later` was submitted after `earlier`, at least when it was repeated after a crash.
    pub fn is_in_order(&self, earlier: usize, later: usize) -> bool {
        let state = self.lock();
        match (state.submitted.get(&earlier), state.submitted.get(&later)) {
            (Some((first, _)), Some((_, last))) => first < last,
            _ => false,
        }
    }

    /// Returns the number of published intakes.
    pub fn published(&self) -> usize {
        self.lock().intakes.len()
    }

    /// Returns the errors of the router in its use of this source.
    pub fn breaches(&self) -> Vec<String> {
        self.lock().breaches.clone()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no test panics here")
    }

    fn next(&self, position: usize) -> Option<Result<Intake, SourceError>> {
        let mut state = self.lock();
        if std::mem::take(&mut state.failing) {
            return Some(Err(SourceError::new(SourceErrorKind::Unreachable, "simulated disconnect")));
        }
        let signals = state.intakes.get(position)?.clone();
        state.submissions += 1;
        let submission = state.submissions;
        state.submitted.entry(position + 1).or_insert((submission, submission)).1 = submission;
        let (ack, pending) = Ack::new();
        state.pending_acks.push_back((position + 1, pending));
        Some(Ok(Intake { signals, cursor: Some(Cursor::new((position + 1).to_string())), ack }))
    }
}

#[async_trait]
impl Source for Feed {
    fn name(&self) -> &'static str {
        "feed"
    }

    async fn open(&self, from: Option<Cursor>) -> Result<BoxStream<'static, Result<Intake, SourceError>>, SourceError> {
        let position: usize = from.map_or(0, |cursor| cursor.as_str().parse().expect("its own cursor"));
        let acknowledged = self.acknowledged();
        if position < acknowledged {
            let breach = format!("opened after intake {position}, although {acknowledged} was acknowledged");
            self.lock().breaches.push(breach);
        }
        {
            let mut state = self.lock();
            // After a crash, the saved position may be later than the last received acknowledgement.
            if state.pending_acks.is_empty() {
                state.acknowledged = position.max(acknowledged);
            }
        }
        let feed = self.clone();
        Ok(stream::unfold(position, move |position| {
            let feed = feed.clone();
            async move {
                loop {
                    let changed = feed.changed.notified();
                    match feed.next(position) {
                        Some(Ok(intake)) => return Some((Ok(intake), position + 1)),
                        Some(Err(error)) => return Some((Err(error), position)),
                        None => changed.await,
                    }
                }
            }
        })
        .boxed())
    }
}
