//! A platform whose tenant `acme` has acknowledged two issues.
//!
//! For `outage`, which is open, it has also taken back an earlier acknowledgement. `backup` has closed while the tenant's chat was
//! unavailable. The operator and the tenant `globex` have received both issues, and neither acknowledgement.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use chrono::TimeDelta;
use serde_json::{Value, json};
use tidegate::router::{RouteSettings, RouterBuilder};
use tidegate::sink::{
    Delivery, Listener, Outcome, Probe, Profile, Receipt, Reply, Responder, Response, ResponseAction, SinkError,
};
use tidegate::{
    Event, EventKind, Integration, IssueDetails, IssueKey, Resource, Router, Severity, Sink, Subscription, async_trait,
};
use tidegate_base::ManualClock;
use tokio::sync::Notify;

use super::{Resumed, clock_after_stop, read_lines, wait_for};
use crate::{Site, folder, unpack};

const CHATS: [&str; 3] = ["acme.chat", "globex.chat", "operator.chat"];
const ESCALATE_AFTER: Duration = Duration::from_mins(3);

/// The services of all integrations.
#[derive(Clone, Default)]
struct Services {
    received: Arc<Mutex<Vec<Value>>>,
    /// The buttons that `anna` has clicked in `acme.chat`, with the kind of their issue.
    clicks: Arc<Mutex<Vec<(&'static str, ResponseAction)>>>,
    has_click: Arc<Notify>,
}

struct Service {
    profile: Profile,
    services: Services,
}

#[async_trait]
impl Sink for Service {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    async fn deliver(&self, batch: &[Delivery]) -> Result<Vec<Outcome>, SinkError> {
        let mut outcomes = Vec::new();
        for delivery in batch {
            let Event::Issue(issue) = &*delivery.event else { panic!("not an issue: {delivery:?}") };
            self.services.received.lock().expect("no panic").push(json!({
                "to": **self.profile.destination(),
                "id": delivery.id.to_string(),
                "prior": delivery.prior.as_ref().map(Receipt::as_str),
                "kind": **issue.key.kind(),
                "episode": issue.episode,
                "sequence": issue.sequence,
                "is_closed": issue.is_closed(),
                "acknowledgement": issue.acknowledgement(),
            }));
            outcomes.push(Outcome::Accepted(Some(Receipt::new(&issue.sequence).expect("a receipt"))));
        }
        Ok(outcomes)
    }

    async fn probe(&self) -> Result<Probe, SinkError> {
        Ok(Probe::new())
    }

    fn listener(&self) -> Option<Arc<dyn Listener>> {
        (&**self.profile.destination() == "acme.chat").then(|| Arc::new(self.services.clone()) as _)
    }
}

#[async_trait]
impl Listener for Services {
    fn connection(&self) -> &'static str {
        "acme.chat"
    }

    async fn listen(&self, responder: &dyn Responder) -> SinkError {
        responder.connected();
        loop {
            self.has_click.notified().await;
            let clicks = std::mem::take(&mut *self.clicks.lock().expect("no panic"));
            for (kind, action) in clicks {
                let alerts = responder.open_alerts().await;
                let alert = alerts.into_iter().find(|alert| alert.key == key(kind)).expect("an open alert");
                let reply = responder.respond(Response::new(alert.destination, alert.episode, action, "anna")).await;
                assert!(matches!(reply, Reply::Saved(_)), "{reply:?}");
            }
        }
    }
}

impl Services {
    fn router(&self) -> RouterBuilder {
        let names = CHATS.into_iter().chain(["acme.pager", "operator.pager"]);
        names.map(|name| self.integration(name)).fold(Router::builder(), RouterBuilder::with_integration)
    }

    fn integration(&self, name: &str) -> Integration {
        let (owner, role) = name.split_once('.').expect("a dot");
        let mut subscription = Subscription::new([EventKind::Issue]).with_clusters(["orders"]);
        if owner != "operator" {
            subscription = subscription.with_tenant_scope(owner).with_isolation();
        }
        if role == "pager" {
            subscription = subscription.with_route_defaults(RouteSettings::new().with_escalate_after(ESCALATE_AFTER));
        }
        let profile = Profile::new(name).with_update_interval(Duration::from_secs(1));
        Integration::new(name, Service { profile, services: self.clone() }, subscription)
    }

    fn click(&self, kind: &'static str, action: ResponseAction) {
        self.clicks.lock().expect("no panic").push((kind, action));
        self.has_click.notify_one();
    }

    fn received(&self) -> Vec<Value> {
        self.received.lock().expect("no panic").clone()
    }
}

