//! An alert that the real router sends step by step, with checks of the pages after each step.

use std::time::Duration;

use futures::future::try_join_all;
use tidegate_detect::IssueDetails;
use tidegate_event::internal::set_within_limit;
use tidegate_event::{Acknowledgement, IssueEvent, IssueKey, Severity};
use tidegate_router::Handle;
use tidegate_sink::Sink;

use super::machine::Setup;
use super::remote::Remote;
use super::{Endpoint, IssueAction, Mock, Paged, Rig};
use crate::conformance::{Breach, broken};
use crate::sample;

/// The time of a step. It exceeds the router's wait between two updates of an issue.
const STEP: Duration = Duration::from_mins(6);
/// The `repeat_interval` of a route with reminders.
pub(super) const REPEAT: Duration = Duration::from_hours(1);

/// A change in the router. The numbers identify issues.
#[derive(Debug, Clone, Copy)]
pub(super) enum Step {
    Raise(u32, Severity),
    /// This many warnings open at once.
    Storm(u32),
    /// The text of a warning changes.
    Edit(u32),
    /// A warning is back within its limit, and waits to close.
    Recover(u32),
    Clear(u32),
    Acknowledge,
    TakeBack,
    AwaitReminder,
}

/// The pages that a step must cause.
#[derive(Debug, Clone, Copy)]
pub(super) enum Expect {
    /// A further page.
    Page,
    /// A further page, or an update of an alert that keeps paging.
    Attention,
    /// Like `Attention`, but only the mock can show that it is missing: the alert may keep paging without a request.
    Repetition,
    Silence,
}

/// A service, and a router that has one alert in it.
pub(super) struct Incident<M, E> {
    router: Remote,
    pub(super) mock: M,
    server: E,
    /// Acknowledges the alert in the service.
    response: Option<IssueAction<M>>,
    /// The last event that the sink has received.
    last: Option<IssueEvent>,
}

impl<M: Mock, E: Endpoint> Incident<M, E> {
    pub(super) fn new(
        Rig { sink, mock, server }: Rig<impl Sink + 'static, M, E>,
        setup: Setup,
        response: Option<IssueAction<M>>,
    ) -> Self {
        Self { router: Remote::start_with(sink, setup), mock, server, response, last: None }
    }

    pub(super) fn last(&self) -> Result<&IssueEvent, Breach> {
        self.last.as_ref().map_or_else(|| broken("the sink has received no event"), Ok)
    }

    /// Runs steps whose pages other rules check.
    pub(super) async fn prepare(&mut self, steps: impl IntoIterator<Item = Step>) -> Result<(), Breach> {
        for step in steps {
            if let (Step::Acknowledge, Some(respond)) = (step, &self.response) {
                respond(&self.mock, self.last()?);
            }
            let (last, time) = (self.last.clone(), if matches!(step, Step::AwaitReminder) { REPEAT } else { STEP });
            self.last = self.router.change(time, async move |router| step.apply(router, last).await).await;
            if let Some(violation) = self.mock.violations().into_iter().next() {
                return broken(format!("an invalid request: {violation}"));
            }
        }
        Ok(())
    }

    /// Runs a step, and checks its pages. Without [`Mock::paged`], it can only check that a page sends a request.
    pub(super) async fn expect(&mut self, step: Step, expect: Expect, when: &str) -> Result<(), Breach> {
        let (before, requests) = (self.paged().unwrap_or_default(), self.server.requests());
        self.prepare([step]).await?;
        let has_sent = self.server.requests() > requests;
        let has_paged = self.paged().map(|after| (after.pages > before.pages, after.keeps_paging));
        match (expect, has_paged) {
            (Expect::Repetition, None) => Ok(()),
            (Expect::Page | Expect::Attention | Expect::Repetition, _) if !has_sent => {
                broken(format!("{when}: the sink has sent no request"))
            }
            (Expect::Page, Some((false, _))) | (Expect::Attention | Expect::Repetition, Some((false, false))) => {
                broken(format!("{when}: nobody was paged"))
            }
            (Expect::Silence, Some((true, _))) => broken(format!("{when}: people were paged")),
            _ => Ok(()),
        }
    }

    /// Ends a rule whose steps have passed. It counts as skipped if the mock cannot show pages.
    pub(super) fn end(self) -> Result<(), Breach> {
        self.paged().map(drop).ok_or(Breach::Skipped("add the pages of the service with `Mock::paged`"))
    }

    fn paged(&self) -> Option<Paged> {
        self.mock.paged(self.last.as_ref()?)
    }
}

impl Step {
    async fn apply(self, router: &Handle, last: Option<IssueEvent>) {
        let key = |number| IssueKey::new("disk-full", sample::node().with_part(format!("volume-{number}")));
        let details = |severity, used| {
            let details = IssueDetails::new(severity, format!("Disk {used} % full"));
            details.with_cause(format!("{used} % of the volume are used.")).with_remedy("Enlarge the volume.")
        };
        let last = || last.expect("an earlier step has opened the alert");
        let result = match self {
            Self::Raise(number, severity) => router.raise(key(number), details(severity, 85)).await,
            Self::Storm(count) => {
                let raise = |number| router.raise(key(number), details(Severity::Warning, 85));
                try_join_all((1..=count).map(raise)).await.map(drop)
            }
            Self::Edit(number) => router.raise(key(number), details(Severity::Warning, 87)).await,
            Self::Recover(number) => {
                let mut key = key(number);
                set_within_limit(&mut key, true);
                router.raise(key, details(Severity::Warning, 70)).await
            }
            Self::Clear(number) => router.clear(key(number), "The disk has space again.").await,
            Self::Acknowledge => {
                let last = last();
                router.acknowledge(last.episode, Acknowledgement::new("anna", last.at)).await
            }
            Self::TakeBack => router.unacknowledge(last().episode, "anna").await,
            Self::AwaitReminder => Ok(()),
        };
        result.expect("the router accepts the change");
    }
}
