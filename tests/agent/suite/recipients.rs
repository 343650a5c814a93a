//! The table of recipients, its changes, and the warnings about selectors that match nothing.

use std::collections::BTreeMap;
use std::ops::Range;

use tidegate_harness::extent::{few_or_all, runs_all};

use crate::common::assert_contains;
use crate::common::http::get;
use crate::common::site::Site;

const THREE_TEAMS: &str = include_str!("three_teams.toml");
/// The keys whose values select or label issues and metrics.
const SELECTING: [&str; 11] =
    ["cluster", "cluster_ids", "labels", "match", "except", "kind", "source", "target", "equal", "metrics", "channel"];

/// Returns the table and its exceptions, without the padding.
fn table(output: &str) -> Vec<String> {
    let lines = output.lines().skip_while(|line| !line.starts_with("Who gets")).skip(1);
    let cells =
        |line: &str| line.split("  ").map(str::trim).filter(|cell| !cell.is_empty()).collect::<Vec<_>>().join(" | ");
    lines.take_while(|line| line.starts_with("  ")).map(cells).collect()
}

/// Returns the positions of the words in the values of the selecting keys.
fn words(file: &str) -> Vec<Range<usize>> {
    let values = file.lines().filter_map(|line| line.split_once(" = ")).filter(|(key, _)| SELECTING.contains(key));
    let words = values.flat_map(|(_, value)| value.split(|letter: char| !letter.is_alphabetic()));
    let start = |word: &str| word.as_ptr().addr() - file.as_ptr().addr();
    words.filter(|word| !word.is_empty()).map(|word| start(word)..start(word) + word.len()).collect()
}

#[test]
fn check_shows_who_gets_which_alert() {
    let output = Site::new(THREE_TEAMS).succeed(&["check"]);
    let expected = [
        "cluster | critical | error | warning",
        "billing | finance-pager (team finance), slack (finance) | slack (finance) | slack (finance)",
        "orders | shop-pager, slack (shop) | slack (shop); shop-pager after 15 min | slack (shop)",
        "staging | slack (shop) | slack (shop) | slack (shop)",
    ];
    assert_eq!(table(&output)[..4], expected);
    assert_contains(&output, &["staging: alerts for gc-pause, memory-usage go to nobody"]);
    assert!(!output.contains("warning: "), "{output}");
}

#[test]
fn no_misspelling_passes_unnoticed() {
    let site = Site::new(THREE_TEAMS);
    let right = table(&site.succeed(&["check"]));
    let mut results: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for word in words(THREE_TEAMS).into_iter().step_by(few_or_all(5, 1)) {
        let (before, after) = THREE_TEAMS.split_at(word.start + 1);
        let file = format!("{before}q{after}");
        site.write("tidegate.toml", &file);
        let checked = site.run(&["check"]);
        let result = match checked.code {
            Some(0) if checked.stdout.contains("warning: ") => "warning",
            Some(0) if table(&checked.stdout) != right => "other table",
            Some(0) if before.contains("\nmetrics = ") => "left to the probe",
            Some(0) => "unnoticed",
            _ => "refused",
        };
        results.entry(result).or_default().extend(file.lines().nth(before.lines().count() - 1).map(str::to_owned));
    }
    println!("{:?}", results.iter().map(|(result, lines)| (result, lines.len())).collect::<Vec<_>>());
    // No route uses the first label, and the cluster has the second one too.
    let harmless = [
        r#"labels = { team = "finance", eqnv = "production" }"#,
        r#"labels = { team = "finance", env = "pqroduction" }"#,
        r#"labels = { tqeam = "shop" }"#,
    ];
    let is_tried = |line: &&str| results.values().flatten().any(|tried| tried == line);
    let expected: Vec<_> = harmless.into_iter().filter(|line| runs_all() || is_tried(line)).collect();
    assert_eq!(results.remove("unnoticed").unwrap_or_default(), expected);
}

