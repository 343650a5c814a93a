//! The HTTP sink and the network transport, against scripted transports and local servers.

mod logging;
mod sink;
mod transport;
