//! Looks up host names, and uses the last addresses while DNS fails.

mod answers;

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::pin::{Pin, pin};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use dns_lookup::{AddrInfoHints, LookupErrorKind, SockType, getaddrinfo};
use tidegate_base::exhaustion::Exhaustion;
use tokio::sync::watch;

use self::answers::Answers;
use super::descriptors::Descriptor;
use crate::time_limit::time_limited;

/// The longest wait for a lookup if the host has addresses from an earlier one.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(1);

/// The answers of the operating system. They belong to the process, because a reload creates new clients.
static SYSTEM_ANSWERS: LazyLock<Arc<Answers>> = LazyLock::new(Arc::default);

type Answer = Result<Vec<SocketAddr>, DnsError>;
type Lookup = dyn Fn(String) -> Pin<Box<dyn Future<Output = Answer> + Send>> + Send + Sync;

/// A failed DNS lookup.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DnsError {
    /// The name does not exist or has no address.
    #[error("the host name does not resolve")]
    UnknownHost,
    /// DNS has failed.
    #[error("the host name does not resolve, because DNS is unavailable")]
    Unavailable,
    /// The lookup has exceeded its time limit.
    #[error("the DNS lookup timed out")]
    TimedOut,
    /// This machine could not send the query.
    #[error("{0}")]
    Exhausted(Exhaustion),
}

/// A DNS resolver that falls back to the last known addresses, for a sink with another protocol than HTTP.
pub struct Resolver {
    lookup: Arc<Lookup>,
    answers: Arc<Answers>,
    pending: Arc<Pending>,
    /// Whether each lookup waits for a [`Descriptor`].
    is_for_polls: bool,
}

impl std::fmt::Debug for Resolver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Resolver").finish_non_exhaustive()
    }
}

/// The lookups that have not ended, by name. Each channel reports whether its lookup has started, and closes at the end.
#[derive(Default)]
struct Pending(Mutex<HashMap<String, watch::Receiver<bool>>>);

impl Pending {
    fn lock(&self) -> MutexGuard<'_, HashMap<String, watch::Receiver<bool>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Ends a lookup, also if its task is dropped with its runtime.
struct PendingLookup {
    name: String,
    has_started: watch::Sender<bool>,
    all: Arc<Pending>,
}

impl Drop for PendingLookup {
    fn drop(&mut self) {
        self.all.lock().remove(&self.name);
    }
}

impl Resolver {
    /// Creates a resolver that queries the operating system.
    pub fn system() -> Self {
        let lookup = |name: String| async {
            tokio::task::spawn_blocking(move || system_lookup(&name)).await.unwrap_or(Err(DnsError::Unavailable))
        };
        Self { answers: Arc::clone(&SYSTEM_ANSWERS), ..Self::new(lookup) }
    }

    /// Like [`system`](Self::system), but a DNS outage cannot make it use all threads and descriptors.
    pub(super) fn for_polls() -> Self {
        Self { is_for_polls: true, ..Self::system() }
    }

