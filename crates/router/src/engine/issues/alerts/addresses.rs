//! The addresses whose alerts were accepted, and the issue for each one that is refused now.
//!
//! Several programs can share an address. So a refusal counts only if no post from the address is accepted for a while.

use std::collections::BTreeMap;
use std::net::IpAddr;

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};
use tidegate_delivery::Record;
use tidegate_detect::{Condition, IssueDetails, Ledger};
use tidegate_event::{IssueKey, Origin, Resource, Severity, figure, time};
use tidegate_store::{Change, Space, StateStore, StoreError};

use crate::engine::effects::Effects;
use crate::engine::issues::refusal_issue::STEADY;
use crate::{ALERTS_REFUSED, RefusalCause};

/// The start of the record names.
const PREFIX: &str = "alert-sender/";
/// The start of the issue's part. The summary of its close is "Refusal of new" with that part.
const PART: &str = "alerts from ";
/// The most addresses. They do not expire, because Prometheus posts nothing while no alert fires.
const MAX_ADDRESSES: usize = 1_000;
/// How often the time of the last post is saved. It only selects the address that a new one replaces.
const SAVE_INTERVAL: TimeDelta = TimeDelta::days(1);
/// The shortest time from the first refusal to the issue. Prometheus repeats a firing alert about every minute.
const WAIT: TimeDelta = TimeDelta::seconds(90);
/// The longest time between two posts that extends the wait. With a slow evaluation, Prometheus posts every two minutes.
const LONGEST_INTERVAL: TimeDelta = TimeDelta::seconds(150);
/// How much later than usual a post may arrive.
const MARGIN: TimeDelta = TimeDelta::seconds(15);
/// The refusals within this time are one attempt.
const ONE_ATTEMPT: TimeDelta = TimeDelta::seconds(30);
/// The longest time between two attempts that count together, such as those of a cron job.
const LONGEST_PAUSE: TimeDelta = TimeDelta::minutes(20);

#[derive(Default)]
pub(super) struct Addresses(BTreeMap<IpAddr, Known>);

#[derive(Serialize, Deserialize)]
struct AddressRecord {
    #[serde(with = "time")]
    accepted_at: DateTime<Utc>,
}

impl Record for AddressRecord {
    const SPACE: Space = Space::Catalog;
}

struct Known {
    accepted_at: DateTime<Utc>,
    saved_at: DateTime<Utc>,
    /// The longest usual time between two accepted posts.
    interval: TimeDelta,
    /// The refusals since the last accepted post.
    refusals: Option<Refusals>,
}

struct Refusals {
    since: DateTime<Utc>,
    last: DateTime<Utc>,
    /// `None` after a restart, until the next refusal.
    cause: Option<RefusalCause>,
    /// The number of attempts, and the start of the last one.
    attempts: (u32, DateTime<Utc>),
    /// The longest time between two refusals.
    longest_pause: TimeDelta,
    stage: Stage,
}

impl Refusals {
    fn new(since: DateTime<Utc>, now: DateTime<Utc>, stage: Stage) -> Self {
        Self { since, last: now, cause: None, attempts: (1, now), longest_pause: TimeDelta::zero(), stage }
    }

    fn add(&mut self, now: DateTime<Utc>) {
        self.longest_pause = self.longest_pause.max(now - std::mem::replace(&mut self.last, now));
        if now - self.attempts.1 >= ONE_ATTEMPT {
            self.attempts = (self.attempts.0.saturating_add(1), now);
        }
    }

