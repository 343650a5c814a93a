use std::collections::VecDeque;
use std::future::poll_fn;
use std::task::{Poll, Waker};

use async_trait::async_trait;
use tidegate_sink::{OpenAlert, Reply, Responder, Response};

use crate::shared::Shared;

/// A [`Responder`] for the tests of a [`Listener`](tidegate_sink::Listener). It records the responses, and replies by a
/// script. Clones share their state.
///
/// It does not apply [`Listener::allows`](tidegate_sink::Listener::allows); the router does.
#[derive(Debug, Clone, Default)]
pub struct TestResponder(Shared<State>);

#[derive(Debug, Default)]
struct State {
    connections: usize,
    responses: Vec<Response>,
    replies: VecDeque<Reply>,
    alerts: Vec<OpenAlert>,
    waiting: Vec<Waker>,
}

impl TestResponder {
    /// Creates a responder without open alerts, which replies `Saved.` to each response.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds the reply to a later response.
    pub fn push_reply(&self, reply: Reply) {
        self.0.lock().replies.push_back(reply);
    }

    /// Replaces the open alerts.
    pub fn set_open_alerts(&self, alerts: impl IntoIterator<Item = OpenAlert>) {
        self.0.lock().alerts = alerts.into_iter().collect();
    }

    /// Returns how often the listener has reported that its connection works.
    pub fn connections(&self) -> usize {
        self.0.lock().connections
    }

    /// Returns the responses, oldest first.
    pub fn responses(&self) -> Vec<Response> {
        self.0.lock().responses.clone()
    }

    /// Waits until the listener has reported `count` times that its connection works.
    pub async fn wait_for_connections(&self, count: usize) {
        self.wait(|state| state.connections >= count).await;
    }

    /// Waits until there are `count` responses, and returns all of them.
    pub async fn wait_for_responses(&self, count: usize) -> Vec<Response> {
        self.wait(|state| state.responses.len() >= count).await;
        self.responses()
    }

    async fn wait(&self, is_done: impl Fn(&State) -> bool) {
        poll_fn(|context| {
            let mut state = self.0.lock();
            if is_done(&state) {
                return Poll::Ready(());
            }
            state.waiting.push(context.waker().clone());
            Poll::Pending
        })
        .await;
    }
}

#[async_trait]
impl Responder for TestResponder {
    fn connected(&self) {
        let mut state = self.0.lock();
        state.connections += 1;
        state.waiting.drain(..).for_each(Waker::wake);
    }

    async fn respond(&self, response: Response) -> Reply {
        let mut state = self.0.lock();
        state.responses.push(response);
        state.waiting.drain(..).for_each(Waker::wake);
        state.replies.pop_front().unwrap_or_else(|| Reply::Saved("Saved.".to_owned()))
    }

    async fn open_alerts(&self) -> Vec<OpenAlert> {
        self.0.lock().alerts.clone()
    }
}
