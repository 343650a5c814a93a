//! The words of a plan. A short one is a paragraph, and any other a numbered list.

use tidegate_event::Name;

use super::step::{Ban, Condition, Danger, Plan, Recovery, Start, Step};
use crate::kinds::commands::{RECOVERY, START, STATUS};
use crate::kurrentdb::consensus::{CHECK_MEMBERS, SET_SIZE, list, machines};
use crate::remedy::{Form, MAX_UNNUMBERED, THE_NODE, plain_name};

const START_NO_NODE: &str = "Start or restart no node yet.";
/// The name of the guide in a list. The command follows the last step.
const GUIDE: &str = "the recovery guide";
const GUIDE_COMMAND: &str = "Recovery guide: `tidegate guide recover-a-cluster`";

/// A function that puts the commands for these nodes into a text.
type Adapt<'a> = &'a dyn Fn(&[Name], String) -> String;

impl Plan {
    pub(crate) fn words(&self) -> String {
        self.words_with(&|_, text| text)
    }

    pub(crate) fn words_with(&self, adapt: Adapt<'_>) -> String {
        self.write(adapt).finish()
    }

    /// Returns its words, for a remedy that adds to them; `None` if it has no step.
    pub(crate) fn form(&self) -> Option<Form> {
        (!self.steps.is_empty()).then(|| self.write(&|_, text| text))
    }

    fn write(&self, adapt: Adapt<'_>) -> Form {
        let numbered = Writer::new(self, adapt, true).finish();
        if numbered.actions() > MAX_UNNUMBERED || self.needs_numbers() {
            return numbered;
        }
        Writer::new(self, adapt, false).finish()
    }

    /// Returns whether a paragraph would leave open where a case ends, or which node a sentence is about.
    fn needs_numbers(&self) -> bool {
        let has = |is_such: fn(&Step) -> bool| self.steps.iter().any(is_such);
        let has_cases = has(|step| matches!(step, Step::StartNoNode(Ban::Leaders { .. }))) && self.steps.len() > 1;
        let has_two_guides =
            has(|step| matches!(step, Step::StartNoNodeIf(_))) && has(|step| matches!(step, Step::Recover { .. }));
        let mut repaired = self.steps.iter().filter_map(|step| match step {
            Step::Repair { nodes, .. } if !nodes.is_empty() => Some(nodes),
            _ => None,
        });
        let has_other_nodes = repaired.next().is_some_and(|first| {
            let is_other = |step: &Step| step.nodes().is_some_and(|nodes| !nodes.is_empty() && nodes != *first);
            first.len() > 1 || self.steps.iter().any(is_other) || has(|step| matches!(step, Step::Check(_)))
        });
        has_cases || has_two_guides || self.steps.contains(&Step::StopEmptyNodes) || has_other_nodes
    }
}

impl Step {
    fn nodes(&self) -> Option<&[Name]> {
        match self {
            Self::CheckServers(nodes)
            | Self::CheckCluster(nodes)
            | Self::Copy { nodes, .. }
            | Self::Repair { nodes, .. }
            | Self::Start { nodes, .. }
            | Self::Recover { nodes, .. } => Some(nodes),
            _ => None,
        }
    }
}

struct Writer<'a> {
    steps: &'a [Step],
    adapt: Adapt<'a>,
    is_list: bool,
    form: Form,
    names_guide: bool,
    /// The number of the step that stops the empty nodes.
    stop_step: Option<usize>,
}

impl<'a> Writer<'a> {
    fn new(plan: &'a Plan, adapt: Adapt<'a>, is_list: bool) -> Self {
        let form = if is_list { Form::numbered() } else { Form::paragraph() };
        Self { steps: &plan.steps, adapt, is_list, form, names_guide: false, stop_step: None }
    }

    fn finish(mut self) -> Form {
        if self.steps.iter().any(|step| matches!(step, Step::ReplaceData { .. })) {
            self.form.line(
                "If you have already replaced the data, do nothing. A restart repairs no chunk: the node can start and still fail \
                 its reads.",
            );
        }
        for (index, step) in self.steps.iter().enumerate() {
            self.step(step, self.steps.get(index + 1));
        }
        if self.names_guide && self.is_list {
            self.form.line(GUIDE_COMMAND);
        }
        self.form
    }

