//! Each rule for pagers and listeners has a flawed pager that breaks it.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response};
use serde::{Deserialize, Serialize};
use tidegate_event::{EpisodeId, Event, EventKind, IssueEvent, Notice};
use tidegate_http::{Call, HttpTransport, Transport, judge};
use tidegate_sink::{
    Delivery, Keeps, Listener, Outcome, PageReason, Probe, Profile, Responder, ResponseAction, Sink, SinkError,
    SinkErrorKind,
};
use tidegate_testkit::acceptance::{HttpMock, Mock, Paged, SinkTests};
use tidegate_testkit::conformance::{Report, Shown};
use tidegate_testkit::sample;
use tidegate_testkit::server::{json, text};

const TOKEN: &str = "s3cret-t0ken";
const PAGER_RULES: [&str; 8] = [
    "a_new_alert_pages",
    "a_higher_severity_pages",
    "the_end_of_an_acknowledgement_pages",
    "a_reminder_pages",
    "a_new_member_pages",
    "a_severe_member_pages",
    "an_edit_pages_nobody",
    "a_recovery_pages_nobody",
];

#[derive(Serialize, Deserialize)]
struct Change {
    episode: EpisodeId,
    is_open: bool,
    pages: bool,
}

#[derive(Default)]
struct Alert {
    is_open: bool,
    pages: usize,
    is_acknowledged: bool,
}

/// A service that pages once for each request that asks for it.
#[derive(Clone, Default)]
struct Service {
    alerts: Arc<Mutex<BTreeMap<EpisodeId, Alert>>>,
    /// Whether it lacks [`Mock::paged`], like a mock for an earlier version.
    hides_pages: bool,
}

impl Service {
    fn alert<T>(&self, episode: EpisodeId, read: impl FnOnce(&mut Alert) -> T) -> Option<T> {
        self.alerts.lock().expect("a lock").get_mut(&episode).map(read)
    }
}

impl HttpMock for Service {
    fn respond(&self, request: &Request<Bytes>) -> Response<Bytes> {
        let mut alerts = self.alerts.lock().expect("a lock");
        let Ok(Change { episode, is_open, pages }) = serde_json::from_slice(request.body()) else {
            let acknowledged = alerts.iter().filter(|(_, alert)| alert.is_acknowledged);
            return json(200, &acknowledged.map(|(episode, _)| episode.to_string()).collect());
        };
        let alert = alerts.entry(episode).or_default();
        (alert.is_open, alert.pages) = (is_open, alert.pages + usize::from(pages));
        text(200, "ok")
    }
}

impl Mock for Service {
    fn violations(&self) -> Vec<String> {
        Vec::new()
    }

    fn view(&self, issue: &IssueEvent) -> Option<Shown> {
        let shown = self.alert(issue.episode, |alert| Shown { open: alert.is_open, copies: 1 });
        Some(shown.unwrap_or(Shown { open: false, copies: 0 }))
    }

    fn paged(&self, issue: &IssueEvent) -> Option<Paged> {
        let pages = self.alert(issue.episode, |alert| alert.pages).unwrap_or(0);
        (!self.hides_pages).then_some(Paged { pages, keeps_paging: false })
    }
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Flaw {
    DropsGroups,
    DropsDigests,
    /// It accepts an event with a notice without a request.
    DropsNotices,
    OnlyEditsFor(PageReason),
    /// It goes by the notices, and takes the end of an acknowledgement for a reminder.
    IgnoresReminders,
    PagesForEdits,
    PagesForRecoveries,
    HasNoListener,
    NeverConnects,
    NamesAnotherEpisode,
    HidesOutages,
    PrintsResponses,
}

#[derive(Debug, Clone)]
struct Pager {
    profile: Profile,
    url: String,
    transport: Arc<HttpTransport>,
    flaws: Vec<Flaw>,
}

impl Pager {
    fn has(&self, flaw: Flaw) -> bool {
        self.flaws.contains(&flaw)
    }

