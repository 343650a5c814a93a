//! `tidegate ack`: acknowledges open issues, or takes that back.

use chrono::TimeDelta;
use tidegate::base::{Clock, SystemClock};
use tidegate::event::Acknowledgement;

use crate::args::AckArgs;
use crate::context::{Context, login_name};
use crate::failure::Failure;
use crate::query;
use crate::run::requests;
use crate::run::requests::ack::Request;

pub(crate) async fn run(args: AckArgs, context: &Context) -> Result<String, Failure> {
    let author = args.by.unwrap_or_else(login_name);
    if author.trim().is_empty() {
        return Err(Failure::Usage("your name is unknown; add --by NAME".to_owned()));
    }
    let now = SystemClock::new().now();
    let mut acknowledgement = Acknowledgement::new(author.trim(), now).with_note(args.note.unwrap_or_default());
    if let Some(duration) = args.duration {
        let until = TimeDelta::from_std(duration).ok().and_then(|span| now.checked_add_signed(span));
        let invalid = || Failure::Usage("--for is zero or too long; leave it out for no end".to_owned());
        acknowledgement = acknowledgement.with_until(until.filter(|until| *until > now).ok_or_else(invalid)?);
    }
    let request = Request { issue: args.issue.join(" "), acknowledgement, all: args.all, undo: args.undo };
    query::run(&args.state, requests::Request::Ack(request), context).await
}
