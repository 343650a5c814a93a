//! A webhook receiver in its own process, so that it does not wait for the sender.

use std::collections::HashMap;
use std::io::{BufRead as _, BufReader};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::{Instant, SystemTime};

use super::ALERTS;
use super::receiver::Receiver;

/// The argument that starts the benchmark as the receiver.
pub(crate) const ARGUMENT: &str = "--receiver";

/// Prints the URL, waits for a burst, and prints when each alert arrived.
pub(crate) async fn run() {
    let receiver = Receiver::start();
    let (began, date) = (Instant::now(), SystemTime::now());
    println!("http://{}/", receiver.address());
    receiver.wait_for(ALERTS).await;
    let arrivals: Vec<_> =
        receiver.state().arrivals.iter().map(|(number, at)| (*number, date + (*at - began))).collect();
    println!("{}", serde_json::json!(arrivals));
}

pub(super) struct ReceiverProcess {
    pub(super) url: String,
    child: Child,
    output: BufReader<ChildStdout>,
    began: (Instant, SystemTime),
}

impl ReceiverProcess {
    pub(super) fn start() -> Self {
        let began = (Instant::now(), SystemTime::now());
        let mut command = Command::new(std::env::current_exe().expect("a path"));
        let mut child = command.arg(ARGUMENT).stdout(Stdio::piped()).spawn().expect("started");
        let mut output = BufReader::new(child.stdout.take().expect("piped"));
        let mut url = String::new();
        output.read_line(&mut url).expect("a URL");
        Self { url: url.trim().to_owned(), child, output, began }
    }

    /// Waits for the end of the burst, and returns when each alert arrived.
    pub(super) fn arrivals(mut self) -> HashMap<usize, Instant> {
        let arrivals: Vec<(usize, SystemTime)> = serde_json::from_reader(self.output).expect("the arrivals");
        self.child.wait().expect("an exit");
        let (began, date) = self.began;
        arrivals
            .into_iter()
            .map(|(number, at)| (number, began + at.duration_since(date).expect("a steady clock")))
            .collect()
    }
}