    /// Returns the time without an attempt after which the sender has stopped trying.
    fn quiet_time(&self) -> TimeDelta {
        match self.stage {
            Stage::Suspected | Stage::Holding => LONGEST_PAUSE,
            Stage::Reported => (self.longest_pause * 2).clamp(STEADY, LONGEST_PAUSE * 2),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// Another program on the address may have caused the refusals.
    Suspected,
    /// The same, and an alert stays open because of them.
    Holding,
    /// The issue is open.
    Reported,
}

/// The alerts of an address that get time for their repetition, once it is accepted again.
#[derive(Clone, Copy)]
pub(super) enum Grace {
    All,
    /// Those that were first held at or after this time. Earlier ones had their chance.
    HeldSince(DateTime<Utc>),
}

impl Grace {
    pub(super) fn includes(self, held_since: Option<DateTime<Utc>>) -> bool {
        match self {
            Self::All => true,
            Self::HeldSince(earliest) => held_since.is_some_and(|since| since >= earliest),
        }
    }
}

impl Known {
    fn new(accepted_at: DateTime<Utc>) -> Self {
        Self { accepted_at, saved_at: accepted_at, interval: TimeDelta::zero(), refusals: None }
    }
}

impl Addresses {
    /// Reads the saved addresses. Those with an issue in `ledger` are refused, and get their whole time to try again.
    pub(super) async fn load(state: &dyn StateStore, ledger: &Ledger, now: DateTime<Utc>) -> Result<Self, StoreError> {
        let mut all = BTreeMap::new();
        for (name, bytes) in state.load(AddressRecord::SPACE, PREFIX).await? {
            let accepted_at = AddressRecord::read(&name, &bytes).map_or(now, |record| record.accepted_at);
            all.extend(name.trim_start_matches(PREFIX).parse().ok().map(|address| (address, Known::new(accepted_at))));
        }
        for issue in ledger.open().filter(|issue| **issue.key.kind() == *ALERTS_REFUSED && !issue.waits_to_close()) {
            let address = issue.key.resource().part.as_ref().and_then(|part| part.strip_prefix(PART)?.parse().ok());
            let (Some(address), Origin::Own) = (address, issue.key.origin()) else { continue };
            let since = issue.began_at();
            all.entry(address).or_insert_with(|| Known::new(since)).refusals =
                Some(Refusals::new(since, now, Stage::Reported));
        }
        Ok(Self(all))
    }

    /// Records an accepted post, and closes the issue of its address. Returns the alerts that it may not have repeated yet.
    pub(super) fn accept(&mut self, address: IpAddr, now: DateTime<Utc>, effects: &mut Effects) -> Option<Grace> {
        let Some(known) = self.0.get_mut(&address) else {
            self.add(address, now, effects);
            return None;
        };
        if (now - known.saved_at).abs() >= SAVE_INTERVAL {
            known.saved_at = now;
            effects.later_changes.push(save(address, now));
        }
        let before = std::mem::replace(&mut known.accepted_at, now);
        let stage = known.refusals.take().map(|refusals| refusals.stage);
        if stage != Some(Stage::Reported) && now - before <= LONGEST_INTERVAL {
            known.interval = known.interval.max(now - before);
        }
        match stage? {
            Stage::Suspected => None,
            Stage::Holding => Some(Grace::HeldSince(before)),
            Stage::Reported => {
                let cause = format!("tidegate accepts the alerts from {address} again.");
                effects.reports.push((key(address), Condition::cleared(cause)));
                Some(Grace::All)
            }
        }
    }

    /// Adds an address. At the limit, it replaces the one that has been silent for the longest time.
    fn add(&mut self, address: IpAddr, now: DateTime<Utc>, effects: &mut Effects) {
        if self.0.len() >= MAX_ADDRESSES {
            let accepted = self.0.iter().filter(|(_, known)| known.refusals.is_none());
            let Some((&oldest, _)) = accepted.min_by_key(|(_, known)| known.accepted_at) else { return };
            self.0.remove(&oldest);
            effects.changes.push(Change::delete(AddressRecord::SPACE, format!("{PREFIX}{oldest}")));
        }
        self.0.insert(address, Known::new(now));
        effects.changes.push(save(address, now));
    }

    /// Records a refusal, unless the address was never accepted.
    pub(super) fn refuse(&mut self, address: IpAddr, cause: RefusalCause, now: DateTime<Utc>, effects: &mut Effects) {
        let Some(known) = self.0.get_mut(&address) else { return };
        let refusals = known.refusals.get_or_insert_with(|| Refusals::new(now, now, Stage::Suspected));
        refusals.add(now);
        if refusals.cause.replace(cause) != Some(cause) && refusals.stage == Stage::Reported {
            effects.reports.push(report(address, cause, refusals.since));
        }
    }

    /// Opens the issues of the addresses that stay refused, and closes those of the senders that have stopped trying.
    pub(super) fn check(&mut self, now: DateTime<Utc>, effects: &mut Effects) {
        for (&address, known) in &mut self.0 {
            let Some(refusals) = &mut known.refusals else { continue };
            let has_stopped = now - refusals.last >= refusals.quiet_time();
            let is_certain = now - refusals.since >= WAIT.max(known.interval + MARGIN)
                && refusals.cause.is_some_and(|cause| refusals.attempts.0 >= cause.attempts());
            match refusals.stage {
                Stage::Reported if has_stopped => {
                    let cause = format!(
                        "The sender at {address} has not tried to post for {} minutes. Unless it was corrected, its next \
                         alerts are refused too.",
                        refusals.quiet_time().num_minutes()
                    );
                    known.refusals = None;
                    effects.reports.push((key(address), Condition::cleared(cause)));
                }
                Stage::Suspected | Stage::Holding if has_stopped => known.refusals = None,
                Stage::Suspected | Stage::Holding if is_certain => {
                    refusals.stage = Stage::Reported;
                    effects.reports.extend(refusals.cause.map(|cause| report(address, cause, refusals.since)));
                }
                Stage::Suspected | Stage::Holding | Stage::Reported => {}
            }
        }
    }

    /// Returns whether an expired alert stays open because its address is refused. `held_since`: when it first did so.
    pub(super) fn holds(&mut self, address: IpAddr, held_since: Option<DateTime<Utc>>) -> bool {
        let Some(Known { accepted_at, refusals: Some(refusals), .. }) = self.0.get_mut(&address) else { return false };
        match refusals.stage {
            Stage::Reported => true,
            // The sender has been accepted since, and has not repeated the alert.
            Stage::Suspected | Stage::Holding if held_since.is_some_and(|since| since < *accepted_at) => false,
            Stage::Suspected | Stage::Holding => {
                refusals.stage = Stage::Holding;
                true
            }
        }
    }

    pub(super) fn step_clock(&mut self, step: TimeDelta) {
        for known in self.0.values_mut() {
            known.accepted_at += step;
            if let Some(refusals) = &mut known.refusals {
                refusals.since += step;
                refusals.last += step;
                refusals.attempts.1 += step;
            }
        }
    }
}

fn save(address: IpAddr, accepted_at: DateTime<Utc>) -> Change {
    AddressRecord { accepted_at }.put(format!("{PREFIX}{address}"))
}

fn key(address: IpAddr) -> IssueKey {
    IssueKey::new(ALERTS_REFUSED, Resource::new().with_part(format!("{PART}{address}")))
}

/// Returns the issue of a refused address. It is critical, because the refused alerts can be.
fn report(address: IpAddr, cause: RefusalCause, since: DateTime<Utc>) -> (IssueKey, Condition) {
    let (reason, remedy) = match cause {
        RefusalCause::Token => (
            "it has no valid token",
            "Give the sender the `token` of `[intake]`. In Prometheus, set `authorization` under `alertmanagers`, and reload it.",
        ),
        RefusalCause::UnreadableToken => (
            "tidegate cannot read its own token",
            "Restore the file or the variable that `token` of `[intake]` names. tidegate's log has the error.",
        ),
        RefusalCause::PlainHttp => (
            "it uses HTTP, and the port requires TLS",
            "Change the sender's URL to `https`. In Prometheus, set `scheme: https` and `tls_config` under `alertmanagers`, and \
             reload it.",
        ),
        RefusalCause::UnexpectedTls => (
            "it uses TLS, and the port has no certificate",
            "Set `tls_certificate` and `tls_key` in `[status]`, or change the sender's URL to `http`.",
        ),
        RefusalCause::Handshake => (
            "its TLS handshake fails",
            "Check that tidegate's certificate is valid and has the host name that the sender uses, and that the sender trusts \
             its CA. The sender's log has the error.",
        ),
    };
    let cause = format!(
        "A client at {address} has been refused since {}, because {reason}. That address has sent alerts before. While their \
         sender is refused, its new alerts are not sent, and its open ones stay open even if they are resolved.",
        figure::time(since)
    );
    let details = IssueDetails::new(Severity::Critical, format!("tidegate refuses the alerts from {address}"));
    (key(address).with_began_at(since), Condition::Met(details.with_cause(cause).with_remedy(remedy)))
}
