use std::fmt;
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_channel::oneshot;

/// Acknowledges an [`Intake`](crate::Intake). The router holds it.
pub struct Ack {
    sender: Option<oneshot::Sender<()>>,
    mode: Mode,
}

enum Mode {
    Plain,
    Early(LineUse),
    /// With the sender of the notice that the lines are delayed.
    Durable(LineUse, Option<oneshot::Sender<Progress>>),
}

/// What the router does with the log lines of an intake.
///
/// While a store fails, a source reads ahead for the detectors, and repeats those lines for the store later.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LineUse {
    DetectAndStore,
    /// The cursor of the intake is the position of the detectors, for [`Source::open_at`](crate::Source::open_at). Without a
    /// cursor, the detectors are no longer ahead.
    Detect,
    Store,
}

/// The state of an intake with a [durable](Ack::durable) acknowledgement.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    Stored,
    /// A store fails. The router keeps the lines in memory, and completes the acknowledgement once they are stored.
    Delayed {
        /// Whether the router has memory for further lines, so that these need not count towards the source's own limit.
        has_room: bool,
    },
}

/// Waits for an acknowledgement. The source holds it.
#[must_use = "a future does nothing until it is awaited"]
pub struct AckReceiver {
    receiver: oneshot::Receiver<()>,
    delay: Option<oneshot::Receiver<Progress>>,
    delayed: Option<Progress>,
}

/// The router stopped before it stored the signals. The source should send them again after a restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the router stopped before it stored the signals")]
pub struct NotAcknowledged;

impl Ack {
    /// Creates an acknowledgement and its receiver.
    pub fn new() -> (Self, AckReceiver) {
        let (sender, receiver) = oneshot::channel();
        (Self { sender: Some(sender), mode: Mode::Plain }, AckReceiver { receiver, delay: None, delayed: None })
    }

    /// Creates an acknowledgement without a receiver.
    pub fn noop() -> Self {
        Self { sender: None, mode: Mode::Plain }
    }

    /// Like [`new`](Self::new), for a source of logs that reads on only after it. While a store fails, the router confirms the
    /// lines before everything is durable, so that its detectors see the next ones.
    pub fn for_logs() -> (Self, AckReceiver) {
        Self::early(LineUse::DetectAndStore)
    }

    /// Like [`for_logs`](Self::for_logs), with another use of the lines.
    #[doc(hidden)]
    pub fn early(line_use: LineUse) -> (Self, AckReceiver) {
        let (ack, receiver) = Self::new();
        (Self { mode: Mode::Early(line_use), ..ack }, receiver)
    }

    /// Like [`for_logs`](Self::for_logs), but it completes only once the lines are durable. While a store fails, the source
    /// gets [`Progress::Delayed`], and must read ahead for the detectors.
    #[doc(hidden)]
    pub fn durable(line_use: LineUse) -> (Self, AckReceiver) {
        let ((ack, receiver), (delay_sender, delay)) = (Self::new(), oneshot::channel());
        (
            Self { mode: Mode::Durable(line_use, Some(delay_sender)), ..ack },
            AckReceiver { delay: Some(delay), ..receiver },
        )
    }

    #[doc(hidden)]
    pub fn line_use(&self) -> LineUse {
        match self.mode {
            Mode::Plain => LineUse::DetectAndStore,
            Mode::Early(line_use) | Mode::Durable(line_use, _) => line_use,
        }
    }

    /// Returns whether it was created with [`durable`](Self::durable).
    #[doc(hidden)]
    pub fn is_durable(&self) -> bool {
        matches!(self.mode, Mode::Durable(..))
    }

    /// Reports that a store fails, if it is [durable](Self::durable).
    #[doc(hidden)]
    pub fn delay(&mut self, has_room: bool) {
        if let Mode::Durable(_, sender) = &mut self.mode
            && let Some(sender) = sender.take()
        {
            // The source may have stopped waiting.
            let _ = sender.send(Progress::Delayed { has_room });
        }
    }

    /// Returns whether it belongs to a source of logs, as one from [`for_logs`](Self::for_logs) does.
    pub fn is_for_logs(&self) -> bool {
        !matches!(self.mode, Mode::Plain)
    }

    /// Returns whether a source still waits for it.
    pub fn is_awaited(&self) -> bool {
        self.sender.as_ref().is_some_and(|sender| !sender.is_canceled())
    }

    /// Reports that the signals are stored.
    pub fn complete(self) {
        if let Some(sender) = self.sender {
            // The source may have stopped waiting.
            let _ = sender.send(());
        }
    }
}

impl AckReceiver {
    /// Waits until the lines are stored or delayed. Call it again after a delay, but not after any other result. Cancel-safe.
    ///
    /// # Errors
    /// If the router has stopped.
    #[doc(hidden)]
    pub async fn progress(&mut self) -> Result<Progress, NotAcknowledged> {
        poll_fn(|context| {
            if let Poll::Ready(result) = Pin::new(&mut *self).poll(context) {
                return Poll::Ready(result.map(|()| Progress::Stored));
            }
            if let Some(Poll::Ready(result)) = self.delay.as_mut().map(|delay| Pin::new(delay).poll(context)) {
                (self.delay, self.delayed) = (None, result.ok());
            }
            self.delayed.map_or(Poll::Pending, |delayed| Poll::Ready(Ok(delayed)))
        })
        .await
    }
}

impl Future for AckReceiver {
    type Output = Result<(), NotAcknowledged>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.receiver).poll(context).map(|result| result.map_err(|_| NotAcknowledged))
    }
}

impl fmt::Debug for Ack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Ack")
    }
}

impl fmt::Debug for AckReceiver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AckReceiver")
    }
}
