//! Parses the response of `GET /gossip`. The parser is lenient, since KurrentDB treats the format as private: it
//! ignores unused fields and accepts any state.

use chrono::{DateTime, Utc};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use tidegate_event::{MemberRole, Name};

use crate::address::Address;

/// The longest text of a field accepted, in bytes. A host name has at most 253, a state 18.
const TEXT_LIMIT: usize = 255;
/// Placeholders for an unknown version.
const NO_VERSION: [&str; 3] = ["unknown_version", "old_version", ""];

/// The members of a cluster as seen by one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Gossip {
    /// The address that the responding node advertises to clients.
    pub(crate) server: Option<Address>,
    pub(crate) seeds: Vec<Seed>,
    pub(crate) members: Vec<GossipMember>,
}

/// The placeholder for a configured address at which the node has found no member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Seed {
    pub(crate) address: Option<Address>,
    pub(crate) alive: bool,
}

/// A member of the cluster. Optional fields are missing in some versions of KurrentDB.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct GossipMember {
    /// The ID of the member's process, new at each start.
    pub(crate) instance: Name,
    pub(crate) state: String,
    pub(crate) alive: bool,
    pub(crate) read_only: bool,
    pub(crate) internal: Option<Address>,
    /// The internal addresses of the dead entries that were merged into this one.
    pub(crate) superseded: Vec<Address>,
    /// The address that the member advertises to clients.
    pub(crate) client: Address,
    pub(crate) epoch: Option<Epoch>,
    pub(crate) priority: Option<i64>,
    pub(crate) version: Option<String>,
    pub(crate) written: Option<u64>,
    /// The position of its chaser, which reads the log as far as it is on the disk.
    pub(crate) flushed: Option<u64>,
    /// The position of the last event that is committed and in its index.
    pub(crate) indexed: Option<u64>,
    /// The time of the entry, by the member's clock while it is alive.
    pub(crate) stamp: Option<DateTime<Utc>>,
}

/// The last epoch (the term of a leader) that a member has recorded. Number and position are -1 if there is none.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Epoch {
    pub(crate) number: i64,
    pub(crate) id: String,
    pub(crate) position: i64,
}

impl Epoch {
    /// Returns its position in the log, unless there is no epoch yet.
    pub(crate) fn start(&self) -> Option<u64> {
        self.position.try_into().ok()
    }
}

impl GossipMember {
    /// Returns the role for the member's state. An unknown state counts as a transition, so that a member that stays in
    /// it raises an issue with its name.
    pub(crate) fn role(&self) -> MemberRole {
        match self.state.as_str() {
            // Versions before 20.6 use `Master` and `Slave`.
            "Leader" | "Master" => MemberRole::Leader,
            "Follower" | "Slave" | "ReadOnlyReplica" => MemberRole::Follower,
            "CatchingUp" | "Clone" => MemberRole::CatchingUp,
            "Unknown" | "ReadOnlyLeaderless" => MemberRole::Leaderless,
            "ShuttingDown" | "Shutdown" => MemberRole::Leaving,
            _ => MemberRole::Converging,
        }
    }

    /// Returns whether it leads or follows a leader.
    pub(crate) fn is_settled(&self) -> bool {
        matches!(self.role(), MemberRole::Leader | MemberRole::Follower | MemberRole::CatchingUp)
    }

    /// Returns a key that sorts entries from old to new. The time comes last, because an election renews it.
    pub(crate) fn recency(&self) -> (Option<i64>, Option<u64>, Option<DateTime<Utc>>) {
        (self.epoch.as_ref().map(|epoch| epoch.number), self.written, self.stamp)
    }

    pub(crate) fn is_live_leader(&self) -> bool {
        self.alive && self.role() == MemberRole::Leader
    }
}

impl Gossip {
    /// Returns the entry of the responding node; `None` if it is missing, or several members advertise its address.
    pub(crate) fn own_member(&self) -> Option<&GossipMember> {
        let mut own = self.members.iter().filter(|member| Some(&member.client) == self.server.as_ref());
        own.next().filter(|_| own.next().is_none())
    }

    /// Returns whether the responding node has a leader, so that its view is complete.
    pub(crate) fn follows_leader(&self) -> bool {
        self.own_member().is_none_or(GossipMember::is_settled) && self.members.iter().any(GossipMember::is_live_leader)
    }

    /// # Errors
    /// The field with the problem, the value found and the expected one.
    pub(crate) fn parse(body: &[u8]) -> Result<Self, String> {
        let value: Value = serde_json::from_slice(body).map_err(|error| not_json(body, &error))?;
        let root = Fields::new(&value, String::new())?;
        let Some(Value::Array(list)) = root.get("members") else {
            return Err(root.error("members", "a list"));
        };
        let (mut members, mut seeds) = (Vec::with_capacity(list.len()), Vec::new());
        for (number, value) in list.iter().enumerate() {
            let fields = Fields::new(value, format!("members[{number}]."))?;
            match member(&fields)? {
                Some(member) => members.push(member),
                None => seeds.push(Seed {
                    address: fields.address("httpEndPointIp", "httpEndPointPort").ok().flatten(),
                    alive: fields.flag("isAlive") != Ok(Some(false)),
                }),
            }
        }
        Ok(Self { server: root.address("serverIp", "serverPort")?, seeds, members })
    }

    /// Returns the version of the responding node.
    pub(crate) fn own_version(&self) -> Option<&str> {
        self.members.iter().find(|member| Some(&member.client) == self.server.as_ref())?.version.as_deref()
    }
}

