//! The headers and the bodies.

use tidegate_event::IssueEvent;
use tidegate_sink::{FieldValues, Outcome, Sink as _};
use tidegate_testkit::acceptance::deliver_until_accepted;
use tidegate_testkit::sample::{self, Episode};

use crate::mock::Mail;
use crate::start;

async fn mail_about(issue: IssueEvent) -> Mail {
    let (server, sink) = start(|_| ()).await;
    deliver_until_accepted(&sink, issue, None).await;
    server.state().mails.remove(0)
}

#[tokio::test]
async fn each_episode_is_a_thread_whose_subjects_are_current() {
    let (server, sink) = start(|config| drop(config.headers.insert("X-Team".into(), "db".into()))).await;
    let disk = Episode::numbered("disk-usage", 1);
    let receipt = deliver_until_accepted(&sink, IssueEvent { summary: "at 85 %".into(), ..disk.open() }, None).await;
    deliver_until_accepted(&sink, IssueEvent { summary: "at 60 %".into(), ..disk.close() }, receipt).await;
    deliver_until_accepted(&sink, Episode::numbered("disk-usage", 2).open(), None).await;

    let [first, reply, other] = &server.state().mails.clone()[..] else { panic!("three messages") };
    let header = |mail: &Mail, name| mail.header(name).expect(name);
    assert_eq!(header(first, "Subject"), "[Warning] at 85 %");
    assert_eq!(header(reply, "Subject"), "Re: [Resolved] at 60 %");
    assert!(reply.part("text/plain").starts_with("Resolved: at 60 %"));
    assert_eq!(header(reply, "In-Reply-To"), header(first, "Message-ID"));
    assert!(header(reply, "References").starts_with(&header(first, "References")));
    assert_ne!(header(reply, "Message-ID"), header(first, "Message-ID"));
    assert_ne!(header(other, "References"), header(first, "References"));
    assert_eq!(header(first, "Auto-Submitted"), "auto-generated");
    assert_eq!(header(first, "X-Team"), "db");
}

#[tokio::test]
async fn texts_add_no_header_command_or_markup() {
    let text = "a\r\nBcc: c@example.com\u{b}\u{c}\u{85}\u{2028}\r.\r\n.\nQUIT\n<a href=\"x\">=?utf-8?q?b?=";
    let mail = mail_about(IssueEvent { summary: text.into(), cause: text.into(), ..sample::issue() }).await;
    assert_eq!(mail.header("Bcc"), None);
    assert!(!mail.header("Subject").expect("a subject").contains("=?utf-8?q?"));
    assert!(!mail.raw.replace("\r\n", "").contains(char::is_control), "{:?}", mail.raw);
    assert!(mail.part("text/plain").contains("\r\n.\r\nQUIT\r\n"));
    let html = mail.part("text/html");
    assert!(html.contains("&lt;a href=&quot;x&quot;&gt;") && !html.contains("href=\"x"), "{html}");
}

#[tokio::test]
async fn a_huge_text_is_cut() {
    let text = "a\n".repeat(100_000);
    let mail = mail_about(IssueEvent { cause: text.clone(), remedy: text.into(), ..sample::issue() }).await;
    assert!(mail.raw.len() < 100_000, "{}", mail.raw.len());
    assert!(mail.part("text/plain").contains("What to do:"));
}

#[tokio::test]
async fn an_acknowledgement_is_a_reply_with_its_author_and_the_page() {
    let (server, sink) = start(|_| ()).await;
    let disk = Episode::new("disk-usage");
    let receipt = deliver_until_accepted(&sink, disk.open(), None).await;
    let issue = sample::acknowledged(disk.update()).with_external_url("https://t.example");
    deliver_until_accepted(&sink, issue, receipt).await;
    let mail = server.state().mails.remove(1);
    assert_eq!(mail.header("Subject").expect("a subject"), "Re: [Acknowledged] Disk over 80 % full");
    assert!(mail.part("text/plain").contains("Acknowledged by: anna at 2026-11-24 03:01:00 UTC"));
    assert!(mail.part("text/html").contains(&format!("href=\"https://t.example/issues/{}\"", disk.id())));
}

#[tokio::test]
async fn a_configured_subject_and_html_are_sent_unchanged_except_for_an_acknowledgement() {
    let (server, sink) = start(|_| ()).await;
    let disk = Episode::new("disk-usage");
    let subject = "[FIRING:1]  (db)";
    let fields = [FieldValues::new().with_text("subject", subject).with_text("html", "<b>Full</b>")];
    let mut prior = None;
    for issue in [disk.open(), sample::acknowledged(disk.update()), disk.close()] {
        let mut delivery = sample::delivery(issue);
        delivery.prior = prior;
        let outcome = sink.deliver_with_fields(&[delivery], &fields).await.expect("outcomes").remove(0);
        let Outcome::Accepted(receipt) = outcome else { panic!("{outcome:?}") };
        prior = receipt;
    }
    let [first, acknowledged, last] = &server.state().mails.clone()[..] else { panic!("three messages") };
    for mail in [first, last] {
        assert_eq!(mail.header("Subject").expect("a subject"), subject);
        assert_eq!(mail.part("text/html").trim(), "<b>Full</b>");
    }
    assert_eq!(last.header("In-Reply-To"), first.header("Message-ID"));
    assert_eq!(acknowledged.header("Subject").expect("a subject"), "Re: [Acknowledged] Disk over 80 % full");
    assert!(acknowledged.part("text/html").contains("anna"));
}

#[tokio::test]
async fn a_configured_subject_adds_no_header_and_fits_a_line() {
    let (server, sink) = start(|_| ()).await;
    let subject = format!("a\r\nBcc: c@example.com =?utf-8?q?b?= {}", "x".repeat(5_000));
    let fields = [FieldValues::new().with_text("subject", subject)];
    sink.deliver_with_fields(&[sample::delivery(sample::issue())], &fields).await.expect("outcomes");
    let mail = server.state().mails.remove(0);
    assert!(mail.header("Subject").expect("a subject").contains("Bcc: c@example.com = ?utf-8"));
    assert_eq!(mail.header("Bcc"), None);
    assert!(mail.raw.lines().all(|line| line.len() <= 998));
}

#[tokio::test]
async fn a_command_is_escaped_code_and_is_never_cut() {
    let remedy = format!("Run `a && </code>` or `rm /{}`", "x".repeat(7_000));
    let mail = mail_about(IssueEvent { remedy: remedy.into(), ..sample::issue() }).await;
    assert!(mail.part("text/plain").contains("Run `a && </code>` or "));
    let html = mail.part("text/html");
    assert!(html.contains("\">a &amp;&amp; &lt;/code&gt;</code> or ") && !html.contains("rm /"), "{html}");
}
