//! The configuration of an agent in a shard, as its role changes.

use std::future::pending;
use std::sync::Arc;

use tidegate::config::Plan;
use tidegate::router::Handle;
use tidegate::router::routing::FoundNames;
use tidegate::sinks::console::escape;
use tidegate::status::{Bound, Notifications, OtherAccounts, Standby};
use tokio::time::sleep;

use super::{Cause, Reloader, Request, file_changed, refuse};
use crate::failure::Failure;
use crate::own_token;
use crate::report::routing::RoutingReport;
use crate::report::summary;
use crate::run::changes;
use crate::run::control::Responder;
use crate::run::integrations::Integrations;
use crate::run::scheduled_tests::schedule;
use crate::run::session::Session;
use crate::run::shard::{Member, Recipients, Term};

/// The settings of a standby, to which the agent returns after each term.
pub(super) struct Membership {
    member: Arc<Member>,
    /// The token for posting alerts; `None` without the source `alertmanager`.
    alerts: Option<Notifications>,
    other_accounts: OtherAccounts,
    recipients: Recipients,
}

impl Membership {
    fn new(member: Arc<Member>, plan: &Plan) -> Self {
        let notifications =
            plan.intake_token().cloned().into_iter().fold(Notifications::new(), Notifications::with_token);
        Self {
            member,
            alerts: plan.accepts_alerts().then_some(notifications),
            other_accounts: own_token::provide(plan),
            recipients: Recipients::new(plan),
        }
    }
}

impl Reloader {
    /// Starts as a standby. Returns its server.
    pub(crate) async fn join(&mut self, member: Arc<Member>, plan: &Plan) -> Result<Bound, Failure> {
        member.claim_folder();
        self.listen(&member, plan).await?;
        self.set_membership(Some(Membership::new(member, plan)));
        self.step_down()
    }

    /// Returns the settings of a standby with `plan`; `None` for a single agent.
    pub(super) fn membership_for(&self, plan: &Plan) -> Option<Membership> {
        Some(Membership::new(Arc::clone(&self.membership.as_ref()?.member), plan))
    }

    pub(super) fn set_membership(&mut self, membership: Option<Membership>) {
        if let Some(Membership { member, recipients, .. }) = &membership {
            member.set_recipients(recipients.clone());
        }
        self.membership = membership;
    }

    /// Builds the first session of a term, with new sources and detectors.
    pub(crate) async fn take_over(&mut self, term: Term) -> Result<Session, Failure> {
        self.tests.share(Arc::clone(&term.state) as _).await.map_err(|error| Failure::failed(&error))?;
        self.integrations.share(Arc::clone(&term.state) as _, term.member.settings.token()).await?;
        let (file, plan) = self.read(Cause::Takeover)?;
        self.term = Some(term);
        self.tests.replace(schedule(&plan));
        let session = self.session(plan, self.sockets.clone(), None).await?;
        self.integrations.configure(&file);
        self.file = Some(file);
        Ok(session)
    }

    /// Ends a term, and returns the server of the standby.
    pub(crate) fn step_down(&mut self) -> Result<Bound, Failure> {
        self.term = None;
        self.tests.unshare();
        self.integrations.unshare();
        let (Some(Membership { member, alerts, other_accounts, .. }), Some((_, listener))) =
            (&self.membership, &self.sockets.status.listener)
        else {
            return Err(Failure::Failed("a standby needs `[shared_state]` and `[status]`".to_owned()));
        };
        self.responder
            .send_replace(Responder::Standby(Arc::clone(member), other_accounts.command().map(str::to_owned)));
        let server = alerts.clone().into_iter().fold(Standby::new(member.peers.clone()), Standby::with_alerts);
        let server = self.sockets.status.tls.clone().into_iter().fold(server, Standby::with_tls);
        server
            .with_other_accounts(other_accounts.clone())
            .with_listener(Arc::clone(listener))
            .map_err(|error| Failure::failed(&error))
    }

