//! Each command, argument, flag and value in the `--help` of the last release still exists. Their descriptions may change.

use std::collections::BTreeSet;

use regex::Regex;

use crate::{folder, text, tidegate};

/// Returns the names that a script can use, such as `list`, `-c VALUE` and `--color=never`.
fn interface(help: &str) -> BTreeSet<String> {
    let pattern = |text| Regex::new(text).expect("valid");
    let (_, help) = help.split_once("Usage:").expect("a usage line");
    let entry = pattern(r"(?m)^(?:  (?:(-\w), |    )(--[a-z-]+)( <)?|  ([a-z][a-z-]*)  |  [<\[][A-Z=]+[>\]](\.\.\.)?)");
    let list = pattern(r"\[(alias|aliases|possible values): ([^\]]+)\]");
    let entries: Vec<_> = entry.captures_iter(help).collect();
    let (mut names, mut arguments) = (BTreeSet::new(), 0);
    for (index, found) in entries.iter().enumerate() {
        let group = |number| found.get(number).map(|it| it.as_str());
        let value = if group(3).is_some() { " VALUE" } else { "" };
        let name = group(2).or(group(4)).map_or_else(
            || {
                arguments += 1;
                format!("argument {arguments}")
            },
            str::to_owned,
        );
        names.extend([Some(&*name), group(1)].into_iter().flatten().map(|name| format!("{name}{value}")));
        names.extend(group(5).map(|_| format!("{name}, repeated")));

        let end = entries.get(index + 1).map_or(help.len(), |next| next.get_match().start());
        for items in list.captures_iter(&help[found.get_match().end()..end]) {
            let is_alias = items[1].starts_with("alias");
            for item in items[2].split(',').map(str::trim) {
                names.insert(if is_alias { format!("{item}{value}") } else { format!("{name}={item}") });
            }
        }
    }
    names
}

#[test]
fn keeps_every_command_and_flag() {
    let recorded = std::fs::read_to_string(folder("help.txt")).expect("readable");
    let mut count = 0;
    for page in recorded.split("$ tidegate ").skip(1) {
        let (arguments, before) = page.split_once('\n').expect("a command line");
        let output = tidegate().args(arguments.split(' ')).output().expect("started");
        assert!(output.status.success(), "tidegate {arguments}\n{}", text(&output));
        let (before, now) = (interface(before), interface(&text(&output)));
        assert_eq!(before.difference(&now).collect::<Vec<_>>(), [""; 0], "missing in `tidegate {arguments}`");
        count += before.len();
    }
    assert!(count > 300, "only {count} names");
}

#[test]
fn finds_each_kind_of_name() {
    let help = "Usage: tidegate x\n\nCommands:\n  list  List them\n\nArguments:\n  [ID]...\n          The IDs\n\nOptions:\n  \
                -c, --color <WHEN>\n          [alias: --colour]\n          [possible values: auto,\n          never]\n\n      \
                --all  All of them\n";
    let expected = [
        "--all",
        "--color VALUE",
        "--color=auto",
        "--color=never",
        "--colour VALUE",
        "-c VALUE",
        "argument 1",
        "argument 1, repeated",
        "list",
    ];
    assert_eq!(Vec::from_iter(interface(help)), expected);
}
