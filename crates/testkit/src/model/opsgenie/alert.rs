use serde_json::{Value, json};

/// An alert in Opsgenie.
#[derive(Debug, Clone, PartialEq)]
pub struct OpsgenieAlert {
    /// The id assigned by Opsgenie.
    pub id: String,
    /// The body of the request that created it.
    pub created: Value,
    /// The alias.
    pub alias: String,
    /// The current message.
    pub message: String,
    /// The current description.
    pub description: String,
    /// The current priority.
    pub priority: String,
    /// The notes in order, including that of the close.
    pub notes: Vec<String>,
    /// How often it was created.
    pub count: u32,
    /// The current state.
    pub state: OpsgenieState,
    /// Whether a user closed or deleted it.
    pub by_hand: bool,
}

/// The state of an alert.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OpsgenieState {
    /// It is open.
    Open,
    /// It is closed.
    Closed,
    /// A user deleted it.
    Deleted,
}

impl OpsgenieAlert {
    pub(super) fn new(id: String, body: &Value) -> Self {
        let text = |name: &str, default: &str| body[name].as_str().unwrap_or(default).to_owned();
        Self {
            alias: text("alias", &id),
            message: text("message", ""),
            description: text("description", ""),
            priority: text("priority", "P3"),
            notes: body["note"].as_str().map(str::to_owned).into_iter().collect(),
            count: 1,
            state: OpsgenieState::Open,
            by_hand: false,
            created: body.clone(),
            id,
        }
    }

    /// Returns whether it is open.
    pub fn is_open(&self) -> bool {
        self.state == OpsgenieState::Open
    }

    /// Returns the episode in its details.
    pub fn episode(&self) -> Option<&str> {
        self.created["details"]["episode"].as_str()
    }

    pub(super) fn to_json(&self, is_acknowledged: bool) -> Value {
        json!({
            "id": self.id,
            "alias": self.alias,
            "message": self.message,
            "description": self.description,
            "priority": self.priority,
            "status": if self.is_open() { "open" } else { "closed" },
            "count": self.count,
            "acknowledged": is_acknowledged,
            "details": self.created["details"],
        })
    }
}
