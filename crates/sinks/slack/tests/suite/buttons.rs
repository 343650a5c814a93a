//! Buttons, acknowledgements and links, against the mock with Socket Mode.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tidegate_base::Secret;
use tidegate_event::{Acknowledgement, IssueEvent, Notice};
use tidegate_sink::{Outcome, Receipt, Reply, Response, ResponseAction, Sink as _, SinkError, SinkErrorKind};
use tidegate_sink_slack::{SlackBuilder, SlackSink};
use tidegate_testkit::TestResponder;
use tidegate_testkit::acceptance::{Mock, SinkTests, serve};
use tidegate_testkit::model::{SlackMessage, SlackService, SlackSocketMode};
use tidegate_testkit::sample::{self, Episode};
use tidegate_testkit::server::Server;
use tokio::task::JoinHandle;

use crate::common::{CHANNEL, HOOK, TOKEN, bot, later, next, now, ok, service};
use crate::network::FastClock;

const APP_TOKEN: &str = "xapp-1-A0TIDE00001-1-s3cret";

fn builder(app_token: &str) -> SlackBuilder {
    SlackSink::builder()
        .with_channel(CHANNEL)
        .with_token(Secret::literal(TOKEN))
        .with_app_token(Secret::literal(app_token))
}

struct Workspace {
    slack: SlackService,
    sockets: SlackSocketMode,
    sink: SlackSink,
    responder: TestResponder,
    receipt: Option<Receipt>,
    _server: Server,
}

impl Workspace {
    async fn start(app_token: &str) -> Self {
        let slack = service();
        let sockets = slack.start_socket_mode(APP_TOKEN).await;
        let mock = slack.clone();
        let server = Server::start(move |request| mock.answer(request)).await;
        let sink = builder(app_token).with_endpoint(server.url()).build().expect("a sink");
        Self { slack, sockets, sink, responder: TestResponder::new(), receipt: None, _server: server }
    }

    /// Starts the listener, and waits for its connection.
    async fn listen(&self) -> JoinHandle<SinkError> {
        let listener = self.sink.listener().expect("a listener");
        let responder = self.responder.clone();
        let connections = responder.connections();
        let mut task = tokio::spawn(async move { listener.listen(&responder).await });
        tokio::select! {
            () = self.responder.wait_for_connections(connections + 1) => task,
            error = &mut task => panic!("no connection: {error:?}"),
        }
    }

    /// Delivers the next event of an issue, and returns its message.
    async fn deliver(&mut self, issue: IssueEvent) -> SlackMessage {
        let mut delivery = sample::delivery(issue);
        delivery.prior = self.receipt.take();
        let outcome = self.sink.deliver(&[delivery]).await.expect("outcomes").remove(0);
        let Outcome::Accepted(receipt) = outcome else { panic!("{outcome:?}") };
        self.receipt = receipt;
        self.slack.messages().pop().expect("a message")
    }

    /// Clicks as anna, and returns the text that she sees.
    async fn click(&self, message: &SlackMessage, label: &str) -> String {
        let click = self.sockets.click(message, label, "U01", "anna").expect("a button and a connection");
        tokio::time::timeout(Duration::from_mins(1), click.wait_for_reply()).await.expect("a reply")
    }
}

fn acknowledged(issue: IssueEvent) -> IssueEvent {
    issue.with_acknowledgement(Some(Acknowledgement::new("anna", now()).with_note("ask <!channel>")))
}

