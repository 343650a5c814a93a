//! A custom sink, and a registry with it.

use serde::Deserialize;
use tidegate_base::Secret;
use tidegate_config::{DurationConfig, Registry, SecretConfig};
use tidegate_event::EventKind;
use tidegate_sink::Profile;
use tidegate_sink_console::{Output, Screen};
use tidegate_testkit::model::BatchService;

#[derive(Deserialize)]
struct PagerKeys {
    number: u32,
    pin: SecretConfig,
    timeout: Option<DurationConfig>,
}

/// Returns a registry with all standard types and the sink `pager`.
pub(crate) fn registry() -> Registry {
    with_pager(Registry::standard())
}

/// Adds the sink `pager`, and a console that prints nothing. The pager's destination contains its settings.
pub(crate) fn with_pager(registry: Registry) -> Registry {
    let screen = Screen::new(Output::nowhere(), Output::nowhere()).expect("a thread");
    registry.with_console(screen).with_sink("pager", |section| {
        let PagerKeys { number, pin, timeout } = section.parse()?;
        if number == 0 {
            return Err(section.refuse("number is 0; it must be the number of a pager"));
        }
        let timeout = timeout.map_or(0, |timeout| timeout.get().as_millis());
        let pin: Secret = pin.into();
        let profile = Profile::new(format!("pager:{number} {timeout} {pin:?}"));
        let profile = profile.with_kinds([EventKind::Issue, EventKind::Notification].into());
        Ok(BatchService::new("pager").with_profile(profile))
    })
}
