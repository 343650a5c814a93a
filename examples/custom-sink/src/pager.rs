//! The sink.

use std::sync::Arc;

use serde_json::{Value, json};
use tidegate_http::Call;
use tidegate_sink::base::setting::SettingError;
use tidegate_sink::event::{Event, EventKind, IssueEvent, figure, text};
use tidegate_sink::{Delivery, Keeps, Listener, Outcome, Probe, Profile, Reason, Sink, SinkError, async_trait};

use crate::PagerConfig;
use crate::client::Client;
use crate::listener::Poller;

/// The limits of the service, in UTF-16 units.
const TITLE: usize = 130;
const TEXT: usize = 2_000;
const LABELS: usize = 1_000;

/// A sink that pages a team.
#[derive(Debug)]
pub struct Pager {
    profile: Profile,
    client: Arc<Client>,
}

impl Pager {
    /// Creates the sink.
    ///
    /// # Errors
    /// If the URL is invalid.
    pub fn new(config: PagerConfig) -> Result<Self, SettingError> {
        let profile = Profile::new(format!("pager {}", config.url))
            .with_kinds([EventKind::Issue].into())
            .with_keeps(Keeps::Alerts)
            .with_secret_address(&config.token)
            .with_concurrency(4)
            .with_deduplication();
        Ok(Self { profile, client: Arc::new(Client::new(config)?) })
    }

    async fn send(&self, delivery: &Delivery) -> Outcome {
        let Event::Issue(issue) = &*delivery.event else {
            return Outcome::Rejected(Reason::new("the pager accepts issues only"));
        };
        let mut event = describe(issue);
        event["id"] = json!(delivery.id);
        event["action"] = match delivery.page_reason() {
            Some(reason) => json!({ "page": reason.to_string() }),
            None if issue.is_closed() => json!("resolve"),
            None => json!("update"),
        };
        let call = Call::post(&self.client.url, "/events").with_json(&event);
        self.client.send(call).await.err().unwrap_or(Outcome::Accepted(None))
    }
}

fn describe(issue: &IssueEvent) -> Value {
    let next_step = issue.escalation().and_then(|escalation| escalation.steps.first());
    json!({
        "alert": issue.episode,
        "severity": issue.severity,
        "title": text::line(&issue.key.shorten_title(&issue.summary, TITLE), TITLE),
        "cause": text::cut(&issue.cause, TEXT),
        "remedy": text::cut(&issue.remedy, TEXT),
        "location": Some(issue.location()).filter(|place| !place.is_empty()).map(|place| place.to_string()),
        "labels": issue.labels_within(LABELS, |_| false),
        "guide": issue.guide_url().or_else(|| issue.guide_command()),
        "escalation": next_step.map(|(at, integration)| format!("to {integration} at {}", figure::time(*at))),
        "acknowledged_by": issue.acknowledgement().map(|acknowledgement| &acknowledgement.author),
    })
}

#[async_trait]
impl Sink for Pager {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        let mut outcomes = Vec::new();
        for delivery in batch {
            outcomes.push(self.send(delivery).await);
        }
        Ok(outcomes)
    }

    /// Checks the address and the token without paging anybody.
    async fn probe(&self) -> Result<Probe, SinkError> {
        self.client.request(Call::get(&self.client.url, "/me")).await?;
        Ok(Probe::new().with_proven("the token is valid"))
    }

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        Some(Arc::new(Poller::new(Arc::clone(&self.client), &self.profile)))
    }
}