fn key(kind: &str) -> IssueKey {
    IssueKey::new(kind, Resource::new().with_cluster("orders"))
}

fn select(messages: &[Value], to: &str, kind: &str) -> Vec<Value> {
    messages.iter().filter(|message| message["to"] == to && message["kind"] == kind).cloned().collect()
}

struct Platform {
    site: Site,
    services: Services,
    clock: ManualClock,
    router: Resumed,
}

impl Platform {
    async fn start(pause: TimeDelta) -> Self {
        let (site, services) = (unpack(&folder("upgrade/f02b45b3/tenants")), Services::default());
        let clock = clock_after_stop(&site, pause);
        let router = Resumed::start(services.router(), &site, &clock).await;
        router.handle.finish_restore().await.expect("running");
        Self { site, services, clock, router }
    }

    /// Returns the last request before the upgrade.
    fn saved(&self, to: &str, kind: &str) -> Value {
        select(&read_lines(&self.site, "received.jsonl"), to, kind).pop().expect("a request")
    }

    /// Waits for a message, and returns it. It must be the only one about this issue since the upgrade.
    async fn only(&self, to: &str, kind: &str) -> Value {
        wait_for(&self.clock, || self.services.received(), |all| !select(all, to, kind).is_empty()).await;
        let [message] = select(&self.services.received(), to, kind).try_into().expect("one message");
        message
    }

    /// Sends a new issue to all chats, and returns the earlier messages as `INTEGRATION KIND`, sorted.
    async fn flush(&self) -> Vec<String> {
        let details = IssueDetails::new(Severity::Critical, "Marker");
        self.router.handle.raise(key("marker"), details).await.expect("running");
        for chat in CHATS {
            self.only(chat, "marker").await;
        }
        let earlier = self.services.received().into_iter().filter(|message| message["kind"] != "marker");
        let mut earlier: Vec<_> =
            earlier.map(|message| format!("{} {}", message["to"], message["kind"]).replace('"', "")).collect();
        earlier.sort();
        earlier
    }

    /// Checks that a message about `outage` edits the saved one. A receiver ignores a sequence that does not rise.
    fn assert_follows(&self, message: &Value) {
        let saved = self.saved(message["to"].as_str().expect("a name"), "outage");
        assert_eq!(message["episode"], saved["episode"]);
        assert_eq!(message["prior"], saved["sequence"].to_string());
        assert_eq!(message["sequence"], saved["sequence"].as_u64().expect("a number") + 1);
    }
}

#[tokio::test]
async fn the_undelivered_close_keeps_its_acknowledgement_and_nothing_else_is_sent() {
    let platform = Platform::start(TimeDelta::minutes(1)).await;
    let attempt = platform.saved("acme.chat", "backup");
    assert!(attempt["is_closed"] == true && attempt["acknowledgement"]["author"] == "anna", "{attempt:#}");
    assert_eq!(platform.only("acme.chat", "backup").await, attempt);
    assert_eq!(platform.flush().await, ["acme.chat backup"]);
    platform.router.stop().await;
}

#[tokio::test]
async fn only_the_tenant_gets_its_acknowledgement_in_the_close() {
    let platform = Platform::start(TimeDelta::minutes(1)).await;
    platform.router.handle.clear(key("outage"), "The cluster responds.").await.expect("running");
    for chat in CHATS {
        let close = platform.only(chat, "outage").await;
        platform.assert_follows(&close);
        assert_eq!(close["is_closed"], true);
        assert_eq!(close["acknowledgement"], platform.saved(chat, "outage")["acknowledgement"]);
        assert_eq!(close["acknowledgement"]["author"] == "anna", chat == "acme.chat", "{close:#}");
    }
    platform.router.stop().await;
}

/// The escalations have become due during the upgrade.
#[tokio::test]
async fn the_acknowledgement_stops_only_the_tenants_escalation_until_it_is_taken_back() {
    let platform = Platform::start(TimeDelta::minutes(4)).await;
    platform.only("acme.chat", "backup").await;
    assert_eq!(platform.only("operator.pager", "outage").await["acknowledgement"], Value::Null);
    assert_eq!(platform.flush().await, ["acme.chat backup", "operator.pager outage"]);

    platform.services.click("outage", ResponseAction::Unacknowledge);
    let edit = platform.only("acme.chat", "outage").await;
    platform.assert_follows(&edit);
    assert_eq!(edit["acknowledgement"], Value::Null);
    assert_eq!(platform.only("acme.pager", "outage").await["episode"], edit["episode"]);
    for chat in ["globex.chat", "operator.chat"] {
        assert_eq!(select(&platform.services.received(), chat, "outage"), [""; 0]);
    }
    platform.router.stop().await;
}
