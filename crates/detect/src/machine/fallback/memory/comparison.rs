//! Compares the used memory of a server with that of the host source.
//!
//! On ZFS, only the server counts the cache as used. If its figure replaced the host source's, each pause of the node agent
//! would page. A figure that is too high, but not above the node's threshold, still counts: it does not page, and shows when
//! the memory fills.
//!
//! After a start, the verdict needs both figures for about 30 s. Until then, or if the cache grows while the node agent is down,
//! the server's figure can open a false issue.

use crate::machine::{ServerMemory, Usage};

/// The result of the latest comparisons.
#[derive(Debug, Default, Clone, Copy)]
enum Verdict {
    /// The server was not falsely full at the last comparison, or there was no comparison.
    #[default]
    Usable,
    /// It was at the last comparison only. The host source may have measured during a restart of the server.
    FalselyFullOnce,
    /// It was at the last two comparisons.
    Unusable,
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
    /// The server is *falsely full* if its responses before and after that measurement are both above the `threshold` and
    /// clearly above the measurement. If only the later one is, the memory may have filled after the measurement, and the kernel
    /// may have killed the node agent.
    pub(super) fn record(&mut self, server: Option<Usage>, host_used: Option<f64>, threshold: Option<f64>) {
        let before = std::mem::replace(&mut self.before, server);
        let (Some(before), Some(after), Some(used)) = (before, server, host_used) else { return };
        let is_falsely_full = |usage: Usage| {
            threshold.is_some_and(|share| usage.used > usage.size * share) && is_clearly_above(usage, used)
        };
        self.verdict = match (self.verdict, is_falsely_full(before) && is_falsely_full(after)) {
            (_, false) => Verdict::Usable,
            (Verdict::Usable, true) => Verdict::FalselyFullOnce,
            (Verdict::FalselyFullOnce | Verdict::Unusable, true) => Verdict::Unusable,
        };
    }

    pub(super) fn is_server_usable(&self) -> bool {
        !matches!(self.verdict, Verdict::Unusable)
    }
}

/// Returns whether a figure of the server is higher than the host source's `used` bytes, by more than 10 % of the memory.
pub(super) fn is_clearly_above(usage: Usage, used: f64) -> bool {
    usage.used > used + usage.size * ServerMemory::TOLERANCE
}
