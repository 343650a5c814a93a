//! The manual: the commands of its first page, its list of commands, and its links.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use tempfile::TempDir;
use tidegate_harness::manual::{check_generated, pages, table};
use tidegate_testkit::kurrentdb::Cluster;
use tidegate_testkit::model::PagerDutyService;
use tidegate_testkit::server::Server;

use crate::common::services::ROUTING_KEY;
use crate::common::slack::{CHANNEL, Slack, TOKEN};
use crate::common::{Ended, Process, assert_contains, run, tidegate, wait_until};

pub(crate) const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
const START: &str = include_str!("../../../docs/start.md");
const OPENAPI: &str = include_str!("../../../crates/status/assets/openapi.json");
const PASSWORD: &str = "s3cret";

/// Returns the code blocks of a page that have this language.
pub(crate) fn blocks<'a>(page: &'a str, language: &'a str) -> impl Iterator<Item = &'a str> {
    page.split("\n```").filter_map(move |block| block.strip_prefix(language)?.strip_prefix('\n'))
}

/// Runs a command of `install`, with the secret for its file as the input.
fn save_secret(line: &str, folder: &Path) {
    let secrets = [("kurrentdb-password", PASSWORD), ("slack-token", TOKEN), ("pagerduty-key", ROUTING_KEY)];
    let (_, secret) = secrets.iter().find(|(file, _)| line.ends_with(file)).expect("a known file");
    let mut child =
        Command::new("sh").args(["-c", line]).current_dir(folder).stdin(Stdio::piped()).spawn().expect("started");
    writeln!(child.stdin.take().expect("piped"), "{secret}").expect("written");
    assert!(child.wait().expect("ended").success(), "{line}");
}

/// Checks the body that the command for the database user pipes to `curl`. The simulated cluster cannot create users.
fn check_new_user(line: &str, folder: &Path) {
    let (command, _) = line.split_once("| curl ").expect("a request");
    let output = Command::new("sh").args(["-c", command]).current_dir(folder).output().expect("started");
    let user: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert_eq!(user, json!({ "loginName": "tidegate", "fullName": "tidegate", "password": PASSWORD, "groups": [] }));
}

/// Returns the lines of a configuration, without comments.
fn settings(config: &str) -> Vec<&str> {
    let lines = config.lines().filter_map(|line| line.split('#').next());
    lines.map(str::trim).filter(|line| !line.is_empty()).collect()
}

