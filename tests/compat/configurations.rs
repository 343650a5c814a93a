//! `tidegate check` accepts the files that `init` of each release wrote, and the samples in the manual of the last release.

use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::{folder, text, tidegate};

/// The secrets that the files expect next to them.
const SECRET_FILES: &[(&str, &str)] = &[
    ("agents-token", "s3cret-of-the-agents"),
    ("anna-token", "s3cret-of-the-user-anna"),
    ("aws-key-id", "AKIA0123456789ABCDEF"),
    ("aws-secret", "0123456789/0123456789+0123456789"),
    ("ben-token", "s3cret-of-the-user-ben"),
    ("discord-url", "https://discord.com/api/webhooks/1/token"),
    ("email-client-secret", "s3cret"),
    ("email-password", "s3cret"),
    ("gcp-logging-key.json", r#"{"client_email":"a","private_key":"key","token_uri":"https://oauth2.example"}"#),
    ("google-chat-url", "https://chat.googleapis.com/v1/spaces/1/messages?key=key&token=token"),
    ("grafana-token", "s3cret"),
    ("heartbeat-url", "https://ping.example/1"),
    ("intake-token", "s3cret"),
    ("jsm-key", "eb243592-faa2-4ba2-a551-1afdf565c889"),
    ("kurrentdb-password", "changeit"),
    ("node-token", "s3cret-of-the-nodes"),
    ("opsgenie-key", "eb243592-faa2-4ba2-a551-1afdf565c889"),
    ("pagerduty-key", "0123456789abcdef0123456789abcdef"),
    ("postgres-url", "postgres://tidegate:s3cret@db1.example/tidegate"),
    ("pushover-token", "s3cret"),
    ("pushover-user", "s3cret"),
    ("read-model-url", "postgres://tidegate:s3cret@db1.example/orders"),
    ("slack-token", "xoxb-1"),
    ("slack-webhook", "https://hooks.slack.com/services/T0/B0/x"),
    ("status-token", "s3cret"),
    ("teams-url", "https://teams.example/workflows/1/triggers/manual/paths/invoke?sig=signature"),
    ("telegram-token", "123456789:AAEabcdefghijklmnopqrstuvwxyz012345"),
    ("webhook-secret", "whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3"),
];
/// The certificates that they expect, with their keys.
const CERTIFICATES: &[(&str, &str)] = &[
    ("agent1.crt", "agent1.key"),
    ("ca.crt", "ca.key"),
    ("central.crt", "central.key"),
    ("fullchain.pem", "privkey.pem"),
    ("node-agents.crt", "node-agents.key"),
];

#[test]
fn accepts_the_files_that_init_wrote() {
    let site = with_secrets();
    let files: Vec<_> = entries(&folder("init")).iter().flat_map(|release| entries(release)).collect();
    assert!(files.len() >= 14, "{files:#?}");
    for file in files {
        check(&site, &file, &std::fs::read_to_string(&file).expect("readable"));
    }
}

#[test]
fn accepts_the_samples_of_the_manual() {
    let site = with_secrets();
    let files = entries(&folder("manual"));
    assert!(files.len() >= 50, "{files:#?}");
    for file in files {
        let mut sample = std::fs::read_to_string(&file).expect("readable");
        if sample.starts_with("[[source.consumer]]") {
            sample
                .insert_str(0, "[[source]]\ntype = 'kurrentdb'\ncluster = 'orders'\nnodes = ['https://node1:2113']\n");
        }
        if !sample.contains("[[integration]]") {
            sample.push_str("\n[[integration]]\nname = 'console'\nsink = 'console'\n");
        }
        check(&site, &file, &sample);
    }
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    directory.read_dir().expect("readable").map(|entry| entry.expect("readable").path()).collect()
}

fn with_secrets() -> TempDir {
    let site = TempDir::new().expect("created");
    let write = |name: &str, text: &str| std::fs::write(site.path().join(name), text).expect("written");
    for (name, secret) in SECRET_FILES {
        write(name, secret);
    }
    let tls = rcgen::generate_simple_self_signed(["agent1".to_owned()]).expect("a certificate");
    for (certificate, key) in CERTIFICATES {
        write(certificate, &tls.cert.pem());
        write(key, &tls.signing_key.serialize_pem());
    }
    site
}

fn check(site: &TempDir, source: &Path, configuration: &str) {
    let file = site.path().join("tidegate.toml");
    std::fs::write(&file, configuration).expect("written");
    let output = tidegate().arg("check").arg(&file).output().expect("started");
    assert!(output.status.success(), "{}\n{}", source.display(), text(&output));
}