#[test]
fn equal_clusters_share_a_row() {
    let source = |number| {
        format!(
            "[[source]]\ntype = 'kurrentdb'\nname = 'c{number}'\ncluster = 'c{number}'\nnodes = ['http://n{number}:2113']\n"
        )
    };
    let sources = (1_000..2_000).map(source).collect::<Vec<_>>().concat();
    let output = Site::new(&format!("{sources}[[integration]]\nname = 'out'\nsink = 'console'\n")).succeed(&["check"]);
    assert_eq!(table(&output)[1..], ["c1000, c1001, c1002 and 998 more | out | out | out"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn check_and_reload_show_what_an_edit_changes() {
    let file = "[status]\nlisten = '127.0.0.1:0'\n[[source]]\ntype = 'host'\ncluster = 'orders'\nlabels = { env = 'prod' }\n\
             [[integration]]\nname = 'chat'\nsink = 'console'\n\
             [[integration]]\nname = 'pager'\nsink = 'console'\nmin_severity = 'critical'\n\
             [[integration.route]]\nmatch = 'env=prod'\n";
    let site = Site::new(file);
    let agent = site.start();
    agent.wait_until_started().await;
    let has_both = async || get(&agent.address(), "/integrations").await.body.contains("chat, pager");
    let route =
        || site.succeed(&["route", "origin=tidegate", "alertname=disk-usage", "cluster=orders", "severity=critical"]);
    assert!(has_both().await && !site.succeed(&["check"]).contains("Compared with"));
    assert_contains(&route(), &["It goes to chat, pager."]);

    let text = std::fs::read_to_string(site.path("tidegate.toml")).expect("the file");
    site.write("tidegate.toml", text.replace("'prod'", "'production'"));
    for command in ["check", "reload"] {
        assert_contains(
            &site.succeed(&[command]),
            &["orders: critical alerts no longer reach pager", "did you mean \"production\"?"],
        );
    }
    assert!(!has_both().await);
    assert_contains(&route(), &["It goes to chat."]);
    agent.stop().await;
}

#[test]
fn check_names_the_nearest_real_value() {
    let start = "[status]\nlisten = '127.0.0.1:0'\n[[source]]\ntype = 'host'\ncluster = 'orders-europe'\n\
                 [[integration]]\nname = 'out'\nsink = 'console'\n";
    for (keys, nearest) in [
        ("[[integration.route]]\nmatch = 'cluster=orders'", "orders-europe"),
        ("[[integration.route]]\nmatch = 'alertname=~\"memory-usgae|disk-.*\"'", "memory-usage"),
        ("source = 'metrics'\nmetrics = ['system.mqemory.*']", "system.memory.*"),
    ] {
        let output = Site::new(&format!("{start}{keys}")).run(&["check", "--probe"]).stdout;
        assert_contains(&output, &[&format!("did you mean {nearest:?}?")]);
    }
}

/// Returns a file with the clusters `orders` of team `shop` and `billing` without a team, and the `keys` of a pager.
fn with_pager(keys: &str) -> String {
    let source = |name: &str| {
        format!("[[source]]\ntype = 'kurrentdb'\nname = '{name}'\ncluster = '{name}'\nnodes = ['http://{name}:2113']\n")
    };
    let pager = "[[integration]]\nname = 'pager'\nsink = 'opsgenie'\nflavor = 'jsm'\napi_key = 'test'\n";
    format!("{}labels = {{ team = 'shop' }}\n{}{pager}{keys}", source("orders"), source("billing"))
}

#[test]
fn empty_responders_are_a_warning() {
    let responders = |name: &str| format!("responders = [{{ type = 'team', name = \"{name}\" }}]\n");
    let check = |keys: &str| Site::new(&with_pager(keys)).succeed(&["check"]);
    let warning = "warning: the responders of pager are empty for alerts of cluster billing, and for those about tidegate itself, so";
    assert_contains(&check(&responders("{{ labels.team }}")), &[warning]);
    let in_route =
        format!("[[integration.route]]\nmatch = 'team=\"shop\"'\n{}[[integration.route]]\n", responders("shop"));
    for keys in [responders("{{ labels.team | default('ops') }}"), in_route, String::new()] {
        assert!(!check(&keys).contains("warning:"), "{keys}");
    }
}

#[test]
fn template_can_depend_on_the_kind_and_the_cluster_together() {
    let name = "{{ 'disks' if kind == 'disk-usage' and labels['cluster'] == 'orders' else 'ops' }}";
    let output =
        Site::new(&with_pager(&format!("responders = [{{ type = 'team', name = \"{name}\" }}]"))).succeed(&["check"]);
    let exceptions: Vec<String> = table(&output).into_iter().filter(|line| line.contains("go to")).collect();
    assert_eq!(exceptions, ["orders: alerts for disk-usage go to pager (team disks)"]);
}
