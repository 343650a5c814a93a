//! The promises in `docs/internals/alerting.md` that depend on commands, pages and the configuration file.

use serde_json::{Value, json};

use crate::common::http::{get, send};
use crate::common::site::{Agent, Site};
use crate::common::slack::Slack;
use crate::common::{assert_contains, wait_until};

pub(crate) const SOURCE: &str = "[status]\nlisten = \"127.0.0.1:0\"\n[[source]]\ntype = \"alertmanager\"\n";
const SCREEN: &str = "[[integration]]\nname = \"screen\"\nsink = \"console\"\n";

pub(crate) async fn start(site: &Site) -> Agent {
    let agent = site.start();
    agent.wait_until_started().await;
    agent
}

pub(crate) async fn post(agent: &Agent, labels: impl IntoIterator<Item = Value>) {
    let alerts: Vec<Value> = labels.into_iter().map(|labels| json!({ "labels": labels })).collect();
    let response = send(&agent.address(), "POST /api/v2/alerts", &json!(alerts).to_string()).await;
    assert_eq!(response.map(|response| response.status), Some(200));
}

/// Returns the instances of the acknowledged alerts.
fn acknowledged(site: &Site) -> Vec<String> {
    let status: Value = serde_json::from_str(&site.succeed(&["status", "--json"])).expect("JSON");
    let keys = status["issues"].as_array().expect("a list").iter().map(|issue| &issue["key"]);
    let acknowledged = keys.filter(|key| key.get("acknowledgement").is_some());
    acknowledged.map(|key| key["labels"]["instance"].as_str().expect("an instance").to_owned()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn commands_select_the_issues_that_status_lists() {
    let site = Site::new(&format!("{SOURCE}{SCREEN}"));
    let agent = start(&site).await;
    let others = (0..299).map(|number| json!({ "alertname": "Errors", "instance": format!("web-{number:03}") }));
    post(&agent, others.chain([json!({ "alertname": "NodeDown", "instance": "db1" })])).await;
    site.succeed(&["ack", "db1", "--all", "--by", "anna"]);
    assert_eq!(acknowledged(&site), ["db1"]);
    assert!(!site.succeed(&["explain", "db1"]).contains("web-"));

    let mute = |words: &[&str]| site.run(&[&["mute", "--for", "1h"], words].concat());
    assert_contains(&mute(&["NodeDown"]).stdout, &[": NodeDown\nMatching issues that are open now: 1\n"]);
    assert_contains(&mute(&["web-01"]).stderr, &["10 open issues match", "add --all"]);
    assert_contains(&mute(&["errors", "web-01", "--all"]).stdout, &["10 selected issues", "open now: 10\n"]);
    assert_eq!(mute(&["NodeDwon"]).code, Some(2));
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn mute_accepts_the_node_of_an_open_alert_without_a_note() {
    let site = Site::new(&format!("{SOURCE}{SCREEN}"));
    let agent = start(&site).await;
    post(&agent, [json!({ "alertname": "Down", "instance": "db1" })]).await;
    let note = "no monitored node matches";
    for (node, has_note) in [("db1", false), ("db2", true)] {
        // No open issue has this kind.
        for kind in [None, Some("memory-usage")] {
            let mut body = json!({ "node": node, "duration": "1h" });
            let mut args = vec!["mute", "--node", node, "--for", "1h"];
            if let Some(kind) = kind {
                body["kind"] = kind.into();
                args.push(kind);
            }
            let added = send(&agent.address(), "POST /api/v1/mutes", &body.to_string()).await.expect("a response").body;
            let muted = site.succeed(&args);
            assert_eq!((muted.contains(note), added.contains(note)), (has_note, has_note), "{muted}{added}");
        }
    }
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn page_of_a_group_acknowledges_only_the_members_that_it_has_shown() {
    let site = Site::new(&format!("{SOURCE}{SCREEN}group_by = []\ngroup_interval = \"1h\"\n"));
    let agent = start(&site).await;
    let alert = |instance: &str| [json!({ "alertname": "Down", "instance": instance })];
    post(&agent, alert("first")).await;
    wait_until("a message", || agent.output().contains("alert sent")).await;
    post(&agent, alert("second")).await;
    let list = get(&agent.address(), "/api/v1/issues").await.body;
    let issues: Value = serde_json::from_str(&list).expect("JSON");
    let mut issues = issues["items"].as_array().expect("a list").iter();
    let group = issues.find(|issue| issue["key"]["kind"] == "alert-group").expect(&list);
    let path = format!("/issues/{}", group["episode"].as_str().expect("an episode"));
    let page = get(&agent.address(), &path).await.body;
    assert_contains(&page, &["instance=</span>first", "instance=</span>second"]);

    post(&agent, alert("third")).await;
    let field = page.split("name=\"episodes\" value=\"").nth(1).and_then(|rest| rest.split('"').next());
    let form = format!("author=anna&episodes={}", field.expect("a field").replace(' ', "+"));
    let response = send(&agent.address(), &format!("POST {path}/ack"), &form).await;
    assert_eq!(response.map(|response| response.status), Some(303));
    let mut acknowledged = acknowledged(&site);
    acknowledged.sort();
    assert_eq!(acknowledged, ["first", "second"]);
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn replay_lists_a_muted_alert_or_group_as_held() {
    for keys in ["", "group_by = []\n"] {
        let site = Site::new(&format!("{SOURCE}{SCREEN}{keys}"));
        let agent = start(&site).await;
        post(&agent, [json!({ "alertname": "Down" })]).await;
        wait_until("a message", || agent.output().contains("alert sent")).await;
        let replay = || site.succeed(&["replay", "--integration", "screen", "--from", "1h"]);
        assert_contains(&replay(), &["They are being sent now.\n"]);
        site.succeed(&["mute", "Down", "--for", "1h"]);
        assert_contains(&replay(), &["      held: ", "except those that are held"]);
        agent.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slack_shows_a_mute_until_it_ends() {
    let slack = Slack::start().await;
    let site = Site::new(&format!("{SOURCE}{}", slack.integration("ops", "")));
    let agent = start(&site).await;
    post(&agent, [json!({ "alertname": "Down" })]).await;
    wait_until("a message", || slack.is_open()).await;
    let muted = site.succeed(&["mute", "Down", "--for", "1h", "--by", "anna"]);
    let shows_mute =
        || slack.message().is_some_and(|message| message.mentions("Muted until") && message.mentions("by anna"));
    wait_until("the note", shows_mute).await;
    site.succeed(&["mute", "end", muted.trim_end().rsplit(' ').next().expect("an ID")]);
    wait_until("the end of the note", || !shows_mute()).await;
    assert_eq!(slack.requests("chat.postMessage").len(), 1);
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn alert_that_misses_a_route_by_its_word_for_the_severity_is_logged_once() {
    let routes = |first: &str| format!("route = [{{ {first}, repeat_interval = \"1h\" }}, {{}}]\n");
    let other = SCREEN.replace("screen", "other") + &routes("min_severity = \"critical\"");
    let site = Site::new(&format!("{SOURCE}{SCREEN}{}{other}", routes("match = \"severity=critical\"")));
    assert_contains(&site.succeed(&["route", "severity=P1"]), &["2: {}\n", "1: {} with min_severity critical\n"]);
    let agent = start(&site).await;
    let words = [("a", "P1"), ("b", "P1"), ("c", "critical"), ("d", "P3")];
    post(&agent, words.map(|(name, severity)| json!({ "alertname": name, "severity": severity }))).await;
    let output = agent.stop().await;
    assert_eq!(output.matches("but misses the route {severity=\"critical\"}").count(), 1, "{output}");
}

#[test]
fn check_warns_about_groups_in_a_pager_whose_acknowledgements_are_unseen() {
    let key = "0123456789abcdef0123456789abcdef";
    let pager = format!("{SOURCE}[[integration]]\nname = \"pager\"\nsink = \"pagerduty\"\nrouting_key = \"{key}\"\n");
    let warns = |keys: &str| Site::new(&format!("{pager}{keys}")).succeed(&["check"]).contains("pages nobody");
    assert!(warns("group_by = []\n"));
    assert!(warns("route = [{ match = \"team=db\", group_by = [] }]\n"));
    assert!(!warns(""));
    assert!(!warns("group_by = []\nmin_severity = \"critical\"\n"));
    assert!(!warns("group_by = []\napi_key = \"u+0123456789abcdefgh\"\n"));
}

#[test]
fn check_warns_about_a_step_after_a_pager_whose_acknowledgements_are_unseen() {
    let key = "0123456789abcdef0123456789abcdef";
    let pager = format!("{SOURCE}[[integration]]\nname = \"pager\"\nsink = \"pagerduty\"\nrouting_key = \"{key}\"\n");
    let lead = "[[integration]]\nname = \"lead\"\nsink = \"webhook\"\nurl = \"http://127.0.0.1:9\"\n";
    let check = |keys: &str, later: &str| Site::new(&format!("{pager}{keys}{lead}{later}")).succeed(&["check"]);
    let warning = "cannot see an acknowledgement in pager, so it does not stop the escalation to lead";
    let later = "escalate_after = \"15m\"\n";
    assert_contains(&check("", later), &[warning]);
    assert_contains(&check("", "route = [{ match = \"team=db\", escalate_after = \"15m\" }]\n"), &[warning]);
    assert!(!check("", "").contains(warning));
    assert!(!check("api_key = \"u+0123456789abcdefgh\"\n", later).contains(warning));
    // The console notifies nobody, so it does not count as a step.
    assert!(!check(&format!("{SCREEN}{later}"), "").contains("does not stop the escalation"));
}

#[test]
fn check_warns_about_two_integrations_with_one_alias_in_opsgenie() {
    let key = "01234567-89ab-4def-8123-456789abcdef";
    let genie = |name: &str| format!("[[integration]]\nname = \"{name}\"\nsink = \"opsgenie\"\napi_key = \"{key}\"\n");
    let check = |second: &str, first: &str| {
        Site::new(&format!("{SOURCE}{}{second}{}{first}", genie("second"), genie("first"))).run(&["check"]).stdout
    };
    assert_contains(
        &check("escalate_after = \"15m\"\n", ""),
        &["warning: first and second use the same alias", "one global API key"],
    );
    let team = |name: &str| format!("route = [{{ match = \"team={name}\" }}]\n");
    for (second, first) in [(&*team("db"), &*team("web")), ("region = \"eu\"\n", ""), ("group_by = []\n", "")] {
        let text = check(second, first);
        assert!(text.contains(" is valid") && !text.contains("the same alias"), "{text}");
    }
}
