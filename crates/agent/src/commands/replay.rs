//! `tidegate replay`: sends past events to an integration again.

use crate::args::ReplayArgs;
use crate::context::Context;
use crate::failure::Failure;
use crate::query;
use crate::run::requests;
use crate::run::requests::replay::Request;

pub(crate) async fn run(args: ReplayArgs, context: &Context) -> Result<String, Failure> {
    let request = Request { integration: args.integration, since: args.from, dry_run: args.dry_run };
    query::run(&args.state, requests::Request::Replay(request), context).await
}
