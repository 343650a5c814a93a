//! The examples of commit 455b484, with the tests that the manual quotes or that use a sink.

#[path = "custom-detector/src/lib.rs"]
pub mod custom_detector;
#[path = "custom-detector/src/main.rs"]
pub mod custom_detector_program;
#[path = "custom-sink/src/lib.rs"]
pub mod custom_sink;
#[path = "embed/src/main.rs"]
pub mod embed;
#[path = "embed/src/bin/alert.rs"]
pub mod embed_alert;
#[path = "webhook-receiver/src/lib.rs"]
pub mod webhook_receiver;
#[path = "webhook-receiver/src/main.rs"]
pub mod webhook_receiver_program;

#[cfg(test)]
#[path = "."]
mod tests {
    #[path = "custom-sink/tests/suite/board.rs"]
    mod board;
    #[path = "custom-sink/tests/suite/conformance.rs"]
    mod conformance;
    #[path = "custom-detector/tests/suite/detector.rs"]
    mod detector;
    #[path = "webhook-receiver/tests/receives.rs"]
    mod receives;
}
