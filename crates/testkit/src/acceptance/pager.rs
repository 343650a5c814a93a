//! Rules for groups, and for the reasons to page.

use std::fmt::Debug;
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use futures::FutureExt as _;
use tidegate_event::EventKind;
use tidegate_event::Severity::{Critical, Warning};
use tidegate_router::{Policy, Route, RouteSettings};
use tidegate_sink::{Keeps, Sink};

use super::incident::Expect::{Attention, Page, Repetition, Silence};
use super::incident::Step::{Acknowledge, AwaitReminder, Clear, Edit, Raise, Recover, Storm, TakeBack};
use super::incident::{Incident, REPEAT};
use super::machine::Setup;
use super::{Endpoint, Mock, SinkTests};
use crate::conformance::{Breach, Report, Rule, Verdict, broken, rules};
use crate::sample;

impl<S: Sink + Debug + 'static, M: Mock, E: Endpoint> SinkTests<S, M, E> {
    /// Adds the rules that apply. Other sinks do not list them, because their tests can compare the skipped rules.
    pub(super) async fn check_pages(&self, report: &mut Report) {
        let rig = self.rig().await;
        let tests = self;
        if !rig.profile().kinds().contains(EventKind::Issue) {
            return;
        }
        rules! { report, tests:
            a_group_opens_and_closes after an_issue_opens_is_updated_and_closes:
                "a group is one alert, which is open until its last member closes",
                "send an issue with `key.group()` like any other; its summary, cause and remedy describe the members";
            a_digest_opens_and_closes after a_group_opens_and_closes:
                "the issues above the storm limit are one alert, which is open until the last of them closes",
                "send an issue with `key.is_digest()` like any other; those issues have no alert of their own";
        }
        if rig.profile().keeps() != Keeps::Alerts && rig.mock.paged(&sample::issue()).is_none() {
            return;
        }
        rules! { report, tests:
            a_new_alert_pages after an_issue_opens_is_updated_and_closes:
                "the first event of an episode pages",
                "page for `PageReason::NewAlert`";
            a_higher_severity_pages after a_new_alert_pages:
                "a higher severity pages again, even if the alert is acknowledged",
                "page for `PageReason::HigherSeverity`, also with `maybe_applied`; replace an alert that cannot page twice";
            the_end_of_an_acknowledgement_pages after a_new_alert_pages:
                "people are paged again when an acknowledgement expires or is taken back",
                "page for `PageReason::AcknowledgementEnded`, also with `maybe_applied`; `IssueEvent::notice` shows it as a reminder";
            a_reminder_pages after a_new_alert_pages:
                "a reminder pages, or updates an alert that keeps paging",
                "send a request for `PageReason::Reminder`; it arrives only if a route has a `repeat_interval`";
            a_new_member_pages after a_group_opens_and_closes:
                "a new member of a group pages, unless the alert keeps paging; it ends an acknowledgement",
                "page for `PageReason::NewMember`, also with `maybe_applied`";
            a_severe_member_pages after a_group_opens_and_closes:
                "a member that becomes critical pages, even if the group is critical and acknowledged",
                "page for `PageReason::SevereMember`, also with `maybe_applied`";
            an_edit_pages_nobody after a_new_alert_pages:
                "a new text, a lower severity, an acknowledgement and a close page nobody",
                "update the alert silently if `Delivery::page_reason` returns `None`";
            a_recovery_pages_nobody after a_new_alert_pages:
                "an issue that only waits to close pages nobody, even if a user has resolved its alert",
                "create no alert for an issue that `waits_to_close`; `Delivery::page_reason` returns `None` for it";
        }
    }

    async fn empty(&self, setup: Setup) -> Incident<M, E> {
        Incident::new(self.rig().await, setup, self.response.clone())
    }

    /// Starts an incident with one open warning.
    async fn incident(&self, setup: Setup) -> Result<Incident<M, E>, Breach> {
        let mut incident = self.empty(setup).await;
        incident.prepare([Raise(1, Warning)]).await?;
        Ok(incident)
    }

    fn expect_open(&self, incident: &Incident<M, E>, is_open: bool, when: &str) -> Result<(), Breach> {
        match (self.view)(&incident.mock, incident.last()?) {
            Some(shown) if shown.open != is_open => {
                broken(format!("{when}: the alert is {}", if shown.open { "open" } else { "closed or missing" }))
            }
            _ => Ok(()),
        }
    }

    async fn a_group_opens_and_closes(&self) -> Result<(), Breach> {
        let mut group = self.empty(grouped()).await;
        group.expect(Raise(1, Warning), Page, "for the first member").await?;
        self.expect_open(&group, true, "with one member")?;
        group.prepare([Raise(2, Warning), Clear(1)]).await?;
        self.expect_open(&group, true, "after one of two members has closed")?;
        group.prepare([Clear(2)]).await?;
        self.expect_open(&group, false, "after both members have closed")
    }

    async fn a_digest_opens_and_closes(&self) -> Result<(), Breach> {
        let setup = Setup { policy: Policy::new().with_new_issues_per_minute(1), ..Setup::default() };
        let mut digest = self.empty(setup).await;
        digest.expect(Storm(3), Page, "for three issues at once").await?;
        self.expect_open(&digest, true, "with two issues above the limit")?;
        digest.prepare((1..=3).map(Clear)).await?;
        self.expect_open(&digest, false, "after all issues have closed")
    }

    async fn a_new_alert_pages(&self) -> Result<(), Breach> {
        let mut alert = self.empty(Setup::default()).await;
        alert.expect(Raise(1, Warning), Page, "for the first episode").await?;
        alert.end()
    }

    async fn a_higher_severity_pages(&self) -> Result<(), Breach> {
        let mut alert = self.incident(Setup::default()).await?;
        alert.expect(Raise(1, Critical), Page, "without an acknowledgement").await?;
        let mut alert = self.incident(Setup::default()).await?;
        alert.prepare([Acknowledge]).await?;
        alert.expect(Raise(1, Critical), Page, "after an acknowledgement").await?;
        alert.end()
    }

    async fn the_end_of_an_acknowledgement_pages(&self) -> Result<(), Breach> {
        let mut alert = self.incident(Setup::default()).await?;
        for when in ["after the first acknowledgement", "after the second acknowledgement"] {
            alert.prepare([Acknowledge]).await?;
            alert.expect(TakeBack, Attention, when).await?;
        }
        alert.end()
    }

    async fn a_reminder_pages(&self) -> Result<(), Breach> {
        let settings = RouteSettings::new().with_repeat_interval(REPEAT);
        let mut alert = self.incident(with_route(settings)).await?;
        alert.expect(AwaitReminder, Repetition, "after the repeat_interval").await?;
        alert.end()
    }

    async fn a_new_member_pages(&self) -> Result<(), Breach> {
        let mut group = self.incident(grouped()).await?;
        group.expect(Raise(2, Warning), Repetition, "without an acknowledgement").await?;
        group.prepare([Acknowledge]).await?;
        group.expect(Raise(3, Warning), Attention, "after an acknowledgement").await?;
        group.end()
    }

    async fn a_severe_member_pages(&self) -> Result<(), Breach> {
        let mut group = self.incident(grouped()).await?;
        group.prepare([Raise(2, Warning), Raise(3, Critical)]).await?;
        group.expect(Raise(1, Critical), Attention, "without an acknowledgement").await?;
        group.prepare([Acknowledge]).await?;
        group.expect(Raise(2, Critical), Attention, "after an acknowledgement").await?;
        group.end()
    }

    async fn an_edit_pages_nobody(&self) -> Result<(), Breach> {
        let mut alert = self.incident(Setup::default()).await?;
        alert.expect(Edit(1), Silence, "for a new text").await?;
        alert.prepare([Raise(1, Critical)]).await?;
        // The router shows a lower severity only after some time.
        for _ in 0..3 {
            alert.expect(Raise(1, Warning), Silence, "for a lower severity").await?;
        }
        alert.expect(Acknowledge, Silence, "for an acknowledgement").await?;
        alert.expect(Edit(1), Silence, "for a new text of an acknowledged alert").await?;
        alert.expect(Clear(1), Silence, "for the close").await?;
        alert.end()
    }

    async fn a_recovery_pages_nobody(&self) -> Result<(), Breach> {
        let mut alert = self.incident(Setup::default()).await?;
        alert.expect(Recover(1), Silence, "for an open alert").await?;
        if let Some(delete) = &self.deletion {
            alert = self.incident(Setup::default()).await?;
            delete(&alert.mock, alert.last()?);
            alert.expect(Recover(1), Silence, "after a user has resolved the alert").await?;
        }
        alert.end()
    }
}

fn with_route(settings: RouteSettings) -> Setup {
    Setup { route: Some(Route::default().with_settings(settings)), ..Setup::default() }
}

fn grouped() -> Setup {
    let settings = RouteSettings::new().with_group_by(["cluster"]).with_own_issues(true);
    with_route(settings.with_group_interval(Duration::from_mins(1)))
}
