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
    // During an upgrade, the running agent supports only the request without options.
    let request =
        if request == Request::default() { requests::Request::Status } else { requests::Request::StatusWith(request) };
    query::run(&args.state, request, context).await
}
