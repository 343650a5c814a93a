//! `tidegate init`, `status`, `schema` and `completions`.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use tidegate_testkit::acceptance::ClosedPort;

use crate::common::site::Site;
use crate::common::terminal::run_at_terminal;
use crate::common::{Ended, assert_contains, run, tidegate, wait_until};

const SINKS: [&str; 9] = [
    "slack=C0123456789",
    "pagerduty",
    "opsgenie",
    "webhook=https://example.com/hook",
    "cloudwatch-logs=eu-west-1",
    "cloudwatch-metrics=eu-west-1",
    "gcp-logging=my-project",
    "otlp=https://collector.example:4318",
    "console",
];

#[test]
fn the_first_file_is_valid_and_never_replaces_another() {
    let site = Site::new("");
    let file = site.path("all.toml").display().to_string();
    let mut arguments = vec!["init", &file, "--host", "--node", "http://127.0.0.1:2113", "--cluster", "a \"b\""];
    for sink in SINKS {
        arguments.extend(["--integration", sink]);
    }
    let written = run(&arguments);
    assert_eq!(written.code, Some(0), "{written:?}");
    assert_contains(&written.stdout, &["slack-token", "pagerduty-key", "opsgenie-key", "tidegate test --config "]);
    site.write("slack-token", "xoxb-1");
    site.write("pagerduty-key", "0123456789abcdef0123456789abcdef");
    site.write("opsgenie-key", "01234567-89ab-cdef-0123-456789abcdef");
    site.write(
        "gcp-logging-key.json",
        r#"{"client_email":"a","private_key":"b","token_uri":"https://oauth2.example"}"#,
    );
    let checked = run(&["check", &file]);
    assert_eq!(checked.code, Some(0), "{checked:?}");
    assert_contains(&checked.stdout, &["slack:C0123456789", "kurrentdb", "pagerduty"]);

    for (severity, reminders) in [("severity=critical", 3), ("severity=error", 0)] {
        let routed = run(&["route", "--config", &file, "origin=tidegate", "alertname=disk-usage", severity]).stdout;
        assert_contains(&routed, &["\nslack\n", "\npagerduty\n"]);
        assert_eq!(routed.matches("repeat_interval 1 h").count(), reminders, "{routed}");
    }

    assert_contains(&run(&arguments).stderr, &["exists already"]);
    let other = site.path("other.toml").display().to_string();
    assert_contains(&run(&["init", &other, "--integration", "slack"]).stderr, &["--integration slack=…, the ID of"]);
    assert_contains(&run(&["init", &other, "--integration", "slack="]).stderr, &["--integration slack=…, the ID of"]);
    let unknown = run(&["init", &other, "--integration", "slak=C0123456789"]);
    assert_eq!(unknown.code, Some(2), "{unknown:?}");
    assert_contains(&unknown.stderr, &["unknown sink \"slak\"", "pagerduty, slack"]);
    let invalid = run(&["init", &other, "--node", "not a url", "--integration", "slack=C0123456789"]);
    assert!(invalid.code == Some(2) && !site.path("other.toml").exists(), "{invalid:?}");
    assert_contains(&invalid.stderr, &["not a url"]);
    let invalid = run(&["init", &other, "--integration", "slack=not a channel"]);
    assert!(invalid.code == Some(2) && !site.path("other.toml").exists(), "{invalid:?}");
}

fn answer(file: &str, dialogue: &[(&str, &str)]) -> Ended {
    run_at_terminal(tidegate(&["init", file]), dialogue)
}

