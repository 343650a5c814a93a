//! The status page and the JSON API.

mod access;
mod acknowledgements;
mod capacity;
mod changes;
mod clusters;
mod description;
mod disconnected;
mod evidence;
mod glance;
mod html;
mod integrations;
mod list;
mod marks;
mod mutes;
mod proxy;
mod reach;
mod read_only;
mod refusals;
mod rules;
pub(crate) mod site;
mod stale;
mod timeline;
mod users;
