//! `tidegate status`: prints the state of the running program.

use crate::args::StatusArgs;
use crate::context::Context;
use crate::failure::Failure;
use crate::query;
use crate::run::requests;
use crate::run::requests::status::Request;

pub(crate) async fn run(args: StatusArgs, context: &Context) -> Result<String, Failure> {
    let request = Request { filter: args.filter.join(" "), all: args.all, json: args.json };
    request.filter().map_err(Failure::Usage)?;
    query::run(&args.state, requests::Request::StatusWith(request), context).await
}
