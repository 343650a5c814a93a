//! The groups of commands in `--help`. Clap has only one heading for all commands.

use std::fmt::Write as _;

const GROUPS: [(&str, &[&str]); 3] = [
    ("On call", &["health", "status", "explain", "guide", "ack", "mute", "close"]),
    (
        "Set up",
        &[
            "demo",
            "init",
            "import",
            "check",
            "test",
            "simulate",
            "route",
            "preview",
            "metrics",
            "test-rule",
            "schema",
            "completions",
        ],
    ),
    ("Operate", &["run", "reload", "dead", "replay", "record", "repair", "state"]),
];

/// Returns the template for the help of the program.
pub(super) fn help_template(program: &clap::Command) -> String {
    let header = program.get_styles().get_header();
    let literal = program.get_styles().get_literal();
    let mut text = String::from("{about-with-newline}\n{usage-heading} {usage}\n");
    // Writing to a String cannot fail.
    for (heading, names) in GROUPS {
        let _ = writeln!(text, "\n{header}{heading}:{header:#}");
        for command in names.iter().filter_map(|name| program.find_subcommand(name)) {
            let name = command.get_name();
            let about = command.get_about().cloned().unwrap_or_default();
            let _ = writeln!(text, "  {literal}{name:<11}{literal:#}  {about}");
        }
    }
    let _ = writeln!(text, "\n{header}Options:{header:#}");
    text + "{options}\n\nEach command has its own --help."
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::Args;

    #[test]
    fn each_command_is_in_one_group() {
        let program = Args::definition();
        let visible = program.get_subcommands().filter(|command| !command.is_hide_set());
        let mut commands: Vec<&str> = visible.map(clap::Command::get_name).collect();
        let mut grouped = GROUPS.map(|(_, names)| names).concat();
        commands.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, commands);
    }
}
