use std::time::Duration;

use serde::Deserialize;
use tidegate_aws::{AwsConfig, AwsConnection};
use tidegate_base::setting::{SettingError, SettingErrorKind};

use crate::{CloudWatchLogs, CloudWatchLogsBuilder, Oversize};

/// Settings of a CloudWatch Logs sink, as in a configuration file. `group_name` is required.
///
/// Only `tidegate::config` reads the integration's keys, such as `source` and `min_severity`. Any other deserializer
/// ignores them, like all unknown keys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "Keys")]
pub struct CloudWatchLogsConfig {
    /// The connection to AWS. In a configuration file, its settings are in the same table as those below.
    pub aws: AwsConfig,
    /// The name of the log group, such as `/tidegate/orders`.
    pub group_name: Option<String>,
    /// Creates the log group if it is missing. Log streams are always created. Default: no.
    pub create_group: bool,
    /// The treatment of log lines over 1 MiB: `cut` or `split`. Default: `cut`.
    pub oversize: Option<Oversize>,
    /// The shortest time between two updates of one issue. Default: 1 min. In a configuration file this is a key of the
    /// integration, for every sink.
    pub update_interval: Option<Duration>,
}

tidegate_aws::aws_keys! {
    struct Keys {
        group_name: Option<String>,
        create_group: bool,
        oversize: Option<Oversize>,
    }
}

impl From<Keys> for CloudWatchLogsConfig {
    fn from(mut keys: Keys) -> Self {
        let aws = keys.take_aws();
        let Keys { group_name, create_group, oversize, .. } = keys;
        Self { aws, group_name, create_group, oversize, update_interval: None }
    }
}

impl CloudWatchLogsConfig {
    /// Returns a builder with these settings.
    ///
    /// # Errors
    /// [`Missing`](SettingErrorKind::Missing) without `group_name`, and those of
    /// [`AwsBuilder::build`](tidegate_aws::AwsBuilder::build).
    pub fn builder(mut self) -> Result<CloudWatchLogsBuilder, SettingError> {
        if self.group_name.is_none() {
            let message = "`group_name` is missing; set it to the name of a log group, such as \"/tidegate/orders\"";
            return Err(SettingError::new(SettingErrorKind::Missing, "group_name", message));
        }
        Ok(CloudWatchLogsBuilder::new(AwsConnection::from_config(std::mem::take(&mut self.aws))?, self))
    }

    /// Builds the sink.
    ///
    /// # Errors
    /// Those of [`builder`](Self::builder) and [`CloudWatchLogsBuilder::build`].
    pub fn build_sink(self) -> Result<CloudWatchLogs, SettingError> {
        self.builder()?.build()
    }

    /// Returns the name of the log group if it is valid by the *API Reference*, `CreateLogGroup`.
    pub(crate) fn group(&self) -> Result<String, SettingError> {
        let group = self.group_name.clone().unwrap_or_default();
        let rule = if !(1..=512).contains(&group.len()) {
            "it must have 1 to 512 characters"
        } else if !group.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-/#".contains(letter)) {
            "it may contain letters, digits and . - _ / # (use the name, not the ARN)"
        } else if self.create_group && group.starts_with("aws/") {
            "groups that begin with `aws/` cannot be created"
        } else {
            return Ok(group);
        };
        let message = format!("`group_name` is {group:?}; {rule}");
        Err(SettingError::new(SettingErrorKind::Invalid, "group_name", message))
    }
}

#[cfg(test)]
mod tests {
    use tidegate_event::EventKind;
    use tidegate_sink::{Keeps, Sink as _};

    use super::*;

    fn valid() -> CloudWatchLogsConfig {
        let aws = AwsConfig { region: Some("eu-west-3".to_owned()), ..AwsConfig::default() };
        CloudWatchLogsConfig { aws, group_name: Some("/tidegate/orders".to_owned()), ..CloudWatchLogsConfig::default() }
    }

    fn error(result: Result<CloudWatchLogs, SettingError>) -> (SettingErrorKind, &'static str) {
        let error = result.expect_err("an invalid setting");
        (error.kind(), error.key())
    }

    #[test]
    fn rejects_invalid_settings() {
        use SettingErrorKind::{Invalid, Missing};
        let group = |name: &str, create_group| {
            CloudWatchLogsConfig { group_name: Some(name.to_owned()), create_group, ..valid() }.build_sink()
        };
        let long = "x".repeat(513);
        for name in ["", "a b", "a:b", "arn:aws:logs:eu-west-1:123456789012:log-group:x", "größe", &long] {
            assert_eq!(error(group(name, false)), (Invalid, "group_name"), "{name}");
        }
        assert!(group("/aws/orders_1.2-#", true).is_ok() && group("aws/orders", false).is_ok());
        assert_eq!(error(group("aws/orders", true)), (Invalid, "group_name"));
        let builder = || valid().builder().expect("a builder");
        for streams in [0, 129] {
            assert_eq!(error(builder().with_streams(streams).build()), (Invalid, "streams"));
        }
        for bytes in [0, 1_023, 1_048_551] {
            assert_eq!(error(builder().with_event_bytes(bytes).build()), (Invalid, "event_bytes"));
        }
        assert_eq!(error(CloudWatchLogsConfig::default().build_sink()), (Missing, "group_name"));
        let aws = AwsConfig { region: Some("EU".to_owned()), ..AwsConfig::default() };
        assert_eq!(error(CloudWatchLogsConfig { aws, ..valid() }.build_sink()), (Invalid, "region"));
    }

    #[test]
    fn reads_all_settings_from_one_table() {
        let json = r#"{ "region": "eu-west-3", "timeout": "3s", "session_token": { "env": "TOKEN" },
            "group_name": "/tidegate/orders", "create_group": true, "oversize": "split" }"#;
        let config: CloudWatchLogsConfig = serde_json::from_str(json).expect("a configuration");
        assert_eq!((config.create_group, config.oversize), (true, Some(Oversize::Split)));
        let shown = format!("{config:?}");
        for part in ["eu-west-3", "3s", "env TOKEN", "/tidegate/orders"] {
            assert!(shown.contains(part), "{part} is not in {shown}");
        }
    }

    #[test]
    fn profile_has_the_documented_limits() {
        let sink = valid().build_sink().expect("a sink");
        let profile = sink.profile();
        assert_eq!(&**profile.destination(), "cloudwatch-logs:eu-west-3:/tidegate/orders");
        let kinds: Vec<EventKind> = profile.kinds().iter().collect();
        assert_eq!(kinds, [EventKind::Issue, EventKind::Notification, EventKind::Log]);
        assert_eq!((profile.batch(), profile.batch_bytes(), profile.concurrency()), (10_000, 4 * 1024 * 1024, 1));
        assert_eq!((profile.deduplicates(), profile.keeps()), (false, Keeps::Messages));
        assert_eq!(profile.update_interval(), Duration::from_mins(1));
        let update_interval = Some(Duration::from_secs(7));
        let sink = CloudWatchLogsConfig { update_interval, ..valid() }.build_sink().expect("a sink");
        assert_eq!(sink.profile().update_interval(), Duration::from_secs(7));
    }
}
