//! Runs Slack's own Socket Mode client against the mock, with the buttons of the sink. `TIDEGATE_PYTHON` names a Python
//! interpreter that has `slack_sdk`.

use std::process::{Command, Stdio};
use std::time::Duration;

use tidegate_base::Secret;
use tidegate_sink::Sink as _;
use tidegate_sink_slack::SlackSink;
use tidegate_testkit::model::SlackService;
use tidegate_testkit::sample;
use tidegate_testkit::server::Server;

const CHANNEL: &str = "C0TIDE00001";
const TOKEN: &str = "xoxb-1";
const APP_TOKEN: &str = "xapp-1-A0TIDE00001-1-0";

async fn in_time<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(Duration::from_mins(1), future).await.expect("a reaction of the client")
}

#[tokio::test]
async fn the_official_client_receives_clicks_and_reconnects() {
    let slack = SlackService::new(CHANNEL, TOKEN);
    let sockets = slack.start_socket_mode(APP_TOKEN).await;
    let mock = slack.clone();
    let server = Server::start(move |request| mock.answer(request)).await;
    let builder = SlackSink::builder().with_channel(CHANNEL).with_endpoint(server.url());
    let sink = builder.with_token(Secret::literal(TOKEN)).with_app_token(Secret::literal(APP_TOKEN)).build();
    sink.expect("a sink").deliver(&[sample::delivery(sample::issue())]).await.expect("outcomes");
    let message = slack.messages().pop().expect("a message");

    let mut python = Command::new(std::env::var("TIDEGATE_PYTHON").expect("TIDEGATE_PYTHON is set"));
    python.args(["-c", include_str!("official_client.py"), &server.url(), APP_TOKEN]);
    // The client would use a proxy for this machine too.
    for name in ["HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy"] {
        python.env_remove(name);
    }
    let mut python = python.stdin(Stdio::piped()).spawn().expect("Python starts");

    let click = async |connection, label, expected| {
        in_time(sockets.wait_for(connection)).await;
        let click = sockets.click(&message, label, "U01", "anna").expect("a button and a connection");
        let reply = in_time(click.wait_for_reply()).await;
        println!("connection {connection}: {label:?} was answered; the client read: {reply}");
        assert_eq!(reply, format!("interactive block_actions {expected} by anna"));
    };
    click(1, "Acknowledge", "button acknowledge").await;
    click(1, "1 hour", "static_select mute-1h").await;
    sockets.disconnect("refresh_requested");
    click(2, "Until resolved", "static_select mute-until-resolved").await;
    assert_eq!(slack.complaints(), [""; 0]);

    drop(python.stdin.take());
    let status = tokio::task::spawn_blocking(move || python.wait()).await.expect("no panic");
    assert!(status.expect("Python ends").success());
}
