//! Compares the views of a round and names their members.

use std::collections::{BTreeMap, BTreeSet};

use tidegate_event::{Detail, Member, Name};

use super::response::{Epoch, Gossip, GossipMember};
use crate::address::Address;
use crate::texts;

/// The number of characters shown of an ID, enough to distinguish a few.
const ID_LENGTH: usize = 8;

/// The rules by which the views of one round are compared.
///
/// They exclude times and positions, which change every second. As some versions of KurrentDB omit fields, a field of a
/// member is compared only if every view with that member has it.
pub(crate) struct Comparison {
    /// Members are matched by their internal address. Old versions omit it; then the client address is used.
    by_internal: bool,
    /// The client addresses of several members, as behind one gateway.
    shared: BTreeSet<Address>,
    /// The client address of each member, from its own view if it has responded. The views differ while it changes.
    clients: BTreeMap<Address, Address>,
    fields: BTreeMap<Address, OptionalFields>,
}

/// The optional fields that every view has of a member.
#[derive(Debug, Clone, Copy, Default)]
struct OptionalFields {
    epoch: bool,
    priority: bool,
    version: bool,
}

impl Comparison {
    pub(crate) fn new<'a>(views: impl Iterator<Item = &'a Gossip> + Clone) -> Self {
        let by_internal = views.clone().flat_map(|view| &view.members).all(|member| member.internal.is_some());
        let mut comparison =
            Self { by_internal, shared: BTreeSet::new(), clients: BTreeMap::new(), fields: BTreeMap::new() };
        for view in views {
            let mut seen = BTreeSet::new();
            let shared = view.members.iter().map(|member| &member.client).filter(|client| !seen.insert(*client));
            comparison.shared.extend(shared.cloned());
            for member in &view.members {
                let key = comparison.key(member);
                if view.server.as_ref() == Some(&member.client) || !comparison.clients.contains_key(key) {
                    comparison.clients.insert(key.clone(), member.client.clone());
                }
                let present = OptionalFields {
                    epoch: member.epoch.is_some(),
                    priority: member.priority.is_some(),
                    version: member.version.is_some(),
                };
                let all = comparison.fields.entry(comparison.key(member).clone()).or_insert(present);
                all.epoch &= present.epoch;
                all.priority &= present.priority;
                all.version &= present.version;
            }
        }
        comparison
    }

    /// Returns the address by which a member is matched between views.
    fn key<'a>(&self, member: &'a GossipMember) -> &'a Address {
        member.internal.as_ref().filter(|_| self.by_internal).unwrap_or(&member.client)
    }

    /// Returns the compared properties of all members, sorted. They are equal if the views are the same.
    pub(crate) fn properties(&self, view: &Gossip) -> Vec<Properties> {
        let mut members: Vec<Properties> = view.members.iter().map(|member| self.member_properties(member)).collect();
        members.sort();
        members
    }

    fn member_properties(&self, member: &GossipMember) -> Properties {
        let fields = self.fields.get(self.key(member)).copied().unwrap_or_default();
        let epoch = member.epoch.as_ref().filter(|_| fields.epoch);
        Properties {
            key: self.key(member).clone(),
            client: member.client.clone(),
            instance: member.instance.clone(),
            state: member.state.clone(),
            alive: member.alive,
            read_only: member.read_only,
            epoch: epoch.cloned(),
            priority: member.priority.filter(|_| fields.priority),
            version: member.version.clone().filter(|_| fields.version),
        }
    }

    /// Returns the address that identifies a member: the one for clients, unless other members advertise it too.
    pub(crate) fn address<'a>(&'a self, member: &'a GossipMember) -> &'a Address {
        let key = self.key(member);
        self.clients.get(key).filter(|client| !self.shared.contains(client)).unwrap_or(key)
    }

    /// Converts a member for the detector.
    pub(crate) fn member(&self, member: &GossipMember, name: Name) -> Member {
        Member {
            node: name,
            state: texts::name(&member.state),
            role: member.role(),
            alive: member.alive,
            read_only: member.read_only,
            written: member.written,
            details: self.details(member),
        }
    }

    fn details(&self, member: &GossipMember) -> Vec<Detail> {
        let properties = self.member_properties(member);
        let epoch = properties.epoch.as_ref().map(|epoch| match epoch.number {
            ..0 => "none".to_owned(),
            number => format!("{number} ({} at {})", short(&epoch.id), epoch.position),
        });
        let pairs = [
            (Detail::EPOCH, epoch),
            (Detail::INSTANCE, Some(short(&properties.instance).to_owned())),
            (Detail::VERSION, properties.version),
            ("priority", properties.priority.map(|priority| priority.to_string())),
            (Detail::ADDRESS, Some(properties.client.to_string())),
        ];
        let detail = |(name, value): (&str, Option<String>)| {
            Some(Detail { name: texts::name(name), value: texts::name(&value?) })
        };
        // The status page keeps all views, and `collect` would reserve room for eight.
        let mut details = Vec::with_capacity(pairs.len());
        details.extend(pairs.into_iter().filter_map(detail));
        details
    }
}

/// The compared properties of a member.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Properties {
    key: Address,
    client: Address,
    instance: Name,
    state: String,
    alive: bool,
    read_only: bool,
    epoch: Option<Epoch>,
    priority: Option<i64>,
    version: Option<String>,
}

/// Returns the start of an ID, as the views have it.
fn short(id: &str) -> &str {
    id.char_indices().nth(ID_LENGTH).map_or(id, |(end, _)| &id[..end])
}
