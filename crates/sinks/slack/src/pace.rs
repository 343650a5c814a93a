use std::collections::HashMap;
use std::fmt;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response};
use tidegate_http::{Transport, TransportError, is_loopback};
use tokio::time::Instant;

use crate::response::Method;

/// The time between two requests of a method: 45 a minute. Slack accepts about 50 edits or searches a minute (its tier 3),
/// and one post a second.
const INTERVAL: Duration = Duration::from_millis(1_334);

/// The longest wait. Slack's limits are per minute, so earlier requests no longer count after that.
const LONGEST_WAIT: Duration = Duration::from_mins(1);

/// A transport that keeps the additional requests of a delivery within Slack's rate limits.
///
/// The lane limits the rate of deliveries, but one delivery may need several requests of a method: for each page of a
/// search, after a rejected layout, or after a message that was deleted. The first request of each method is sent at once.
/// Each further one waits until the method is below 45 requests a minute, first ones included, and for a minute at most.
/// `auth.test`, which only probes use, is not limited; neither are requests to this machine, where a proxy or mock has
/// limits of its own.
///
/// [`build`](crate::SlackBuilder::build) uses it; wrap a custom transport with [`new`](Paced::new). The waits use
/// the runtime's timer and do not count towards the timeout of the request.
pub struct Paced<T> {
    transport: T,
    /// The earliest time of the next request of each method.
    next: Mutex<HashMap<Method, Instant>>,
}

/// A mark in the extensions of a request that counts towards the rate limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Counted {
    pub(crate) method: Method,
    /// Whether the delivery already sent a request of this method, so that the lane's rate does not cover this one.
    pub(crate) further: bool,
}

impl Counted {
    /// Marks `request`.
    pub(crate) fn on(self, mut request: Request<Bytes>) -> Request<Bytes> {
        request.extensions_mut().insert(self);
        request
    }
}

impl<T> Paced<T> {
    /// Wraps `transport`.
    pub fn new(transport: T) -> Self {
        Self { transport, next: Mutex::default() }
    }

    /// Reserves the time of a request and returns it.
    fn reserve(&self, counted: Counted) -> Instant {
        let now = Instant::now();
        let mut next = self.next.lock().unwrap_or_else(PoisonError::into_inner);
        let next = next.entry(counted.method).or_insert(now);
        let time = now.max(*next).min(now + LONGEST_WAIT);
        *next = time + INTERVAL;
        if counted.further { time } else { now }
    }
}

#[async_trait]
impl<T: Transport> Transport for Paced<T> {
    async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, TransportError> {
        if let Some(counted) = request.extensions().get::<Counted>()
            && !request.uri().host().is_some_and(is_loopback)
        {
            tokio::time::sleep_until(self.reserve(*counted)).await;
        }
        self.transport.send(request).await
    }
}

impl<T> fmt::Debug for Paced<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Paced").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn delays_further_requests_of_a_method_for_up_to_a_minute() {
        let paced = Paced::new(());
        let now = Instant::now();
        let wait = |method, further| paced.reserve(Counted { method, further }) - now;
        assert_eq!(wait(Method::History, false), Duration::ZERO);
        assert_eq!(wait(Method::History, true), INTERVAL);
        assert_eq!(wait(Method::History, false), Duration::ZERO, "the first of a delivery");
        assert_eq!(wait(Method::History, true), 3 * INTERVAL);
        assert_eq!(wait(Method::Update, true), Duration::ZERO, "each method has its own limit");
        for _ in 0..100 {
            wait(Method::History, false);
        }
        assert_eq!(wait(Method::History, true), LONGEST_WAIT);
    }
}
