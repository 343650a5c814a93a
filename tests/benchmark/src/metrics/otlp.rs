//! The requests of OTLP.

use tidegate_harness::protobuf::fields;

use super::collector::{Destination, Received};
use crate::http::{Message, Response, response};

// The numbers of fields in OTLP's `metrics.proto`.
const RESOURCE_METRICS: usize = 1;
const RESOURCE: usize = 1;
const SCOPE_METRICS: usize = 2;
const METRIC: usize = 2;
const GAUGE: usize = 5;
const SUM: usize = 7;
const DATA_POINT: usize = 1;

pub(crate) const OTLP: Destination = Destination {
    name: "OTLP",
    settings: "sink = 'otlp'",
    address_key: "endpoint",
    is_essential: false,
    min_clusters: 1,
    receive,
};

fn receive(request: &Message, received: &mut Received) -> Response {
    for resource_metrics in fields(&request.body, RESOURCE_METRICS) {
        let is_node = |resource: &&[u8]| memchr::memmem::find(resource, b"service.instance.id").is_some();
        received.nodes.extend(fields(resource_metrics, RESOURCE).filter(is_node).map(Vec::from));
        for metric in fields(resource_metrics, SCOPE_METRICS).flat_map(|scope| fields(scope, METRIC)) {
            let series = fields(metric, GAUGE).chain(fields(metric, SUM));
            received.samples += series.flat_map(|series| fields(series, DATA_POINT)).count();
        }
    }
    response(200, "application/x-protobuf", "")
}
