//! The manual: its list of commands, and its links.

use std::fs;
use std::path::{Path, PathBuf};

use tidegate_harness::manual::{check_generated, pages, table};

use crate::common::{assert_contains, run};

pub(crate) const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// Returns the code blocks of a page that have this language.
pub(crate) fn blocks<'a>(page: &'a str, language: &'a str) -> impl Iterator<Item = &'a str> {
    page.split("\n```").filter_map(move |block| block.strip_prefix(language)?.strip_prefix('\n'))
}

/// Returns the commands that a help text lists.
fn subcommands(help: &str) -> Vec<&str> {
    let headings = ["Commands", "On call", "Set up", "Operate"];
    let sections = help.split("\n\n").filter_map(|section| section.split_once(":\n"));
    let lines = sections.filter(|(heading, _)| headings.contains(heading)).flat_map(|(_, list)| list.lines());
    lines.filter_map(|line| line.split_whitespace().next()).filter(|name| *name != "help").collect()
}

#[test]
fn commands_in_the_manual_are_current() {
    let help = run(&["--help"]).stdout;
    let names = subcommands(&help);
    assert!(names.len() > 20, "{help}");
    let row = |name: &&str| {
        let purpose = run(&[name, "-h"]).stdout.lines().next().expect("a description").to_owned();
        [format!("`tidegate {name}`"), purpose]
    };
    check_generated("commands", &table(["Command", "Purpose"], names.iter().map(row)));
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
    for page in pages(&docs).iter().filter(|page| **page != index && !page.starts_with(docs.join("internals"))) {
        assert!(listed.contains(page), "{} is not in the index", page.display());
    }
}
