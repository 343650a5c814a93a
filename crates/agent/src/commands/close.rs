//! `tidegate close`: closes the alerts of an integration, before it is removed.

use crate::args::{CloseArgs, StateArgs};
use crate::context::Context;
use crate::failure::Failure;
use crate::query;
use crate::run::requests;
use crate::run::requests::close::Request;

pub(crate) async fn run(args: CloseArgs, context: &Context) -> Result<String, Failure> {
    // Needs the settings of the integration, so a state folder alone does not suffice.
    let state = StateArgs { file: args.file, state_dir: None };
    let request = Request { integration: args.integration };
    query::run(&state, requests::Request::Close(request), context).await
}
