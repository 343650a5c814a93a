//! Decides who is notified, and when.

mod hold;
mod select;

pub use hold::{Hold, Holds};
pub use select::Selection;
