//! The log lines of uploads to the archive.

use std::time::Duration;

use chrono::{DateTime, Utc};
use serde_json::json;

use super::Cluster;
use super::workload::CHUNK_BYTES;
use super::world::World;

const RETRY: &str = "Retrying {Operation}. Attempt {Attempt}/{MaxAttempts}. Duration {Duration}. Delay {Delay}. \
                     Error: {ExceptionMessage} ({ExceptionType})";
/// In seconds.
const LONGEST_DELAY: u64 = 60;

/// The upload of a chunk.
#[derive(Debug)]
pub(crate) struct Upload {
    /// The error of the bucket; `None` once it accepts the chunk.
    error: Option<String>,
    /// The number of the next attempt, from 0 at each start of the node.
    pub(crate) attempt: u32,
    due: DateTime<Utc>,
}

/// # The archive
///
/// A real archiver is a read-only replica. Here, any node can upload.
impl Cluster {
    /// Starts an upload that fails with `error`. The node logs each retry; the delays double from 1 s up to 60 s.
    pub fn refuse_upload(&self, node: usize, error: &str) {
        let upload = Upload { error: Some(error.to_owned()), attempt: 0, due: self.now() };
        self.with(node, |node| node.upload = Some(upload));
    }

    /// Lets the next retry of a node's upload succeed.
    pub fn accept_upload(&self, node: usize) {
        self.with(node, |node| {
            if let Some(upload) = &mut node.upload {
                upload.error = None;
            }
        });
    }
}

impl World {
    /// Attempts the upload of a node, if it is due.
    pub(crate) fn upload(&mut self, index: usize) {
        let now = self.now;
        let Some(mut upload) = self.nodes[index].upload.take_if(|upload| upload.due <= now) else { return };
        let Some(error) = &upload.error else { return self.log_archived(index) };
        let delay = 2_u64.saturating_pow(upload.attempt).min(LONGEST_DELAY);
        let properties = json!({
            "@l": "Warning",
            "Operation": "ResilientArchiveStorage.StoreChunk",
            "Attempt": upload.attempt,
            "MaxAttempts": "Infinite",
            "Duration": "00:00:00.0412077",
            "Delay": format!("00:{:02}:{:02}", delay / 60, delay % 60),
            "ExceptionMessage": error,
            "ExceptionType": "AmazonS3Exception",
            "SourceContext": "KurrentDB.Core.Services.Archive.Storage.ResilientArchiveStorage",
        });
        self.log(index, RETRY, properties);
        upload.attempt += 1;
        upload.due = now + Duration::from_secs(delay);
        self.nodes[index].upload = Some(upload);
    }

    fn log_archived(&mut self, index: usize) {
        let checkpoint = self.nodes[index].writer / CHUNK_BYTES * CHUNK_BYTES;
        let properties = json!({
            "@r": [format!("{checkpoint:X}")],
            "checkpoint": checkpoint,
            "SourceContext": "KurrentDB.Core.Services.Archive.Archiver.ArchiverService",
        });
        self.log(index, "Setting archive checkpoint to 0x{checkpoint:X}", properties);
    }
}
