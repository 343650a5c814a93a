//! The floor of `logs`: one thread reads the lines, saves them with a sync, signs them and posts them unchanged.

use std::fs::File;
use std::io::Read as _;
use std::net::SocketAddr;
use std::path::PathBuf;

use ring::hmac;
use serde_json::{Value, json};

use super::file::{LINE_BYTES, LogFile};
use super::programs::Batch;
use crate::floor::{self, CHUNK, Store};
use crate::http::Connection;
use crate::process::Process;

pub(super) fn start(file: &LogFile, receiver: SocketAddr) -> Process {
    floor::start("logs", &json!([file.path, receiver]))
}

pub(crate) async fn run(config: Value) {
    let (path, receiver): (PathBuf, SocketAddr) = serde_json::from_value(config).expect("the values of `start`");
    let batch = Batch::get();
    let body_bytes = batch.lines.min(batch.bytes / LINE_BYTES) * LINE_BYTES;
    let chunk_bytes = CHUNK.next_multiple_of(body_bytes);
    let key = hmac::Key::new(hmac::HMAC_SHA256, &[0; 32]);
    let file = File::open(path).expect("the log file");
    let mut store = Store::create();
    let mut connection = Connection::open(receiver).await;
    let mut chunk = Vec::with_capacity(chunk_bytes);
    while (&file).take(chunk_bytes as u64).read_to_end(&mut chunk).expect("read") > 0 {
        store.save(&chunk);
        for body in chunk.chunks(body_bytes) {
            let header = format!("webhook-signature: v1,{}\r\n", hmac::sign(&key, body).as_ref().escape_ascii());
            connection.request("POST /", &header, body).await;
        }
        chunk.clear();
    }
}