    async fn call(&self, call: Call) -> Result<Bytes, Outcome> {
        let response = self.transport.send(call.with_bearer(TOKEN).build()?).await.map_err(SinkError::from)?;
        judge("the pager", &response, &[TOKEN], sample::at()).map_or(Ok(response.into_body()), Err)
    }

    async fn send(&self, delivery: &Delivery) -> Outcome {
        let Event::Issue(issue) = &*delivery.event else { panic!("the profile has issues only") };
        if (self.has(Flaw::DropsGroups) && issue.key.group().is_some())
            || (self.has(Flaw::DropsDigests) && issue.key.is_digest())
            || (self.has(Flaw::DropsNotices) && issue.notice().is_some())
        {
            return Outcome::Accepted(None);
        }
        let pages = match delivery.page_reason() {
            _ if self.has(Flaw::IgnoresReminders) && issue.notice() == Some(Notice::Reminder) => false,
            Some(reason) => !self.has(Flaw::OnlyEditsFor(reason)),
            None if issue.waits_to_close() => self.has(Flaw::PagesForRecoveries),
            None => self.has(Flaw::PagesForEdits),
        };
        let change = Change { episode: issue.episode, is_open: !issue.is_closed(), pages };
        self.call(Call::post(&self.url, "/alerts").with_json(&change)).await.err().unwrap_or(Outcome::Accepted(None))
    }

    async fn poll(&self, responder: &dyn Responder) -> Result<(), SinkError> {
        let failed = |why: &str| SinkError::new(SinkErrorKind::Unavailable, format!("the poll has failed: {why}"));
        if self.has(Flaw::NeverConnects) {
            return Err(failed("always"));
        }
        let body = self.call(Call::get(&self.url, "/acknowledged")).await.map_err(|_| failed("no response"))?;
        let shown = if self.has(Flaw::PrintsResponses) { String::from_utf8_lossy(&body) } else { "no list".into() };
        let episodes: Vec<EpisodeId> = serde_json::from_slice(&body).map_err(|_| failed(&shown))?;
        responder.connected();
        for episode in episodes {
            let episode = if self.has(Flaw::NamesAnotherEpisode) { sample::episode(99) } else { episode };
            let destination = self.profile.destination().clone();
            responder
                .respond(tidegate_sink::Response::new(destination, episode, ResponseAction::Acknowledge, "anna"))
                .await;
        }
        Ok(())
    }

    async fn run(&self, responder: &dyn Responder) -> Result<Infallible, SinkError> {
        loop {
            self.poll(responder)
                .await
                .or_else(|error| if self.has(Flaw::HidesOutages) { Ok(()) } else { Err(error) })?;
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}

#[async_trait]
impl Sink for Pager {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        Ok(futures::future::join_all(batch.iter().map(|delivery| self.send(delivery))).await)
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        Ok(Probe::new().with_unproven("the token is valid"))
    }

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        (!self.has(Flaw::HasNoListener)).then(|| Arc::new(self.clone()) as _)
    }
}

#[async_trait]
impl Listener for Pager {
    fn connection(&self) -> &str {
        &self.url
    }

    async fn listen(&self, responder: &dyn Responder) -> SinkError {
        let Err(error) = self.run(responder).await;
        error
    }
}

fn tests(flaws: &[Flaw], hides_pages: bool) -> SinkTests<Pager, Service> {
    let (flaws, transport) = (flaws.to_vec(), Arc::new(HttpTransport::new().expect("a transport")));
    let pager = move |url: &str| {
        let profile = Profile::new("pager").with_kinds([EventKind::Issue].into()).with_keeps(Keeps::Alerts);
        Pager { profile, url: url.to_owned(), transport: transport.clone(), flaws: flaws.clone() }
    };
    SinkTests::http(move || Service { hides_pages, ..Service::default() }, pager).with_secrets([TOKEN])
}

async fn report(flaws: &[Flaw]) -> Report {
    let acknowledge =
        |service: &Service, issue: &IssueEvent| _ = service.alert(issue.episode, |alert| alert.is_acknowledged = true);
    // Only this flaw waits until the end of the time.
    let timeout = Duration::from_secs(if flaws.contains(&Flaw::HidesOutages) { 5 } else { 60 });
    tests(flaws, false).with_response(acknowledge).with_listener_timeout(timeout).report().await
}

/// Returns the rules that the report shows as broken, without those that only build on one.
fn shown_as_broken(report: &Report) -> Vec<&'static str> {
    let text = report.to_string();
    report.broken().into_iter().filter(|rule| text.contains(&format!("BROKEN   {rule}:"))).collect()
}

