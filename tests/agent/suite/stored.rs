//! `explain`, `dead`, `replay` and `repair` from a shell without the secrets of the service.

use tidegate_testkit::acceptance::ClosedPort;

use crate::common::site::Site;
use crate::common::{assert_contains, run, wait_until};

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn stored_state_needs_neither_secrets_nor_a_valid_file() {
    let port = ClosedPort::reserve();
    let config = format!(
        "[[source]]\ntype = \"host\"\ninterval = \"100ms\"\n\n\
         [detector.memory-usage]\nopen = {{ above = 0.000001 }}\ncritical = 1.0\n\n\
         [[integration]]\nname = \"pager\"\nsink = \"pagerduty\"\nendpoint = \"{}\"\nrouting_key = {{ file = \"key\" }}\n",
        port.url()
    );
    let site = Site::new(&config);
    let key = site.write("key", "0123456789abcdef0123456789abcdef");
    let agent = site.start();
    agent.wait_until_started().await;
    // The log has the issue before the state folder does.
    wait_until("an issue", || site.run(&["explain", "memory-usage"]).stdout.contains("go to:")).await;
    std::fs::remove_file(key).expect("removed");
    let file = format!("state_dir = \"state\"\n{config}\n[[integration]]\nname = \"new\"\nsnik = \"console\"\n");
    site.write("tidegate.toml", file);
    let answers = || {
        assert_contains(&site.run(&["explain", "memory-usage"]).stdout, &["memory-usage", "go to:\n    pager\n"]);
        assert_eq!(site.run(&["dead", "list"]).stdout, "There are no dead letters.\n");
        let replay = site.run(&["replay", "--integration", "pager", "--from", "1h", "--dry-run"]);
        assert_contains(&replay.stdout, &["Memory on node", "Dry run: nothing was sent."]);
    };
    answers();
    agent.stop().await;
    answers();
    assert_contains(&site.run(&["dead", "list"]).stderr, &["integrations with errors are left out"]);
    assert_eq!(site.run(&["repair"]).stdout, "The logs are not damaged.\n");

    // A file that is not TOML, and none at all.
    site.write("tidegate.toml", "state_dir = state\n");
    assert_contains(&site.run(&["explain", "memory-usage"]).stderr, &["text needs quotes", "--state-dir FOLDER"]);
    let state = site.path("state").display().to_string();
    let explained = run(&["explain", "memory-usage", "--state-dir", &state]);
    assert!(explained.code == Some(0) && explained.stdout.contains("memory-usage"), "{explained:?}");
    let other = run(&["dead", "list", "--state-dir", "/"]);
    assert_eq!((other.code, &*other.stderr), (Some(1), "tidegate: / is not a state folder of tidegate\n"));
}

#[test]
fn error_of_an_export_ends_with_its_cause() {
    let site = Site::new(&format!(
        "[shared_state]\npostgres = \"postgres://tidegate@127.0.0.1/a?sslmode=maybe\"\ntoken = \"{}\"\n\
         advertise = \"http://127.0.0.1:2115\"\n[status]\nlisten = \"127.0.0.1:2115\"\n\
         [[integration]]\nname = \"screen\"\nsink = \"console\"\n",
        "t".repeat(32)
    ));
    let error = site.run(&["state", "export"]).stderr;
    assert!(error.contains("the PostgreSQL URL") && !error.ends_with(": invalid\n"), "{error}");
}
