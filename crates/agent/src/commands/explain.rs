//! `tidegate explain`: shows the history of an issue, and the integrations that receive an event.

use std::fs::File;
use std::io;

use tidegate::base::text;

use crate::args::ExplainArgs;
use crate::context::Context;
use crate::failure::Failure;
use crate::query;
use crate::run::requests;
use crate::run::requests::explain::Request;

pub(crate) async fn run(args: ExplainArgs, context: &Context) -> Result<String, Failure> {
    let request = match (args.issue, args.event) {
        (_, Some(path)) => {
            let read =
                if path.as_os_str() == "-" { text::read(io::stdin()) } else { File::open(&path).and_then(text::read) };
            let unreadable = |error| Failure::Failed(format!("cannot read {}: {error}", path.display()));
            Request::Event(read.map_err(unreadable)?)
        }
        (issue, None) if args.markdown => Request::Markdown(issue.join(" ")),
        (issue, None) if args.all => Request::EachEpisode(issue.join(" ")),
        (issue, None) => Request::Issue(issue.join(" ")),
    };
    query::run(&args.state, requests::Request::Explain(request), context).await
}
