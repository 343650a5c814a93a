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
    Pending { leader: usize },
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

    pub(crate) fn log_shutting_down(&mut self, index: usize) {
        if self.workload.is_some() {
            self.log_state(index, "IS SHUTTING DOWN...");
        }
    }

    /// Logs the end of an orderly stop. Sometimes the writer then flushes a file that is already closed.
    pub(crate) fn log_shut_down(&mut self, index: usize) {
        if self.workload.is_none() {
            return;
        }
        self.log_state(index, "IS SHUT DOWN.");
        if self.random.one_in(3) {
            let fatal =
                json!({ "@l": "Fatal", "@x": "System.ObjectDisposedException: Cannot access a closed Stream." });
            self.log(index, "Unexpected error in StorageWriterService. Terminating the process...", fatal);
            let exit = json!({ "@l": "Error", "exitCode": 1, "e": "Unexpected error in StorageWriterService" });
            self.log(index, "Exiting with exit code: {exitCode}.\nExit reason: {e}", exit);
        }
    }

    pub(crate) fn log_state(&mut self, index: usize, state: &str) {
        let (host, port) = self.nodes[index].endpoint.client();
        let source = "KurrentDB.Core.Services.VNode.ClusterVNodeController";
        let properties = json!({ "httpEndPoint": format!("{host}:{port}"), "SourceContext": source });
        self.log(index, &format!("========== [{{httpEndPoint}}] {state}"), properties);
    }

    /// Appends a line. `properties` is an object; the default of its level `@l` is Information.
    pub(crate) fn log(&mut self, index: usize, template: &str, mut properties: Value) {
        let node = &mut self.nodes[index];
        let at = (self.now + node.skew).to_rfc3339_opts(SecondsFormat::Nanos, false);
        (properties["@t"], properties["@mt"]) = (at.into(), template.into());
        if properties["@l"].is_null() {
            properties["@l"] = "Information".into();
        }
        node.log.push(properties.to_string());
    }
}
