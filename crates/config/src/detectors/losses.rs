use tidegate_detect::{EventsLost, SubscriptionSkipped};

use super::log::AlertKeys;
use crate::{Refused, Section};

pub(super) fn events_lost(section: &Section<'_>) -> Result<EventsLost, Refused> {
    let keys: AlertKeys = section.parse()?;
    section.set_rule("opens when a new leader lacks committed events, stays open until you close it");
    let detector = keys.severity.into_iter().fold(EventsLost::new(), EventsLost::with_severity);
    Ok(keys.remedy.into_iter().fold(detector, EventsLost::with_remedy))
}

pub(super) fn subscription_skipped(section: &Section<'_>) -> Result<SubscriptionSkipped, Refused> {
    let keys: AlertKeys = section.parse()?;
    section.set_rule("opens when waiting messages vanish at a change of the leader, stays open until you close it");
    let detector = keys.severity.into_iter().fold(SubscriptionSkipped::new(), SubscriptionSkipped::with_severity);
    Ok(keys.remedy.into_iter().fold(detector, SubscriptionSkipped::with_remedy))
}
