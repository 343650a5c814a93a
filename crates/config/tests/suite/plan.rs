//! Valid configurations and the components built from them.

use std::time::Duration;

use tidegate_base::Secret;
use tidegate_config::{Config, Plan};
use tidegate_event::{EventKind, LogLevel, Severity};
use tidegate_router::{Policy, Subscription};
use tidegate_sink::Rate;

use crate::pager::registry;

const FULL: &str = include_str!("full.toml");

fn plan(text: &str) -> Plan {
    let config = Config::parse("tidegate.toml", text).expect("valid TOML");
    config.build(&registry()).unwrap_or_else(|errors| panic!("{errors}"))
}

/// Builds a configuration with an integration, followed by `keys`.
fn with(keys: &str) -> Plan {
    plan(&format!("[[integration]]\nname = \"ops\"\nsink = \"console\"\n{keys}"))
}

#[test]
fn a_configured_certificate_threshold_no_longer_fits_the_lifetime() {
    for (keys, expected) in [
        ("", "30 d before the date (at most a quarter of the lifetime), critical from 7 d (at most a tenth"),
        ("open = { below = '3d' }", "3 d before the date, critical from 3 d (at most a tenth"),
        ("open = { below = '3d' }\ncritical = '1d'", "critical from 1 d, closes"),
    ] {
        let rule =
            with(&format!("[detector.certificate-expiry]\n{keys}")).detector_rule("certificate-expiry").to_owned();
        assert!(rule.contains(expected), "{rule}");
    }
}

#[test]
fn builds_all_components_of_a_full_file() {
    let plan = plan(FULL);
    let sources: Vec<_> = plan.sources().iter().map(|one| one.source().name().to_owned()).collect();
    assert_eq!(sources, ["host", "second", "tail", "app", "proxy"]);
    let named: Vec<_> = plan.sources()[0].resources().iter().map(ToString::to_string).collect();
    assert_eq!(named[1], "/var/lib/kurrentdb on node 10.0.0.1:2113 of cluster local");
    let detectors: Vec<_> = plan.detectors().collect();
    assert!(!detectors.contains(&"cluster-consensus"), "disabled");
    assert!(detectors.contains(&"node-fatal") && detectors.contains(&"scavenge-failed"), "enabled");
    assert_eq!(plan.status(), Some("127.0.0.1:2115".parse().expect("an address")));
    assert_eq!(plan.intake_token(), Some(&Secret::literal("s3cret")));

    let ops = plan.integration("ops").expect("named");
    assert_eq!((ops.kind(), ops.description()), ("pager", Some("Cluster health to the pager")));
    let integration = ops.integration();
    let subscription = Subscription::new([EventKind::Issue, EventKind::Notification])
        .with_clusters(["orders"])
        .with_min_severity(Severity::Warning)
        .with_mute(true);
    assert_eq!(*integration.subscription(), subscription);
    let policy = Policy::new().with_update_interval(Duration::from_mins(10)).with_linger(Duration::from_secs(2));
    assert_eq!(*integration.policy(), policy);
    let profile = integration.sink().profile();
    assert_eq!(&**profile.destination(), "pager:7 5000 Secret(env PATH, ***)");
    assert_eq!(profile.rate(), Some(Rate::new(10, Duration::from_secs(1))));

    let logs = plan.integration("logs").expect("named").integration();
    assert_eq!(*logs.subscription(), Subscription::new([EventKind::Log]).with_min_level(LogLevel::Warning));
    let mutes: Vec<_> = plan.mutes().iter().map(|one| format!("{}: {}", one.matcher(), one.schedule())).collect();
    let expected = [
        "node-restarting on cluster orders, for ops: Sat, Sun from 22:00 to 04:00 Europe/Berlin",
        "all issues on node 10.0.0.1:2113: from 2026-11-24 03:00:00 UTC to 2026-11-24 04:00:00 UTC",
    ];
    assert_eq!((mutes.as_slice(), plan.mutes()[0].reason()), (&expected.map(str::to_owned)[..], "Weekly updates."));
    assert!(plan.into_router().build().is_ok());
}

