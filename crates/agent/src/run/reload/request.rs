//! Passes requests for a reload to the [`Reloader`](super::Reloader), and returns their results.

use tokio::sync::{mpsc, oneshot};

use crate::program::PROGRAM;
use crate::run::control::Response;

/// A request to reload the configuration, and the recipient of the result.
#[derive(Debug, Default)]
pub(crate) struct Request {
    reply: Option<oneshot::Sender<Response>>,
    /// Whether it came over HTTP. Its connection ends with the present session, so it cannot wait for the next one.
    pub(super) is_http: bool,
}

/// The queue of requests.
pub(super) struct Requests {
    pub(super) sender: mpsc::Sender<Request>,
    pub(super) receiver: mpsc::Receiver<Request>,
}

impl Requests {
    pub(super) fn new() -> Self {
        // One waiting request is enough: it reads the latest file.
        let (sender, receiver) = mpsc::channel(1);
        Self { sender, receiver }
    }
}

/// Requests a reload and returns its result.
pub(crate) async fn request(reloads: &mpsc::Sender<Request>) -> Response {
    send(reloads, false).await
}

/// Requests a reload for `POST /-/reload`. Returns when the new configuration is in use or ready to start.
pub(crate) async fn request_over_http(reloads: mpsc::Sender<Request>) -> Result<(), String> {
    send(&reloads, true).await.map(drop)
}

async fn send(reloads: &mpsc::Sender<Request>, is_http: bool) -> Response {
    let (reply, result) = oneshot::channel();
    let stopped = || format!("{PROGRAM} has stopped");
    reloads.send(Request { reply: Some(reply), is_http }).await.map_err(|_| stopped())?;
    result.await.map_err(|_| stopped())?
}

pub(super) fn respond(request: Request, response: Response) {
    if let Some(reply) = request.reply {
        let _ = reply.send(response); // the command may have been stopped
    }
}
