//! The records in the state store: their format, how a router loads them, and how commands read them.

pub(crate) mod events;
pub(crate) mod lanes;
pub(crate) mod logs;
pub(crate) mod migrate;
pub(crate) mod notifications;
pub(crate) mod reader;
pub(crate) mod record;
pub(crate) mod removed;
mod responses;
