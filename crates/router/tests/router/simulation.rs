//! Tests on random schedules.

mod control_plane;
mod model;
mod tenants;
