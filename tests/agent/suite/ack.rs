//! `tidegate ack`, and how `explain` and `status` show its effect.

use crate::common::site::Site;
use crate::common::slack::{APP_TOKEN, Slack};
use crate::common::{Ended, assert_contains, wait_until};

const CONFIG: &str = "state_dir = \"state\"\n\n[[source]]\ntype = \"host\"\ninterval = \"100ms\"\n\n\
     [detector.memory-usage]\nopen = { above = 0.000001 }\ncritical = 1.0\n\n\
     [[integration]]\nname = \"pager\"\nsink = \"console\"\nescalate_after = \"1h\"\n";

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn an_issue_is_acknowledged_by_its_kind_and_taken_back() {
    let site = Site::new("");
    site.write("tidegate.toml", CONFIG);
    let agent = site.start();
    agent.wait_until_started().await;
    let explain = || site.run(&["explain", "memory-usage"]).stdout;
    wait_until("an issue", || explain().contains("for pager: escalates at 2")).await;
    assert_contains(&explain(), &["    pager, after 1 h without an acknowledgement\n"]);
    assert_contains(&site.fail(&["ack", "nothing", "--by", "anna"]), &["no open issue matches \"nothing\""]);

    let done = site.succeed(&["ack", "memory-usage", "--by", "anna", "--note", "On it.", "--for", "2h"]);
    let line = "  Acknowledged by anna: On it. (until 2";
    assert_contains(&done, &[line]);
    assert_contains(&site.succeed(&["status"]), &[line]);
    assert_contains(&explain(), &["for pager: does not escalate while it is acknowledged"]);
    assert_contains(&site.succeed(&["ack", "memory-usage", "--by", "ben", "--undo"]), &["  Not acknowledged\n"]);
    agent.stop().await;

    let story =
        ["  Acknowledged by anna until 2", "  Acknowledgement taken back by ben\n", "for pager: escalates at 2"];
    assert_contains(&explain(), &story);
    assert_contains(&site.fail(&["ack", "memory-usage", "--by", "anna"]), &["tidegate is not running"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn several_issues_are_acknowledged_and_taken_back_at_once() {
    let site = Site::new("");
    let disk = "[detector.disk-usage]\nopen = { above = 0.000001, for = \"0\" }\ncritical = 1.0\n";
    site.write("tidegate.toml", format!("{CONFIG}{disk}"));
    let agent = site.start();
    agent.wait_until_started().await;
    for kind in ["memory-usage", "disk-usage"] {
        wait_until(kind, || site.run(&["explain", kind]).stdout.contains("for pager: escalates at 2")).await;
    }
    let done = site.succeed(&["ack", "usage", "--all", "--by", "anna"]);
    assert!(done.matches("  Acknowledged by anna").count() >= 2 && !done.contains("Not acknowledged"), "{done}");
    let undone = site.succeed(&["ack", "usage", "--all", "--by", "ben", "--undo"]);
    assert!(undone.matches("  Not acknowledged").count() >= 2 && !undone.contains("by anna"), "{undone}");
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn status_shows_the_kind_and_ack_needs_no_login_name() {
    let site = Site::new("");
    site.write("tidegate.toml", CONFIG);
    let agent = site.start();
    agent.wait_until_started().await;
    wait_until("an issue", || site.run(&["explain", "memory-usage"]).stdout.contains("for pager: escalates at 2"))
        .await;
    let done = Ended::of(site.command(&["ack", "memory-usage"]).env_clear());
    let status = site.succeed(&["status"]);
    assert_contains(&(done.stderr + &status), &["  memory-usage: Memory on node ", "  Acknowledged by user "]);
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_chat_names_each_step_in_the_order_of_their_times() {
    let (site, slack) = (Site::new(""), Slack::start().await);
    let steps = [("boss", "3h"), ("team", "2h")].map(|(name, delay)| {
        format!("[[integration]]\nname = '{name}'\nsink = 'webhook'\nurl = 'https://{name}.test'\nescalate_after = '{delay}'\n")
    });
    site.write("tidegate.toml", format!("{CONFIG}\n{}{}", steps.concat(), slack.integration("chat", "")));
    let agent = site.start();
    let message = || slack.service.all().iter().map(|one| one.body().to_string()).find(|text| text.contains("Memory"));
    wait_until("a message", || message().is_some()).await;
    let text = message().expect("a message");
    assert_contains(&text, &["To pager at 20", "UTC and to team at 20"]);
    assert!(text.split_once("to team at").is_some_and(|(_, rest)| rest.contains("to boss at")), "{text}");
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_chat_offers_the_command_only_if_nothing_else_stops_an_escalation() {
    let buttons = format!("app_token = '{APP_TOKEN}'");
    for (pager, chat, has_command) in [
        ("", "", true),
        ("", "group_by = ['alertname']\ngroup_wait = '0s'", true),
        ("min_severity = 'critical'", "", false),
        // The pager is muted, so the message must not announce a page.
        (
            "[[mute]]\nintegration = 'pager'\nown_issues = true\nmatch = 'alertname=\"memory-usage\"'\nfrom = '2020-01-01 00:00'\nuntil = '2120-01-01 00:00'\ntime_zone = 'UTC'",
            "",
            true,
        ),
        ("", &*buttons, false),
        (
            "",
            "[status]\nlisten = '127.0.0.1:0'\nexternal_url = 'https://t.example'\ntoken = 'a-long-s3cret-for-the-page'",
            false,
        ),
    ] {
        let (site, slack) = (Site::new(""), Slack::start().await);
        site.write("tidegate.toml", format!("{CONFIG}{pager}{}", slack.integration("chat", chat)));
        let agent = site.start();
        let message =
            || slack.service.all().iter().map(|one| one.body().to_string()).find(|text| text.contains("Memory"));
        wait_until("a message", || message().is_some()).await;
        let text = message().expect("a message");
        let episode = text.split_once("`tidegate ack ").and_then(|(_, rest)| rest.split('`').next());
        assert_eq!(episode.is_some(), has_command, "{pager}{chat}: {text}");
        let says_when = text.contains("To pager at 20") && text.contains("UTC, unless it is acknowledged or muted.");
        assert_eq!(says_when, pager.is_empty(), "{pager}{chat}: {text}");
        if let Some(episode) = episode {
            assert_contains(&site.succeed(&["ack", episode, "--by", "anna"]), &["Memory", "Acknowledged by anna"]);
            wait_until("an edit", || {
                message().is_some_and(|text| !text.contains("tidegate ack") && !text.contains("To pager"))
            })
            .await;
        }
        agent.stop().await;
    }
}
