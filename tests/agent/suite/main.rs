//! The program as its users run it, with mocks of all services.
#![cfg(target_os = "linux")]

mod ack;
mod alerts;
mod all_components;
mod check;
mod checks;
#[path = "../common/mod.rs"]
mod common;
mod coverage;
mod first_steps;
mod guide;
mod health;
mod heartbeat;
mod import;
mod init;
mod integrations;
mod limits;
mod log_files;
mod log_format;
mod log_rules;
mod manual;
mod metric_selection;
mod mutes;
mod new_keys;
mod node_agents;
mod otlp;
mod packaging;
mod paging;
mod preview;
mod proxy;
mod recipes;
mod record;
mod reload;
mod renewal;
mod rolling_restart;
mod route;
mod rule_commands;
mod run;
mod signals;
mod simulate;
mod slack;
mod status;
mod stored;
mod test_messages;
mod tls;
mod unusable;
