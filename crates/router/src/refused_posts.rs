//! The posts of alerts that an HTTP server has refused, until the engine reads them.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};

/// The most addresses between two reads. Any client can be refused, so they must not use up the memory.
const MAX_ADDRESSES: usize = 4_096;

/// The reason why a server has refused a sender of alerts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RefusalCause {
    /// The sender's token is missing or wrong.
    Token,
    /// The server cannot read its own token.
    UnreadableToken,
    /// The sender has used HTTP on a port with TLS.
    PlainHttp,
    /// The sender has used TLS on a port without it.
    UnexpectedTls,
    /// The TLS handshake has failed.
    Handshake,
}

impl RefusalCause {
    /// Returns the number of attempts that open an issue. A person who tries a command must page nobody.
    pub(crate) fn attempts(self) -> u32 {
        match self {
            Self::Token | Self::UnreadableToken | Self::PlainHttp => 2,
            // The server has not seen the request, so the client may not have been a sender of alerts.
            Self::UnexpectedTls | Self::Handshake => 3,
        }
    }
}

/// The last refusal of each address. Clones share their state.
#[derive(Debug, Clone, Default)]
pub struct RefusedPosts(Arc<Mutex<BTreeMap<IpAddr, RefusalCause>>>);

impl RefusedPosts {
    /// Records a refusal, unless too many other addresses wait.
    pub fn add(&self, address: IpAddr, cause: RefusalCause) {
        let mut all = self.lock();
        if all.len() < MAX_ADDRESSES {
            all.insert(address.to_canonical(), cause);
        }
    }

    /// Returns and forgets the refusals.
    pub fn take(&self) -> BTreeMap<IpAddr, RefusalCause> {
        std::mem::take(&mut self.lock())
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<IpAddr, RefusalCause>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    #[test]
    fn the_number_of_waiting_addresses_is_limited() {
        let posts = RefusedPosts::default();
        (0..10_000).for_each(|number| posts.add(Ipv4Addr::from_bits(number).into(), RefusalCause::Token));
        assert_eq!([posts.take().len(), posts.take().len()], [MAX_ADDRESSES, 0]);
    }
}
