use std::fmt;

use tidegate_base::setting::SettingError;

use crate::{Field, Setup, Sink};

/// The default of `new_issues_per_minute`: about as many as a person can read.
const STORM_LIMIT: u16 = 10;

/// Builds a sink from its settings.
type Build<C> = Box<dyn Fn(C, Option<u16>) -> Result<Box<dyn Sink>, SettingError> + Send + Sync>;

/// A type of sink for configuration files, with the settings `C`.
///
/// `Registry::with_registration` of `tidegate-config` accepts it. Error messages and the JSON Schema are derived from the
/// `Deserialize` implementation of `C`; [`tidegate_base::setting`] has types for durations, sizes and paths.
///
/// ```
/// use serde::Deserialize;
/// use tidegate_base::Secret;
/// use tidegate_sink::{Registration, Setup, sink_fn};
///
/// #[derive(Deserialize)]
/// pub struct PagerConfig {
///     number: String,
///     token: Secret,
/// }
///
/// pub fn registration() -> Registration<PagerConfig> {
///     let setup = Setup::new("number = {destination}\ntoken = {secret}")
///         .with_destination("Number of the pager, such as 5550100")
///         .with_secret("API token", "token", "pgr_{number}");
///     Registration::new("pager", |config: PagerConfig| Ok(sink_fn(config.number, async |_event| Ok(()))))
///         .with_credential("token", "an API token of the pager service", |text| text.starts_with("pgr_"))
///         .with_setup(setup)
/// }
/// ```
pub struct Registration<C> {
    #[doc(hidden)]
    pub name: &'static str,
    #[doc(hidden)]
    pub aliases: Vec<&'static str>,
    #[doc(hidden)]
    pub metadata: Metadata,
    #[doc(hidden)]
    pub set_external_url: fn(&mut C, &str),
    build: Build<C>,
}

/// The parts of a [`Registration`] that do not depend on the type of its settings.
#[doc(hidden)]
#[derive(Debug, Clone, Default)]
pub struct Metadata {
    /// The default of `new_issues_per_minute`; 0 for no limit.
    pub storm_limit: u16,
    pub credentials: Vec<Credential>,
    pub setup: Option<Setup>,
    pub fields: Vec<Field>,
    /// The settings that a tenant must set, because their default comes from the machine.
    pub machine_defaults: &'static [&'static str],
    /// The settings that a tenant must not set, because they name something on the machine. Paths need no entry.
    pub machine_keys: &'static [&'static str],
}

/// The form of a credential.
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
pub struct Credential {
    /// The setting that holds it; `None` if the sink has no use for it.
    pub key: Option<&'static str>,
    pub noun: &'static str,
    pub matches: fn(&str) -> bool,
}

impl<C> Registration<C> {
    /// Creates the registration of `sink = "name"`. `build` is called for each integration with this sink.
    pub fn new<S: Sink + 'static>(
        name: &'static str,
        build: impl Fn(C) -> Result<S, SettingError> + Send + Sync + 'static,
    ) -> Self {
        Self::parallel(name, move |settings, _| build(settings))
    }

    /// Like [`new`](Self::new), for a sink that sends several requests in one call. `build` also receives the configured
    /// `concurrency`, because the router can only limit the calls.
    pub fn parallel<S: Sink + 'static>(
        name: &'static str,
        build: impl Fn(C, Option<u16>) -> Result<S, SettingError> + Send + Sync + 'static,
    ) -> Self {
        Self {
            name,
            aliases: Vec::new(),
            metadata: Metadata { storm_limit: STORM_LIMIT, ..Metadata::default() },
            set_external_url: |_, _| {},
            build: Box::new(move |settings, concurrency| Ok(Box::new(build(settings, concurrency)?))),
        }
    }

    /// Adds another name for the sink.
    pub fn with_alias(mut self, alias: &'static str) -> Self {
        self.aliases.push(alias);
        self
    }

    /// Sets the default of `new_issues_per_minute`, above which new issues are listed in one alert. Default: 10.
    pub fn with_storm_limit(mut self, issues: u16) -> Self {
        self.metadata.storm_limit = issues;
        self
    }

    /// Removes the [storm limit](Self::with_storm_limit), for a service that needs every issue, such as a log.
    pub fn without_storm_limit(self) -> Self {
        self.with_storm_limit(0)
    }

    /// Declares the form of the secret in the setting `key`. A secret that has the form of another registered credential
    /// causes a warning. `noun` names the credential in it, such as `the bot token of a Slack app`.
    pub fn with_credential(mut self, key: &'static str, noun: &'static str, matches: fn(&str) -> bool) -> Self {
        self.metadata.credentials.push(Credential { key: Some(key), noun, matches });
        self
    }

    /// Declares the form of a credential of the service that fits no setting, but is easily copied by mistake.
    pub fn with_unused_credential(mut self, noun: &'static str, matches: fn(&str) -> bool) -> Self {
        self.metadata.credentials.push(Credential { key: None, noun, matches });
        self
    }

    /// Adds a key that an integration and its routes can set to a template.
    pub fn with_field(mut self, field: Field) -> Self {
        self.metadata.fields.push(field);
        self
    }

    /// Sets the function that passes `status.external_url` to the settings, for a sink that renders templates itself.
    pub fn with_external_url(mut self, set: fn(&mut C, &str)) -> Self {
        self.set_external_url = set;
        self
    }

    /// Offers the sink in `tidegate init`.
    pub fn with_setup(mut self, setup: Setup) -> Self {
        self.metadata.setup = Some(setup);
        self
    }

    /// Builds a sink.
    ///
    /// # Errors
    /// If a setting is missing or invalid.
    pub fn build(&self, settings: C) -> Result<Box<dyn Sink>, SettingError> {
        self.build_limited(settings, None)
    }

    /// Like [`build`](Self::build), with the configured `concurrency`.
    #[doc(hidden)]
    pub fn build_limited(&self, settings: C, concurrency: Option<u16>) -> Result<Box<dyn Sink>, SettingError> {
        (self.build)(settings, concurrency)
    }
}

impl<C> fmt::Debug for Registration<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Registration").field("name", &self.name).finish_non_exhaustive()
    }
}
