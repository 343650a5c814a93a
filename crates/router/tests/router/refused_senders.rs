//! Senders of alerts that the HTTP server refuses.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use tidegate_event::Severity;
use tidegate_router::{Alert, AlertSettings, RefusalCause, RouterBuilder};
use tidegate_store::Space;

use crate::alerts::{alert, last, submit};
use crate::mock_sink::MockSink;
use crate::reloads::reload;
use crate::world::{Running, World, integration, run, wait};

const SENDER: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
const OTHER: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 2));
const ISSUE: &str = "alerts-refused alerts from 192.0.2.1";

struct Setup {
    world: World,
    sink: MockSink,
}

impl Setup {
    /// Starts a router that has accepted the alert `Down` from [`SENDER`]. Alerts expire after a minute.
    async fn start() -> (Self, Running) {
        let setup = Self { world: World::new(), sink: MockSink::new("ops") };
        let router = run(setup.builder()).await;
        submit(&router, &[&setup.alert("Down", SENDER)]).await;
        (setup, router)
    }

    fn builder(&self) -> RouterBuilder {
        let settings = AlertSettings::new().with_resolve_timeout(Duration::from_mins(1));
        self.world.router().with_alert_settings(settings).with_integration(integration("ops", &self.sink))
    }

    fn alert(&self, name: &str, address: IpAddr) -> Alert {
        let mut alert = alert(&self.world, name, "a", "");
        (alert.starts_at, alert.posted_from) = (None, Some(address));
        alert
    }
}

/// Refuses an address every ten seconds.
async fn refuse(router: &Running, address: IpAddr, cause: RefusalCause, seconds: u64) {
    for _ in 0..seconds / 10 {
        router.handle.refused_posts().add(address, cause);
        wait(10).await;
    }
}

/// Returns the kinds of the open alerts, and [`ISSUE`] if that is open.
async fn open(router: &Running) -> Vec<String> {
    let shorten = |issue: String| issue.split_once(" node").map_or(issue.clone(), |(kind, _)| kind.to_owned());
    let mut open: Vec<String> = router.open().await.into_iter().map(shorten).collect();
    open.sort();
    open
}

#[tokio::test(start_paused = true)]
async fn issue_has_the_remedy_for_its_cause_and_only_that_senders_alerts_stay_open() {
    for (cause, remedy) in [
        (RefusalCause::Token, "`token` of `[intake]`"),
        (RefusalCause::UnreadableToken, "Restore the file"),
        (RefusalCause::PlainHttp, "`scheme: https`"),
        (RefusalCause::UnexpectedTls, "`tls_certificate`"),
        (RefusalCause::Handshake, "trusts its CA"),
    ] {
        let (setup, router) = Setup::start().await;
        submit(&router, &[&setup.alert("Other", OTHER)]).await;
        refuse(&router, SENDER, cause, 80).await;
        assert_eq!(open(&router).await, ["Down"]);
        refuse(&router, SENDER, cause, 20).await;
        let issue = last(&setup.sink);
        assert_eq!(
            (issue.severity, &*issue.summary),
            (Severity::Critical, "tidegate refuses the alerts from 192.0.2.1")
        );
        assert!(issue.remedy.contains(remedy), "{}", issue.remedy);
        refuse(&router, SENDER, cause, 400).await;
        assert_eq!(open(&router).await, ["Down", ISSUE]);
    }
}

