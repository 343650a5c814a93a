//! The acknowledged issues that a reload gives to other people. They stay acknowledged, so they do not escalate there.

use tidegate::config::{Plan, PlannedIntegration};
use tidegate::event::IssueEvent;
use tidegate::router::{Handle, RouterError, is_group};
use tidegate::sinks::console::escape;

use crate::program::command;
use crate::report::route::labelled;
use crate::run::requests::selection;

/// Lists the acknowledged issues that have new recipients in `plan`.
pub(super) async fn acknowledged(handle: &Handle, plan: &Plan) -> Result<String, RouterError> {
    let (open, former) = (handle.snapshot().await?.issues, handle.integrations().await?);
    let line = |before: &IssueEvent| {
        let author = &before.acknowledgement().filter(|_| !is_group(&before.key))?.author;
        let issue = labelled(plan, before.clone());
        let integrations = plan.integrations().iter().map(PlannedIntegration::integration);
        let new = integrations.filter(|one| one.alerts_people() && one.is_new_recipient(&issue, before, &former));
        let names = new.map(|one| &**one.name()).collect::<Vec<_>>().join(", ");
        let title = selection::title(&issue);
        (!names.is_empty())
            .then(|| format!("  {}  {title}: acknowledged by {}, new in {names}", issue.episode, escape(author)))
    };
    let lines: Vec<String> = open.iter().filter_map(line).collect();
    if lines.is_empty() {
        return Ok(String::new());
    }
    Ok(format!(
        "These issues have moved and stay acknowledged, so they do not escalate:\n{}To change that: {command}\n",
        selection::list(&lines, String::clone),
        command = command("ack --undo EPISODE")
    ))
}
