//! The heartbeat: requests a URL while everything works. When the requests stop, the service behind it sends an alert.

use std::collections::HashMap;
use std::convert::Infallible;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate::base::error::describe;
use tidegate::base::{Clock, SystemClock};
use tidegate::config::{self, Plan};
use tidegate::event::{EventKind, Name};
use tidegate::http::{Call, HttpTransport, Transport};
use tidegate::router::routing::RecipientFilter;
use tidegate::router::{Handle, Integration, Snapshot, SourceStatus, failed_integration};
use tokio::time::{Instant, sleep, timeout};

use crate::failure::Failure;

/// The time limit for a response of the router.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The shortest time without data after which a source counts as hanging.
const MIN_SILENCE: TimeDelta = TimeDelta::minutes(2);

pub(crate) struct Heartbeat {
    settings: config::Heartbeat,
    transport: HttpTransport,
    /// The sources that submit data regularly, with the time without data after which they count as hanging.
    silences: HashMap<Name, TimeDelta>,
}

/// The timers of the heartbeat, which outlive a reload.
pub(crate) struct Timers {
    /// The start of the last attempt, or else of the agent: one that crashes after each start must not send heartbeats.
    attempted_at: Instant,
    is_sent: bool,
    /// Since when each source is expected to submit data.
    expected_since: HashMap<Name, Instant>,
}

impl Timers {
    pub(crate) fn new() -> Self {
        Self { attempted_at: Instant::now(), is_sent: true, expected_since: HashMap::new() }
    }

    /// Replaces the expected sources. The known ones keep their time.
    fn expect<'a>(&mut self, sources: impl Iterator<Item = &'a Name>) {
        let since = |name| self.expected_since.get(name).copied().unwrap_or_else(Instant::now);
        self.expected_since = sources.map(|name| (name.clone(), since(name))).collect();
    }

    /// Returns for how long a source has been expected.
    fn expected_for(&self, source: &Name) -> Duration {
        self.expected_since.get(source).map(Instant::elapsed).unwrap_or_default()
    }
}

impl Heartbeat {
    /// Returns the heartbeat of a configuration, if it has one.
    pub(crate) fn new(plan: &Plan) -> Result<Option<Self>, Failure> {
        let Some(settings) = plan.heartbeat().cloned() else { return Ok(None) };
        let transport =
            HttpTransport::builder().with_http_allowed().build().map_err(|error| Failure::failed(&error))?;
        let silence = |interval: Duration| {
            TimeDelta::from_std(interval.saturating_mul(3)).unwrap_or(TimeDelta::MAX).max(MIN_SILENCE)
        };
        let sources = plan.sources().iter();
        let silences =
            sources.filter_map(|source| Some((source.source().name().into(), silence(source.interval()?)))).collect();
        Ok(Some(Self { settings, transport, silences }))
    }

    /// Requests the URL at each interval while the router works.
    pub(crate) async fn run(&self, handle: &Handle, timers: &mut Timers) -> Infallible {
        let clock = SystemClock::new();
        timers.expect(self.silences.keys());
        // After a reload, a heartbeat can be due while the router still loads its state.
        let _ = handle.store_failing().await;
        loop {
            sleep(self.settings.interval().saturating_sub(timers.attempted_at.elapsed())).await;
            let start = Instant::now();
            let state = async { tokio::try_join!(handle.snapshot(), handle.integrations()) };
            let sent = match timeout(TIMEOUT, state).await {
                Ok(Ok((snapshot, integrations))) => {
                    let now = clock.system_time();
                    match self.problem(&snapshot, &integrations, |source| now - timers.expected_for(source), now) {
                        None => self.send().await,
                        Some(problem) => Err(problem),
                    }
                }
                _ => Err("the router does not respond".to_owned()),
            };
            match &sent {
                Err(why) if timers.is_sent => tracing::warn!(why, "no heartbeat was sent"),
                Ok(()) if !timers.is_sent => tracing::warn!("heartbeats are sent again"),
                _ => {}
            }
            // Only now, so that the next session repeats an attempt that a reload has interrupted.
            (timers.attempted_at, timers.is_sent) = (start, sent.is_ok());
        }
    }