#[test]
fn default_detectors_and_event_kinds() {
    let plan = with("");
    let detectors: Vec<_> = plan.detectors().collect();
    let mut standard: Vec<_> = tidegate_detect::standard().iter().map(|one| one.kind().to_owned()).collect();
    standard.sort_unstable();
    assert_eq!(detectors, standard);
    let expected = Subscription::new([EventKind::Issue, EventKind::Notification]);
    assert_eq!(*plan.integrations()[0].integration().subscription(), expected);
    assert_eq!((plan.status(), plan.intake_token(), plan.sources().len()), (None, None, 0));
}

#[test]
fn info_is_a_log_level() {
    for word in ["info", "information"] {
        let plan = with(&format!("min_level = \"{word}\"\n"));
        let subscription = plan.integrations()[0].integration().subscription().clone();
        let expected = Subscription::new([EventKind::Issue, EventKind::Notification]);
        assert_eq!(subscription, expected.with_min_level(LogLevel::Information), "{word}");
    }
}

#[test]
fn stale_after_must_be_three_intervals() {
    // The default adapts to the interval.
    with("[[source]]\ntype = \"host\"\ninterval = \"5m\"\n");
    let text = "[[source]]\ntype = \"host\"\ninterval = \"5m\"\n[detector.core-load]\nstale_after = \"10m\"\n";
    let config = Config::parse("a.toml", format!("{text}[[integration]]\nname = \"a\"\nsink = \"console\"\n"));
    let errors = config.expect("valid TOML").build(&registry()).expect_err("too short");
    let error = errors.iter().next().expect("one");
    assert_eq!((errors.iter().len(), error.line(), error.column()), (1, Some(5), Some(15)), "{errors}");
}

#[test]
fn supports_aliases_and_custom_sinks() {
    let registry = registry().with_alias("beeper", "pager");
    let text = "[[integration]]\nname = \"a\"\nsink = \"beeper\"\nnumber = 3\npin = \"1\"\n";
    let plan =
        Config::parse("a.toml", text).expect("valid TOML").build(&registry).unwrap_or_else(|errors| panic!("{errors}"));
    assert_eq!(plan.integrations()[0].kind(), "pager");
}

#[test]
fn relative_paths_of_secrets_start_in_the_folder_of_the_file() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("pin"), "1234\n").expect("written");
    let file = folder.path().join("tidegate.toml");
    let text = "[[integration]]\nname = \"a\"\nsink = \"pager\"\nnumber = 3\npin = { file = \"pin\" }\n";
    std::fs::write(&file, text).expect("written");
    let config = Config::read(&file).expect("readable");
    let plan = config.build(&registry()).unwrap_or_else(|errors| panic!("{errors}"));
    let destination = plan.integrations()[0].integration().sink().profile().destination().to_string();
    assert!(destination.contains(&folder.path().join("pin").display().to_string()), "{destination}");
}

#[test]
fn only_complete_json_may_have_several_lines_in_a_secret_file() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("tidegate.toml");
    let text = "[[integration]]\nname = \"a\"\nsink = \"pager\"\nnumber = 3\npin = { file = \"pin\" }\n";
    std::fs::write(&file, text).expect("written");
    for (secret, expected) in [
        ("{\n  \"type\": \"service_account\"\n}\n", None),
        ("{\r\n\t\"type\": \"service_account\"\r\n}\r\n", None),
        ("{\n  \"type\": \"serv", Some("is not a complete JSON object")),
        ("12\n34\n", Some("must be a single line")),
    ] {
        std::fs::write(folder.path().join("pin"), secret).expect("written");
        let error = Config::read(&file).expect("readable").build(&registry()).err().map(|errors| errors.to_string());
        match (expected, error) {
            (Some(expected), Some(error)) => assert!(error.contains(expected), "{error}"),
            (expected, error) => assert_eq!(expected, error.as_deref(), "{secret:?}"),
        }
    }
}