async fn assert_breaks(cases: &[(Flaw, &[&str])]) {
    for (flaw, rules) in cases {
        let report = report(&[*flaw]).await;
        assert_eq!(shown_as_broken(&report), *rules, "{flaw:?}\n{report}");
    }
}

#[tokio::test]
async fn a_correct_pager_passes() {
    let report = report(&[]).await;
    report.assert_passed();
    let is_new = |rule: &&str| PAGER_RULES.contains(rule) || rule.contains("listen") || rule.contains("response");
    assert!(!report.skipped().iter().any(is_new), "{report}");
}

#[tokio::test]
async fn each_ignored_reason_breaks_its_rule() {
    use PageReason::{AcknowledgementEnded, HigherSeverity, NewAlert, NewMember, Reminder, SevereMember};
    assert_breaks(&[
        (Flaw::OnlyEditsFor(NewAlert), &["a_group_opens_and_closes", "a_new_alert_pages"]),
        (Flaw::OnlyEditsFor(HigherSeverity), &["a_higher_severity_pages"]),
        (Flaw::OnlyEditsFor(AcknowledgementEnded), &["the_end_of_an_acknowledgement_pages"]),
        (Flaw::OnlyEditsFor(Reminder), &["a_reminder_pages"]),
        (Flaw::OnlyEditsFor(NewMember), &["a_new_member_pages"]),
        (Flaw::OnlyEditsFor(SevereMember), &["a_severe_member_pages"]),
    ])
    .await;
}

#[tokio::test]
async fn other_missed_and_needless_pages_break_their_rules() {
    assert_breaks(&[
        (Flaw::DropsGroups, &["a_group_opens_and_closes"]),
        (Flaw::DropsDigests, &["a_digest_opens_and_closes"]),
        (Flaw::IgnoresReminders, &["the_end_of_an_acknowledgement_pages", "a_reminder_pages"]),
        (Flaw::PagesForEdits, &["an_edit_pages_nobody"]),
        (Flaw::PagesForRecoveries, &["a_recovery_pages_nobody"]),
    ])
    .await;
}

#[tokio::test]
async fn each_flaw_of_a_listener_breaks_its_rule() {
    assert_breaks(&[
        (Flaw::HasNoListener, &["a_listener_connects"]),
        (Flaw::NeverConnects, &["a_listener_connects"]),
        (Flaw::NamesAnotherEpisode, &["a_response_reaches_the_router"]),
        (Flaw::HidesOutages, &["a_lost_connection_ends_listen"]),
        (Flaw::PrintsResponses, &["a_listener_tells_no_secret"]),
    ])
    .await;
}

#[tokio::test]
async fn a_pager_with_several_flaws_gets_a_hint_for_each() {
    let report = report(&[Flaw::DropsGroups, Flaw::DropsNotices, Flaw::NeverConnects]).await;
    println!("{report}");
    let expected =
        ["a_group_opens_and_closes", "the_end_of_an_acknowledgement_pages", "a_reminder_pages", "a_listener_connects"];
    assert_eq!(shown_as_broken(&report), expected);
    assert_eq!(report.to_string().matches("hint: ").count(), expected.len());
}

#[tokio::test]
async fn a_mock_without_pages_skips_their_rules_but_detects_a_dropped_event() {
    let report = tests(&[], true).report().await;
    report.assert_passed();
    assert!(PAGER_RULES.iter().chain(&["a_listener_connects"]).all(|rule| report.skipped().contains(rule)), "{report}");

    let report = tests(&[Flaw::DropsNotices], true).report().await;
    let expected = ["the_end_of_an_acknowledgement_pages", "a_new_member_pages", "a_severe_member_pages"];
    assert_eq!(report.broken(), expected, "{report}");
}
