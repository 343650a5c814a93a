//! A receiver for OTLP that counts the samples.

use std::collections::HashSet;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use crate::http::{Server, response};

// The numbers of fields in OTLP's `metrics.proto`.
const RESOURCE_METRICS: usize = 1;
const RESOURCE: usize = 1;
const SCOPE_METRICS: usize = 2;
const METRIC: usize = 2;
const GAUGE: usize = 5;
const SUM: usize = 7;
const DATA_POINT: usize = 1;

#[derive(Default)]
pub(super) struct Received {
    pub(super) bytes: usize,
    pub(super) samples: usize,
    /// The encoded resources that name a node.
    pub(super) resources: HashSet<Vec<u8>>,
}

impl Received {
    fn record(&mut self, body: &[u8]) {
        self.bytes += body.len();
        for resource_metrics in fields(body, RESOURCE_METRICS) {
            let is_node = |resource: &&[u8]| memchr::memmem::find(resource, b"service.instance.id").is_some();
            self.resources.extend(fields(resource_metrics, RESOURCE).filter(is_node).map(Vec::from));
            for metric in fields(resource_metrics, SCOPE_METRICS).flat_map(|scope| fields(scope, METRIC)) {
                let series = fields(metric, GAUGE).chain(fields(metric, SUM));
                self.samples += series.flat_map(|series| fields(series, DATA_POINT)).count();
            }
        }
    }
}

pub(super) struct Collector {
    server: Server,
    received: Arc<Mutex<Received>>,
}

impl Collector {
    pub(super) fn start() -> Self {
        let received = Arc::<Mutex<Received>>::default();
        let shared = Arc::clone(&received);
        let server = Server::start(move |request| {
            shared.lock().expect("no panic").record(&request.body);
            Some(response(200, "application/x-protobuf", ""))
        });
        Self { server, received }
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.server.address
    }

    /// Returns the counts since the last call.
    pub(super) fn take(&self) -> Received {
        std::mem::take(&mut self.received.lock().expect("no panic"))
    }
}

/// Returns the nested messages in one field of a protobuf message.
fn fields(mut message: &[u8], number: usize) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        loop {
            let tag = varint(&mut message)?;
            let length = match tag & 7 {
                0 => varint(&mut message).map(|_| 0)?,
                1 => 8,
                2 => varint(&mut message)?,
                _ => 4,
            };
            let value = message.split_off(..length)?;
            if tag >> 3 == number {
                return Some(value);
            }
        }
    })
}

fn varint(bytes: &mut &[u8]) -> Option<usize> {
    let last = bytes.iter().position(|byte| *byte < 0x80)?;
    let digits = bytes.split_off(..=last)?;
    Some(digits.iter().rev().fold(0, |value, digit| value << 7 | usize::from(digit & 0x7f)))
}
