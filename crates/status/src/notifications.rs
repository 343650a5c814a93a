use std::fmt;
use std::sync::Arc;

use tidegate_base::{Clock, Secret, SystemClock};

/// Settings of the notifications API, for [`Status::with_notifications`](crate::Status::with_notifications).
#[derive(Clone)]
pub struct Notifications {
    pub(crate) token: Option<Secret>,
    pub(crate) clock: Arc<dyn Clock>,
}

impl Notifications {
    /// Creates the default settings: no token, so only requests from this machine are accepted.
    pub fn new() -> Self {
        Self { token: None, clock: Arc::new(SystemClock::new()) }
    }

    /// Sets the bearer token. Every request then needs it, from this machine too.
    ///
    /// The secret is read for each request, so a new token is valid immediately. To accept notifications from other
    /// machines, use [TLS](crate::Status::with_tls) or a reverse proxy with TLS.
    pub fn with_token(mut self, token: Secret) -> Self {
        self.token = Some(token);
        self
    }

    /// Sets the clock for notifications without a time, and for rejecting times in the future. Default: the system
    /// clock.
    pub fn with_clock(mut self, clock: impl Clock + 'static) -> Self {
        self.clock = Arc::new(clock);
        self
    }
}

impl Default for Notifications {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for Notifications {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Notifications").field("token", &self.token).finish_non_exhaustive()
    }
}