    /// Handles requests to a standby. Returns the server for a new configuration.
    pub(crate) async fn next_on_standby(&mut self) -> Bound {
        loop {
            let (request, cause) = tokio::select! {
                Some(request) = self.requests.receiver.recv() => (request, Cause::Request),
                () = file_changed(self.file_watch.as_mut()) => (Request::default(), Cause::File),
                () = copy_integrations(self.membership.as_ref(), &self.integrations) => {
                    if let Err(failure) = self.update_recipients() {
                        tracing::warn!("cannot apply the integrations of the API on this standby: {failure}");
                    }
                    continue;
                }
            };
            match self.reload_standby(cause).await {
                Ok((server, text)) => {
                    self.report(text, request);
                    return server;
                }
                Err(failure) => refuse(&failure, request),
            }
        }
    }

    /// Makes the present integrations of the API receive `monitoring-down`.
    fn update_recipients(&mut self) -> Result<(), Failure> {
        let (file, plan) = self.read(Cause::Api)?;
        self.set_membership(self.membership_for(&plan));
        self.integrations.configure(&file);
        self.file = Some(file);
        Ok(())
    }

    /// Opens or closes the issue for unusable integrations of the API. It does not return.
    pub(crate) fn report_integrations<T>(&self, handle: Handle) -> impl Future<Output = T> + use<T> {
        let (integrations, member) =
            (self.integrations.clone(), self.term.as_ref().map(|term| Arc::clone(&term.member)));
        async move {
            if let Some(member) = member {
                // If the router has ended, its result has the error.
                while integrations.report(&handle, &member.settings).await.is_ok() {
                    integrations.reconfigured().await;
                }
            }
            pending().await
        }
    }

    async fn reload_standby(&mut self, cause: Cause) -> Result<(Bound, String), Failure> {
        let (file, plan) = self.read(cause)?;
        let changed = self.file.as_ref().map(|before| file.changes_since(before)).unwrap_or_default();
        let (plan, warnings) =
            RoutingReport::in_background(plan, |routing| routing.warnings(&FoundNames::new())).await?;
        let sockets = self.sockets.with_certificates_of(&plan)?;
        if let Some(member) = self.membership.as_ref().map(|membership| Arc::clone(&membership.member)) {
            self.listen(&member, &plan).await?;
            self.set_membership(Some(Membership::new(member, &plan)));
        }
        let title = format!("Reloaded {} on this standby", escape(&file.path.display().to_string()));
        let mut text =
            changes::describe(title, &changed, self.stores.dir(), &summary::components(&plan, summary::Detail::All));
        for tls in sockets.renewed_since(&self.sockets) {
            summary::certificate(&mut text, tls.as_ref());
        }
        text.push_str(&warnings);
        self.integrations.configure(&file);
        (self.file, self.sockets.status.tls) = (Some(file), sockets.status.tls);
        Ok((self.step_down()?, text))
    }

    /// Listens at the address of `plan`, unless it is the present one.
    async fn listen(&mut self, member: &Member, plan: &Plan) -> Result<(), Failure> {
        let socket = &mut self.sockets.status;
        let present = socket.listener.as_ref().map(|(address, _)| *address);
        let Some(address) = plan.status().filter(|address| present != Some(*address)) else { return Ok(()) };
        let bound = Standby::new(member.peers.clone()).bind(address).await;
        let bound = bound.map_err(|error| socket.bind_failure(&error, address))?;
        socket.listener = Some((address, bound.listener()));
        Ok(())
    }
}

/// Compares the copy of the API's integrations with the shared state, once per lease. Completes when it has replaced the copy.
async fn copy_integrations(membership: Option<&Membership>, integrations: &Integrations) {
    let Some(Membership { member, .. }) = membership else { return pending().await };
    let (reader, mut logged) = (member.reader(), None);
    loop {
        match integrations.refresh(&reader, member.settings.token()).await {
            Ok(true) => return,
            Ok(false) => {}
            Err(reason) if logged.as_ref() == Some(&reason) => {}
            Err(reason) => {
                tracing::warn!(reason, "this standby keeps its last copy of the API's integrations");
                logged = Some(reason);
            }
        }
        sleep(member.settings.lease()).await;
    }
}
