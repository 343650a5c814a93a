//! The standard registry: the only list of the sources and sinks of this project.

use crate::Registry;

impl Registry {
    /// Creates a registry with the standard detectors, and the sources and sinks whose features are on.
    pub fn standard() -> Self {
        let registry = crate::detectors::register(Self::new());
        #[cfg(feature = "forward")]
        let registry = crate::forward::register(registry);
        #[cfg(feature = "source-host")]
        let registry = crate::host::register(registry);
        #[cfg(feature = "source-kurrentdb")]
        let registry = crate::kurrentdb::register(registry);
        #[cfg(feature = "source-prometheus")]
        let registry = crate::prometheus::register(registry);
        #[cfg(feature = "source-tail")]
        let registry = crate::tail::register(registry);
        #[cfg(feature = "sink-cloudwatch-logs")]
        let registry = registry.with_registration(tidegate_sink_cloudwatch_logs::registration());
        #[cfg(feature = "sink-cloudwatch-metrics")]
        let registry = registry.with_registration(tidegate_sink_cloudwatch_metrics::registration());
        #[cfg(feature = "sink-console")]
        let registry = registry.with_registration(tidegate_sink_console::registration());
        #[cfg(feature = "sink-discord")]
        let registry = registry.with_registration(tidegate_sink_discord::registration());
        #[cfg(feature = "sink-email")]
        let registry = registry.with_registration(tidegate_sink_email::registration());
        #[cfg(feature = "sink-gcp-logging")]
        let registry = registry.with_registration(tidegate_sink_gcp_logging::registration());
        #[cfg(feature = "sink-google-chat")]
        let registry = registry.with_registration(tidegate_sink_google_chat::registration());
        #[cfg(feature = "sink-ntfy")]
        let registry = registry.with_registration(tidegate_sink_ntfy::registration());
        #[cfg(feature = "sink-opsgenie")]
        let registry = registry.with_registration(tidegate_sink_opsgenie::registration());
        #[cfg(feature = "sink-otlp")]
        let registry = registry.with_registration(tidegate_sink_otlp::registration());
        #[cfg(feature = "sink-pagerduty")]
        let registry = registry.with_registration(tidegate_sink_pagerduty::registration());
        #[cfg(feature = "sink-slack")]
        let registry = registry.with_registration(tidegate_sink_slack::registration());
        #[cfg(feature = "sink-teams")]
        let registry = registry.with_registration(tidegate_sink_teams::registration());
        #[cfg(feature = "sink-telegram")]
        let registry = registry.with_registration(tidegate_sink_telegram::registration());
        #[cfg(feature = "sink-webhook")]
        let registry = registry.with_registration(tidegate_sink_webhook::registration());
        registry
    }

    /// Makes `sink = "console"` print to `screen`, which the program can use as well.
    #[cfg(feature = "sink-console")]
    pub fn with_console(self, screen: tidegate_sink_console::Screen) -> Self {
        self.with_registration(tidegate_sink_console::registration_with(screen))
    }
}
