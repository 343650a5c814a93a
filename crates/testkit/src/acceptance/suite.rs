//! Runs the conformance suite.

use std::fmt::{self, Debug};
use std::sync::Arc;

use async_trait::async_trait;
use tidegate_sink::{Delivery, FieldValues, Listener, Outcome, Probe, Profile, Sink, SinkError};

use super::{Endpoint, Mock, Rig, SinkTests, assert_valid};
use crate::conformance::{Report, Shown, Suite};
use crate::sample;
use crate::server::Fault;

impl<S: Sink + Debug + 'static, M: Mock, E: Endpoint> SinkTests<S, M, E> {
    pub(super) async fn check_rules(&self) -> Report {
        let mut suite = Suite::new(async || self.rig().await).with_secrets(&self.secrets);
        let build = self.sink.clone();
        suite = suite.with_rebuild(move |rig| build(&rig.server.url()).profile().clone());
        if (self.view)(&(self.mock)(), &sample::issue()).is_some() {
            let view = self.view.clone();
            let missing = Shown { open: false, copies: 0 };
            suite = suite.with_view(move |rig, issue| view(&rig.mock, issue).unwrap_or(missing));
        }
        suite = suite.with_partly_stored(|rig, event| rig.mock.has_stored(event));
        if self.lookup {
            suite = suite.with_lookup();
        }
        if let Some(event) = self.rejected.clone() {
            suite = suite.with_rejected(event);
        }
        if let Some(delete) = self.deletion.clone() {
            suite = suite.with_deletion(move |rig, issue| delete(&rig.mock, issue));
        }
        if let Some((revoke, renew)) = self.rotation.clone() {
            suite = suite.with_rotation(move |rig| revoke(&rig.mock), move |rig| renew(&rig.mock));
        }
        for mock in &self.slow {
            suite = suite.with_slow([self.rig_for(mock.clone()).await]);
        }
        suite = suite.with_failing(self.failing_rigs().await);
        if self.is_http().await {
            suite = suite.with_server_faults(async |fault| self.rig_with(fault).await).await;
        }
        suite.run().await
    }

    /// Returns sinks whose services fail as the test has configured.
    pub(super) async fn failing_rigs(&self) -> Vec<Rig<S, M, E>> {
        let mut rigs = Vec::new();
        for mock in &self.failing {
            rigs.push(self.rig_for(mock.clone()).await);
        }
        for fault in &self.error_responses {
            rigs.push(self.rig_with(fault.clone()).await);
        }
        rigs
    }

    pub(super) async fn is_http(&self) -> bool {
        (self.start)((self.mock)()).await.as_http().is_some()
    }

    /// Returns a sink whose HTTP server has `fault` in every request.
    pub(super) async fn rig_with(&self, fault: Fault) -> Rig<S, M, E> {
        let rig = self.rig().await;
        rig.server.as_http().expect("an HTTP server").set_fault(fault);
        rig
    }
}

impl<S: Debug, M, E> Debug for Rig<S, M, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.sink.fmt(f)
    }
}

/// Each delivery also checks that the requests were valid.
#[async_trait]
#[deny(clippy::missing_trait_methods)]
impl<S: Sink, M: Mock, E: Endpoint> Sink for Rig<S, M, E> {
    fn profile(&self) -> &Profile {
        self.sink.profile()
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        let outcomes = self.sink.deliver(batch).await;
        assert_valid(&self.mock);
        outcomes
    }

    async fn deliver_with_fields(&self, batch: &[Delivery], fields: &[FieldValues]) -> Result<Vec<Outcome>, SinkError> {
        let outcomes = self.sink.deliver_with_fields(batch, fields).await;
        assert_valid(&self.mock);
        outcomes
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        self.sink.probe().await
    }

    fn preview(&self, delivery: &Delivery) -> Result<String, SinkError> {
        self.sink.preview(delivery)
    }

    fn preview_with_fields(&self, delivery: &Delivery, fields: &FieldValues) -> Result<String, SinkError> {
        self.sink.preview_with_fields(delivery, fields)
    }

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        self.sink.listener()
    }
}
