//! The IAM policy and the `aws` commands for the CloudWatch integrations of a first configuration file.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use tidegate::config::Plan;
use tidegate::detect::internal::shell_word;

pub(super) struct AwsSetup {
    /// The file for the policy. It exists only if it has this policy already.
    pub(super) file: PathBuf,
    pub(super) policy: String,
    pub(super) commands: Vec<String>,
}

impl AwsSetup {
    /// Returns `None` without a CloudWatch integration. `config` is the path of the configuration file.
    pub(super) fn new(plan: &Plan, config: &Path) -> Option<Self> {
        let (mut namespaces, mut groups) = (BTreeSet::new(), BTreeSet::new());
        for integration in plan.integrations() {
            let setting = |key| integration.settings().get(key).map(String::as_str);
            match integration.kind() {
                "cloudwatch-metrics" => namespaces.extend(setting("namespace")),
                "cloudwatch-logs" => groups.extend(setting("region").zip(setting("group_name"))),
                _ => {}
            }
        }
        let mut statements: Vec<Value> = namespaces.into_iter().map(allow_metrics).collect();
        let mut commands = Vec::new();
        for (region, group) in groups {
            statements.push(allow_logs(region, group));
            let group = format!("--region {} --log-group-name {}", shell_word(region), shell_word(group));
            commands.push(format!("aws logs create-log-group {group}"));
            commands.push(format!("aws logs put-retention-policy {group} --retention-in-days 30"));
        }
        if statements.is_empty() {
            return None;
        }
        let policy = format!("{:#}\n", json!({ "Version": "2012-10-17", "Statement": statements }));
        let file = policy_file(config, &policy)?;
        commands.push(format!(
            "aws iam put-role-policy --role-name ROLE --policy-name {} --policy-document {}    # ROLE is that of this machine",
            file.file_stem()?.display(),
            shell_word(&format!("file://{}", file.display()))
        ));
        Some(Self { file, policy, commands })
    }
}

/// Returns a path next to `config` that does not hold the policy of another configuration.
fn policy_file(config: &Path, policy: &str) -> Option<PathBuf> {
    let suffixes = std::iter::once(String::new()).chain((2..u16::MAX).map(|number| format!("-{number}")));
    let mut files = suffixes.map(|suffix| config.with_file_name(format!("tidegate-policy{suffix}.json")));
    files.find(|file| !file.exists() || std::fs::read_to_string(file).is_ok_and(|text| text == policy))
}

fn allow_metrics(namespace: &str) -> Value {
    let namespaces = ["", "/KurrentDB", "/host"].map(|suffix| format!("{namespace}{suffix}"));
    json!({
        "Effect": "Allow",
        "Action": "cloudwatch:PutMetricData",
        "Resource": "*",
        "Condition": { "StringEquals": { "cloudwatch:namespace": namespaces } },
    })
}

fn allow_logs(region: &str, group: &str) -> Value {
    let partitions = [("cn-", "aws-cn"), ("us-gov-", "aws-us-gov"), ("eusc-", "aws-eusc")];
    let partition = partitions.iter().find(|(start, _)| region.starts_with(start)).map_or("aws", |(_, name)| name);
    let group = format!("arn:{partition}:logs:{region}:*:log-group:{group}");
    json!({
        "Effect": "Allow",
        "Action": ["logs:PutLogEvents", "logs:CreateLogStream", "logs:DescribeLogStreams"],
        "Resource": [group, format!("{group}:*")],
    })
}
