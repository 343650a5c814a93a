//! The typed values that the KurrentDB source sends in samples.

use std::time::Duration;

/// The facts that select the commands in the remedies for a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Deployment {
    /// The name of the platform, as in the configuration.
    pub runs_on: &'static str,
    /// Whether requests have a bearer token.
    pub uses_token: bool,
    /// The absolute path of the CA certificate, on the agent's machine.
    pub ca_file: Option<String>,
}

impl Deployment {
    /// The name of its sample.
    pub const METRIC: &str = "tidegate.platform";
}

/// The advice on the setup of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Advice(pub Vec<String>);

impl Advice {
    /// The name of its sample.
    pub const METRIC: &str = "tidegate.advice";
}

/// The times of a node's recent starts. Its sample precedes that of their number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Restarts {
    /// The time since the first one.
    pub since_first: Duration,
    /// The time since the last one.
    pub since_last: Duration,
    /// Whether the node has stayed up clearly longer than between its starts.
    pub have_ended: bool,
}

impl Restarts {
    /// The name of its sample.
    pub const METRIC: &str = "tidegate.restarts";
}

/// The time for which a certificate was issued. Its sample precedes that of the expiry date.
///
/// Automatic renewals usually start when a third of it is left, so the default thresholds are below that.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lifetime(pub Duration);

impl Lifetime {
    /// The name of its sample.
    pub const METRIC: &str = "tidegate.lifetime";

    /// Returns the highest default threshold for a warning.
    pub fn warning(self) -> Duration {
        self.0 / 4
    }

    /// Returns the highest default threshold for the critical severity.
    pub fn critical(self) -> Duration {
        self.0 / 10
    }
}
