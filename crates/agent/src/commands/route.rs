//! `tidegate route`: shows how each integration would receive an alert.

use tidegate::event::Labels;

use crate::args::RouteArgs;
use crate::context::Context;
use crate::failure::Failure;
use crate::query::{self, Settings};
use crate::report::{holds, route};
use crate::run::requests;
use crate::run::requests::route::Request;

pub(crate) async fn run(args: RouteArgs, context: &Context) -> Result<String, Failure> {
    // As in Prometheus, an empty label is a missing one.
    let labels: Labels = args.labels.into_iter().filter(|(_, value)| !value.is_empty()).collect();
    if labels.is_empty() {
        return Err(Failure::Usage("all labels are empty; an alert needs one with a value".to_owned()));
    }
    let Some(config) = query::config_without_state(&args.state, context)? else {
        return query::run(&args.state, requests::Request::Route(Request(labels)), context).await;
    };
    let Settings { integrations, alerts, windows } = Settings::read(Some(&config), None, context);
    let issue = route::issue(labels, &alerts, &context.registry).map_err(Failure::Failed)?;
    let text = route::describe(
        issue,
        &config.catalog(&context.registry),
        &integrations,
        &windows,
        &holds::of_stopped_agent(Vec::new(), &windows),
    );
    query::print(text + "There is no state folder, so only the mutes in the file were checked, and no inhibitions.\n")
        .await
}
