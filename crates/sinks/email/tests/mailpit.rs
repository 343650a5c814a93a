//! The e-mail sink against Mailpit, whose program is in `TIDEGATE_MAILPIT`.

use std::process::{Child, Command};
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;
use tidegate_base::Secret;
use tidegate_event::IssueEvent;
use tidegate_http::{Call, HttpTransport, Transport as _};
use tidegate_sink::{Sink as _, SinkErrorKind};
use tidegate_sink_email::{EmailConfig, TlsMode};
use tidegate_testkit::acceptance::{ClosedPort, deliver_until_accepted};
use tidegate_testkit::sample::Episode;
use tokio::net::TcpStream;

struct Mailpit {
    process: Child,
    folder: TempDir,
    smtp: u16,
    api: u16,
}

impl Mailpit {
    async fn start(tls_flag: &str) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
        let write = |name, text: &str| std::fs::write(folder.path().join(name), text).expect("a file");
        write("cert", &identity.cert.pem());
        write("key", &identity.signing_key.serialize_pem());
        write("users", "alerts:s3cret");
        let ports = [(); 2].map(|()| ClosedPort::for_server());
        let [smtp, api] = ports.each_ref().map(|port| port.address().port());
        let process = Command::new(std::env::var("TIDEGATE_MAILPIT").expect("TIDEGATE_MAILPIT"))
            .current_dir(&folder)
            .args(["--smtp", &format!("127.0.0.1:{smtp}"), "--listen", &format!("127.0.0.1:{api}")])
            .args(["--smtp-tls-cert=cert", "--smtp-tls-key=key", "--smtp-auth-file=users", tls_flag])
            .args(["--smtp-allowed-recipients=^ops@", "--database=mail.db"])
            .args(["--disable-version-check", "--smtp-disable-rdns", "--quiet"])
            .spawn()
            .expect("Mailpit");
        let mailpit = Self { process, folder, smtp, api };
        for _ in 0..1_200 {
            let is_open = async |port| TcpStream::connect(("127.0.0.1", port)).await.is_ok();
            if is_open(api).await && is_open(smtp).await {
                return mailpit;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        panic!("Mailpit does not respond");
    }

    fn config(&self, tls: TlsMode) -> EmailConfig {
        let mut config = EmailConfig::default();
        config.host = Some("127.0.0.1".into());
        config.port = Some(self.smtp);
        config.tls = tls;
        config.ca_file = Some(self.folder.path().join("cert"));
        config.username = Some("alerts".into());
        config.password = Some(Secret::literal("s3cret"));
        config.from = Some("tidegate <alerts@example.com>".into());
        config.to = vec!["unknown@example.com".into(), "Zoë <ops@example.com>".into()];
        config
    }

    async fn latest(&self) -> Value {
        let request = Call::get(&format!("http://127.0.0.1:{}", self.api), "/api/v1/message/latest").build();
        let transport = HttpTransport::builder().without_proxy().build().expect("a client");
        let response = transport.send(request.expect("a request")).await.expect("a response");
        serde_json::from_slice(response.body()).expect("JSON")
    }
}

impl Drop for Mailpit {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

async fn check(tls: TlsMode, flag: &str) {
    let mailpit = Mailpit::start(flag).await;
    let sink = mailpit.config(tls).build_sink().expect("a sink");
    sink.probe().await.expect("a probe");
    let issue =
        IssueEvent { summary: "Größe <90 %".into(), cause: "a\n.\nb".into(), ..Episode::new("disk-usage").open() };
    let receipt = deliver_until_accepted(&sink, issue, None).await.expect("a receipt");
    assert!(receipt.note().expect("a note").contains("unknown@example.com"));
    let mail = mailpit.latest().await;
    assert_eq!(mail["Subject"], "[Warning] Größe <90 %");
    assert_eq!(mail["To"][1]["Name"], "Zoë");
    assert!(mail["Text"].as_str().expect("a text").contains("a\r\n.\r\nb"), "{mail}");
    assert!(mail["HTML"].as_str().expect("HTML").contains("Größe &lt;90 %</h1>"), "{mail}");

    let error_after = async |change: fn(&mut EmailConfig)| {
        let mut config = mailpit.config(tls);
        change(&mut config);
        config.build_sink().expect("a sink").probe().await.expect_err("an error")
    };
    let untrusted = error_after(|config| config.ca_file = None).await;
    assert!(untrusted.context().contains("`ca_file`"), "{untrusted}");
    let refused = error_after(|config| config.password = Some(Secret::literal("wrong"))).await;
    assert_eq!(refused.kind(), SinkErrorKind::Unauthorized, "{refused}");
}

#[tokio::test]
async fn delivers_with_starttls() {
    check(TlsMode::Starttls, "--smtp-require-starttls").await;
}

#[tokio::test]
async fn delivers_with_implicit_tls() {
    check(TlsMode::Implicit, "--smtp-require-tls").await;
}
