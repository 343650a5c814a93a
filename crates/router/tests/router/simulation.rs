//! Tests on random schedules.

mod model;
mod tenants;
