//! Tests of the public API.

mod delivery_ids;
mod model;
mod secret_hashes;
