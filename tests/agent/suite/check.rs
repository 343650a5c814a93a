//! `tidegate check`, and how all commands report an invalid file.

use tidegate_testkit::acceptance::ClosedPort;
use tidegate_testkit::kurrentdb::{Cluster, Version};
use tidegate_testkit::server::{Server, text};

use crate::common::site::Site;
use crate::common::{Ended, assert_contains, run};

#[test]
fn all_commands_report_an_invalid_file_in_the_same_way() {
    let site = Site::new("[[integration]]\nname = \"a\"\nsnik = \"console\"\nsink = \"console\"\n");
    let ended = site.run(&["check"]);
    let Ended { code, stdout, stderr } = &ended;
    assert_eq!((*code, stdout.as_str()), (Some(2), ""), "{stderr}");
    let location = format!("{}:4:1", site.path("tidegate.toml").display());
    assert_contains(stderr, &["did you mean `sink`?", &location, "\n1 error in "]);
    for command in ["run", "test", "simulate"] {
        assert_eq!(site.run(&[command]), ended, "{command}");
    }
    let missing = site.path("none.toml").display().to_string();
    let ended = run(&["check", "--config", &missing]);
    assert!(ended.code == Some(2) && ended.stderr.starts_with(&format!("error: cannot read {missing}: ")), "{ended:?}");
}

#[test]
fn check_describes_a_valid_file() {
    let site = Site::new(
        "[status]\nlisten = \"127.0.0.1:2115\"\n\n[[source]]\ntype = \"host\"\nnode = \"n\"\nvolumes = [\"/data\"]\n\n\
         [[integration]]\nname = \"ops\"\ndescription = \"On call\"\nsink = \"slack\"\nchannel_id = \"C01\"\n\
         token = \"s3cret\"\nmin_severity = \"error\"\ncluster_ids = [\"orders\"]\n\n[intake]\ntoken = \"s3cret\"\n\n\
         [detector.disk-usage]\nopen = { above = \"70%\" }\n\n\
         [[mute]]\nnode = \"n\"\ndays = [\"sat\"]\nstart = \"22:00\"\nend = \"04:00\"\nreason = \"Updates.\"\n",
    );
    let path = site.path("tidegate.toml").display().to_string();
    let Ended { code, stdout, stderr } = run(&["check", &path]);
    assert_eq!((code, stderr.as_str()), (Some(0), ""), "{stdout}");
    assert_contains(
        &stdout,
        &[
            "tidegate.toml is valid:\n",
            "  source        host: node n, /data on node n\n",
            "  detector      disk-usage: opens above 70 % for 2 min, critical from 90 %, closes below 70 %\n",
            "  detectors     31 with their defaults\n",
            "  integration   ops (On call): issues, notifications from error of orders to slack:C01\n",
            "  mute          all issues on node n: Sat from 22:00 to 04:00 UTC (Updates.)\n",
            &format!("  state         {}\n", site.path("state").display()),
            "  access        full: root, the agent's user, and the holders of the token from `sudo cat ",
            "  health        http://127.0.0.1:2115/health/live, http://127.0.0.1:2115/health/ready\n",
            "  notifications http://127.0.0.1:2115/v1/notifications, with the token\n",
        ],
    );
    let last = stdout.lines().last().expect("a line");
    assert!(last.starts_with("warning: integration ops accepts only events of orders, which no source"), "{stdout}");
    assert!(!stdout.contains("s3cret") && stdout.lines().count() <= 20, "{stdout}");
    let all = site.run(&["check", "--verbose"]).stdout;
    assert_contains(&all, &["  detector      core-load: opens above 2 per core, closes below 2 per core for 5 min\n"]);
}