#[tokio::test(start_paused = true)]
async fn accepted_sender_closes_the_issue_and_has_time_to_repeat_its_alerts() {
    // The second time is too short for the issue.
    for seconds in [170, 70] {
        let (setup, router) = Setup::start().await;
        refuse(&router, SENDER, RefusalCause::Token, seconds).await;
        submit(&router, &[&setup.alert("New", SENDER)]).await;
        wait(55).await;
        assert_eq!(open(&router).await, ["Down", "New"]);
        wait(10).await;
        assert_eq!(open(&router).await, [""; 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn issue_closes_when_the_sender_has_stopped_trying() {
    let (setup, router) = Setup::start().await;
    refuse(&router, SENDER, RefusalCause::Token, 100).await;
    wait(280).await;
    assert_eq!(open(&router).await, ["Down", ISSUE]);
    wait(15).await;
    assert!(last(&setup.sink).cause.contains("has not tried to post for 5 minutes"));
    wait(60).await;
    assert_eq!(open(&router).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn addresses_and_the_issue_outlast_restarts() {
    let (setup, mut router) = Setup::start().await;
    for _ in 0..2 {
        router.crash().await;
        router = run(setup.builder()).await;
        refuse(&router, SENDER, RefusalCause::Token, 400).await;
        assert_eq!(open(&router).await, ["Down", ISSUE]);
    }
    assert!(setup.sink.accepted().iter().all(|event| !event.ends_with("closed")));
    router.crash().await;
    let router = run(setup.builder()).await;
    submit(&router, &[&setup.alert("Down", SENDER)]).await;
    assert_eq!(open(&router).await, ["Down"]);
}

#[tokio::test(start_paused = true)]
async fn reloads_delay_neither_the_issue_nor_its_close() {
    let (setup, mut router) = Setup::start().await;
    for _ in 0..10 {
        router.handle.refused_posts().add(SENDER, RefusalCause::Token);
        router = reload(router, setup.builder()).await;
        wait(10).await;
    }
    assert_eq!(open(&router).await, ["Down", ISSUE]);
    for _ in 0..12 {
        router = reload(router, setup.builder()).await;
        wait(30).await;
    }
    assert_eq!(open(&router).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn address_that_was_never_accepted_opens_and_saves_nothing() {
    let (setup, router) = Setup::start().await;
    refuse(&router, OTHER, RefusalCause::Token, 200).await;
    assert_eq!(open(&router).await, [""; 0]);
    assert!(!setup.world.records(Space::Catalog).contains(&format!("alert-sender/{OTHER}")));
}

#[tokio::test(start_paused = true)]
async fn second_program_on_the_address_opens_nothing_while_posts_are_accepted() {
    let (setup, router) = Setup::start().await;
    wait(119).await;
    submit(&router, &[&setup.alert("Abandoned", SENDER)]).await;
    for _ in 0..4 {
        refuse(&router, SENDER, RefusalCause::Token, 120).await;
        submit(&router, &[&setup.alert("Down", SENDER)]).await;
    }
    assert_eq!(open(&router).await, ["Down"]);
    assert!(setup.sink.accepted().iter().all(|event| !event.starts_with("alerts-refused")));
}

#[tokio::test(start_paused = true)]
async fn a_person_who_tries_a_command_opens_nothing() {
    for (cause, needed) in [(RefusalCause::Token, 2), (RefusalCause::Handshake, 3)] {
        let (_setup, router) = Setup::start().await;
        for attempt in 1..=needed {
            refuse(&router, SENDER, cause, 20).await;
            wait(100).await;
            assert_eq!(open(&router).await.contains(&ISSUE.to_owned()), attempt == needed, "{cause:?} {attempt}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn slow_sender_has_one_issue() {
    let (setup, router) = Setup::start().await;
    for _ in 0..4 {
        refuse(&router, SENDER, RefusalCause::Token, 10).await;
        wait(350).await;
    }
    assert_eq!(open(&router).await, ["Down", ISSUE]);
    assert!(setup.sink.accepted().iter().all(|event| !event.ends_with("closed")));
}

#[tokio::test(start_paused = true)]
async fn new_address_replaces_the_oldest_at_the_limit() {
    let (setup, router) = Setup::start().await;
    let alerts: Vec<Alert> =
        (1..=1_000).map(|number| setup.alert("Down", Ipv4Addr::from_bits(number).into())).collect();
    submit(&router, &alerts.iter().collect::<Vec<_>>()).await;
    let mut records = setup.world.records(Space::Catalog);
    records.retain(|key| key.starts_with("alert-sender/"));
    assert_eq!((records.len(), records.contains(&format!("alert-sender/{SENDER}"))), (1_000, false));
}