    /// Creates a resolver that calls `lookup`.
    pub fn new<F>(lookup: impl Fn(String) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Answer> + Send + 'static,
    {
        let lookup: Arc<Lookup> = Arc::new(move |name| Box::pin(lookup(name)));
        Self { lookup, answers: Arc::default(), pending: Arc::default(), is_for_polls: false }
    }

    /// Returns the addresses of `name` within `limit`, with port 0.
    ///
    /// # Errors
    /// If the name does not exist, or DNS fails and there are no earlier addresses.
    pub async fn resolve(&self, name: &str, limit: Duration) -> Answer {
        if let Ok(address) = name.parse::<IpAddr>() {
            return Ok(vec![(address, 0).into()]);
        }
        let mut lookup = self.start_lookup(name);
        let limit = match self.answers.get(name) {
            Some(Ok(_)) => REFRESH_TIMEOUT.min(limit / 3),
            // At a start, the queue can be long although DNS works.
            None | Some(Err(DnsError::Exhausted(_))) => {
                let _ = lookup.wait_for(|has_started| *has_started).await;
                limit
            }
            Some(Err(_)) => limit,
        };
        let is_late = time_limited(limit, pin!(lookup.wait_for(|_| false))).await.is_err();
        match self.answers.get(name) {
            Some(Ok(addresses)) => Ok(addresses),
            Some(Err(error)) if !is_late => Err(error),
            _ => Err(DnsError::TimedOut),
        }
    }

    /// Returns the last addresses of `name`, and looks it up only if there are none.
    pub(super) async fn last_or_resolve(&self, name: &str, limit: Duration) -> Answer {
        match self.answers.get(name) {
            Some(Ok(addresses)) => Ok(addresses),
            _ => self.resolve(name, limit).await,
        }
    }

    /// Starts a lookup unless one is pending. It outlives the request, so that the next request can use a late answer.
    fn start_lookup(&self, name: &str) -> watch::Receiver<bool> {
        let mut pending = self.pending.lock();
        if let Some(lookup) = pending.get(name) {
            return lookup.clone();
        }
        let (has_started, receiver) = watch::channel(false);
        pending.insert(name.to_owned(), receiver.clone());
        drop(pending);
        let pending = PendingLookup { name: name.to_owned(), has_started, all: Arc::clone(&self.pending) };
        let (lookup, answers, is_for_polls) = (Arc::clone(&self.lookup), Arc::clone(&self.answers), self.is_for_polls);
        tokio::spawn(async move {
            let _descriptor = if is_for_polls { Some(Descriptor::for_lookup().await) } else { None };
            pending.has_started.send_replace(true);
            answers.record(&pending.name, lookup(pending.name.clone()).await);
            drop(pending);
        });
        receiver
    }
}

/// Calls the resolver of the system. The errors of the standard library do not distinguish an unknown name from an outage.
fn system_lookup(name: &str) -> Answer {
    let hints = AddrInfoHints { socktype: SockType::Stream.into(), ..AddrInfoHints::default() };
    let error = match getaddrinfo(Some(name), None, Some(hints)) {
        Ok(entries) => return Ok(entries.flatten().map(|entry| entry.sockaddr).collect()),
        Err(error) => error,
    };
    let failure = match error.kind() {
        LookupErrorKind::NoName | LookupErrorKind::NoData => DnsError::UnknownHost,
        LookupErrorKind::Memory => DnsError::Exhausted(Exhaustion::Memory),
        _ => DnsError::Unavailable,
    };
    // Without a descriptor, the C library can also report an unknown name.
    let socket = || Exhaustion::of(&UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).err()?);
    Err(Exhaustion::of(&io::Error::from(error)).or_else(socket).map_or(failure, DnsError::Exhausted))
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, sleep};

    use super::*;

    const LIMIT: Duration = Duration::from_secs(3);

    #[expect(clippy::unnecessary_wraps, reason = "compared with answers")]
    fn found(last: u8) -> Answer {
        Ok(vec![([192, 0, 2, last], 0).into()])
    }

    /// Returns a resolver whose lookups take these seconds and return these answers. A further lookup panics.
    fn scripted<const N: usize>(script: [(u64, Answer); N]) -> Resolver {
        let script = Mutex::new(script.into_iter());
        Resolver::new(move |_| {
            let (seconds, answer) = script.lock().expect("a lock").next().expect("no further lookup");
            async move {
                sleep(Duration::from_secs(seconds)).await;
                answer
            }
        })
    }

    async fn timed(resolver: &Resolver) -> (u64, Answer) {
        let start = Instant::now();
        let answer = resolver.resolve("a.example", LIMIT).await;
        (start.elapsed().as_secs(), answer)
    }

    #[tokio::test(start_paused = true)]
    async fn the_next_request_uses_a_late_answer() {
        let resolver = scripted([(5, found(1)), (5, found(2)), (5, found(3))]);
        assert_eq!(timed(&resolver).await, (3, Err(DnsError::TimedOut)));
        assert_eq!(timed(&resolver).await, (2, found(1)));
        assert_eq!(timed(&resolver).await, (1, found(1)));
        sleep(Duration::from_secs(10)).await;
        assert_eq!(timed(&resolver).await, (1, found(2)));
    }

    #[tokio::test(start_paused = true)]
    async fn keeps_addresses_during_an_outage_but_not_for_a_deleted_name() {
        let outage = || (0, Err(DnsError::Unavailable));
        let deleted = || (0, Err(DnsError::UnknownHost));
        let resolver = scripted([outage(), (0, found(1)), (0, found(2)), outage(), deleted(), outage()]);
        for expected in [outage(), (0, found(1)), (0, found(2)), (0, found(2)), deleted(), outage()] {
            assert_eq!(timed(&resolver).await, expected);
        }
    }
}
