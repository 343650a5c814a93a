//! The HTTP responses of the status server.

mod alertmanager;
mod client;
mod connections;
mod health;
mod metrics;
mod notifications;
mod page;
mod refused_senders;
mod standby;
