//! Tests on random schedules.

mod clock;
mod control_plane;
mod isolation;
mod model;
mod net;
mod search;
mod tenants;
