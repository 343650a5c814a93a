//! The IDs of deliveries from the bulk log.

use std::sync::Arc;

use crc32c::{crc32c, crc32c_append};
use tidegate_event::{Event, Name};
use tidegate_sink::Delivery;

/// Returns the identity of the log that a delivery of a batch lane comes from, and its position there; `None` for a replay
/// or a dead letter. The identity differs between integrations.
#[doc(hidden)]
pub fn log_position(delivery: &Delivery) -> Option<(u64, u64)> {
    // The inverse of `DeliveryNamespace::numbered`. The two highest bits of the number hold the UUID's variant.
    let uuid = delivery.id.as_uuid();
    let (log, number) = uuid.as_u64_pair();
    let fingerprint = Fingerprints::default().of(&delivery.event);
    (uuid.get_version_num() == 8).then_some((log ^ fingerprint << 16, number & u64::MAX >> 2))
}

/// Distinguishes events that got the same position in copies of a log.
#[derive(Default)]
pub(super) struct Fingerprints<'a> {
    /// The name of the last sample, and its checksum.
    metric: Option<(&'a Name, u32)>,
}

impl<'a> Fingerprints<'a> {
    pub(super) fn of(&mut self, event: &'a Event) -> u64 {
        let sum = match event {
            Event::Log(record) => crc32c(record.message.as_bytes()),
            Event::Metric(sample) => crc32c_append(self.of_name(&sample.name), &sample.value().to_be_bytes()),
            Event::Issue(_) | Event::Notification(_) => 0,
        };
        event.at().timestamp_millis().unsigned_abs() ^ u64::from(sum) << 16
    }

    fn of_name(&mut self, name: &'a Name) -> u32 {
        self.metric.take_if(|(last, _)| !Arc::ptr_eq(last, name));
        let (_, sum) = self.metric.get_or_insert_with(|| (name, crc32c(name.as_bytes())));
        *sum
    }
}
