//! Tests of the public API.

mod facts;
mod golden;
mod issue_key_ids;
mod model;
mod properties;
