//! `tidegate dead`: lists, retries and deletes events that a service rejected.

use crate::args::{DeadArgs, DeadCommand, LetterArgs};
use crate::context::Context;
use crate::failure::Failure;
use crate::query;
use crate::run::requests;
use crate::run::requests::dead::{Request, Selection};

pub(crate) async fn run(args: DeadArgs, context: &Context) -> Result<String, Failure> {
    let selection = |letters: LetterArgs| Selection { ids: letters.ids, integration: letters.integration };
    let request = match args.command {
        DeadCommand::List { integration } => Request::List { integration },
        DeadCommand::Show { id } => Request::Show { id },
        DeadCommand::Retry(letters) => Request::Retry(selection(letters)),
        DeadCommand::Drop(letters) => Request::Drop(selection(letters)),
    };
    query::run(&args.state, requests::Request::Dead(request), context).await
}
