//! A tidegate sink that writes samples and the state of issues to Amazon CloudWatch as metrics.
//!
//! ```
//! use tidegate_aws::AwsConnection;
//! use tidegate_sink::Sink;
//! use tidegate_sink_cloudwatch_metrics::CloudWatchMetrics;
//!
//! let connection = AwsConnection::builder().with_region("eu-west-1").build()?;
//! let sink = CloudWatchMetrics::builder(connection).with_namespace("Databases").with_labels(["disk"]).build()?;
//! assert_eq!(&**sink.profile().destination(), "cloudwatch-metrics:eu-west-1:Databases");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Metrics
//!
//! | event | namespace | metric |
//! |---|---|---|
//! | issue | `<namespace>` | `issue.<kind>`: 1 while it is open, 0 once it is closed |
//! | sample of tidegate or your program | `<namespace>` | the name of the sample: `tidegate.disk_usage` |
//! | sample of KurrentDB (`kurrentdb_`, `eventstore_`, `kestrel_` …) | `<namespace>/KurrentDB` | the name of the sample |
//! | sample of a machine (`system.`) | `<namespace>/host` | the name of the sample: `system.load.1m` |
//!
//! **Dimensions** are `cluster`, `node`, `part` (such as a volume) and the labels of the sample: all of them, or those
//! that you [select](CloudWatchMetricsBuilder::with_labels). A label with one of these three names becomes
//! `label.cluster` and so on. Each combination of dimensions is a metric of its own, which CloudWatch charges for.
//!
//! **Names and values** that CloudWatch does not accept are percent-encoded (`Zürich` becomes `Z%C3%BCrich`), and long
//! ones end with their SHA-256. Different names stay different. Empty values count as missing.
//!
//! **Units** are converted: `By` to `Bytes`, `s` to `Seconds`, `{node}` to `Count`, `By/s` to `Bytes/Second`. Units
//! that CloudWatch does not support become `None`. Values are not converted.
//!
//! **Samples** of one series and minute are sent as one datum, with the count of each value. CloudWatch aggregates by
//! the minute, so no information is lost. A batch collects up to 10,000 samples for up to a minute, which takes a few
//! requests.
//!
//! # Alarms for issues
//! Create an alarm on the `Maximum` of `issue.<kind>` over one minute, above 0, and set missing data to *ignore*: an
//! issue sends no data while it does not change. A close is written to a minute of its own, usually up to two minutes ahead, as
//! CloudWatch has no order within a minute. Metrics have the time of their delivery, since alarms ignore late data.
//!
//! # Duplicates
//! CloudWatch does not detect duplicates. If a response is lost or reports an internal error, gauges are sent again:
//! their minimum, maximum and average stay correct. Counters are not, and become dead letters once CloudWatch responds
//! again; until then they fail like other samples, so that the lane reports the outage. Further counters wait until a
//! request succeeds. After CloudWatch's own `ServiceUnavailable`, all samples are sent again. Counters are recognised by
//! their kind, else by `_total`, `_sum` or `_bucket` at the end of the name. [`OnUnconfirmed`] changes this. After a
//! crash, all samples without a response are sent again.
//!
//! # Responses
//!
//! | response | result |
//! |---|---|
//! | 200 | accepted |
//! | refusal that names a datum (`MetricData.member.<n>`) | rejects the samples of this datum, and repeats the request once without it |
//! | other refusals, 413 | [splits](tidegate_aws::Refusals) the request to find and reject the invalid datum |
//! | other errors | see [`tidegate_aws`] |
//!
//! # Limits
//! A request has at most 1,000 datums and 900,000 bytes before compression (the limit is 1 MB), a datum has 150
//! different values and 30 dimensions, and values go up to 2^360. Values below 2^-359 are sent as 0. Samples over two
//! weeks old, more than two hours in the future, without a name or with more dimensions are rejected.
//!
//! `PutMetricData` does not support resource-level permissions, so an IAM policy needs a namespace condition.
//!
//! A probe writes nothing, as metrics cannot be deleted. It checks the credentials and the region, but not the
//! permission `cloudwatch:PutMetricData`. Therefore it does not end a pause for credentials; the next sample or issue
//! does.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod body;
mod builder;
mod config;
mod issue;
mod name;
mod namespace;
mod piece;
mod progress;
mod registration;
mod request;
mod sink;
mod unconfirmed;
mod unit;

pub use builder::CloudWatchMetricsBuilder;
pub use config::CloudWatchMetricsConfig;
pub use registration::registration;
pub use sink::CloudWatchMetrics;
pub use unconfirmed::OnUnconfirmed;