/// Returns `None` for a placeholder of a seed.
fn member(fields: &Fields<'_>) -> Result<Option<GossipMember>, String> {
    let instance = fields.required(fields.text("instanceId")?, "instanceId", "text")?.to_ascii_lowercase();
    let state = fields.required(fields.text("state")?, "state", "text")?;
    if is_zero(&instance) || state == "Manager" {
        return Ok(None);
    }
    let alive = fields.required(fields.flag("isAlive")?, "isAlive", "true or false")?;
    let client = fields.address("httpEndPointIp", "httpEndPointPort")?;
    let client = fields.required(client, "httpEndPointIp", "text")?;
    let version = fields.text("esVersion")?.filter(|version| !NO_VERSION.contains(version));
    Ok(Some(GossipMember {
        instance: instance.into(),
        superseded: Vec::new(),
        state: state.to_owned(),
        alive,
        read_only: fields.flag("isReadOnlyReplica")?.unwrap_or(false),
        internal: fields.address("internalHttpEndPointIp", "internalHttpEndPointPort")?,
        client,
        epoch: epoch(fields)?,
        priority: fields.number("nodePriority")?,
        version: version.map(str::to_owned),
        written: fields.position("writerCheckpoint")?,
        flushed: fields.position("chaserCheckpoint")?,
        indexed: fields.position("lastCommitPosition")?,
        stamp: fields.get("timeStamp").and_then(|stamp| stamp.as_str()?.parse().ok()),
    }))
}

fn epoch(fields: &Fields<'_>) -> Result<Option<Epoch>, String> {
    let (number, id) = (fields.number("epochNumber")?, fields.text("epochId")?);
    let (Some(number), Some(id)) = (number, id) else { return Ok(None) };
    let position = fields.number("epochPosition")?.unwrap_or(-1);
    Ok(Some(Epoch { number, id: id.to_ascii_lowercase(), position }))
}

/// Returns whether a UUID is all zeros, which stands for none.
fn is_zero(id: &str) -> bool {
    id.chars().all(|letter| matches!(letter, '0' | '-'))
}

fn not_json(body: &[u8], error: &serde_json::Error) -> String {
    if body.is_empty() {
        return "the response is empty; expected JSON".to_owned();
    }
    let start = body.iter().find(|byte| !byte.is_ascii_whitespace());
    let hint = if start == Some(&b'<') { " but HTML or XML; this may not be a KurrentDB node" } else { "" };
    format!("the response is not JSON{hint}: {error}")
}

/// The fields of a JSON object. Errors name the path of the field.
struct Fields<'a> {
    map: &'a Map<String, Value>,
    path: String,
}

impl<'a> Fields<'a> {
    fn new(value: &'a Value, path: String) -> Result<Self, String> {
        let Value::Object(map) = value else {
            let name = if path.is_empty() { "the response" } else { path.trim_end_matches('.') };
            return Err(format!("{name} is {}; expected an object", type_name(value)));
        };
        Ok(Self { map, path })
    }

    /// Returns the value of a field; `None` if it is missing or null.
    fn get(&self, name: &str) -> Option<&'a Value> {
        self.map.get(name).filter(|value| !value.is_null())
    }

    fn error(&self, name: &str, expected: &str) -> String {
        let found = match self.get(name) {
            None => "missing",
            Some(Value::String(text)) if text.is_empty() => "empty",
            Some(value) => type_name(value),
        };
        format!("{}{name} in the response is {found}; expected {expected}", self.path)
    }

    fn required<T>(&self, value: Option<T>, name: &str, expected: &str) -> Result<T, String> {
        value.ok_or_else(|| self.error(name, expected))
    }

    /// Returns a field of one type; an error if it has another type.
    fn typed<T>(
        &self,
        name: &str,
        expected: &str,
        convert: impl FnOnce(&'a Value) -> Option<T>,
    ) -> Result<Option<T>, String> {
        let Some(value) = self.get(name) else { return Ok(None) };
        convert(value).map(Some).ok_or_else(|| self.error(name, expected))
    }

    fn text(&self, name: &str) -> Result<Option<&'a str>, String> {
        match self.typed(name, "text", Value::as_str)? {
            Some(text) if text.len() > TEXT_LIMIT => Err(format!(
                "{}{name} in the response has {} bytes; expected at most {TEXT_LIMIT}",
                self.path,
                text.len()
            )),
            text => Ok(text),
        }
    }

    fn flag(&self, name: &str) -> Result<Option<bool>, String> {
        self.typed(name, "true or false", Value::as_bool)
    }

    fn number(&self, name: &str) -> Result<Option<i64>, String> {
        self.typed(name, "a whole number", Value::as_i64)
    }

    /// Returns a position in the log; `None` also for -1, which stands for none.
    fn position(&self, name: &str) -> Result<Option<u64>, String> {
        Ok(self.number(name)?.and_then(|position| u64::try_from(position).ok()))
    }

    /// Returns an address; `None` if it has no host.
    fn address(&self, host: &str, port: &str) -> Result<Option<Address>, String> {
        let Some(name) = self.text(host)?.filter(|name| !name.is_empty()) else { return Ok(None) };
        let number = self.required(self.number(port)?, port, "a port")?;
        let number = u16::try_from(number)
            .map_err(|_| format!("{}{port} in the response is {number}; expected a port, 0 to 65535", self.path))?;
        Ok(Some(Address::new(name, number)))
    }
}

fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "true or false",
        Value::Number(_) => "a number",
        Value::String(_) => "text",
        Value::Array(_) => "a list",
        Value::Object(_) => "an object",
    }
}