/// Runs `init`, compares its file with that of the page, and points it at the mocks.
fn init(args: &[&str], folder: &Path, replacements: &[(&str, String)]) {
    let ended = Ended::of(tidegate(args).current_dir(folder));
    assert_eq!(ended.code, Some(0), "{ended:?}");
    let file = folder.join("tidegate.toml");
    let mut config = fs::read_to_string(&file).expect("written");
    assert_eq!(settings(&config), settings(blocks(START, "toml").next().expect("a file")));
    for &(sample, ref own) in replacements {
        assert_contains(&config, &[sample]);
        config = config.replace(sample, own);
    }
    fs::write(file, config).expect("written");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn commands_of_start_lead_to_a_monitored_cluster() {
    let cluster = Cluster::builder().with_credentials("tidegate", PASSWORD).build();
    let nodes = cluster.serve().await.expect("free ports");
    let (slack, pager) = (Slack::start().await, PagerDutyService::new(ROUTING_KEY));
    let service = pager.clone();
    let pager_server = Server::start(move |request| service.answer(request)).await;

    let replacements = [
        (r#"["https://node1:2113", "https://node2:2113", "https://node3:2113"]"#, format!("{:?}", nodes.urls())),
        ("# ca_file", "ca_file".to_owned()),
        (":2115", ":0".to_owned()),
        ("C0123456789", CHANNEL.to_owned()),
        ("sink = \"slack\"", format!("sink = \"slack\"\nendpoint = \"{}\"", slack.server.url())),
        ("sink = \"pagerduty\"", format!("sink = \"pagerduty\"\nendpoint = \"{}\"", pager_server.url())),
    ];
    let folder = TempDir::new().expect("created");
    fs::write(folder.path().join("ca.crt"), nodes.ca_pem()).expect("written");

    let mut output = String::new();
    let mut agent = None;
    let joined = START.replace("\\\n", "").replace("--severity critical", "--severity critical --for 1s");
    for line in blocks(&joined, "sh").flat_map(str::lines) {
        let words: Vec<&str> = line.split_whitespace().take_while(|word| *word != "#").collect();
        match words.as_slice() {
            // Only the flags are checked here; `health` has its own tests.
            ["tidegate", "health", ..] => assert_eq!(Ended::of(tidegate(&words[1..]).arg("--help")).code, Some(0)),
            ["tidegate", "init", ..] => init(&words[1..], folder.path(), &replacements),
            ["install", ..] => save_secret(line, folder.path()),
            ["printf", ..] => check_new_user(line, folder.path()),
            ["tidegate", "run"] => {
                let child = tidegate(&["run"]).current_dir(folder.path()).spawn().expect("started");
                agent.insert(Process::of(child)).read_log_until("Press Ctrl-C to stop.");
                let status = || Ended::of(tidegate(&["status"]).current_dir(folder.path())).stdout;
                wait_until("the first data", || !status().contains("no data yet")).await;
            }
            ["tidegate", args @ ..] => {
                let Ended { code, stdout, stderr } = Ended::of(tidegate(args).current_dir(folder.path()));
                assert_eq!(code, Some(0), "{line}: {stdout}{stderr}");
                output += &stdout;
            }
            _ => panic!("the test cannot run {line}"),
        }
    }
    assert_contains(&output, &["escalate_after 15 min", "Open issues: 0", "kurrentdb: working"]);
    let messages = format!("{:?}", slack.service.all());
    assert_contains(&messages, &["cluster-unavailable"]);
    let incidents = pager.alerts();
    assert!(incidents.len() > 1 && incidents.iter().all(|incident| !incident.is_open()), "{incidents:?}");
}

/// Returns the commands that a help text lists.
fn subcommands(help: &str) -> Vec<&str> {
    let headings = ["Commands", "On call", "Set up", "Operate"];
    let sections = help.split("\n\n").filter_map(|section| section.split_once(":\n"));
    let lines = sections.filter(|(heading, _)| headings.contains(heading)).flat_map(|(_, list)| list.lines());
    lines.filter_map(|line| line.split_whitespace().next()).filter(|name| *name != "help").collect()
}

/// Returns the sections with the help of a command and its subcommands.
fn help_sections(command: &[&str]) -> String {
    let help = Ended::of(tidegate(command).arg("--help").env("COLUMNS", "100")).stdout;
    let text = help.lines().map(str::trim_end).collect::<Vec<_>>().join("\n");
    let nested: String =
        subcommands(&help).into_iter().map(|name| help_sections(&[command, &[name]].concat())).collect();
    format!("## tidegate {}\n\n```text\n{text}\n```\n\n{nested}", command.join(" "))
}

#[test]
fn commands_in_the_manual_are_current() {
    let help = run(&["--help"]).stdout;
    let names = subcommands(&help);
    assert!(names.len() > 20, "{help}");
    let row = |name: &&str| {
        let purpose = run(&[name, "-h"]).stdout.lines().next().expect("a description").to_owned();
        [format!("[`tidegate {name}`](reference/flags.md#tidegate-{name})"), purpose]
    };
    check_generated("commands", &table(["Command", "Purpose"], names.iter().map(row)));
    check_generated("flags", &names.iter().map(|name| help_sections(&[name])).collect::<String>());
}

#[test]
fn requests_in_the_manual_are_current() {
    let description: Value = serde_json::from_str(OPENAPI).expect("JSON");
    let mut paths: Vec<_> = description["paths"].as_object().expect("paths").iter().collect();
    paths.sort_by_key(|(path, _)| *path);
    let mut rows = Vec::new();
    for (path, operations) in paths {
        for method in ["get", "post", "put", "patch", "delete"] {
            let summary = operations[method]["summary"].as_str();
            rows.extend(summary.map(|summary| [format!("`{} {path}`", method.to_uppercase()), summary.to_owned()]));
        }
    }
    check_generated("requests", &table(["Request", "Purpose"], rows));
}

#[test]
fn manual_page_has_each_command() {
    let page = run(&["manual-page"]).stdout;
    assert_eq!(page.matches(".TH ").count(), 1, "{page}");
    for name in subcommands(&run(&["--help"]).stdout).into_iter().chain(["dead retry"]) {
        assert_contains(&page, &[&format!(".SS \"tidegate {name}\"")]);
    }
}

#[test]
fn samples_name_the_node_of_a_database_log() {
    for page in pages(&Path::new(ROOT).join("docs")) {
        let text = fs::read_to_string(&page).expect("readable");
        for table in blocks(&text, "toml").flat_map(|block| block.split("\n[")) {
            let is_database_log = table.contains("path = \"/var/log/kurrentdb");
            assert!(!is_database_log || table.contains("\nnode = "), "{}: {table}", page.display());
        }
    }
}

/// Returns the text of a page without its code blocks.
fn prose(page: &Path) -> String {
    fs::read_to_string(page).expect("readable").split("```").step_by(2).collect()
}

/// Returns the targets of the links and pictures, except websites.
fn links(text: &str) -> impl Iterator<Item = &str> {
    let links = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
    let pictures = text.split("src=\"").skip(1).filter_map(|rest| rest.split('"').next());
    links.chain(pictures).filter(|target| !target.contains("://"))
}

/// Returns the anchors of the headings, as GitHub derives them.
fn anchors(page: &Path) -> Vec<String> {
    let anchor = |heading: &str| {
        let letters = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        letters.replace(|letter: char| !letter.is_alphanumeric() && !"-_".contains(letter), "")
    };
    prose(page).lines().filter(|line| line.starts_with('#')).map(anchor).collect()
}

#[test]
fn each_link_has_a_target() {
    let root = Path::new(ROOT);
    let top = ["README.md", "CHANGELOG.md", "CONTRIBUTING.md"].map(|name| root.join(name));
    let (mut count, mut broken) = (0, Vec::new());
    for page in pages(&root.join("docs")).iter().chain(&top) {
        for link in links(&prose(page)) {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            if !target.exists() || !(anchor.is_empty() || anchors(&target).iter().any(|known| known == anchor)) {
                broken.push(format!("{}: {link}", page.display()));
            }
            count += 1;
        }
    }
    assert!(count > 300 && broken.is_empty(), "of {count} links: {broken:#?}");
}

#[test]
fn index_lists_each_page() {
    let docs = Path::new(ROOT).join("docs");
    let index = docs.join("SUMMARY.md");
    let listed: Vec<PathBuf> = links(&prose(&index)).map(|link| docs.join(link)).collect();
    for page in pages(&docs).iter().filter(|page| **page != index) {
        assert!(listed.contains(page), "{} is not in the index", page.display());
    }
}
