//! `tidegate mute`: delays alerts, and lists and ends mutes.

use tidegate::base::{Clock, SystemClock};
use tidegate::config::Config;
use tidegate::router::{Mute, NewMute};

use crate::args::{MuteArgs, MuteCommand, NewMuteArgs};
use crate::context::{Context, login_name};
use crate::failure::Failure;
use crate::query;
use crate::run::requests;
use crate::run::requests::mute::Request;

pub(crate) async fn run(args: MuteArgs, context: &Context) -> Result<String, Failure> {
    if args.command.is_some() && args.new != NewMuteArgs::default() {
        return Err(Failure::Usage("`list` and `end` cannot be combined with the arguments of a new mute".to_owned()));
    }
    let request = match args.command {
        None => {
            // With `--state-dir`, the file need not exist.
            let config = Config::read(&args.state.file.config).ok();
            let configured = config.map(|config| config.issue_kinds(&context.registry));
            let kinds = match &configured {
                Some(kinds) => kinds.iter().map(String::as_str).collect(),
                None => context.registry.issue_kinds(),
            };
            Request::Add(Box::new(new_mute(args.new, &kinds)?))
        }
        Some(MuteCommand::List) => Request::List,
        Some(MuteCommand::End { id }) => Request::End(id),
    };
    query::run(&args.state, requests::Request::Mute(request), context).await
}

fn new_mute(args: NewMuteArgs, kinds: &[&str]) -> Result<Mute, Failure> {
    let mut request = NewMute::default();
    (request.kind, request.integration) = (args.kind.map(Into::into), args.integration.map(Into::into));
    (request.cluster, request.node) = (args.cluster.map(Into::into), args.node.map(Into::into));
    (request.duration, request.end) = (args.duration, args.until);
    (request.author, request.reason) = (Some(args.by.unwrap_or_else(login_name)), args.reason);
    request.labels = args.labels;
    let is_unknown = request.kind.as_deref().is_some_and(|kind| !kinds.contains(&kind));
    let hint = if is_unknown {
        "\nFor a rule or check, use --config with its file.\nFor an alert of Prometheus, use --match alertname=NAME"
    } else {
        ""
    };
    request.build(SystemClock::new().now(), kinds).map_err(|error| Failure::Usage(error + hint))
}
