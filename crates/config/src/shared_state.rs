use std::path::{Path, PathBuf};
use std::time::Duration;

use tidegate_base::Secret;

/// The settings of an agent that shares its state with others, `[shared_state]`.
#[derive(Debug, Clone)]
pub struct SharedState {
    pub(crate) postgres: Secret,
    pub(crate) advertise: String,
    pub(crate) token: Secret,
    pub(crate) shard: String,
    pub(crate) name: String,
    pub(crate) lease: Duration,
    pub(crate) ca_file: Option<PathBuf>,
    pub(crate) allow_http: bool,
}

impl SharedState {
    /// Returns the URL of the database, `postgres`. The program has to validate it.
    pub fn postgres(&self) -> &Secret {
        &self.postgres
    }

    /// Returns the URL at which the other agents reach this one, `advertise`, without a final slash.
    pub fn advertise(&self) -> &str {
        &self.advertise
    }

    /// Returns the secret that all agents of the shard have, `token`.
    pub fn token(&self) -> &Secret {
        &self.token
    }

    /// Returns the name of the shard, `shard`. Default: `default`.
    pub fn shard(&self) -> &str {
        &self.shard
    }

    /// Returns the name of this agent, `name`. Default: the host and the port of `advertise`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the duration of the lease, `lease`. Default: 10 s.
    pub fn lease(&self) -> Duration {
        self.lease
    }

    /// Returns the file with the authorities that have signed the certificates of the other agents, `ca_file`.
    pub fn ca_file(&self) -> Option<&Path> {
        self.ca_file.as_deref()
    }

    /// Returns whether the agents may use plain HTTP across the network, `allow_http`. The program has to check it.
    pub fn allows_http(&self) -> bool {
        self.allow_http
    }
}
