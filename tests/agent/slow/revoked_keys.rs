//! Credentials that are revoked for a while.

use std::time::Duration;

use tokio::time::Instant;

use crate::common::services::{Alerting, SECRETS, SIGNING_SECRET};
use crate::common::site::Agent;
use crate::common::slack::Slack;
use crate::common::{assert_contains, wait_until};
use crate::feed::Feed;

/// The longest time until all events are delivered with a valid key: paused integrations try once a minute.
const RETRY: Duration = Duration::from_secs(65);

/// Stops the agent. Each paused integration must be in one error, with the key to check.
async fn assert_one_error_each(agent: Agent, paused: &[(&str, &str)]) {
    let output = agent.stop().await;
    let errors: Vec<_> = output.lines().filter(|line| line.contains("ERROR")).collect();
    assert_eq!(errors.len(), paused.len(), "{output}");
    for (integration, key) in paused {
        let error = errors.iter().find(|error| error.contains(&format!("integration={integration}")));
        assert_contains(error.expect(integration), &["paused", key]);
    }
    assert!(SECRETS.iter().all(|secret| !output.contains(secret)), "{output}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn invalid_opsgenie_key_and_slack_token_pause_only_their_integrations() {
    let (services, slack) = (Alerting::start().await, Slack::start().await);
    let (site, feed) = Feed::site(&(services.integrations() + &slack.integration("chat", "")));
    let agent = site.start();
    feed.fill("/first", 0.85).await;
    let is_open = || services.open_alerts() == 1 && services.open_incidents() == 1 && slack.is_open();
    wait_until("/first is open", is_open).await;

    services.opsgenie.set_key_good(false);
    slack.service.set_token_good(false);
    feed.fill("/second", 0.85).await;
    // PagerDuty also receives an issue for each paused integration.
    wait_until("/second and both pauses are open", || services.open_incidents() == 4).await;
    feed.fill("/first", 0.10).await;
    wait_until("/first is closed", || services.open_incidents() == 3).await;
    assert_eq!(services.open_alerts(), 1, "{:?}", services.opsgenie.alerts());

    services.opsgenie.set_key_good(true);
    slack.service.set_token_good(true);
    let valid = Instant::now();
    let is_delivered = || {
        let messages = slack.service.all();
        let has = |volume: &str, open| messages.iter().any(|one| one.mentions(volume) && one.is_open() == open);
        services.opsgenie.alerts().len() >= 2
            && services.open_alerts() == 1
            && has("/first", false)
            && has("/second", true)
    };
    wait_until("/first is closed and /second is open", is_delivered).await;
    assert!(valid.elapsed() < RETRY, "{:?}", valid.elapsed());
    let requests = slack.server.received();
    let retry = requests.partition_point(|request| request.at < valid);
    let gap = requests[retry].at - requests[retry - 1].at;
    assert!(gap >= Duration::from_mins(1), "{gap:?}: {:?}", slack.service.requests());
    wait_until("the pauses are closed", || services.open_incidents() == 1).await;
    services.assert_valid_requests();
    assert_one_error_each(agent, &[("og", "`api_key`"), ("chat", "`token`")]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn invalid_pagerduty_key_and_webhook_secret_pause_only_their_integrations() {
    let services = Alerting::start().await;
    let (site, feed) = Feed::site(&services.integrations());
    let agent = site.start();
    feed.fill("/first", 0.85).await;
    let is_open =
        || services.open_alerts() == 1 && services.open_incidents() == 1 && services.messages("\"/first\"") == 1;
    wait_until("/first is open", is_open).await;

    services.pagerduty.set_key_good(false);
    services.webhook.set_secrets(["whsec_YW5vdGhlci1zZWNyZXQtYW5vdGhlci1zZWNyZXQ="]);
    feed.fill("/second", 0.85).await;
    wait_until("/second and both pauses are open", || services.open_alerts() == 4).await;
    feed.fill("/first", 0.10).await;
    wait_until("/first is closed", || services.open_alerts() == 3).await;
    assert_eq!((services.open_incidents(), services.messages("\"/second\"")), (1, 0));

    services.pagerduty.set_key_good(true);
    services.webhook.set_secrets([SIGNING_SECRET]);
    let valid = Instant::now();
    let is_delivered = || {
        services.open_incidents() == 1 && services.messages("\"/second\"") == 1 && services.messages("\"/first\"") == 2
    };
    wait_until("/first is closed and /second is open", is_delivered).await;
    assert!(valid.elapsed() < RETRY, "{:?}", valid.elapsed());
    wait_until("the pauses are closed", || services.open_alerts() == 1).await;
    assert_one_error_each(agent, &[("pd", "routing"), ("hook", "`secret`")]).await;
}
