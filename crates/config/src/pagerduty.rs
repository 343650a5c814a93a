//! `sink = "pagerduty"`: alerts in PagerDuty.

use tidegate_sink_pagerduty::PagerDutyConfig;

use crate::Registry;
use crate::credential::{Credential, check};
use crate::service::refuse_setting;

pub(crate) fn register(registry: Registry) -> Registry {
    registry.with_sink("pagerduty", |section| {
        let config: PagerDutyConfig = section.parse()?;
        check(section, "routing_key", config.routing_key.as_ref(), Credential::Alphanumeric32);
        config.build_sink().map_err(|error| refuse_setting(section, &error))
    })
}
