use std::sync::Arc;

use tidegate_detect::Condition;
use tidegate_event::{IssueKey, Signal};
use tidegate_source::{Ack, Intake, SourceError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use crate::Alert;
use crate::engine::{Refusal, alert_size};
use crate::source_task::Resume;

/// The most waiting inputs. A source that submits more waits.
pub(crate) const INPUTS: usize = 256;
/// The number of bytes for one permit.
const UNIT: usize = 1024;
/// The most permits for lines that are not durable yet: 64 MiB.
const UNITS: u32 = 64 * 1024;

/// What the engine receives from sources and from the handle.
#[derive(Debug)]
pub(crate) enum Input {
    /// An intake of a source; `None`: of the handle.
    Intake { source: Option<usize>, intake: Intake, room: OwnedSemaphorePermit },
    /// The program itself raises or clears an issue.
    Issue { key: IssueKey, condition: Condition, ack: Ack },
    /// Alerts of another program. The answer is whether some were refused.
    Alerts {
        alerts: Vec<(IssueKey, Alert)>,
        refused: oneshot::Sender<Option<Refusal>>,
        ack: Ack,
        room: OwnedSemaphorePermit,
    },
    /// A source was closed because of an error, or because all its resources are retired. The answer is the position at
    /// which to open it again.
    Closed { source: usize, error: Option<SourceError>, resume: oneshot::Sender<Resume> },
    /// A source was opened.
    Up { source: usize },
    /// A source has ended by itself.
    Ended { source: usize },
}

/// The queue of inputs, limited in number and in bytes.
#[derive(Debug, Clone)]
pub(crate) struct IntakeQueue {
    inputs: mpsc::Sender<Input>,
    /// For intakes whose source waits for the acknowledgement, and for others. The others never wait long, because their
    /// lines are dropped while a store fails.
    room: [Arc<Semaphore>; 2],
    /// For alerts, which must not wait behind log lines.
    alert_room: Arc<Semaphore>,
}

/// The task of a source is not needed any more.
#[derive(Debug)]
pub(crate) struct Gone;

impl IntakeQueue {
    pub(crate) fn new() -> (Self, mpsc::Receiver<Input>) {
        let (inputs, inbox) = mpsc::channel(INPUTS);
        let room = || Arc::new(Semaphore::new(UNITS as usize));
        (Self { inputs, room: [room(), room()], alert_room: room() }, inbox)
    }

    /// Submits an intake once there is room for it. `source`: the number of the source; `None` for the handle.
    pub(crate) async fn submit(&self, source: Option<usize>, intake: Intake) -> Result<(), Gone> {
        let [awaited, others] = &self.room;
        let room = if intake.ack.is_awaited() { awaited } else { others };
        let room = reserve(room, intake.signals.iter().map(Signal::size_bytes).sum()).await?;
        self.send(Input::Intake { source, intake, room }).await
    }

    /// Returns whether the intakes that no source waits for have taken half of their room.
    pub(crate) fn is_filling(&self) -> bool {
        let [_, others] = &self.room;
        others.available_permits() < UNITS as usize / 2
    }

    /// Submits alerts once there is room for them.
    pub(crate) async fn submit_alerts(
        &self,
        alerts: Vec<(IssueKey, Alert)>,
        refused: oneshot::Sender<Option<Refusal>>,
        ack: Ack,
    ) -> Result<(), Gone> {
        let bytes = alerts.iter().map(|(key, _)| size_of::<(IssueKey, Alert)>() + alert_size(key)).sum();
        let room = reserve(&self.alert_room, bytes).await?;
        self.send(Input::Alerts { alerts, refused, ack, room }).await
    }

    /// Waits until the inputs that wait for a place in the queue have one.
    pub(crate) async fn wait_for_room(&self) {
        drop(self.inputs.reserve().await);
    }

    pub(crate) async fn send(&self, input: Input) -> Result<(), Gone> {
        self.inputs.send(input).await.map_err(|_| Gone)
    }
}

/// Waits for the permits of an input. One that is larger than the whole room gets all permits.
async fn reserve(room: &Arc<Semaphore>, bytes: usize) -> Result<OwnedSemaphorePermit, Gone> {
    let units = u32::try_from(bytes.div_ceil(UNIT)).unwrap_or(UNITS).clamp(1, UNITS);
    Arc::clone(room).acquire_many_owned(units).await.map_err(|_| Gone)
}

#[cfg(test)]
mod tests {
    use tidegate_event::Resource;
    use tokio::time::timeout;

    use super::*;

    const BYTES: usize = UNITS as usize * UNIT;

    fn large(bytes: usize) -> Intake {
        let why = "x".repeat(bytes);
        Intake::new(vec![Signal::Gap { resource: Resource::new().with_node("a"), why }])
    }

    #[tokio::test(start_paused = true)]
    async fn intakes_are_limited_in_bytes() {
        let (intake_queue, mut inbox) = IntakeQueue::new();
        intake_queue.submit(None, large(BYTES / 2)).await.expect("there is room");
        let second = intake_queue.submit(None, large(BYTES / 2 + UNIT));
        tokio::pin!(second);
        let waits = timeout(std::time::Duration::from_secs(1), &mut second).await;
        assert!(waits.is_err(), "both together are too large");
        drop(inbox.recv().await.expect("the first"));
        second.await.expect("now there is room");
    }

    #[tokio::test]
    async fn an_intake_above_the_limit_waits_for_all_others() {
        let (intake_queue, mut inbox) = IntakeQueue::new();
        intake_queue.submit(None, large(2 * BYTES)).await.expect("it gets all permits");
        assert!(matches!(inbox.recv().await, Some(Input::Intake { .. })));
    }
}
