//! The texts that both the commands and the running agent print.

mod chains;
pub(crate) mod counter;
pub(crate) mod holds;
pub(crate) mod readings;
pub(crate) mod route;
pub(crate) mod series;
pub(crate) mod status;
pub(crate) mod status_line;
pub(crate) mod summary;
mod unrouted;
