//! Tests with a mock of CloudWatch Logs.

mod batches;
mod common;
mod conformance;
mod creation;
mod network;
mod requests;
mod responses;
mod simulation;