#[test]
fn invalid_answers_are_asked_again_and_secrets_stay_private() {
    const KEY: &str = "0123456789abcdef0123456789abcdef";
    let site = Site::new("");
    let file = site.path("first.toml").display().to_string();
    let ended = answer(
        &file,
        &[
            ("Addresses", "ftp://127.0.0.1\n"),
            ("Addresses", "https://127.0.0.1:2113, https://127.0.0.1:2114\n"),
            ("Name of the cluster", "orders\n"),
            ("Database user", "ops\n"),
            ("Password", "$HIDDEN_WORD\n"),
            ("CA certificate", "missing.crt\n"),
            ("CA certificate", "\n"),
            ("voting nodes", "0\n"),
            ("voting nodes", "5\n"),
            ("cores", "four\n"),
            ("cores", "0\n"),
            ("cores", "4\n"),
            ("Memory", "much\n"),
            ("Memory", "16GiB\n"),
            ("this machine", "maybe\n"),
            ("this machine", "n\n"),
            ("Send alerts", "pager\n"),
            ("Send alerts", "PagerDuty\n"),
            ("Integration key", &format!("{KEY}\n")),
            ("Send alerts", "slack\n"),
            ("Slack channel", "not a channel\n"),
            ("Slack channel", "C0123456789\n"),
            ("Bot token", "\n"),
            ("Acknowledge button", "yes\n"),
            ("App-level token", "xapp-1-s3cret\n"),
            ("Send alerts", "opsgenie\n"),
            ("API key", "xoxb-1\n"),
            ("warning: ", "\n"),
            ("Heartbeat URL", "\n"),
        ],
    );
    assert_eq!(ended.code, Some(0), "{ended:?}");
    assert_contains(&ended.stdout, &["save the secret in the file slack-token", "http://127.0.0.1:2115"]);
    let text = fs::read_to_string(&file).expect("written");
    assert_contains(
        &text,
        &[
            "\n[status]",
            "\napp_token = ",
            "\nexpected_nodes = 5\n",
            "\ncredentials = ",
            "\nphysical_cores = 4\n",
            "\nphysical_memory = ",
        ],
    );
    for (name, secret) in
        [("kurrentdb-password", "$HIDDEN_WORD"), ("pagerduty-key", KEY), ("slack-app-token", "xapp-1-s3cret")]
    {
        assert_eq!(fs::read_to_string(site.path(name)).expect(name), secret);
        assert_eq!(fs::metadata(site.path(name)).expect(name).permissions().mode() & 0o777, 0o600);
        assert!(!format!("{ended:?}{text}").contains(secret), "{ended:?}");
    }
    site.write("slack-token", "xoxb-1");
    assert_eq!(run(&["check", &file]).code, Some(0));
}

#[test]
fn dialogue_takes_googles_indented_key_and_asks_for_a_heartbeat_last() {
    let key = "{\n  \"client_email\": \"a\",\n  \"private_key\": \"b\",\n  \"token_uri\": \"https://a.example\"\n}\n";
    for (answers, has_heartbeat) in [(&["ping\n", "https://ping.example/1\n"][..], true), (&["\u{4}"], false)] {
        let site = Site::new("");
        let file = site.path("first.toml").display().to_string();
        let mut dialogue = vec![("Addresses", "\n"), ("cluster", "\n"), ("Send", "gcp-logging\n"), ("project", "p\n")];
        dialogue.extend([("JSON key", key), ("Send", "\n")]);
        dialogue.extend(answers.iter().map(|answer| ("Heartbeat URL", *answer)));
        assert_eq!(answer(&file, &dialogue).code, Some(0));
        assert_eq!(site.path("heartbeat-url").exists(), has_heartbeat);
        // The key is also valid as Google saves it.
        site.write("gcp-logging-key.json", key);
        let check = run(&["check", &file]);
        assert_eq!((check.code, check.stdout.contains("No heartbeat")), (Some(0), !has_heartbeat), "{check:?}");
    }
}

#[test]
fn a_cancelled_dialogue_writes_nothing() {
    let site = Site::new("");
    let file = site.path("first.toml").display().to_string();
    for key in ["\u{3}", "\u{4}"] {
        let ended = answer(&file, &[("Addresses", "\n"), ("cluster", "\n"), ("Send", "opsgenie\n"), ("API key", key)]);
        assert_contains(&ended.stderr, &["cancelled"]);
        assert!(ended.code == Some(1) && !site.path("first.toml").exists(), "{ended:?}");
    }
}

