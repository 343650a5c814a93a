//! Compares the used memory of a server with that of the host source.
//!
//! On ZFS, only the server counts the cache as used. If its figure replaced the host source's, each pause of the node agent
//! would page.

use crate::machine::{ServerMemory, Usage};

/// The result of the latest comparisons.
#[derive(Debug, Default, Clone, Copy)]
enum Verdict {
    /// The server was not higher at the last comparison, or there was no comparison.
    #[default]
    NotHigher,
    /// The server was higher at the last comparison only. The host source may have measured during a restart of the server.
    HigherOnce,
    /// The server was higher at the last two comparisons.
    TooHigh,
}

#[derive(Debug, Default)]
pub(super) struct Comparison {
    /// The server's figure in its last response.
    before: Option<Usage>,
    verdict: Verdict,
}

impl Comparison {
    /// Records the server's figure in a response. `host_used` is the host source's measurement since the last response.
    ///
    /// The server is higher only if its responses before and after that measurement both are. If only the later one is, the
    /// memory may have filled after the measurement, and the kernel may have killed the node agent.
    pub(super) fn record(&mut self, server: Option<Usage>, host_used: Option<f64>) {
        let before = std::mem::replace(&mut self.before, server);
        let (Some(before), Some(after), Some(used)) = (before, server, host_used) else { return };
        let is_higher = is_clearly_above(before, used) && is_clearly_above(after, used);
        self.verdict = match (self.verdict, is_higher) {
            (_, false) => Verdict::NotHigher,
            (Verdict::NotHigher, true) => Verdict::HigherOnce,
            (Verdict::HigherOnce | Verdict::TooHigh, true) => Verdict::TooHigh,
        };
    }

    pub(super) fn is_server_too_high(&self) -> bool {
        matches!(self.verdict, Verdict::TooHigh)
    }
}

/// Returns whether a figure of the server is higher than the host source's `used` bytes, by more than 10 % of the memory.
pub(super) fn is_clearly_above(usage: Usage, used: f64) -> bool {
    usage.used > used + usage.size * ServerMemory::TOLERANCE
}
