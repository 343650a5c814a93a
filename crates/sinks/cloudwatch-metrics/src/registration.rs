use tidegate_aws::with_aws_setup;
use tidegate_sink::Registration;

use crate::CloudWatchMetricsConfig;

const KEYS: &str = r#"source = ["metrics", "issues"]
metrics = "essential"               # each series costs about $0.30 a month; `check --probe` shows the total
region = {destination}
namespace = "tidegate"
"#;

/// Returns the registration of `sink = "cloudwatch-metrics"`.
pub fn registration() -> Registration<CloudWatchMetricsConfig> {
    let registration = Registration::new("cloudwatch-metrics", CloudWatchMetricsConfig::build_sink)
        .with_alias("awsCloudWatchMetrics") // the name in Kurrent Cloud
        .without_storm_limit();
    with_aws_setup(registration, KEYS)
}
