//! `sink = "opsgenie"`: alerts in Opsgenie or Jira Service Management.

use tidegate_sink_opsgenie::OpsgenieConfig;

use crate::Registry;
use crate::credential::{Credential, check};
use crate::service::refuse_setting;

pub(crate) fn register(registry: Registry) -> Registry {
    registry.with_sink("opsgenie", |section| {
        let config: OpsgenieConfig = section.parse()?;
        check(section, "api_key", config.api_key.as_ref(), Credential::Uuid);
        config.build_sink().map_err(|error| refuse_setting(section, &error))
    })
}
