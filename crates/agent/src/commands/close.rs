//! `tidegate close`: closes stale issues, or the alerts of an integration before it is removed.

use crate::args::CloseArgs;
use crate::context::{Context, login_name};
use crate::failure::Failure;
use crate::query;
use crate::run::requests;
use crate::run::requests::close::Request;

pub(crate) async fn run(args: CloseArgs, context: &Context) -> Result<String, Failure> {
    let only_issues = args.all || args.by.is_some();
    let author = args.by.unwrap_or_else(login_name);
    let words = args.words.join(" ");
    let request = Request { words, author, all: args.all, only_issues, only_integration: args.integration };
    query::run(&args.state, requests::Request::Close(request), context).await
}
