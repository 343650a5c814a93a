//! `tidegate mute`: delays alerts, and lists and ends mutes.

use tidegate::base::{Clock, SystemClock};
use tidegate::event::text;
use tidegate::router::{Mute, MuteMatcher, NewMute};

use crate::args::{MuteArgs, MuteCommand, NewMuteArgs, StateArgs};
use crate::context::{Context, login_name};
use crate::failure::Failure;
use crate::query;
use crate::run::requests;
use crate::run::requests::mute::{NO_MATCH, Request};

pub(crate) async fn run(args: MuteArgs, context: &Context) -> Result<String, Failure> {
    if args.command.is_some() && args.new != NewMuteArgs::default() {
        return Err(Failure::Usage("`list` and `end` cannot be combined with the arguments of a new mute".to_owned()));
    }
    let request = match args.command {
        None => {
            // With `--state-dir`, the file need not exist.
            let config = context.file.read().ok();
            let configured = config.map(|config| config.issue_kinds(&context.registry));
            let kinds = match &configured {
                Some(kinds) => kinds.iter().map(String::as_str).collect(),
                None => context.registry.issue_kinds(),
            };
            let (words, all) = (args.new.issue.join(" "), args.new.all);
            let request = new_mute(args.new)?;
            if words.is_empty() || kinds.contains(&&*words) {
                Request::Add(build(request, &kinds)?)
            } else {
                let unknown = unknown_kind(&words, &kinds);
                let request = Request::AddOpen { mute: build(request, &[])?, words, all };
                return mute_open_issues(&args.state, request, unknown, context).await;
            }
        }
        Some(MuteCommand::List) => Request::List,
        Some(MuteCommand::End { id }) => Request::EndAs { id, author: login_name() },
    };
    query::run(&args.state, requests::Request::Mute(request), context).await
}

/// Mutes the open issues that words name. `unknown`: the error if there are none.
async fn mute_open_issues(
    state: &StateArgs,
    request: Request,
    unknown: String,
    context: &Context,
) -> Result<String, Failure> {
    if query::stored(state, context).is_err() {
        return Err(Failure::Usage(unknown));
    }
    match query::run(state, requests::Request::Mute(request), context).await {
        Err(Failure::Failed(error)) if error == NO_MATCH => Err(Failure::Usage(unknown)),
        answer => answer,
    }
}

fn new_mute(args: NewMuteArgs) -> Result<NewMute, Failure> {
    let mut request = NewMute::default();
    request.kind = (!args.issue.is_empty()).then(|| args.issue.join(" ").into());
    request.integration = args.integration.map(Into::into);
    (request.cluster, request.node) = (args.cluster.map(Into::into), args.node.map(Into::into));
    (request.duration, request.end) = (args.duration, args.until);
    (request.author, request.reason) = (Some(args.by.unwrap_or_else(login_name)), args.reason);
    request.labels = if args.rolling_restart {
        Some(MuteMatcher::rolling_restart_labels().map_err(|error| Failure::Failed(error.to_string()))?)
    } else {
        args.labels
    };
    Ok(request)
}

fn build(request: NewMute, kinds: &[&str]) -> Result<Box<Mute>, Failure> {
    request.build(SystemClock::new().now(), kinds).map(Box::new).map_err(Failure::Usage)
}

/// Returns the error for words that name neither a kind nor an open issue.
fn unknown_kind(words: &str, kinds: &[&str]) -> String {
    if words.contains([' ', '=']) {
        return format!(
            "no open issue matches {words:?}\nTo mute later issues, use a kind, --cluster, --node or --match"
        );
    }
    let nearest = text::nearest(words, kinds.iter().copied());
    let suggestion = nearest.map(|kind| format!("; did you mean {kind}?")).unwrap_or_default();
    format!(
        "unknown kind of issue {words:?}{suggestion}\nNo open issue matches it either.\nFor a rule or check, use --config with \
         its file.\nFor an alert of Prometheus that is not open, use --match alertname=NAME"
    )
}