#[test]
fn without_sources_keeps_integrations() {
    let plan = plan(FULL).without_sources();
    assert_eq!((plan.sources().len(), plan.integrations().len()), (0, 2));
}

#[test]
fn builds_cloudwatch_sinks() {
    let plan = plan(
        r#"
        [[integration]]
        name = "numbers"
        sink = "awsCloudWatchMetrics"
        source = ["metrics", "issues"]
        region = "eu-west-1"
        namespace = "Databases"
        labels = ["disk"]
        on_unconfirmed = "drop"
        access_key_id = "AKIA0123456789ABCDEF"
        secret_access_key = "0123456789/0123456789+0123456789"

        [[integration]]
        name = "lines"
        sink = "awsCloudWatchLogs"
        source = "logs"
        region = "eu-west-1"
        group_name = "kurrentdb"
        create_group = true
        oversize = "split"
        profile = "tidegate"
        "#,
    );
    let destination =
        |name| plan.integration(name).expect("named").integration().sink().profile().destination().clone();
    assert_eq!(&*destination("numbers"), "cloudwatch-metrics:eu-west-1:Databases");
    assert_eq!(&*destination("lines"), "cloudwatch-logs:eu-west-1:kurrentdb");
    let profile = plan.integration("numbers").expect("named").integration().sink().profile().clone();
    assert_eq!(profile.linger(), Duration::from_mins(1), "CloudWatch aggregates by the minute");
}

#[test]
fn builds_slack_sinks_with_a_token_or_a_webhook() {
    let text = r#"
        [[integration]]
        name = "bot"
        sink = "slack"
        channel_id = "C0123456789"
        token = { env = "PATH" }
        endpoint = "http://slack.example/api"
        allow_http = true
        timeout = "3s"
        update_interval = "10m"

        [[integration]]
        name = "hook"
        sink = "slack"
        webhook_url = "https://hooks.slack.com/services/T/B/x"
    "#;
    let plan = plan(text);
    let destination =
        |name| plan.integration(name).expect("named").integration().sink().profile().destination().clone();
    assert_eq!((&*destination("bot"), &*destination("hook")), ("slack:C0123456789", "slack-webhook"));
    let policy = plan.integrations()[0].integration().policy().clone();
    assert_eq!(policy, Policy::new().with_update_interval(Duration::from_mins(10)).with_new_issues_per_minute(10));
}

#[test]
fn state_folder_defaults_to_the_folder_of_the_file() {
    let integration = "[[integration]]\nname = \"a\"\nsink = \"console\"\n";
    let storage = |keys: &str| {
        let config =
            Config::parse("/etc/tidegate/tidegate.toml", format!("{keys}\n{integration}")).expect("valid TOML");
        config.build(&registry()).unwrap_or_else(|errors| panic!("{errors}")).storage().clone()
    };
    let path = |storage: &tidegate_config::Storage| storage.dir().map(|dir| dir.display().to_string());
    let default = storage("");
    assert_eq!(path(&default).as_deref(), Some("/etc/tidegate/tidegate-state"));
    assert_eq!(default.bulk_bytes(), 1 << 30);
    let other = storage("state_dir = \"/var/lib/tidegate\"\nbulk_size = \"2GiB\"");
    assert_eq!(path(&other).as_deref(), Some("/var/lib/tidegate"));
    assert_eq!(other.bulk_bytes(), 2 << 30);
    assert_eq!(path(&storage("state_dir = \"\"")), None);
}

#[test]
fn bulk_size_has_a_minimum() {
    let text = "bulk_size = \"64KiB\"\n[[integration]]\nname = \"a\"\nsink = \"console\"\n";
    let errors = Config::parse("tidegate.toml", text).expect("valid TOML").build(&registry()).expect_err("too small");
    assert!(errors.to_string().contains("`bulk_size` is too small; it must be at least \"1MiB\""), "{errors}");
}

