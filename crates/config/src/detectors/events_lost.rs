use tidegate_detect::EventsLost;

use super::log::AlertKeys;
use crate::{Refused, Section};

pub(super) fn events_lost(section: &Section<'_>) -> Result<EventsLost, Refused> {
    let keys: AlertKeys = section.parse()?;
    section.set_rule("opens when a new leader lacks committed events, stays open until you close it");
    let detector = keys.severity.into_iter().fold(EventsLost::new(), EventsLost::with_severity);
    Ok(keys.remedy.into_iter().fold(detector, EventsLost::with_remedy))
}
