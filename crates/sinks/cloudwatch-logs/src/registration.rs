use tidegate_aws::with_aws_setup;
use tidegate_sink::Registration;

use crate::CloudWatchLogsConfig;

const KEYS: &str = r#"source = ["logs", "issues", "notifications"]
region = {destination}
group_name = "/tidegate"            # must exist
"#;

/// Returns the registration of `sink = "cloudwatch-logs"`.
pub fn registration() -> Registration<CloudWatchLogsConfig> {
    let build = |config: CloudWatchLogsConfig, concurrency| config.builder()?.with_concurrency(concurrency).build();
    let registration = Registration::parallel("cloudwatch-logs", build)
        .with_alias("awsCloudWatchLogs") // the name in Kurrent Cloud
        .without_storm_limit();
    with_aws_setup(registration, KEYS)
}