const CLUSTER: &str = r#"
[[source]]
type = "kurrentdb"
cluster = "orders"
nodes = ["https://10.0.0.1:2113", "https://10.0.0.2:2113", "https://10.0.0.3:2113"]
credentials = { username = "ops", password = "pass" }
gossip_interval = "20s"
"#;

#[test]
fn cluster_source_names_its_nodes_and_missing_figures() {
    let plan = with(CLUSTER);
    let source = &plan.sources()[0];
    assert_eq!(source.source().name(), "kurrentdb");
    let named: Vec<_> = source.resources().iter().map(ToString::to_string).collect();
    assert_eq!(named[..2], ["cluster orders", "node 10.0.0.1:2113 of cluster orders"]);
    assert_eq!(source.notes().len(), 3, "{:?}", source.notes());
    assert!(source.notes()[0].starts_with("core-load is unknown: "), "{:?}", source.notes());
    let complete = with(&format!("{CLUSTER}physical_cores = 4\nphysical_memory = \"16GiB\"\n"));
    assert_eq!(complete.sources()[0].notes(), [""; 0]);
}

#[test]
fn host_source_takes_precedence_for_its_node() {
    let host = |cluster: &str, node: &str| {
        let host = format!("[[source]]\ntype = \"host\"\ncluster = \"{cluster}\"\nnode = \"{node}\"\n");
        let plan = with(&format!("{CLUSTER}{host}"));
        let noted: Vec<String> = plan.sources().iter().flat_map(|source| source.notes().to_vec()).collect();
        (plan.sources().iter().map(|one| one.source().name().to_owned()).collect::<Vec<_>>(), noted)
    };
    let (names, notes) = host("orders", "10.0.0.2:2113");
    assert_eq!(names, ["kurrentdb", "host"], "in the order of the file");
    assert!(notes.len() == 2 && !notes.iter().any(|note| note.contains("10.0.0.2")), "{notes:?}");
    assert_eq!(host("orders", "10.0.0.9:2113").1.len(), 3, "another node");
    assert_eq!(host("stock", "10.0.0.2:2113").1.len(), 3, "another cluster");
}

#[test]
fn a_listed_node_agent_takes_precedence_for_its_node() {
    let agents = "[[source]]\ntype = \"agents\"\ntoken = \"t\"\nnodes = [\"orders/10.0.0.2:2113\"]\n";
    let plan = with(&format!("{CLUSTER}{agents}[status]\nlisten = \"127.0.0.1:0\"\n"));
    let notes = plan.sources()[0].notes();
    assert!(notes.len() == 2 && !notes.iter().any(|note| note.contains("10.0.0.2")), "{notes:?}");
    assert!(plan.detectors().any(|kind| kind == "scavenge-failed"));
}

#[test]
fn the_token_of_node_agents_gives_no_other_access() {
    let errors = |token: &str| {
        let text = format!(
            "[status]\nlisten = \"127.0.0.1:2115\"\ntoken = \"a\"\nread_token = \"b\"\n[intake]\ntoken = \"c\"\n\
             [shared_state]\npostgres = \"postgres://db\"\ntoken = \"0123456789abcdef\"\nadvertise = \"http://a:1\"\n\
             [[source]]\ntype = \"agents\"\ntoken = {token:?}\n[[integration]]\nname = \"ops\"\nsink = \"console\"\n"
        );
        let plan = Config::parse("tidegate.toml", text).expect("valid TOML").build(&registry());
        plan.err().map(|errors| errors.to_string()).unwrap_or_default()
    };
    for (token, other) in [
        ("a", "`token` of `[status]`"),
        ("b", "`read_token` of `[status]`"),
        ("c", "`token` of `[intake]`"),
        ("0123456789abcdef", "`token` of `[shared_state]`"),
    ] {
        assert!(errors(token).contains(&format!("equals {other}, so nodes")), "{}", errors(token));
    }
    assert_eq!(errors("d"), "");
}

