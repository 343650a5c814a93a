//! The whole agent with a custom sink and a custom detector: `cargo run -p tidegate-example-custom-agent -- --help`.

use std::process::ExitCode;

use tidegate::config::Registry;
use tidegate_agent_lib::Agent;

fn main() -> ExitCode {
    let registry = Registry::standard().with_registration(crate::programs::custom_sink::registration());
    let registry = crate::programs::custom_detector::register(registry);
    Agent::new("custom-agent", env!("CARGO_PKG_VERSION"), registry).run()
}
