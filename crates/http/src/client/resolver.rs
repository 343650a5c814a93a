//! Looks up host names, and uses the last addresses while DNS fails.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use dns_lookup::{AddrInfoHints, LookupErrorKind, SockType, getaddrinfo};
use tokio::sync::watch;
use tokio::time::timeout;

/// The longest wait for a lookup if the host has addresses from an earlier one.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(1);

/// The most hosts kept. Redirects and gossip can name any number of them.
const MAX_HOSTS: usize = 1024;

type Answer = Result<Vec<SocketAddr>, DnsError>;
type Lookup = dyn Fn(String) -> Pin<Box<dyn Future<Output = Answer> + Send>> + Send + Sync;

/// A failed DNS lookup.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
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
}

/// A DNS resolver that falls back to the last known addresses.
pub struct Resolver {
    lookup: Box<Lookup>,
    hosts: Mutex<HashMap<String, Arc<watch::Sender<Host>>>>,
}

impl std::fmt::Debug for Resolver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Resolver").finish_non_exhaustive()
    }
}

#[derive(Default)]
struct Host {
    /// The last answer. A failure of DNS does not replace addresses.
    answer: Option<Answer>,
    is_pending: bool,
}

/// Ends a lookup, also if its task is dropped with its runtime.
struct PendingLookup(Arc<watch::Sender<Host>>);

impl Drop for PendingLookup {
    fn drop(&mut self) {
        self.0.send_modify(|host| host.is_pending = false);
    }
}

impl Resolver {
    /// Creates a resolver that queries the operating system.
    pub fn system() -> Self {
        Self::new(|name| async {
            tokio::task::spawn_blocking(move || system_lookup(&name)).await.unwrap_or(Err(DnsError::Unavailable))
        })
    }

    /// Creates a resolver that calls `lookup`.
    pub fn new<F>(lookup: impl Fn(String) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Answer> + Send + 'static,
    {
        Self { lookup: Box::new(move |name| Box::pin(lookup(name))), hosts: Mutex::default() }
    }

    /// Returns the addresses of `name` within `limit`, with port 0.
    ///
    /// # Errors
    /// If the name does not exist, or DNS fails and there are no earlier addresses.
    pub async fn resolve(&self, name: &str, limit: Duration) -> Answer {
        if let Ok(address) = name.parse::<IpAddr>() {
            return Ok(vec![(address, 0).into()]);
        }
        let mut host = self.start_lookup(name);
        let has_addresses = matches!(host.borrow().answer, Some(Ok(_)));
        let limit = if has_addresses { REFRESH_TIMEOUT.min(limit / 3) } else { limit };
        let is_late = timeout(limit, host.wait_for(|host| !host.is_pending)).await.is_err();
        let answer = host.borrow().answer.clone();
        match answer {
            Some(Ok(addresses)) => Ok(addresses),
            Some(Err(error)) if !is_late => Err(error),
            _ => Err(DnsError::TimedOut),
        }
    }

    /// Returns the last addresses of `name`, and looks it up only if there are none.
    pub(super) async fn last_or_resolve(&self, name: &str, limit: Duration) -> Answer {
        let host = self.hosts.lock().unwrap_or_else(PoisonError::into_inner).get(name).cloned();
        match host.and_then(|host| host.borrow().answer.clone()) {
            Some(Ok(addresses)) => Ok(addresses),
            _ => self.resolve(name, limit).await,
        }
    }

    /// Starts a lookup unless one is pending. It outlives the request, so that the next request can use a late answer.
    fn start_lookup(&self, name: &str) -> watch::Receiver<Host> {
        let mut hosts = self.hosts.lock().unwrap_or_else(PoisonError::into_inner);
        if hosts.len() >= MAX_HOSTS && !hosts.contains_key(name) {
            hosts.clear();
        }
        let host = hosts.entry(name.to_owned()).or_default();
        if host.send_if_modified(|host| !std::mem::replace(&mut host.is_pending, true)) {
            let pending = PendingLookup(Arc::clone(host));
            let lookup = (self.lookup)(name.to_owned());
            tokio::spawn(async move {
                let answer = lookup.await;
                pending.0.send_modify(|host| host.record(answer));
                drop(pending);
            });
        }
        host.subscribe()
    }
}

impl Host {
    /// A deleted name loses its addresses: another machine may have them by now.
    fn record(&mut self, answer: Answer) {
        if answer != Err(DnsError::Unavailable) || !matches!(self.answer, Some(Ok(_))) {
            self.answer = Some(answer);
        }
    }
}

/// Calls the resolver of the system. The errors of the standard library do not distinguish an unknown name from an outage.
fn system_lookup(name: &str) -> Answer {
    let hints = AddrInfoHints { socktype: SockType::Stream.into(), ..AddrInfoHints::default() };
    match getaddrinfo(Some(name), None, Some(hints)) {
        Ok(entries) => Ok(entries.flatten().map(|entry| entry.sockaddr).collect()),
        Err(error) if matches!(error.kind(), LookupErrorKind::NoName | LookupErrorKind::NoData) => {
            Err(DnsError::UnknownHost)
        }
        Err(_) => Err(DnsError::Unavailable),
    }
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