#[test]
fn a_file_with_a_connection_string_is_private() {
    let site = Site::new("");
    let file = site.path("first.toml").display().to_string();
    assert_eq!(run(&["init", &file, "--node", "kurrentdb://ops:word@127.0.0.1:2113", "--cores", "2"]).code, Some(0));
    assert_eq!(fs::metadata(&file).expect("written").permissions().mode() & 0o777, 0o600);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn status_lists_open_issues_and_integrations() {
    let site = Site::new(
        "[[source]]\ntype = \"host\"\ninterval = \"100ms\"\n\n[detector.memory-usage]\nopen = { above = 0.000001 }\n\n\
         [[integration]]\nname = \"ops\"\nsink = \"console\"\n",
    );
    let agent = site.start();
    wait_until("an issue", || site.run(&["status"]).stdout.contains("Memory on node")).await;
    assert_contains(&site.succeed(&["status"]), &["Open issues: ", "  host: working\n", "  ops: working; delivered "]);
    let version = run(&["--version"]).stdout;
    assert_contains(&version, &[env!("CARGO_PKG_VERSION"), env!("TIDEGATE_BUILD_COMMIT")]);
    assert_contains(&site.succeed(&["status"]), &[&version.replace("tidegate", "Version:")]);
    agent.stop().await;
    assert_contains(&site.fail(&["status"]), &["the agent is not running"]);
}

#[test]
fn schema_prints_the_keys_as_json() {
    let schema: serde_json::Value = serde_json::from_str(&run(&["schema"]).stdout).expect("JSON");
    assert_eq!(schema["properties"]["state_dir"]["type"], serde_json::json!(["string", "object"]));
}

#[test]
fn completions_know_the_commands() {
    assert_contains(&run(&["completions", "bash"]).stdout, &["_tidegate()", "simulate"]);
}

#[tokio::test]
async fn a_slow_reader_gets_the_whole_output() {
    let commands: [&[&str]; 3] = [&["schema"], &["completions", "bash"], &["manual-page"]];
    let children = commands.map(|args| tidegate(args).spawn().expect("started"));
    tokio::time::sleep(Duration::from_secs(3)).await;
    for (args, child) in commands.into_iter().zip(children) {
        let output = child.wait_with_output().expect("ended");
        assert!(output.status.success() && output.stderr.is_empty(), "{args:?}");
        assert_eq!(output.stdout.len(), run(args).stdout.len(), "{args:?}");
    }
}

#[test]
fn a_single_pager_gets_warnings_and_accepts_another_route() {
    let site = Site::new("");
    let file = site.path("first.toml").display().to_string();
    assert_eq!(run(&["init", &file, "--integration", "pagerduty"]).code, Some(0));
    site.write("pagerduty-key", "a".repeat(32));
    let text = fs::read_to_string(&file).expect("written");
    site.write("first.toml", text + "[[integration.route]]\nmatch = 'alertname=store-failing'\n");
    let checked = run(&["check", &file]);
    assert_eq!(checked.code, Some(0));
    assert_eq!((checked.stdout + &checked.stderr).matches("this route never applies").count(), 1);
    let routed = run(&["route", "--config", &file, "origin=tidegate", "alertname=disk-usage", "severity=warning"]);
    assert_contains(&routed.stdout, &["\npagerduty\n"]);
}

#[test]
fn one_address_finds_the_other_nodes() {
    let site = Site::new("");
    let file = site.path("first.toml").display().to_string();
    assert_eq!(run(&["init", &file, "--node", "http://127.0.0.1:2113"]).code, Some(0));
    assert_contains(&fs::read_to_string(&file).expect("written"), &["\ndiscover = true\n"]);
}

#[test]
fn the_directory_can_be_moved() {
    let certificate = rcgen::generate_simple_self_signed(["ca".to_owned()]).expect("a certificate").cert.pem();
    for (directory, file, ca_file) in [
        ("trial", "tidegate.toml", "./tls/ca.crt"),
        ("trial", "tidegate.toml", "../ca.crt"),
        (".", "trial/tidegate.toml", "trial/tls/ca.crt"),
        (".", "trial/tidegate.toml", "ca.crt"),
    ] {
        let site = Site::new("");
        site.write("trial/tls/ca.crt", &certificate);
        site.write("ca.crt", &certificate);
        let mut init =
            tidegate(&["init", file, "--node", "https://db.invalid:2113", "--user", "ops", "--ca-file", ca_file]);
        assert_eq!(Ended::of(init.current_dir(site.path(directory))).code, Some(0));
        site.write("trial/kurrentdb-password", "s3cret");
        fs::rename(site.path("trial"), site.path("moved")).expect("renamed");
        let checked = run(&["check", &site.path("moved/tidegate.toml").display().to_string()]);
        assert_eq!(checked.code, Some(0), "{ca_file}: {checked:?}");
    }
}

#[test]
fn cloudwatch_gets_the_policy_of_the_manual_and_keeps_that_of_another_file() {
    let site = Site::new("");
    let other = site.write("tidegate-policy.json", "{}");
    let file = site.path("first.toml").display().to_string();
    let node = ClosedPort::reserve();
    let printed =
        run(&["init", &file, "--node", &node.url(), "--integration", SINKS[4], "--integration", SINKS[5]]).stdout;
    assert_contains(
        &printed,
        &["--policy-name tidegate-policy-2 ", "sudo tidegate init /etc/tidegate/tidegate.toml --node-agents HOST"],
    );
    assert_eq!(fs::read_to_string(other).expect("kept"), "{}");
    let statements =
        |policy: &str| serde_json::from_str::<serde_json::Value>(policy).expect("JSON")["Statement"].clone();
    let in_manual = crate::manual::blocks(include_str!("../../../docs/sinks/cloudwatch.md"), "json");
    let policies = in_manual.filter(|block| block.contains("Statement"));
    let expected: serde_json::Value = policies.map(|policy| statements(policy)[0].clone()).collect();
    assert_eq!(statements(&fs::read_to_string(site.path("tidegate-policy-2.json")).expect("written")), expected);
    let tutorial = include_str!("../../../docs/start.md");
    assert_eq!(statements(crate::manual::blocks(tutorial, "json").next().expect("a policy")), expected);
    let commands = crate::manual::blocks(tutorial, "sh").find(|block| block.contains("aws logs")).expect("commands");
    let commands = commands
        .replace("tidegate-policy", "tidegate-policy-2")
        .replace("file://", &format!("file://{}", site.path("").display()));
    assert_contains(&printed, &commands.trim().lines().collect::<Vec<_>>());
}

#[test]
fn pager_waits_only_next_to_a_chat() {
    let chats =
        ["slack=C1", "discord", "teams", "google-chat", "telegram=1", "ntfy=a", "email=a.test,a@a.test,b@a.test"];
    let others = [("console", "pagerduty"), ("webhook=https://a.test", "pagerduty"), ("opsgenie", "pagerduty")];
    let waiting = chats.into_iter().zip(["pagerduty", "opsgenie", "jsm"].into_iter().cycle());
    for ((first, pager), waits) in waiting.map(|pair| (pair, true)).chain(others.map(|pair| (pair, false))) {
        let site = Site::new("");
        let path = site.path("first.toml").display().to_string();
        assert_eq!(run(&["init", &path, "--integration", first, "--integration", pager]).code, Some(0), "{first}");
        assert_eq!(fs::read_to_string(path).expect("written").contains("\nescalate_after"), waits, "{first} {pager}");
    }
}

#[test]
fn printed_step_creates_a_new_database_user_with_any_password() {
    let init = |site: &Site, user| {
        let arguments = ["init", "new.toml", "--node", "https://127.0.0.1:1", "--expected-nodes", "3", "--user", user];
        Ended::of(tidegate(&arguments).current_dir(site.path(""))).stdout
    };
    assert!(!init(&Site::new(""), "admin").contains("/users"));
    let site = Site::new("");
    let printed = init(&site, "it's me");
    site.write("kurrentdb-password", "a\"b\\c %s\n");
    let (step, _) = printed.split_once("/users").expect("a step");
    let (body, request) = step[step.find("printf").expect("a command")..].split_once("| curl").expect("a pipe");
    let body = Ended::of(std::process::Command::new("sh").args(["-c", body]).current_dir(site.path(""))).stdout;
    let expected =
        serde_json::json!({ "loginName": "it's me", "fullName": "it's me", "groups": [], "password": "a\"b\\c %s" });
    assert_eq!(serde_json::from_str::<serde_json::Value>(&body).expect("JSON"), expected);
    assert!(request.ends_with("https://127.0.0.1:1"), "{request}");
    assert_contains(
        &printed,
        &["-g tidegate kurrentdb-password /etc/tidegate/\n", "new.toml /etc/tidegate/tidegate.toml\n"],
    );
}