    /// Returns the problem that tidegate may not be able to report itself, if there is one.
    fn problem(
        &self,
        snapshot: &Snapshot,
        integrations: &[Integration],
        started_at: impl Fn(&Name) -> DateTime<Utc>,
        now: DateTime<Utc>,
    ) -> Option<String> {
        if let Some(why) = &snapshot.store_failing {
            return Some(format!("a store fails: {why}"));
        }
        let hangs = |source: &&SourceStatus| {
            let silence = self.silences.get(&source.name);
            // tidegate reports an unavailable source itself.
            let is_open = source.away.is_none() && !source.resting && !source.ended;
            let last = source.last_data_at.unwrap_or_else(|| started_at(&source.name));
            is_open && silence.is_some_and(|silence| now - last > *silence)
        };
        if let Some(source) = snapshot.sources.iter().find(hangs) {
            return Some(format!("source {} sends no data", source.name));
        }
        let is_working =
            |name: &Name| snapshot.integrations.iter().any(|status| status.name == *name && status.can_deliver);
        let filter = RecipientFilter::of(integrations);
        let mut alerting = integrations.iter().filter(|one| filter.includes(one) && receives_issues(one)).peekable();
        // An agent that only forwards logs sends heartbeats too.
        let is_silent = alerting.peek().is_some() && !alerting.any(|one| is_working(one.name()));
        if is_silent {
            return Some("all integrations for alerts are unavailable".to_owned());
        }
        let for_people = || integrations.iter().filter(|one| one.alerts_people());
        snapshot.issues.iter().find_map(|issue| {
            let name = failed_integration(issue)?;
            integrations.iter().find(|one| one.name() == name && one.needs_failure_report())?;
            let is_reported = issue.acknowledgement().is_some()
                || for_people().any(|other| is_working(other.name()) && other.select(issue).is_ok());
            (!is_working(name) && !is_reported).then(|| {
                format!("integration {name} is unavailable, and no other chat or pager receives the alert about it")
            })
        })
    }

    async fn send(&self) -> Result<(), String> {
        let url = self.settings.url().reveal().map_err(|error| describe(&error))?;
        let request = Call::get(&url, "").with_optional_body().build().map_err(|error| describe(&error))?;
        let response = self.transport.send(request).await.map_err(|error| describe(&error))?;
        let status = response.status();
        if status.is_success() { Ok(()) } else { Err(format!("the heartbeat URL returned {status}")) }
    }
}

/// Returns whether an integration sends alerts.
fn receives_issues(integration: &Integration) -> bool {
    let subscription = integration.subscription();
    let kinds = subscription.kinds().intersection(integration.sink().profile().kinds());
    !subscription.is_muted() && kinds.contains(EventKind::Issue)
}

#[cfg(test)]
mod tests {
    use tidegate::config::{Config, Registry};

    use super::*;

    fn plan(source: &str) -> Plan {
        let text = format!(
            "[heartbeat]\nurl = \"http://127.0.0.1:9\"\n[[source]]\nname = \"node\"\n{source}\n\
             [[integration]]\nname = \"hook\"\nsink = \"webhook\"\nurl = \"http://127.0.0.1:9\"\n"
        );
        let config = Config::parse("tidegate.toml", text).expect("valid TOML");
        config.build(&Registry::standard()).expect("a valid configuration")
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_new_source_gets_its_whole_time_after_a_reload() {
        let (mut timers, names) = (Timers::new(), ["old", "new"].map(Name::from));
        timers.expect(names[..1].iter());
        sleep(Duration::from_mins(1)).await;
        timers.expect(names.iter());
        assert_eq!(names.map(|name| timers.expected_for(&name).as_secs()), [60, 0]);
    }

    #[tokio::test]
    async fn source_without_regular_data_stops_the_heartbeat() {
        // A missing log file is as silent as a source that hangs.
        let router = plan("type = \"tail\"\npath = \"/no/such/file.log\"").into_router().build().expect("valid names");
        let (handle, started_at) = (router.handle(), SystemClock::new().now());
        let running = tokio::spawn(router.run());
        let snapshot = handle.snapshot().await.expect("the router runs");
        let integrations = handle.integrations().await.expect("the router runs");
        let problem = |source: &str, minutes| {
            let heartbeat = Heartbeat::new(&plan(source)).expect("valid settings").expect("configured");
            heartbeat.problem(&snapshot, &integrations, |_| started_at, started_at + TimeDelta::minutes(minutes))
        };
        let host = "type = \"host\"\ninterval = \"1m\"";
        assert_eq!(problem(host, 3), None);
        assert_eq!(problem(host, 4).as_deref(), Some("source node sends no data"));
        assert_eq!(problem("type = \"tail\"\npath = \"/no/such/file.log\"", 4), None);
        handle.stop();
        drop(running.await.expect("no panic").expect("stopped"));
    }
}
