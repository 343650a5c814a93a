//! The form in which people run the commands of the agent.

use tidegate_event::Name;
use tidegate_event::internal::Pod;
use tidegate_event::text::spans;

use crate::remedy::{kubectl_arguments, shell_word, with_note};

/// The name of the program in the texts of detectors and sources.
const PROGRAM: &str = "tidegate";
/// The commands that read the agent's configuration file or state.
const WITH_FILE: [&str; 13] = [
    "ack", "check", "close", "dead", "explain", "health", "metrics", "mute", "reload", "repair", "state", "status",
    "test",
];

/// The starts of the commands that need a stopped agent, in whose pod no command can run.
const WHILE_STOPPED: [&str; 3] = ["repair", "close --integration", "state import"];
const OWN_POD: &str = "On Kubernetes, that command needs a pod of its own; see \"Kubernetes\" in the manual.";

/// The words around a command that make it reach the agent: `sudo tidegate ack ID --config FILE`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Invocation {
    program: String,
    has_sudo: bool,
    /// The flag that names the configuration file, with a leading space. Empty if the commands find the file.
    file_flag: String,
    /// The agent's [pod](Pod::named).
    pod: Option<Name>,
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
        Self { program: program.to_owned(), has_sudo, file_flag, pod: None }
    }

    /// Sets the agent's pod, as `NAMESPACE/POD` or `POD`. The commands then go through `kubectl exec`.
    pub fn with_pod(self, pod: Option<Name>) -> Self {
        Self { pod, ..self }
    }

    /// Returns the agent's pod.
    pub fn pod(&self) -> Option<&Name> {
        self.pod.as_ref()
    }

    /// Returns the form for a node, whose agent has another file and `pod` than the central one.
    pub(crate) fn on_node(&self, pod: Option<Name>) -> Self {
        // The agent on a machine is a service, even if the central one runs in a pod.
        Self {
            program: self.program.clone(),
            has_sudo: self.has_sudo || self.pod.is_some(),
            file_flag: String::new(),
            pod,
        }
    }

    /// Returns the command line with these arguments, such as `status --all`.
    pub fn command(&self, arguments: &str) -> String {
        let Self { program, has_sudo, file_flag, pod } = self;
        let reads_file = arguments.split(' ').next().is_some_and(|name| WITH_FILE.contains(&name));
        let start = match pod {
            Some(_) if needs_stop(arguments) => String::new(),
            Some(pod) => format!("kubectl exec {} -- ", kubectl_arguments(&[Pod::named(pod)])),
            None if reads_file && *has_sudo => "sudo ".to_owned(),
            None => String::new(),
        };
        let file_flag = if reads_file && !arguments.contains("--config") { file_flag } else { "" };
        format!("{start}{program} {arguments}{file_flag}")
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
        let mut adapted: String = parts.collect();
        if self.pod.is_some() && text.split("`tidegate ").skip(1).any(needs_stop) && !text.ends_with(OWN_POD) {
            adapted = with_note(&adapted, OWN_POD);
        }
        (adapted != text).then_some(adapted)
    }
}

fn needs_stop(arguments: &str) -> bool {
    WHILE_STOPPED.iter().any(|start| arguments.starts_with(start))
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

    #[test]
    fn commands_for_a_pod_go_through_kubectl_unless_they_need_a_stopped_agent() {
        for (pod, text, expected) in [
            ("shop/a-0", "`tidegate ack 1`", "`kubectl exec a-0 -n shop -- tidegate ack 1`".to_owned()),
            ("a;0", "`tidegate guide b`", "`kubectl exec 'a;0' -- tidegate guide b`".to_owned()),
            ("a-0", "Run `tidegate repair`", format!("Run `tidegate repair`. {OWN_POD}")),
        ] {
            let invocation = Invocation::default().with_pod(Some(pod.into()));
            assert_eq!(invocation.adapt(text).as_ref(), Some(&expected));
            assert_eq!(invocation.adapt(&expected), None);
        }
    }
}