#[test]
fn probe_fails_if_a_node_cannot_be_read() {
    let port = ClosedPort::reserve();
    let site = Site::new(&format!(
        "[[source]]\ntype = \"kurrentdb\"\ncluster = \"orders\"\nnodes = [\"{}\"]\nphysical_cores = 4\n\n\
         [[integration]]\nname = \"ops\"\nsink = \"console\"\n",
        port.url()
    ));
    let Ended { code, stdout, stderr } = site.run(&["check", "--probe"]);
    assert_eq!(code, Some(1), "{stdout}");
    assert_contains(&stdout, &["\nkurrentdb:\n  FAILED       cannot read /gossip: connection refused (node "]);
    assert_contains(&stderr, &["source kurrentdb failed the check"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn probe_prints_advice_and_succeeds() {
    let cluster = Cluster::builder().insecure().with_version(Version::V25_0).build();
    let nodes = cluster.serve().await.expect("free ports");
    let site = Site::new(&format!(
        "[[source]]\ntype = \"kurrentdb\"\ncluster = \"orders\"\nnodes = {:?}\n\n\
         [[integration]]\nname = \"ops\"\nsink = \"console\"\n",
        nodes.urls()
    ));
    let report = site.succeed(&["check", "--probe"]);
    assert_contains(&report, &["\n  advice       cluster orders runs a version without support: 25.0.1 on "]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn probe_sends_the_bearer_token_of_a_cluster() {
    let node = Server::start(|_| text(401, "")).await;
    let site = Site::new(&format!(
        "[[source]]\ntype = \"kurrentdb\"\ncluster = \"orders\"\nnodes = [\"{}\"]\n\
         bearer_token = {{ file = \"token\" }}\n\n[[integration]]\nname = \"ops\"\nsink = \"console\"\n",
        node.url()
    ));
    site.write("token", "s3cret\n");
    assert_contains(&site.run(&["check", "--probe"]).stdout, &["the `bearer_token` has expired"]);
    let received = node.received();
    let header = received.iter().find_map(|one| one.request.headers().get("authorization"));
    assert_eq!(header.expect("a token"), "Bearer s3cret");
}

#[test]
fn repair_reports_a_damaged_state_file() {
    let site = Site::new("[[integration]]\nname = \"ops\"\nsink = \"console\"\n");
    site.write("state/state.redb", "damaged");
    let file = site.path("state/state.redb");
    assert_contains(&site.fail(&["repair"]), &[&format!("cannot read {} (restore a backup", file.display())]);
}

#[test]
fn integration_that_names_logs_needs_a_source_for_them() {
    let (host, tail) = ("type = 'host'", "type = 'tail'\npath = 'logs'");
    for (source, keys, warns) in
        [(host, "source = ['logs', 'issues']", true), (host, "", false), (tail, "source = ['logs', 'issues']", false)]
    {
        let site = Site::new(&format!("[[source]]\n{source}\n[[integration]]\nname = 'a'\nsink = 'console'\n{keys}"));
        for command in ["check", "test"] {
            let text = site.succeed(&[command]);
            assert_eq!(text.contains("integration a will receive no log lines"), warns, "{text}");
        }
    }
}

#[test]
fn log_service_is_a_recipient_only_without_a_chat_or_a_pager() {
    let sources = "[[source]]\ntype = 'host'\ncluster = 'orders'\n[[source]]\ntype = 'host'\ncluster = 'payments'\n";
    let logs = crate::common::services::cloudwatch([String::new(), String::new()]);
    let chat = crate::common::slack::integration(
        "chat",
        "http://127.0.0.1:1",
        "cluster_ids = ['orders']\nescalate_after = '5m'",
    );
    assert_contains(
        &Site::new(&format!("{sources}{logs}{chat}")).succeed(&["check"]),
        &["no integration receives these issues of cluster payments", "do not count", "the first is chat, after 5 min"],
    );
    assert!(!Site::new(&format!("{sources}{logs}")).succeed(&["check"]).contains("no integration"));
}

#[test]
fn command_in_another_directory_names_the_flag_for_the_file() {
    let directory = tempfile::tempdir().expect("created");
    for words in
        [&["ack", "01a2"][..], &["status"], &["health"], &["check"], &["reload"], &["mute", "list"], &["metrics"]]
    {
        let ended = crate::common::Ended::of(crate::common::tidegate(words).current_dir(&directory));
        assert_contains(&ended.stderr, &["name the file with --config FILE"]);
    }
}
