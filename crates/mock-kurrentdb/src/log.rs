//! The lines that nodes write to their log files, in the server's format.

use chrono::SecondsFormat;
use serde_json::{Value, json};

use super::json::LAST_COMMIT;
use super::world::World;

/// Whether a node has events that the others never received.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Truncation {
    #[default]
    None,
    /// The node detects them when it follows a leader, and ends.
    Needed,
    /// The node removes them at its next start, and ends again.
    Pending,
}

impl World {
    pub(crate) fn log_truncation_needed(&mut self, index: usize, position: i64) {
        let writer = self.nodes[index].writer;
        let (last, source) = ((writer - LAST_COMMIT).max(0), "KurrentDB.Core.Services.ClusterStorageWriterService");
        let hex = |positions: [i64; 2]| positions.map(|position| format!("{position:X}"));
        self.log(
            index,
            "Leader subscribed us at {subscriptionPosition} (0x{subscriptionPosition:X}), which is less than our writer \
             checkpoint {writerCheckpoint} (0x{writerCheckpoint:X}). TRUNCATION IS NEEDED.",
            json!({
                "@r": hex([position, writer]), "subscriptionPosition": position, "writerCheckpoint": writer,
                "SourceContext": source,
            }),
        );
        self.log(
            index,
            "OFFLINE TRUNCATION IS NEEDED (SubscribedAt {subscriptionPosition} (0x{subscriptionPosition:X}) <= \
             LastCommitPosition {lastCommitPosition} (0x{lastCommitPosition:X})). SHUTTING DOWN NODE.",
            json!({
                "@r": hex([position, last]), "subscriptionPosition": position, "lastCommitPosition": last,
                "SourceContext": source,
            }),
        );
    }

    pub(crate) fn log_truncated(&mut self, index: usize) {
        let properties = json!({ "SourceContext": "KurrentDB.Core.ClusterVNode" });
        self.log(index, "Truncation successful. Shutting down.", properties);
    }

    /// Appends a line of level Information. `properties` is an object.
    fn log(&mut self, index: usize, template: &str, mut properties: Value) {
        let node = &mut self.nodes[index];
        let at = (self.now + node.skew).to_rfc3339_opts(SecondsFormat::Nanos, false);
        (properties["@t"], properties["@mt"], properties["@l"]) = (at.into(), template.into(), "Information".into());
        node.log.push(properties.to_string());
    }
}
