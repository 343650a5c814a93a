//! Written by `tests/compat/pin`.

#[path = "custom-agent/src/main.rs"]
mod custom_agent;
#[path = "custom-detector/src/lib.rs"]
mod custom_detector;
#[path = "custom-detector/src/main.rs"]
mod custom_detector_main;
#[path = "custom-detector/tests/suite/main.rs"]
mod custom_detector_tests;
#[path = "custom-sink/src/lib.rs"]
mod custom_sink;
#[path = "custom-sink/tests/suite/main.rs"]
mod custom_sink_tests;
#[path = "embed/src/bin/alert.rs"]
mod embed_alert;
#[path = "embed/src/bin/cluster.rs"]
mod embed_cluster;
#[path = "embed/src/main.rs"]
mod embed;
#[path = "monitor/src/main.rs"]
mod monitor;
#[path = "platform/src/main.rs"]
mod platform;
#[path = "service/src/bin/shop.rs"]
mod service_shop;
#[path = "service/src/bin/ticket-system.rs"]
mod service_ticket_system;
#[path = "service/src/lib.rs"]
mod service;
#[path = "service/tests/service.rs"]
mod service_tests;
#[path = "webhook-receiver/src/lib.rs"]
mod webhook_receiver;
#[path = "webhook-receiver/src/main.rs"]
mod webhook_receiver_main;
#[path = "webhook-receiver/tests/receives.rs"]
mod webhook_receiver_tests;
