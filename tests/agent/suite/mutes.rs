//! `tidegate mute`, while the agent runs and while it is stopped.

use crate::common::site::Site;
use crate::common::{assert_contains, run, wait_until};

/// A configuration that opens `memory-usage` above this share.
fn config(limit: &str) -> String {
    format!(
        "state_dir = \"state\"\n\n[[source]]\ntype = \"host\"\ninterval = \"100ms\"\n\n\
         [detector.core-load]\nenabled = false\n\n\
         [detector.memory-usage]\nopen = {{ above = {limit} }}\ncritical = 1.0\n\n\
         [[integration]]\nname = \"ops\"\nsink = \"console\"\n"
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn mute_delays_an_alert_until_it_is_ended() {
    let site = Site::new("");
    site.write("tidegate.toml", config("0.999"));
    let agent = site.start();
    agent.wait_until_started().await;
    let new_mute = ["mute", "memory-usage", "--for", "1h", "--by", "anna", "--reason", "New memory."];
    let muted = site.succeed(&new_mute);
    assert_contains(
        &muted,
        &["Muted until 2", ": memory-usage\nMatching issues that are open now: 0\nTo end the mute: tidegate mute end "],
    );
    agent.stop().await;

    site.write("tidegate.toml", config("0.000001"));
    let by_cluster = ["mute", "--cluster", "other", "--until", "2126-11-24T03:00:00Z", "--integration"];
    assert_contains(&site.fail(&[&by_cluster[..], &["opps"]].concat()), &["unknown integration \"opps\""]);
    site.succeed(&[&by_cluster[..], &["ops"]].concat());
    let agent = site.start();
    agent.wait_until_started().await;
    let typo = site.succeed(&["mute", "--node", "no-such-node", "--for", "1h"]);
    assert_contains(&typo, &["note: no monitored node matches"]);
    let explain = || site.run(&["explain", "memory-usage"]).stdout;
    wait_until("an issue", || explain().contains("go to:")).await;
    assert_contains(
        &explain(),
        &["  muted until 2", ", by anna: New memory. (mute ", "no deliveries in the last seven days"],
    );
    let list = site.succeed(&["mute", "list"]);
    let config = site.path("tidegate.toml").display().to_string();
    assert_eq!(run(&["mute", "--config", &config, "list"]).stdout, list);
    assert_contains(&list, &["  memory-usage\n    until 2", "  all issues on cluster other, for ops\n"]);
    assert!(!agent.output().contains("alert sent"), "{}", agent.output());

    let id = muted.trim_end().rsplit(' ').next().expect("an ID");
    assert_contains(&site.succeed(&["mute", "end", &id[..6]]), &["Ended: memory-usage. "]);
    wait_until("the alert", || agent.output().contains("alert sent")).await;
    agent.stop().await;
    assert!(!explain().contains("muted"));
    assert_contains(
        &site.fail(&["mute", "end", id]),
        &["no mute \"", "`tidegate mute list --config /", "/tidegate.toml` shows all"],
    );
}

#[test]
fn invalid_mutes_are_explained() {
    for (args, expected) in [
        (
            &["mute", "--for", "1h"][..],
            "<ISSUE|--cluster <NAME>|--node <NAME>|--match <MATCHERS>|--integration <NAME>>",
        ),
        (&["mute", "--for", "1h", "list"], "cannot be combined with the arguments of a new mute"),
        (&["mute", "disk-usage"], "<--for <DURATION>|--until <TIME>>"),
        (&["mute", "disk-usge", "--for", "1h"], "unknown kind of issue \"disk-usge\"; did you mean disk-usage?"),
        (&["mute", "disk-usage", "--until", "2020-11-24T03:00:00Z"], "the end of the mute is not in the future"),
    ] {
        let ended = run(args);
        assert_eq!(ended.code, Some(2), "{ended:?}");
        assert_contains(&ended.stderr, &[expected]);
    }
}