#[tokio::test]
async fn each_button_reaches_the_router() {
    let mut workspace = Workspace::start(APP_TOKEN).await;
    let _listener = workspace.listen().await;
    let episode = Episode::new("disk-usage");
    let open = workspace.deliver(episode.open()).await;
    assert_eq!(open.buttons(), ["Acknowledge", "1 hour", "1 day", "Until resolved"]);
    for label in open.buttons() {
        assert_eq!(workspace.click(&open, &label).await, "Saved.");
    }
    let taken = workspace.deliver(acknowledged(episode.update())).await;
    assert_eq!(taken.buttons(), ["Take back", "1 hour", "1 day", "Until resolved"]);
    assert!(taken.mentions("anna") && taken.mentions("ask &lt;!channel&gt;"), "{taken:?}");
    workspace.click(&taken, "Take back").await;
    assert_eq!(workspace.deliver(episode.close()).await.buttons(), [""; 0]);

    let actions = [
        ResponseAction::Acknowledge,
        ResponseAction::Mute(Duration::from_hours(1)),
        ResponseAction::Mute(Duration::from_hours(24)),
        ResponseAction::MuteUntilResolved,
        ResponseAction::Unacknowledge,
    ];
    let response = |action| Response::new("slack:C0TIDE00001".into(), episode.id(), action, "U01").with_author("anna");
    assert_eq!(workspace.responder.responses(), actions.map(response));
    assert_eq!(workspace.slack.replies(), [""; 0], "an acknowledgement notifies nobody");
    assert_eq!(workspace.slack.complaints(), [""; 0]);
}

#[tokio::test]
async fn only_the_user_who_clicked_sees_a_refusal() {
    let mut workspace = Workspace::start(APP_TOKEN).await;
    let _listener = workspace.listen().await;
    let message = workspace.deliver(sample::issue()).await;
    workspace.responder.push_reply(Reply::Refused("<!here> is resolved.".to_owned()));
    assert_eq!(workspace.click(&message, "Acknowledge").await, "&lt;!here&gt; is resolved.");
    assert_eq!(workspace.slack.all(), [message]);
    assert_eq!(workspace.slack.complaints(), [""; 0]);
}

#[tokio::test]
async fn the_listener_replaces_a_connection_before_it_ends() {
    let mut workspace = Workspace::start(APP_TOKEN).await;
    let listener = workspace.listen().await;
    let message = workspace.deliver(sample::issue()).await;
    workspace.sockets.disconnect("warning");
    workspace.click(&message, "Acknowledge").await;
    workspace.responder.wait_for_connections(2).await;
    assert_eq!(workspace.sockets.open_connections(), 2);
    workspace.click(&message, "1 hour").await;
    assert!(!listener.is_finished());
}

#[tokio::test]
async fn a_lost_connection_ends_the_listener_with_its_cause() {
    let workspace = Workspace::start(APP_TOKEN).await;
    let listener = workspace.listen().await;
    workspace.sockets.close_connections();
    assert_eq!(listener.await.expect("no panic").kind(), SinkErrorKind::Unreachable);
    for (reason, advice) in [("link_disabled", "switch it on"), ("too_many_websockets", "one app for each agent")] {
        let listener = workspace.listen().await;
        workspace.sockets.disconnect(reason);
        let error = listener.await.expect("no panic");
        assert!(error.context().contains(advice), "{error}");
    }
}

#[tokio::test]
async fn a_wrong_app_token_fails_only_the_listener() {
    for (token, code) in [("xapp-1-A0TIDE00001-2-s3cret", "invalid_auth"), (TOKEN, "not_allowed_token_type")] {
        let mut workspace = Workspace::start(token).await;
        let listener = workspace.sink.listener().expect("a listener");
        for error in [listener.probe().await.expect_err("a wrong token"), listener.listen(&workspace.responder).await] {
            assert_eq!(error.kind(), SinkErrorKind::Unauthorized);
            assert!(error.context().contains(code) && error.context().contains("`app_token`"), "{error}");
            assert!(!format!("{error:?}").contains("s3cret"), "{error:?}");
        }
        assert!(workspace.sink.probe().await.is_ok());
        assert!(workspace.deliver(sample::issue()).await.is_open());
    }
}

