//! Programs written for earlier versions of tidegate. They must compile unchanged and pass their tests.
//!
//! `programs/` has the examples of commit 20c5704, and `programs/455b484/` those of that commit. Only the names of their
//! crates differ. The later directories have the examples that are new or changed in their commit.
#![allow(
    clippy::all,
    clippy::pedantic,
    clippy::disallowed_methods,
    dead_code,
    deprecated,
    missing_docs,
    unused_imports,
    unused_must_use
)]

#[path = "programs/232e2cba/mod.rs"]
pub mod commit_232e2cba;
#[path = "programs/455b484/mod.rs"]
pub mod commit_455b484;
#[path = "programs/custom-detector/src/lib.rs"]
pub mod custom_detector;
#[path = "programs/custom-detector/src/main.rs"]
pub mod custom_detector_program;
#[path = "programs/custom-sink/src/lib.rs"]
pub mod custom_sink;
#[path = "programs/embed/src/main.rs"]
pub mod embed;
#[path = "programs/webhook-receiver/src/lib.rs"]
pub mod webhook_receiver;
#[path = "programs/webhook-receiver/src/main.rs"]
pub mod webhook_receiver_program;

#[cfg(test)]
mod aliases;
#[cfg(test)]
mod builders;
#[cfg(test)]
#[path = "programs/0702b26b/mod.rs"]
mod commit_0702b26b;
#[cfg(test)]
#[path = "programs/2f3901ca/mod.rs"]
mod commit_2f3901ca;
#[cfg(test)]
#[path = "programs/367728cf/platform/src/main.rs"]
mod commit_367728cf;
#[cfg(test)]
#[path = "programs/4b2bde96/platform/src/main.rs"]
mod commit_4b2bde96;
#[cfg(test)]
#[path = "programs/e0c869f2/mod.rs"]
mod commit_e0c869f2;
#[cfg(test)]
mod evidence;
#[cfg(test)]
#[path = "programs/232e2cba/lane/lane.rs"]
mod lane;
#[cfg(test)]
mod uptime;

#[cfg(test)]
#[path = "programs"]
mod tests {
    #[path = "custom-sink/tests/broken/mod.rs"]
    mod broken;
    #[path = "custom-sink/tests/common/mod.rs"]
    mod common;
    #[path = "custom-sink/tests/configured.rs"]
    mod configured;
    #[path = "custom-detector/tests/detector.rs"]
    mod detector;
    #[path = "custom-sink/tests/kit.rs"]
    mod kit;
}
