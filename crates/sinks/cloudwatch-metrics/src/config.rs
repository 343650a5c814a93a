use serde::Deserialize;
use tidegate_aws::{AwsConfig, AwsConnection};
use tidegate_base::setting::{SettingError, SettingErrorKind};

use crate::name::MAX_NAME;
use crate::namespace::Origin;
use crate::{CloudWatchMetrics, CloudWatchMetricsBuilder, OnUnconfirmed};

const NAMESPACE: &str = "tidegate";

/// Settings of a CloudWatch metrics sink, as in a configuration file. All are optional.
///
/// Only `tidegate::config` reads the integration's keys, such as `source` and `min_severity`. Any other deserializer
/// ignores them, like all unknown keys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "Keys")]
pub struct CloudWatchMetricsConfig {
    /// The connection to AWS. In a configuration file, its settings are in the same table as those below.
    pub aws: AwsConfig,
    /// The namespace of the metrics. Those of KurrentDB and of machines have `/KurrentDB` and `/host` appended.
    /// Default: `tidegate`.
    pub namespace: Option<String>,
    /// The labels that become dimensions. Default: all.
    pub labels: Option<Vec<String>>,
    /// The treatment of samples whose response was lost: `auto`, `repeat` or `drop`. Default: `auto`.
    pub on_unconfirmed: Option<OnUnconfirmed>,
}

tidegate_aws::aws_keys! {
    struct Keys {
        namespace: Option<String>,
        labels: Option<Vec<String>>,
        on_unconfirmed: Option<OnUnconfirmed>,
    }
}

impl From<Keys> for CloudWatchMetricsConfig {
    fn from(mut keys: Keys) -> Self {
        let aws = keys.take_aws();
        Self { aws, namespace: keys.namespace, labels: keys.labels, on_unconfirmed: keys.on_unconfirmed }
    }
}

impl CloudWatchMetricsConfig {
    /// Returns a builder with these settings.
    ///
    /// # Errors
    /// Those of [`AwsBuilder::build`](tidegate_aws::AwsBuilder::build).
    pub fn builder(mut self) -> Result<CloudWatchMetricsBuilder, SettingError> {
        let connection = AwsConnection::from_config(std::mem::take(&mut self.aws))?;
        Ok(CloudWatchMetricsBuilder { connection, config: self, concurrency: None })
    }

    /// Builds the sink.
    ///
    /// # Errors
    /// Those of [`builder`](Self::builder) and [`CloudWatchMetricsBuilder::build`].
    pub fn build_sink(self) -> Result<CloudWatchMetrics, SettingError> {
        self.builder()?.build()
    }

    /// Returns the namespace if CloudWatch accepts it.
    pub(crate) fn namespace(&self) -> Result<String, SettingError> {
        let namespace = self.namespace.as_deref().unwrap_or(NAMESPACE);
        let suffixes = Origin::ALL.iter().map(|origin| origin.suffix().len());
        let max = MAX_NAME - suffixes.max().unwrap_or_default();
        let rule = if namespace.trim().is_empty() {
            "it must not be empty".to_owned()
        } else if namespace.len() > max {
            format!("it must have at most {max} characters")
        } else if !namespace.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
            "it may contain printable ASCII characters only".to_owned()
        } else if namespace.starts_with(':') || namespace.starts_with("AWS/") {
            "it must not begin with a colon or AWS/".to_owned()
        } else {
            return Ok(namespace.to_owned());
        };
        let message = format!("`namespace` is {namespace:?}; {rule}");
        Err(SettingError::new(SettingErrorKind::Invalid, "namespace", message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_invalid_namespaces() {
        let build = |namespace: &str| {
            CloudWatchMetricsConfig { namespace: Some(namespace.to_owned()), ..Default::default() }.build_sink()
        };
        for (namespace, rule) in [
            ("", "not be empty"),
            ("  ", "not be empty"),
            (":x", "not begin"),
            ("AWS/EC2", "not begin"),
            ("Zürich", "ASCII"),
            ("a\nb", "ASCII"),
            (&*"x".repeat(246), "at most 245"),
        ] {
            let error = build(namespace).expect_err(namespace);
            assert_eq!((error.kind(), error.key()), (SettingErrorKind::Invalid, "namespace"));
            assert!(error.to_string().contains(rule), "{error}");
        }
        assert!(build(&"x".repeat(245)).is_ok());
    }

    #[test]
    fn reads_all_settings_from_one_table() {
        let json = r#"{ "region": "eu-west-3", "access_key_id": { "env": "KEY_ID" }, "labels": ["disk"],
            "namespace": "Databases", "on_unconfirmed": "drop" }"#;
        let config: CloudWatchMetricsConfig = serde_json::from_str(json).expect("a configuration");
        assert_eq!((config.aws.region.as_deref(), config.namespace.as_deref()), (Some("eu-west-3"), Some("Databases")));
        assert_eq!(
            (&config.labels, config.on_unconfirmed),
            (&Some(vec!["disk".to_owned()]), Some(OnUnconfirmed::Drop))
        );
        assert_eq!(config.build_sink().expect_err("half a key").key(), "secret_access_key");
    }
}
