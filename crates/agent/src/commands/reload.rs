//! `tidegate reload`: makes the running agent apply its configuration file.

use crate::args::StateArgs;
use crate::context::Context;
use crate::failure::Failure;
use crate::query;
use crate::run::requests::Request;

pub(crate) async fn run(args: &StateArgs, context: &Context) -> Result<String, Failure> {
    query::run(args, Request::Reload, context).await
}
