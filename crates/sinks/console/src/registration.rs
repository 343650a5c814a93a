use std::sync::{Mutex, PoisonError};

use tidegate_base::setting::{SettingError, SettingErrorKind};
use tidegate_sink::{Registration, Setup};

use crate::{ConsoleConfig, Screen};

/// Returns the registration of `sink = "console"`. Its sinks share standard output, which the first of them opens.
pub fn registration() -> Registration<ConsoleConfig> {
    register(None, |config| config)
}

/// Returns a registration of `sink = "console"` whose sinks print to `screen`.
pub fn registration_with(screen: Screen) -> Registration<ConsoleConfig> {
    register(Some(screen), |config| config)
}

/// Like [`registration_with`], with a function that changes the settings of each sink, such as for a command-line flag.
pub fn registration_with_overrides(
    screen: Screen,
    apply: impl Fn(ConsoleConfig) -> ConsoleConfig + Send + Sync + 'static,
) -> Registration<ConsoleConfig> {
    register(Some(screen), apply)
}

fn register(
    screen: Option<Screen>,
    apply: impl Fn(ConsoleConfig) -> ConsoleConfig + Send + Sync + 'static,
) -> Registration<ConsoleConfig> {
    let shared = Mutex::new(screen);
    let build = move |config: ConsoleConfig| {
        let mut shared = shared.lock().unwrap_or_else(PoisonError::into_inner);
        let screen = shared.clone().map_or_else(standard_screen, Ok)?;
        *shared = Some(screen.clone());
        Ok(apply(config).build_sink(screen))
    };
    Registration::new("console", build).without_storm_limit().with_setup(Setup::new(""))
}

fn standard_screen() -> Result<Screen, SettingError> {
    Screen::standard().map_err(|error| {
        SettingError::new(SettingErrorKind::Invalid, "sink", format!("cannot open standard output: {error}"))
    })
}
