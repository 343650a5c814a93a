//! The form in which people run the commands of the agent.

use tidegate_event::text::spans;

use crate::remedy::shell_word;

/// The name of the program in the texts of detectors and sources.
const PROGRAM: &str = "tidegate";
/// The commands that read the agent's configuration file or state.
const WITH_FILE: [&str; 13] = [
    "ack", "check", "close", "dead", "explain", "health", "metrics", "mute", "reload", "repair", "state", "status",
    "test",
];

/// The words around a command that make it reach the agent: `sudo tidegate ack ID --config FILE`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Invocation {
    program: String,
    has_sudo: bool,
    /// The flag that names the configuration file, with a leading space. Empty if the commands find the file.
    file_flag: String,
}

impl Default for Invocation {
    fn default() -> Self {
        Self::new(PROGRAM, false, None)
    }
}

impl Invocation {
    /// Creates the form for a program. `file`: the configuration file, if the commands must name it.
    pub fn new(program: &str, has_sudo: bool, file: Option<&str>) -> Self {
        let file_flag = file.map(|file| format!(" --config {}", shell_word(file))).unwrap_or_default();
        Self { program: program.to_owned(), has_sudo, file_flag }
    }

    /// Returns the form for a node, whose agent has another file than the central one.
    pub(crate) fn on_node(&self) -> Self {
        Self { file_flag: String::new(), ..self.clone() }
    }

    /// Returns the command line with these arguments, such as `status --all`.
    pub fn command(&self, arguments: &str) -> String {
        let Self { program, has_sudo, file_flag } = self;
        let reads_file = arguments.split(' ').next().is_some_and(|name| WITH_FILE.contains(&name));
        let sudo = if reads_file && *has_sudo { "sudo " } else { "" };
        let file_flag = if reads_file && !arguments.contains("--config") { file_flag } else { "" };
        format!("{sudo}{program} {arguments}{file_flag}")
    }

    /// Converts a command line that starts with `tidegate`. Any other stays as it is.
    pub fn adapt_command(&self, line: &str) -> String {
        let arguments = line.strip_prefix(PROGRAM).and_then(|rest| rest.strip_prefix(' '));
        arguments.map_or_else(|| line.to_owned(), |arguments| self.command(arguments))
    }

    /// Converts the commands in the backticks of a text; `None` if it stays as it is. A second conversion changes nothing.
    pub fn adapt(&self, text: &str) -> Option<String> {
        if !text.contains("`tidegate ") {
            return None;
        }
        let parts = spans(text).into_iter().map(|span| {
            if span.is_code { format!("`{}`", self.adapt_command(span.text)) } else { span.text.to_owned() }
        });
        Some(parts.collect::<String>()).filter(|adapted| adapted != text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_commands_that_read_the_file_get_sudo_and_the_flag() {
        let text = "Run `tidegate check --probe`, `df -h` and `tidegate guide disk-usage`; tidegate status is no code.";
        for (program, has_sudo, file, check, guide) in [
            ("tidegate", true, None, "sudo tidegate check --probe", "tidegate guide"),
            ("tidegate", false, Some("/a b"), "tidegate check --probe --config '/a b'", "tidegate guide"),
            ("shop", true, Some("/a"), "sudo shop check --probe --config /a", "shop guide"),
        ] {
            let invocation = Invocation::new(program, has_sudo, file);
            let expected = text.replace("tidegate check --probe", check).replace("tidegate guide", guide);
            assert_eq!(invocation.adapt(text), Some(expected.clone()));
            assert_eq!(invocation.adapt(&expected), None);
        }
        assert_eq!(Invocation::default().adapt(text), None);
    }
}