#[test]
fn stale_after_of_consensus_must_be_three_gossip_intervals() {
    let text = CLUSTER.replace("20s", "60s") + "[detector.cluster-consensus]\nstale_after = \"100s\"\n";
    let text = format!("[[integration]]\nname = \"ops\"\nsink = \"console\"\n{text}");
    let errors = Config::parse("tidegate.toml", &text).expect("valid TOML").build(&registry()).expect_err("too short");
    assert!(errors.to_string().contains("it must be at least 3 min"), "{errors}");
}

#[test]
fn accepts_the_connection_strings_of_database_clients() {
    let nodes = "nodes = \"esdb://ops:s3cret@10.0.0.1,10.0.0.2:2114?tls=true&nodePreference=leader\"\n";
    let plan = with(&format!("[[source]]\ntype = \"kurrentdb\"\ncluster = \"orders\"\n{nodes}"));
    let named: Vec<_> = plan.sources()[0].resources().iter().map(ToString::to_string).collect();
    let expected = ["cluster orders", "node 10.0.0.1:2113 of cluster orders", "node 10.0.0.2:2114 of cluster orders"];
    assert_eq!(named, expected);
    assert!(!format!("{plan:?}").contains("s3cret"), "{plan:?}");
    let each = "nodes = [\"esdb://ops:s3cret@a\", \"esdb://ops:s3cret@b\"]\n";
    let plan = with(&format!("[[source]]\ntype = \"kurrentdb\"\ncluster = \"orders\"\n{each}"));
    assert_eq!(plan.sources()[0].resources().len(), 3);
}

#[test]
fn integrations_need_neither_secrets_nor_a_valid_file() {
    let text = "[[source]]\ntype = \"hots\"\n\
                [[integration]]\nname = \"a\"\nsink = \"pagerduty\"\nrouting_key = { env = \"TIDEGATE_NOT_SET\" }\n\
                [[integration]]\nname = \"b\"\nsink = \"console\"\nmin_sevirity = \"error\"\n";
    let config = Config::parse("tidegate.toml", text).expect("valid TOML");
    let (integrations, errors) = config.integrations(&registry());
    let names: Vec<_> = integrations.iter().map(|planned| &**planned.integration().name()).collect();
    assert_eq!((names.as_slice(), errors.map(|errors| errors.iter().len())), (["a"].as_slice(), Some(1)));
    assert_eq!(config.build(&registry()).expect_err("invalid").iter().len(), 3);
}

#[test]
fn expands_the_home_folder_in_paths() {
    let home = std::env::home_dir().expect("a home folder");
    let plan = plan("state_dir = \"~/tidegate\"\n[[integration]]\nname = \"ops\"\nsink = \"console\"\n");
    assert_eq!(plan.storage().dir(), Some(&*home.join("tidegate")));
}

#[test]
fn detectors_for_logs_of_kurrentdb_need_such_a_source() {
    for (format, expected) in [("", true), ("format = \"kurrentdb\"\n", true), ("format = \"json\"\n", false)] {
        let plan = with(&format!("[[source]]\ntype = \"tail\"\npath = \"/var/log/a\"\n{format}"));
        assert_eq!(plan.detectors().any(|kind| kind == "node-fatal"), expected, "{format}");
    }
}

#[test]
fn accepts_files_as_editors_save_them() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("tidegate.toml");
    let text = "[[source]]\ntype = \"KurrentDB\"\ncluster = \"a\"\nnodes = \"https://b\"\n\n\
                [[integration]]\nname = \"ops\"\nsink = \"Console\"\n";
    let marked = format!("\u{feff}{text}");
    let utf16 = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for text in [text.replace('\n', "\r\n").into_bytes(), marked.into_bytes(), utf16] {
        std::fs::write(&file, &text).expect("written");
        let plan = Config::read(&file).expect("valid TOML").build(&registry());
        assert_eq!(plan.unwrap_or_else(|errors| panic!("{errors}")).integrations().len(), 1, "{text:?}");
    }
}
