//! A customer as the platform's database stores it, and the sources and integrations that follow from that.

use tidegate::aws::AwsConnection;
use tidegate::base::Secret;
use tidegate::router::MetricSelection;
use tidegate::sinks::cloudwatch_metrics::CloudWatchMetrics;
use tidegate::sinks::opsgenie::OpsgenieSink;
use tidegate::sinks::slack::SlackSink;
use tidegate::sources::kurrentdb::KurrentDb;
use tidegate::{EventKind, Integration, Subscription};

use crate::commit_0702b26b::platform::Result;

pub(crate) struct Tenant {
    pub(crate) name: String,
    pub(crate) clusters: Vec<Cluster>,
    pub(crate) services: Vec<Service>,
}

pub(crate) struct Cluster {
    /// Unique among all tenants.
    pub(crate) id: String,
    /// Empty until it is provisioned.
    pub(crate) nodes: Vec<String>,
    pub(crate) cores: u32,
    /// The memory of each node. KurrentDB does not report it, and `memory-usage` needs it.
    pub(crate) memory_bytes: u64,
}

pub(crate) enum Service {
    Slack { url: String, channel: String, token: Secret },
    Opsgenie { url: String, key: Secret },
    CloudWatch { url: String, key_id: Secret, key: Secret },
}

impl Tenant {
    pub(crate) fn integration_name(&self, service: &Service) -> String {
        let suffix = match service {
            Service::Slack { .. } => "slack",
            Service::Opsgenie { .. } => "opsgenie",
            Service::CloudWatch { .. } => "cloudwatch",
        };
        format!("{}.{suffix}", self.name)
    }

    pub(crate) fn integration(&self, service: &Service) -> Result<Integration> {
        let name = self.integration_name(service);
        Ok(match service {
            Service::Slack { url, channel, token } => {
                let sink = SlackSink::builder().with_endpoint(url).with_channel(channel).with_token(token.clone());
                Integration::new(name, sink.build()?, self.scope([EventKind::Issue, EventKind::Notification]))
            }
            Service::Opsgenie { url, key } => {
                let sink = OpsgenieSink::builder().with_endpoint(url).with_api_key(key.clone());
                Integration::new(name, sink.build()?, self.scope([EventKind::Issue]))
            }
            Service::CloudWatch { url, key_id, key } => {
                let aws = AwsConnection::builder().with_region("eu-west-1").with_endpoint(url);
                let sink = CloudWatchMetrics::builder(aws.with_keys(key_id.clone(), key.clone()).build()?);
                let metrics = self.scope([EventKind::Metric]).with_metrics(MetricSelection::new(["essential"]));
                Integration::new(name, sink.build()?, metrics)
            }
        })
    }

    fn scope<const N: usize>(&self, kinds: [EventKind; N]) -> Subscription {
        let clusters = self.clusters.iter().map(|cluster| &*cluster.id);
        Subscription::new(kinds).with_tenant_scope(&*self.name).with_clusters(clusters)
    }
}

impl Cluster {
    pub(crate) fn is_provisioned(&self) -> bool {
        !self.nodes.is_empty()
    }

    pub(crate) fn source(&self) -> Result<KurrentDb> {
        let source = KurrentDb::builder(&*self.id).with_name(&self.id).with_nodes(&self.nodes);
        let source = source.with_physical_cores(self.cores).with_physical_memory(self.memory_bytes);
        Ok(source.with_expected_nodes(self.nodes.len().try_into()?).build()?)
    }
}
