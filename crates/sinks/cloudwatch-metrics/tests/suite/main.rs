//! Tests with a mock of CloudWatch.

mod batches;
mod common;
mod conformance;
mod network;
mod responses;
mod simulation;
mod unconfirmed;
