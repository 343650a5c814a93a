//! The tidegate agent: monitors database clusters and sends alerts, logs and metrics to your tools.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

#[cfg(all(feature = "slow-tests", unix))]
mod feed;

use std::process::ExitCode;

use tidegate::config::Registry;
use tidegate_agent_lib::Agent;

/// During a burst of alerts, the allocator of glibc takes a fifth of the CPU time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let registry = Registry::standard();
    #[cfg(all(feature = "slow-tests", unix))]
    let registry = feed::register(registry);

    let agent = Agent::new("tidegate", env!("CARGO_PKG_VERSION"), registry);
    let agent = agent.with_commit(env!("TIDEGATE_BUILD_COMMIT"));
    #[cfg(feature = "slow-tests")]
    let agent = agent.without_steady_issues();
    agent.run()
}
