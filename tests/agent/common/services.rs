//! Mocks of Opsgenie, PagerDuty, a webhook endpoint and both CloudWatch services behind real servers.

use tidegate_testkit::model::{CloudWatchService, LogsService, OpsgenieService, PagerDutyService, WebhookReceiver};
use tidegate_testkit::server::Server;

const API_KEY: &str = "s3cret00-faa2-4ba2-a551-1afdf565c889";
pub(crate) const ROUTING_KEY: &str = "s3cret0123456789abcdefghijklmnop";
pub(crate) const SIGNING_SECRET: &str = "whsec_czNjcmV0LXMzY3JldC1zM2NyZXQtczNjcmV0LTA=";
const AWS_KEY_ID: &str = "AKIAS3CRETS3CRETS3CR";
const AWS_SECRET: &str = "s3cret/s3cret+s3cret/s3cret+s3cret/s3cre";
/// Parts of all secrets, plain and encoded.
pub(crate) const SECRETS: [&str; 4] = ["s3cret", "czNjcmV0", "whsec_", AWS_KEY_ID];

/// Services for issues and notifications.
pub(crate) struct Alerting {
    pub(crate) opsgenie: OpsgenieService,
    pub(crate) pagerduty: PagerDutyService,
    pub(crate) webhook: WebhookReceiver,
    servers: [Server; 3],
}

impl Alerting {
    pub(crate) async fn start() -> Self {
        let opsgenie = OpsgenieService::new(API_KEY);
        let pagerduty = PagerDutyService::new(ROUTING_KEY);
        let webhook = WebhookReceiver::new([SIGNING_SECRET]);
        let (og, pd, hook) = (opsgenie.clone(), pagerduty.clone(), webhook.clone());
        let servers = [
            Server::start(move |request| og.answer(request)).await,
            Server::start(move |request| pd.answer(request)).await,
            Server::start(move |request| hook.answer(request)).await,
        ];
        Self { opsgenie, pagerduty, webhook, servers }
    }

    /// Returns the configuration of the integrations `og`, `pd` and `hook`.
    pub(crate) fn integrations(&self) -> String {
        alerting(self.servers.each_ref().map(Server::url))
    }

    pub(crate) fn open_alerts(&self) -> usize {
        self.opsgenie.alerts().iter().filter(|alert| alert.is_open()).count()
    }

    pub(crate) fn open_incidents(&self) -> usize {
        self.pagerduty.alerts().iter().filter(|alert| alert.is_open()).count()
    }

    /// Counts the messages of the webhook with `part`.
    pub(crate) fn messages(&self, part: &str) -> usize {
        let messages = self.webhook.messages();
        messages.iter().filter(|message| message.r#type == part || message.data.to_string().contains(part)).count()
    }

    #[track_caller]
    pub(crate) fn assert_valid_requests(&self) {
        let errors = [self.opsgenie.complaints(), self.pagerduty.complaints(), self.webhook.complaints()];
        assert_eq!(errors.concat(), [""; 0]);
    }
}

/// Returns the configuration of the integrations `og`, `pd` and `hook` at these addresses.
pub(crate) fn alerting([opsgenie, pagerduty, webhook]: [String; 3]) -> String {
    format!(
        "\n[[integration]]\nname = \"og\"\nsink = \"opsgenie\"\nendpoint = \"{opsgenie}\"\napi_key = \"{API_KEY}\"\n\
         \n[[integration]]\nname = \"pd\"\nsink = \"pagerduty\"\nendpoint = \"{pagerduty}\"\n\
         routing_key = \"{ROUTING_KEY}\"\n\
         \n[[integration]]\nname = \"hook\"\nsink = \"webhook\"\nurl = \"{webhook}/hook\"\nsecret = [\"{SIGNING_SECRET}\"]\n"
    )
}

/// CloudWatch metrics and CloudWatch Logs.
pub(crate) struct CloudWatch {
    pub(crate) metrics: CloudWatchService,
    pub(crate) logs: LogsService,
    servers: [Server; 2],
}

impl CloudWatch {
    pub(crate) async fn start() -> Self {
        Self::with(|metrics| metrics, |logs| logs.with_group("kurrentdb")).await
    }

    /// Starts mocks that `metrics` and `logs` have changed.
    pub(crate) async fn with(
        metrics: impl FnOnce(CloudWatchService) -> CloudWatchService,
        logs: impl FnOnce(LogsService) -> LogsService,
    ) -> Self {
        let metrics = metrics(CloudWatchService::new(AWS_KEY_ID, AWS_SECRET));
        let logs = logs(LogsService::new(AWS_KEY_ID, AWS_SECRET));
        let (for_metrics, for_logs) = (metrics.clone(), logs.clone());
        let servers = [
            Server::start(move |request| for_metrics.answer(request)).await,
            Server::start(move |request| for_logs.answer(request)).await,
        ];
        Self { metrics, logs, servers }
    }

    /// Replaces the valid key.
    pub(crate) fn set_key(&self, id: Option<&str>, secret: Option<&str>) {
        let (id, secret) = (id.unwrap_or(AWS_KEY_ID), secret.unwrap_or(AWS_SECRET));
        self.metrics.set_key(id, secret);
        self.logs.set_key(id, secret);
    }

    /// Returns the configuration of the integrations `numbers` and `lines`.
    pub(crate) fn integrations(&self) -> String {
        cloudwatch(self.servers.each_ref().map(|server| format!("endpoint = \"{}\"\n", server.url())))
    }
}

/// Returns the configuration of the integrations `numbers` and `lines` with additional keys.
pub(crate) fn cloudwatch([metrics, logs]: [String; 2]) -> String {
    let key = format!(
        "region = \"eu-west-1\"\naccess_key_id = \"{AWS_KEY_ID}\"\nsecret_access_key = \"{AWS_SECRET}\"\nlinger = \"1s\"\n"
    );
    format!(
        "\n[[integration]]\nname = \"numbers\"\nsink = \"cloudwatch-metrics\"\nsource = \"metrics\"\n\
         namespace = \"Databases\"\n{key}{metrics}\n\
         [[integration]]\nname = \"lines\"\nsink = \"cloudwatch-logs\"\nsource = [\"logs\", \"issues\"]\n\
         group_name = \"kurrentdb\"\n{key}{logs}\n"
    )
}
