//! The outcomes for the refusals of a server.

use tidegate_sink::SinkErrorKind::{Misconfigured, Throttled, Unauthorized, Unavailable, Unreachable};
use tidegate_sink::{Outcome, Sink as _};
use tidegate_sink_email::TlsMode;
use tidegate_testkit::acceptance::deliver;
use tidegate_testkit::sample;

use crate::mock::CONTENT;
use crate::{failure, start};

#[tokio::test]
async fn each_refusal_has_its_kind_of_error() {
    let (server, sink) = start(|config| config.to.truncate(1)).await;
    let cases = [
        ("EHLO", "421 4.3.2 shutting down", Unavailable),
        ("EHLO", "550 invalid name", Misconfigured),
        ("AUTH", "454 4.7.0 try later", Unavailable),
        ("AUTH", "550 5.7.30 Basic authentication is not supported", Unauthorized),
        ("MAIL", "530 5.7.0 authentication required", Unauthorized),
        ("MAIL", "553 not your address", Misconfigured),
        ("RCPT", "550 5.1.1 unknown", Misconfigured),
        ("RCPT", "552 too many recipients", Unavailable),
        ("DATA", "250 out of turn", Unavailable),
        ("DATA", "550 5.4.5 Daily user sending limit exceeded", Throttled),
        (CONTENT, "451 try later", Unavailable),
        (CONTENT, "334 out of turn", Unavailable),
        (CONTENT, "554 5.2.252 SendAsDenied", Misconfigured),
    ];
    for (command, reply, kind) in cases {
        server.reply_to(command, reply);
        let error = failure(&sink, &sample::delivery(sample::issue())).await;
        assert_eq!(error.kind(), kind, "{error}");
        assert!(error.context().contains(&reply[4..]), "{error}");
    }
    server.reply_to(CONTENT, "554 5.7.1 spam");
    let outcome = deliver(&sink, &sample::delivery(sample::issue())).await;
    assert!(matches!(outcome, Outcome::Rejected(_)), "{outcome:?}");
}

#[tokio::test]
async fn an_unknown_recipient_does_not_stop_the_others() {
    let (server, sink) = start(|_| ()).await;
    server.reply_to("RCPT TO:<a@", "550 5.1.1 unknown");
    let outcome = deliver(&sink, &sample::delivery(sample::issue())).await;
    let Outcome::Accepted(Some(receipt)) = outcome else { panic!("{outcome:?}") };
    assert_eq!(receipt.note(), Some("the mail server refused a@example.com (550 5.1.1 unknown)"));
    assert_eq!(server.state().mails[0].recipients, ["<b@example.com>"]);
}

#[tokio::test]
async fn a_retry_reaches_only_the_deferred_recipient() {
    let (server, sink) = start(|_| ()).await;
    let mut delivery = sample::delivery(sample::issue());
    for _ in 0..2 {
        server.reply_to("RCPT TO:<a@", "450 4.2.0 greylisted");
        let error = failure(&sink, &delivery).await;
        assert!(error.is_of_item());
        delivery = delivery.with_prior(error.receipt().expect("a receipt").clone()).with_maybe_applied();
    }
    assert!(matches!(deliver(&sink, &delivery).await, Outcome::Accepted(_)));
    let mails = server.state().mails.clone();
    let recipients: Vec<String> = mails.iter().map(|mail| mail.recipients.concat()).collect();
    assert_eq!(recipients, ["<b@example.com>", "<a@example.com>"]);
    assert_eq!(mails[0].part("text/plain"), mails[1].part("text/plain"));
}

#[tokio::test]
async fn the_probe_names_a_refused_recipient_and_sends_nothing() {
    let (server, sink) = start(|_| ()).await;
    server.reply_to("RCPT TO:<a@", "550 5.1.1 unknown");
    let probe = sink.probe().await.expect("a probe");
    assert!(probe.unproven()[0].contains("refused a@example.com"), "{probe:?}");
    assert!(probe.proven()[2].ends_with("mail to b@example.com"), "{probe:?}");
    assert!(!server.state().commands.contains(&"DATA".to_owned()));
}

#[tokio::test]
async fn without_starttls_no_credentials_or_messages_are_sent() {
    let (server, sink) = start(|config| config.tls = TlsMode::Starttls).await;
    let delivery = sample::delivery(sample::issue());
    assert_eq!(failure(&sink, &delivery).await.kind(), Misconfigured);

    server.reply_to("STARTTLS", "220 go on\r\n250 AUTH PLAIN");
    let error = failure(&sink, &delivery).await;
    assert_eq!(error.kind(), Unreachable);
    assert!(error.context().contains("unencrypted data"), "{error}");
    assert_eq!(server.state().commands, ["EHLO [127.0.0.1]", "STARTTLS"].repeat(2));
}