#[tokio::test]
async fn the_probe_takes_no_clicks_from_a_running_agent() {
    let workspace = Workspace::start(APP_TOKEN).await;
    let probe = workspace.sink.listener().expect("a listener").probe().await.expect("a valid token");
    assert_eq!(probe.proven(), ["Slack accepts `app_token` for Socket Mode"]);
    assert_eq!(workspace.sockets.connections(), 0);
}

#[test]
fn sinks_of_one_app_share_a_connection_but_not_their_users() {
    let listener = |builder: SlackBuilder| builder.build().expect("a sink").listener().expect("a listener");
    let open = listener(builder(APP_TOKEN));
    let limited = listener(builder("xapp-1-A0TIDE00001-2-other").with_channel("C2").with_allowed_users(["U01", "W02"]));
    assert_eq!([open.connection(), limited.connection()], ["slack-app:A0TIDE00001"; 2]);
    assert!(open.allows("U03") && limited.allows("W02") && !limited.allows("U03"));
    let unusual = ["s3cret-1", "s3cret-2"].map(|token| listener(builder(token)).connection().to_owned());
    assert!(unusual[0] != unusual[1] && !unusual[0].contains("s3cret"), "{unusual:?}");
}

#[test]
fn invalid_settings_name_their_key() {
    let key = |builder: SlackBuilder| builder.build().expect_err("an invalid setting").key();
    let hook = SlackSink::builder().with_webhook_url(Secret::literal(HOOK));
    assert_eq!(key(hook.clone().with_app_token(Secret::literal(APP_TOKEN))), "app_token");
    assert_eq!(key(hook.with_allowed_users(["U01"])), "allowed_users");
    for users in [&[][..], &["anna"], &["U01", "<@U02>"], &["S0123"], &[""]] {
        assert_eq!(key(builder(APP_TOKEN).with_allowed_users(users.iter().copied())), "allowed_users", "{users:?}");
    }
}

#[test]
fn a_reminder_is_a_reply_in_the_channel_with_the_link() {
    let issue = sample::issue().with_external_url("https://tidegate.example");
    let link = format!("<https://tidegate.example/issues/{}|Details>", issue.episode);
    let reminder = later(issue.with_notice(Notice::Reminder));
    let (method, edit) = next(&bot(), &reminder, &[]);
    assert!(method == "chat.update" && edit.to_string().contains(&link), "{edit}");
    let (_, reply) = next(&bot(), &reminder, &[ok("1.1")]);
    assert!(reply["reply_broadcast"] == true && reply["thread_ts"].is_string(), "{reply}");
    assert!(
        reply["text"].as_str().is_some_and(|text| text.starts_with("Reminder") && text.ends_with(&link)),
        "{reply}"
    );
}

/// The mock of Slack with its sockets, which start with its server.
#[derive(Clone)]
struct App(SlackService, Arc<OnceLock<SlackSocketMode>>);

impl Mock for App {
    fn violations(&self) -> Vec<String> {
        self.0.complaints()
    }
}

#[tokio::test]
async fn listener_passes_the_rules_of_every_listener() {
    let start = async |App(slack, sockets)| {
        sockets.set(slack.start_socket_mode(APP_TOKEN).await).expect("one start");
        serve(&slack).await
    };
    let sink =
        |url: &str| builder(APP_TOKEN).with_endpoint(url).build().expect("a sink").with_clock(FastClock::default());
    let click = |App(slack, sockets): &App, _: &IssueEvent| {
        sockets.wait().click(&slack.messages()[0], "Acknowledge", "U01", "anna").expect("a button and a connection");
    };
    let tests = SinkTests::new(|| App(service(), Arc::default()), start, sink)
        .with_secrets([TOKEN, APP_TOKEN])
        .with_response(click)
        .with_disconnect(|App(_, sockets)| sockets.wait().close_connections());
    let report = tests.report().await;
    report.assert_passed();
    assert!(!report.skipped().iter().any(|rule| rule.contains("listen")), "{report}");
}
