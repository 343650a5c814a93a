//! The e-mail sink against a mock of an SMTP server.

mod certificates;
mod login;
mod messages;
mod mock;
mod refusals;
mod settings;

use tidegate_base::Secret;
use tidegate_sink::{Delivery, Outcome, SinkError};
use tidegate_sink_email::{EmailConfig, EmailSink, TlsMode};
use tidegate_testkit::acceptance::{Channel, SinkTests, deliver};

use crate::mock::Smtp;

fn config(port: u16) -> EmailConfig {
    let mut config = EmailConfig::default();
    config.host = Some("127.0.0.1".into());
    config.port = Some(port);
    config.tls = TlsMode::None;
    config.username = Some("alerts".into());
    config.password = Some(Secret::literal(mock::PASSWORD));
    config.from = Some("tidegate <alerts@example.com>".into());
    config.to = vec!["a@example.com".into(), "Zoë <b@example.com>".into()];
    config
}

/// Starts a server, and builds a sink for it with the settings after `change`.
async fn start(change: impl FnOnce(&mut EmailConfig)) -> (Smtp, EmailSink) {
    let server = Smtp::start(Channel::default()).await;
    let mut config = config(server.port);
    change(&mut config);
    (server, config.build_sink().expect("a sink"))
}

async fn failure(sink: &EmailSink, delivery: &Delivery) -> SinkError {
    match deliver(sink, delivery).await {
        Outcome::Failed(error) => error,
        outcome => panic!("not a failure: {outcome:?}"),
    }
}

#[tokio::test]
async fn passes_the_tests_of_every_sink() {
    if !tidegate_harness::process::is_child_without_authorities() {
        return;
    }
    let sink = |url: &str| {
        let (_, port) = url.rsplit_once(':').expect("a port");
        config(port.parse().expect("a number")).build_sink().expect("a sink")
    };
    let tests = SinkTests::new(|| Channel::default().without_edits(), Smtp::start, sink)
        .with_secrets([mock::PASSWORD])
        .with_rotation(|mailbox| mailbox.set_revoked(true), |mailbox| mailbox.set_revoked(false));
    tests.run().await;
}
