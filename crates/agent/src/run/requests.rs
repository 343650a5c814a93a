//! Requests about the stored state. The running agent answers them; without one, the command calls the same code.

pub(crate) mod ack;
pub(crate) mod close;
pub(crate) mod dead;
pub(crate) mod explain;
pub(crate) mod mute;
pub(crate) mod replay;
