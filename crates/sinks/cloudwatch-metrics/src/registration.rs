use tidegate_aws::with_aws_setup;
use tidegate_sink::Registration;

use crate::{CloudWatchMetricsBuilder, CloudWatchMetricsConfig};

const KEYS: &str = r#"source = ["metrics", "issues"]
metrics = "essential"               # each series costs about $0.30 a month; `check --probe` shows the total
region = {destination}
namespace = "tidegate"
"#;

/// Returns the registration of `sink = "cloudwatch-metrics"`.
pub fn registration() -> Registration<CloudWatchMetricsConfig> {
    let build = |config: CloudWatchMetricsConfig, concurrency| {
        CloudWatchMetricsBuilder { concurrency, ..config.builder()? }.build()
    };
    let registration = Registration::parallel("cloudwatch-metrics", build)
        .with_alias("awsCloudWatchMetrics") // the name in Kurrent Cloud
        .without_storm_limit();
    with_aws_setup(registration, KEYS)
}
