//! A chat that can neither edit nor deduplicate, against the tests of every sink.

use tidegate_base::Secret;
use tidegate_chat::{Access, Call, Chat, ChatBuilder, ChatSink, Format, Message};
use tidegate_testkit::acceptance::{Channel, SinkTests};
use tidegate_testkit::server::text;

struct Board;

impl Chat for Board {
    const NAME: &'static str = "Board";
    const FORMAT: Format = Format::new(2_000);

    fn post(&self, access: &Access<'_>, message: &Message) -> Call {
        Call::post(access.url, "").with_body(message.plain_text())
    }
}

fn sink(url: &str) -> ChatSink<Board> {
    ChatBuilder::new(Board, "url", Some(Secret::literal(format!("{url}/hooks/s3cret-t0ken")))).build().expect("a sink")
}

fn board() -> Channel {
    let channel = Channel::new(|channel, request| {
        let body = String::from_utf8_lossy(request.body());
        channel.check_length("the body", &body, 2_000);
        channel.post(&body);
        text(200, "ok")
    });
    channel.without_edits()
}

#[tokio::test]
async fn passes_the_tests_of_every_sink() {
    if !tidegate_harness::process::is_child_without_authorities() {
        return;
    }
    SinkTests::http(board, sink).with_secrets(["s3cret-t0ken"]).run().await;
}
