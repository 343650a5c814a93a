//! The servers that report one alert, such as the two Prometheus of a pair.

use std::net::IpAddr;

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use tidegate_event::address::Address;
use tidegate_event::{Link, time};

use crate::Alert;

/// The most senders of an alert. A script may send another `startsAt` each time.
const MAX_SENDERS: usize = 8;
/// The longest host name with a port.
const LONGEST_HOST: usize = 260;

/// The parts of an alert that identify its sender. Servers behind one address differ in the start.
#[derive(Clone, Copy)]
pub(super) struct SenderId<'a> {
    /// The host and port of `generatorURL`; empty without one.
    host: &'a str,
    starts_at: Option<DateTime<Utc>>,
    /// It is no part of the identity, because a server can change its address.
    address: Option<IpAddr>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Sender {
    host: Box<str>,
    starts_at: Option<DateTime<Utc>>,
    /// The address from which it has last posted the alert.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    address: Option<IpAddr>,
    state: State,
    /// The end that it has reported.
    #[serde(with = "time")]
    pub(super) ends_at: DateTime<Utc>,
    /// The same, or later after the router could not receive alerts.
    #[serde(with = "time")]
    pub(super) expires_at: DateTime<Utc>,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum State {
    Firing,
    /// Its host has reported another start since. It was restarted, unless it repeats the alert.
    Replaced,
    Resolved,
}

/// The senders of an open alert.
#[derive(Default, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Senders(Vec<Sender>);

impl<'a> SenderId<'a> {
    pub(super) fn of(alert: &'a Alert) -> Self {
        let url = alert.annotations.value(Link::SOURCE).map_or("", |url| url);
        let host = Address::split(url).map(Address::host).filter(|host| host.len() <= LONGEST_HOST);
        Self {
            host: host.unwrap_or_default(),
            starts_at: alert.starts_at.map(time::truncate),
            address: alert.posted_from,
        }
    }
}

impl Sender {
    fn is(&self, id: SenderId<'_>) -> bool {
        self.starts_at == id.starts_at && *self.host == *id.host
    }
}

impl Senders {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn find(&self, id: SenderId<'_>) -> Option<&Sender> {
        self.0.iter().find(|sender| sender.is(id))
    }

    /// Returns the senders that still report the alert.
    pub(super) fn firing(&self) -> impl Iterator<Item = &Sender> {
        self.0.iter().filter(|sender| sender.state == State::Firing)
    }

    /// Returns the addresses of the senders that still report the alert.
    pub(super) fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.firing().filter_map(|sender| sender.address)
    }

    /// Returns when the last sender's report expires; `None` if all have resolved the alert.
    pub(super) fn end(&self) -> Option<DateTime<Utc>> {
        self.firing().map(|sender| sender.expires_at).max()
    }

    /// Returns whether a sender reports an occurrence that began after `time`.
    pub(super) fn has_start_after(&self, time: DateTime<Utc>) -> bool {
        self.firing().any(|sender| sender.starts_at > Some(time))
    }

    /// Returns whether each host has a start after `time`, with the report of `id`.
    pub(super) fn all_start_after(&self, time: DateTime<Utc>, id: SenderId<'_>) -> bool {
        // A script may send another start each time.
        let is_steady =
            self.0.iter().filter(|sender| *sender.host == *id.host && sender.starts_at.is_some()).count() == 1;
        let mut others = self.firing().filter(|sender| *sender.host != *id.host);
        is_steady
            && self.find(id).is_none()
            && id.starts_at > Some(time)
            && others.all(|sender| sender.starts_at > Some(time))
    }

    /// Records that a sender reports the alert. Returns whether more than its times have changed.
    pub(super) fn fire(&mut self, id: SenderId<'_>, ends_at: DateTime<Utc>, expires_at: DateTime<Utc>) -> bool {
        if let Some(sender) = self.0.iter_mut().find(|sender| sender.is(id)) {
            sender.ends_at = ends_at;
            sender.expires_at = expires_at;
            let has_moved = id.address.is_some_and(|address| sender.address.replace(address) != Some(address));
            return std::mem::replace(&mut sender.state, State::Firing) != State::Firing || has_moved;
        }
        for sender in self.0.iter_mut().filter(|sender| *sender.host == *id.host && sender.state == State::Firing) {
            sender.state = State::Replaced;
        }
        if self.0.len() >= MAX_SENDERS {
            let unused = self.0.iter().position(|sender| sender.state != State::Firing);
            self.0.remove(unused.unwrap_or(0));
        }
        // Most alerts have one sender.
        self.0.reserve_exact(1);
        self.0.push(Sender {
            host: id.host.into(),
            starts_at: id.starts_at,
            address: id.address,
            state: State::Firing,
            ends_at,
            expires_at,
        });
        true
    }

    /// Records that a sender has resolved the alert. Returns whether that is new.
    ///
    /// With an unknown start, it applies to all senders of the host; without a host either, to all senders.
    pub(super) fn resolve(&mut self, id: SenderId<'_>) -> bool {
        let is_known = self.find(id).is_some();
        let applies = |sender: &Sender| {
            if is_known { sender.is(id) } else { id.host.is_empty() || *sender.host == *id.host }
        };
        let mut has_changed = false;
        for sender in self.0.iter_mut().filter(|sender| sender.state != State::Resolved && applies(sender)) {
            sender.state = State::Resolved;
            has_changed = true;
        }
        has_changed
    }

    /// Forgets the senders that no longer report the alert. Returns whether there were any.
    pub(super) fn expire(&mut self, now: DateTime<Utc>) -> bool {
        let before = self.0.len();
        // Prometheus repeats a resolve, which must not be taken for that of another server of the host.
        self.0.retain(|sender| sender.state == State::Resolved || sender.expires_at > now);
        self.0.len() < before
    }

    pub(super) fn ends_mut(&mut self) -> impl Iterator<Item = &mut DateTime<Utc>> {
        self.0.iter_mut().flat_map(|sender| [&mut sender.ends_at, &mut sender.expires_at])
    }

    /// Lets no report expire before `earliest`.
    pub(super) fn postpone(&mut self, earliest: DateTime<Utc>) {
        for sender in &mut self.0 {
            sender.expires_at = sender.expires_at.max(earliest);
        }
    }
}
