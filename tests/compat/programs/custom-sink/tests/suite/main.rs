mod board;
mod configuration;
mod conformance;
