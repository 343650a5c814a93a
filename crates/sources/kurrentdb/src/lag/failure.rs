//! The reasons why a lag is unknown, with their fixes.

use tidegate_event::internal::{Shortage, Supply};

use super::consumer::ALL;
use crate::client::Credentials;
use crate::grpc::ReadError;

/// Adds a reader to the ACL of a stream. The server has no HTTP route for that by default.
const GRANT: &str = "import sys,kurrentdbclient as k;_,url,s,user=sys.argv;c=k.KurrentDBClient(url);\
    m,v=c.get_stream_metadata(s);a=m.setdefault(\"$acl\",{});r=a.get(\"$r\",[]);\
    a[\"$r\"]=([r] if type(r) is str else r)+[user];c.set_stream_metadata(s,metadata=m,current_version=v)";
const FIRST_LINK: &str =
    "check its name, and that the system projections run: the server denies access until its first event";
const CHECK: &str = "check the consumer's `stream` and `checkpoint` settings, then run `tidegate check --probe`";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Failure {
    Outage,
    /// The store has not responded yet.
    Waiting,
    Checkpoint(StoreFailure),
    NoStream(String),
    Read(String, ReadError),
}

/// The reason why a store has returned no checkpoint.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum StoreFailure {
    /// It rejects the credentials or the query. That says nothing about the consumer, so the lag is not measured.
    #[error("{0}")]
    Rejected(String),
    #[error("{0}")]
    Unavailable(String),
    /// The row, stream or series does not exist.
    #[error("{0}")]
    Absent(String),
    /// This is normal from a restart of the consumer until its next event.
    #[error("its metric has not been set since the process started")]
    Unset,
}

impl StoreFailure {
    pub(super) fn rejected(reason: impl std::fmt::Display) -> Self {
        Self::Rejected(format!("{reason}"))
    }

    pub(super) fn supply(&self, consumer: &str) -> Supply {
        let reason = format!("cannot read the checkpoint of consumer {consumer}: {self}");
        match self {
            Self::Rejected(_) => Shortage::Missing.because(&reason, CHECK),
            Self::Unset => Shortage::Partial.because(&reason, "set the metric when the consumer starts"),
            // It opens `consumer-lagging` as soon as that matters.
            Self::Unavailable(_) | Self::Absent(_) => Shortage::Interrupted
                .because(&reason, &format!("check that the consumer and its store are running; otherwise {CHECK}")),
        }
    }
}

impl Failure {
    pub(super) fn read(stream: &str, error: ReadError) -> Self {
        Self::Read(stream.to_owned(), error)
    }

    /// Returns the stream for which the user needs a grant.
    pub(super) fn denied_stream(&self, credentials: Option<&Credentials>) -> Option<&str> {
        let Self::Read(stream, ReadError::Denied) = self else { return None };
        let is_public = credentials.is_some() && ["$ce-", "$et-"].iter().any(|prefix| stream.starts_with(prefix));
        (!is_public).then_some(stream)
    }

    /// Returns the entry for the coverage. Failures that all consumers have do not name one, so that they share a line.
    pub(super) fn supply(&self, consumer: &str, credentials: Option<&Credentials>) -> Supply {
        let missing = |reason: String, fix: &str| Shortage::Missing.because(&reason, fix);
        match self {
            Self::Outage => Shortage::Interrupted.because("tidegate finds no leader that commits writes", ""),
            Self::Waiting => Shortage::Interrupted
                .because(&format!("the checkpoint store of consumer {consumer} has not responded yet"), ""),
            Self::Checkpoint(failure) => failure.supply(consumer),
            Self::NoStream(stream) => missing(
                format!("the stream {stream} of consumer {consumer} does not exist"),
                &format!("after a restore, reset the consumer; otherwise {CHECK}"),
            ),
            Self::Read(_, ReadError::Node(reason)) => missing(
                format!("cannot read events: {reason}"),
                "check the nodes, and that any proxy forwards gRPC (HTTP/2)",
            ),
            Self::Read(_, error @ ReadError::Unauthenticated) => {
                missing(format!("cannot read events: {error}"), "check `credentials` or `bearer_token`")
            }
            Self::Read(_, ReadError::InvalidPosition) => missing(
                format!("the checkpoint of consumer {consumer} is not the position of an event in {ALL}"),
                "after a restore, reset the consumer; otherwise check that `checkpoint` selects the commit position",
            ),
            Self::Read(stream, error) if self.denied_stream(credentials).is_some() => missing(
                format!("cannot read {stream}: {error}"),
                "grant read access; `tidegate check --probe` prints the command",
            ),
            Self::Read(stream, error) => {
                let fix = if *error == ReadError::Denied { FIRST_LINK } else { CHECK };
                missing(format!("cannot read {stream} for consumer {consumer}: {error}"), fix)
            }
        }
    }
}

/// Returns the advice with the command that grants read access to a stream.
pub(super) fn grant(stream: &str, credentials: Option<&Credentials>) -> String {
    let (start, user) = match credentials {
        None => ("set `credentials`, and grant", "USER"),
        Some(Credentials::Basic { username, .. }) => ("grant", &**username),
        Some(Credentials::Bearer(_)) => ("grant", "ROLE"),
    };
    let effect = if stream == ALL { ", which reveals every event" } else { "" };
    let [stream, user] = [stream, user].map(|text| text.replace('\'', r"'\''"));
    format!(
        "{start} read access{effect}: `python3 -c '{GRANT}' ADMIN_CONNECTION_STRING '{stream}' '{user}'`. This overrides the \
         default ACL, so repeat it for readers who rely on that"
    )
}
