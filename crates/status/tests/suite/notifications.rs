mod accepted;
mod auth;
mod durability;
mod invalid;
mod lists;
mod server;
