use std::sync::Mutex;

use async_trait::async_trait;
use bytes::Bytes;
use tidegate_http::TransportError;
use tidegate_sink::{OpenAlert, Reply, Response};
use tidegate_testkit::sample;
use tokio::io::DuplexStream;
use tokio::time::sleep;

use super::*;

type Socket = WebSocketStream<DuplexStream>;

/// A router that takes this long to save a response.
struct Router(Duration);

#[async_trait]
impl Responder for Router {
    fn connected(&self) {}

    async fn respond(&self, _: Response) -> Reply {
        sleep(self.0).await;
        Reply::Saved("Saved.".to_owned())
    }

    async fn open_alerts(&self) -> Vec<OpenAlert> {
        Vec::new()
    }
}

/// Records the replies to users, with the seconds since `start`.
struct Replies {
    start: Instant,
    texts: Mutex<Vec<(u64, String)>>,
}

#[async_trait]
impl Transport for Replies {
    async fn send(&self, request: http::Request<Bytes>) -> Result<http::Response<Bytes>, TransportError> {
        let body: Value = serde_json::from_slice(request.body()).expect("JSON");
        let text = body["text"].as_str().expect("a text").to_owned();
        self.texts.lock().expect("a lock").push((self.start.elapsed().as_secs(), text));
        Ok(http::Response::default())
    }
}

/// The result of a connection. Times are in seconds since its start.
struct Run {
    result: Result<(), SinkError>,
    end: u64,
    replies: Vec<(u64, String)>,
    renewal: Option<u64>,
}

/// Serves a connection to `slack`, with a router that takes `save` seconds.
async fn run(save: u64, slack: impl AsyncFnOnce(Socket)) -> Run {
    let (client, server) = tokio::io::duplex(64 * 1024);
    let client = WebSocketStream::from_raw_socket(client, Role::Client, None).await;
    let server = WebSocketStream::from_raw_socket(server, Role::Server, None).await;
    let start = Instant::now();
    let now = || start.elapsed().as_secs();
    let transport = Replies { start, texts: Mutex::default() };
    let renew = Notify::new();
    let responder = Router(Duration::from_secs(save));
    let connection = Connection { responder: &responder, renew: &renew, transport: &transport, is_first: true };
    let serve = async { (connection.serve(client).await, now()) };
    let renewal = timeout(Duration::from_hours(2), renew.notified().map(|()| now()));
    let ((result, end), renewal, ()) = tokio::join!(serve, renewal, slack(server));
    Run { result, end, replies: transport.texts.lock().expect("a lock").clone(), renewal: renewal.ok() }
}

async fn send(socket: &mut Socket, frame: Value) {
    socket.send(Message::text(frame.to_string())).await.expect("an open connection");
}

fn click(envelope: &str, value: &str) -> Value {
    let action = json!({ "block_id": format!("{} 1 slack:C1", sample::episode(1)), "value": value });
    let payload = json!({ "type": "block_actions", "user": { "id": "U1" }, "response_url": "https://hooks.example", "actions": [action] });
    json!({ "type": "interactive", "envelope_id": envelope, "payload": payload })
}

/// Answers pings for this many seconds. Returns the answered envelopes, each with the seconds until its answer.
async fn answers(socket: &mut Socket, seconds: u64) -> Value {
    let start = Instant::now();
    let mut answers = json!({});
    let read = async {
        while let Some(Ok(message)) = socket.next().await {
            if let Message::Text(frame) = message {
                let frame: Value = serde_json::from_str(&frame).expect("JSON");
                answers[frame["envelope_id"].as_str().expect("an ID")] = start.elapsed().as_secs().into();
            }
        }
    };
    let _ = timeout(Duration::from_secs(seconds), read).await;
    answers
}

#[tokio::test(start_paused = true)]
async fn envelopes_are_answered_after_the_save_or_after_two_seconds() {
    for (save, answer) in [(1, 1), (40, 2)] {
        let run = run(save, async |mut slack| {
            send(&mut slack, click("a", "acknowledge")).await;
            send(&mut slack, click("b", "mute-1h")).await;
            assert_eq!(answers(&mut slack, 60).await, json!({ "a": answer, "b": answer }));
        })
        .await;
        assert_eq!(run.replies, [(save, "Saved.".to_owned()), (save, "Saved.".to_owned())]);
    }
}

#[tokio::test(start_paused = true)]
async fn unknown_frames_do_not_end_the_connection() {
    let run = run(1, async |mut slack| {
        slack.send(Message::text("not JSON")).await.expect("an open connection");
        send(&mut slack, json!([])).await;
        send(&mut slack, json!({ "type": "events_api", "envelope_id": "a", "payload": {} })).await;
        send(&mut slack, click("b", "other")).await;
        assert_eq!(answers(&mut slack, 3_600).await, json!({ "a": 0, "b": 0 }));
    })
    .await;
    assert_eq!(run.replies, [(0, UNKNOWN_BUTTON.to_owned())]);
    assert_eq!(run.end, 3_600);
}

#[tokio::test(start_paused = true)]
async fn a_silent_connection_is_lost() {
    let run = run(0, async |_slack| sleep(Duration::from_mins(5)).await).await;
    assert_eq!(run.result.expect_err("no pong").context(), "Slack has sent nothing on the WebSocket for 20 s");
    assert_eq!(run.end, 20);
    assert_eq!(run.renewal, None);
}

#[tokio::test(start_paused = true)]
async fn a_click_is_finished_after_the_connection_is_lost() {
    let run = run(5, async |mut slack| send(&mut slack, click("a", "acknowledge")).await).await;
    assert!(run.result.is_err());
    assert_eq!(run.replies, [(5, "Saved.".to_owned())]);
}

#[tokio::test(start_paused = true)]
async fn a_connection_receives_clicks_while_it_is_replaced() {
    let run = run(0, async |mut slack| {
        send(&mut slack, json!({ "type": "disconnect", "reason": "warning" })).await;
        answers(&mut slack, 8).await;
        send(&mut slack, json!({ "type": "disconnect", "reason": "refresh_requested" })).await;
        send(&mut slack, click("a", "acknowledge")).await;
        assert_eq!(answers(&mut slack, 60).await, json!({ "a": 0 }));
    })
    .await;
    assert!(run.result.is_ok());
    assert_eq!(run.renewal, Some(0));
    assert_eq!(run.end, 15);
}