    fn step(&mut self, step: &Step, next: Option<&Step>) {
        match step {
            Step::StartNoNode(ban) => self.ban(ban, next.is_some()),
            Step::StartNoNodeIf(condition) => self.condition(condition, next),
            Step::Check(text) | Step::Afterwards(text) => _ = self.form.action(&**text),
            Step::CheckServers(nodes) => {
                let has_crashed = self.steps.iter().any(|it| matches!(it, Step::Start { how: Start::AfterRepair, .. }));
                let text = match () {
                    () if self.is_list => format!("Check the server on {}, and the network: {STATUS}", machines(nodes)),
                    () if has_crashed => {
                        let noun = if *nodes == [THE_NODE.into()] { "" } else { "node " };
                        format!("Check whether {noun}{} is running again ({STATUS}).", list(nodes))
                    }
                    () => format!("Check the server on {}: {STATUS}.", machines(nodes)),
                };
                self.command(nodes, text);
            }
            Step::CheckCluster(nodes) if nodes.is_empty() => _ = self.form.action(CHECK_MEMBERS),
            Step::CheckCluster(nodes) => {
                self.command(nodes, format!("Check the server on {}, and the network: {STATUS}", machines(nodes)));
            }
            Step::StopEmptyNodes => {
                self.form.line("If a server has stopped:");
                self.form.action(
                    "Stop any node that is empty, or restored and not caught up. Keep it stopped until there is a leader.",
                );
                self.stop_step = Some(self.form.actions());
                // An automatic restart deletes the events even if no server has stopped yet.
                if matches!(next, Some(Step::Copy { .. })) {
                    self.form.line("In any case:");
                }
            }
            Step::Copy { nodes, why } => self.copy(nodes, *why),
            Step::Repair { nodes, text, .. } if self.is_list && !nodes.is_empty() => {
                self.command(nodes, format!("For {}: {text}", list(nodes)));
            }
            Step::Repair { nodes, text, .. } => self.command(nodes, text.to_string()),
            Step::Start { nodes, how } => self.start(nodes, *how),
            Step::StartOthers { except } => {
                let named = if except.is_empty() { String::new() } else { format!("{}, and ", list(except)) };
                let stopped = self.stop_step.unwrap_or_default();
                let has_named = self.steps.iter().any(|it| matches!(it, Step::Start { .. } | Step::Repair { .. }));
                let nodes = if has_named || !except.is_empty() { "other" } else { "stopped" };
                self.form.action(format!("Start all {nodes} nodes, except {named}those of step {stopped}."));
            }
            Step::ReplaceData { node, stop_check } => self.replace_data(node, stop_check),
            Step::Recover { nodes, why } => {
                self.recover(nodes, *why);
                if *why == Recovery::LastCopy && self.steps.iter().any(|step| matches!(step, Step::CheckCluster(_))) {
                    self.form.line("To end the outage with the other nodes:");
                }
            }
        }
    }

    fn ban(&mut self, ban: &Ban, has_more: bool) {
        self.form.text(START_NO_NODE);
        let Ban::Leaders { nodes, may_have_shrunk } = ban else { return };
        let (one_of, otherwise) = match (nodes.len() > 1, self.is_list) {
            (true, true) => ("one of ", "If none does,"),
            (false, true) => ("", "If it does not,"),
            (true, false) => ("one of ", "Otherwise"),
            (false, false) => ("", "Otherwise"),
        };
        let guide = self.guide();
        self.form.action(format!(
            "If {one_of}{} runs with `ClusterSize=1`, follow {guide}. {otherwise} check port 2113 between the nodes.{}",
            list(nodes),
            if *may_have_shrunk { SET_SIZE } else { "" }
        ));
        if has_more {
            self.form.line("In both cases:");
        }
    }

