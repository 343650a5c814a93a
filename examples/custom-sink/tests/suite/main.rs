//! The pager against a mock of its service, and the guide that quotes the examples.

mod configuration;
mod conformance;
mod guide;
mod mock;
mod router;