    fn condition(&mut self, condition: &Condition, next: Option<&Step>) {
        let text = match condition {
            Condition::RanAlone(leader) => {
                let (leader, guide) = (plain_name(leader), self.guide());
                format!("If {leader} has run with `ClusterSize=1`, start no node yet, and follow {guide}.")
            }
            Condition::RecoveredOn(nodes) => format!(
                "If you have recovered this cluster on {}, keep the other nodes stopped, and list only the running ones in `nodes`.",
                list(nodes)
            ),
        };
        let is_second = self.steps.first() != Some(&Step::StartNoNodeIf(condition.clone()));
        self.form.line(text);
        match (next, condition) {
            (None | Some(Step::StartNoNodeIf(_)), _) => return,
            _ if is_second => self.form.line("If neither applies:"),
            (_, Condition::RanAlone(_)) => self.form.line("If it has not:"),
            (_, Condition::RecoveredOn(_)) => self.form.line("If you have not:"),
        };
    }

    fn copy(&mut self, nodes: &[Name], why: Danger) {
        let (names, is_one) = (list(nodes), nodes.len() == 1);
        let (its, it) = if is_one { ("its", "It") } else { ("their", "Each") };
        let danger = match why {
            Danger::LastCopy => format!("{it} may have the last copy of lost events, which a start can erase."),
            // The step stays until the node is back, and a later copy would lack the events.
            Danger::Truncation => "A start deletes the events, so keep any earlier copy.".to_owned(),
        };
        if self.is_list {
            self.form.action(format!("Disable the automatic restart of {names}."));
            self.form.action(format!("Copy the data and index directories of {names}. {danger}"));
        } else {
            self.form.action(format!(
                "Disable the automatic restart of {names}, and copy {its} data and index directories before {its} next start. {danger}"
            ));
        }
    }

    fn start(&mut self, nodes: &[Name], how: Start) {
        let names = list(nodes);
        let (it_has, it) = if nodes.len() == 1 { ("it has", "it") } else { ("they have", "one") };
        let unless = self.stop_step.map(|step| format!(", unless step {step} applies")).unwrap_or_default();
        let text = match how {
            Start::Twice => {
                format!("Start {names} if {it_has} stopped{unless}. If {it} exits, start it again: {START}")
            }
            Start::AfterRepair | Start::IfStopped if self.is_list => {
                format!("Start {names} if {it_has} stopped{unless}.")
            }
            Start::AfterRepair => "Then start the node if it has stopped.".to_owned(),
            Start::IfStopped => "Start it if it has stopped, or check the network.".to_owned(),
            Start::Missing => format!("Start the node on {}{unless}.", machines(nodes)),
        };
        self.command(nodes, text);
    }

    fn replace_data(&mut self, node: &Name, stop_check: &str) {
        let (node, guide) = (plain_name(node), self.guide());
        self.form.action(format!("Check that {node} may stop: `{stop_check}`"));
        self.form.line("If the check approves:");
        self.form.action(format!("Stop {node}, and move its data aside."));
        self.form.action(format!("Start {node} empty or restored."));
        self.form.line("If the check refuses, as it does for a single node:");
        self.form.action(format!("Follow {guide}."));
    }

    fn recover(&mut self, nodes: &[Name], why: Recovery) {
        let (names, guide) = (list(nodes), self.guide());
        self.form.action(match why {
            Recovery::LastCopy | Recovery::NoStartHelps if self.is_list => format!("For {names}, follow {guide}."),
            Recovery::LastCopy => format!("Then follow {guide}."),
            Recovery::NoStartHelps => format!("Follow {guide}."),
            Recovery::DeletedEvents => {
                format!("If you need the deleted events, or a start fails with `MaxTruncation`, follow {guide}.")
            }
            Recovery::NoLeader => format!("If too few nodes run, or there is still no leader, follow {guide}."),
        });
    }

    fn command(&mut self, nodes: &[Name], text: String) {
        self.form.action((self.adapt)(nodes, text));
    }

    fn guide(&mut self) -> &'static str {
        self.names_guide = true;
        if self.is_list { GUIDE } else { RECOVERY }
    }
}
