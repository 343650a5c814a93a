//! A test suite with the rules for every sink.
//!
//! `acceptance::SinkTests` includes it. Use this module directly for a sink without a server, or in a test without tokio.
//!
//! [`check`] tests the sinks that a function creates, each with an empty service or mock. A [`Suite`] checks more rules
//! if it has more information: the state of the service, its stored lines, an event that it rejects, the secrets. It runs on any async
//! runtime. Set a timeout around it, because the suite waits for every delivery.
//!
//! A [`Report`] has the result of each rule. For a broken rule it shows the result, the expectation and a hint; for a
//! skipped rule, the missing information.
//!
//! ```
//! use tidegate_testkit::conformance::{Shown, Suite, check};
//! use tidegate_testkit::model::{AlertService, MessageService};
//!
//! # futures::executor::block_on(async {
//! check(async || AlertService::new("pager")).await;
//!
//! let report = Suite::new(async || MessageService::new("chat"))
//!     .with_lookup()
//!     .with_view(|chat: &MessageService, issue| Shown {
//!         open: chat.open().contains(&issue.episode),
//!         copies: chat.posts(issue.episode).len(),
//!     })
//!     .run()
//!     .await;
//! println!("{report}");
//! report.assert_passed();
//! # });
//! ```

mod batch;
mod calls;
mod failure;
mod lifecycle;
mod report;
mod rules;
mod service;
mod text;

use std::fmt::{self, Debug};

use tidegate_event::{Event, EventKind, IssueEvent};
use tidegate_sink::{Delivery, Outcome, Profile, Sink};

use self::failure::Failing;
pub use self::failure::Failure;
pub use self::report::{Report, Verdict};
#[cfg(feature = "acceptance")]
pub(crate) use self::{
    failure::{all_texts, expect_no_secret},
    report::Rule,
    rules::rules,
};
use crate::attempts::Attempts;
#[cfg(feature = "server")]
use crate::server::Fault;

/// Checks the rules that need no further information, and prints the report.
///
/// # Panics
/// If a rule is broken. The message is the report.
pub async fn check<S: Sink + 'static>(make: impl AsyncFn() -> S) {
    let report = Suite::new(make).run().await;
    report.assert_passed();
    println!("{report}");
}

/// The state of an issue's episode in a service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Shown {
    /// Whether it is shown as open. With several copies: whether any of them is.
    pub open: bool,
    /// The number of its messages or alerts. Do not count one that the sink has closed and replaced, in order to page again.
    pub copies: usize,
}

type View<S> = Box<dyn Fn(&S, &IssueEvent) -> Shown>;
type Stored<S> = Box<dyn Fn(&S, &Event) -> Option<bool>>;
type Rebuild<S> = Box<dyn Fn(&S) -> Profile>;
type Deletion<S> = Box<dyn Fn(&S, &IssueEvent)>;

/// The rules, and the information they need. See the [module](self).
#[must_use = "a suite checks nothing until `run` is called"]
pub struct Suite<S, F> {
    make: F,
    rebuild: Option<Rebuild<S>>,
    view: Option<View<S>>,
    stored: Option<Stored<S>>,
    lookup: bool,
    rejected: Option<Event>,
    secrets: Vec<String>,
    debug: Option<fn(&S) -> String>,
    failing: Vec<Failing<S>>,
    slow: Vec<S>,
    deletion: Option<Deletion<S>>,
    rotation: Option<Rotation<S>>,
}

/// Two changes of a sink's secret.
struct Rotation<S> {
    revoke: Box<dyn Fn(&S)>,
    renew: Box<dyn Fn(&S)>,
}

impl<S: Sink + 'static, F: AsyncFn() -> S> Suite<S, F> {
    /// Creates a suite for the sinks that `make` creates. Each rule uses at least one.
    pub fn new(make: F) -> Self {
        Self {
            make,
            rebuild: None,
            view: None,
            stored: None,
            lookup: false,
            rejected: None,
            secrets: Vec::new(),
            debug: None,
            failing: Vec::new(),
            slow: Vec::new(),
            deletion: None,
            rotation: None,
        }
    }

    /// Sets the function that reads the state of an issue's episode from the service of a sink.
    pub fn with_view(mut self, view: impl Fn(&S, &IssueEvent) -> Shown + 'static) -> Self {
        self.view = Some(Box::new(view));
        self
    }

    /// Sets the function that returns whether the service of a sink has a log line or a sample. Each has its own message or name.
    pub fn with_stored(self, has_stored: impl Fn(&S, &Event) -> bool + 'static) -> Self {
        self.with_partly_stored(move |sink, event| Some(has_stored(sink, event)))
    }

    /// Like [`with_stored`](Self::with_stored), with `None` for an event that cannot be read.
    pub(crate) fn with_partly_stored(mut self, has_stored: impl Fn(&S, &Event) -> Option<bool> + 'static) -> Self {
        self.stored = Some(Box::new(has_stored));
        self
    }

    /// Declares that the sink looks up deliveries that may have been applied, and so never posts twice. Not needed if
    /// the profile [deduplicates](tidegate_sink::Profile::deduplicates). Requires a [view](Suite::with_view).
    pub fn with_lookup(mut self) -> Self {
        self.lookup = true;
        self
    }

    /// Sets the only event that the service rejects.
    pub fn with_rejected(mut self, event: impl Into<Event>) -> Self {
        self.rejected = Some(event.into());
        self
    }

    /// Adds sinks whose services fail in any way, to check their errors.
    pub fn with_failing(self, sinks: impl IntoIterator<Item = S>) -> Self {
        self.with_failing_as(Failure::Any, sinks)
    }

    /// Adds sinks whose services fail with `failure`, to check that they report it as such.
    pub fn with_failing_as(mut self, failure: Failure, sinks: impl IntoIterator<Item = S>) -> Self {
        self.failing.extend(sinks.into_iter().map(|sink| Failing { sink, failure, fault: "any fault".to_owned() }));
        self
    }

    /// Adds a sink for each fault of an HTTP service ([`Fault::each`]). `make` creates a sink with a
    /// [server](crate::server::Server) that has [this fault](crate::server::Server::with_fault) in front of the
    /// service. Needs the feature `server`.
    #[cfg(feature = "server")]
    pub async fn with_server_faults(mut self, make: impl AsyncFn(Fault) -> S) -> Self {
        for fault in Fault::each() {
            let (failure, text) = (fault.failure(), fault.to_string());
            self.failing.push(Failing { sink: make(fault).await, failure, fault: text });
        }
        self
    }

    /// Adds sinks whose services queue requests: an accepted event must be applied already. Requires a
    /// [view](Suite::with_view). For services that reject queued requests, use [`with_failing`](Suite::with_failing).
    pub fn with_slow(mut self, sinks: impl IntoIterator<Item = S>) -> Self {
        self.slow.extend(sinks);
        self
    }

    /// Sets the function that deletes an issue's episode in the service, as a user would.
    pub fn with_deletion(mut self, delete: impl Fn(&S, &IssueEvent) + 'static) -> Self {
        self.deletion = Some(Box::new(delete));
        self
    }

    /// Sets two functions that change the secret of a running sink: after `revoke` the service no longer accepts it;
    /// after `renew` the sink can read a valid one.
    pub fn with_rotation(mut self, revoke: impl Fn(&S) + 'static, renew: impl Fn(&S) + 'static) -> Self {
        self.rotation = Some(Rotation { revoke: Box::new(revoke), renew: Box::new(renew) });
        self
    }

    /// Sets the secrets of the sinks, which must not appear in any output.
    pub fn with_secrets<T: Into<String>>(mut self, secrets: impl IntoIterator<Item = T>) -> Self
    where
        S: Debug,
    {
        self.secrets = secrets.into_iter().map(Into::into).filter(|secret: &String| !secret.is_empty()).collect();
        self.debug = Some(|sink| format!("{sink:?} {sink:#?}"));
        self
    }

    /// Checks all rules, even after a broken one.
    pub async fn run(&self) -> Report {
        rules::run(self).await
    }

    /// Sets the function that builds a sink again with the same settings, if those of `make` differ in their URL.
    #[cfg(feature = "acceptance")]
    pub(crate) fn with_rebuild(mut self, rebuild: impl Fn(&S) -> Profile + 'static) -> Self {
        self.rebuild = Some(Box::new(rebuild));
        self
    }

    /// Returns the profile of another sink with the settings of `sink`.
    async fn rebuilt_profile(&self, sink: &S) -> Profile {
        match &self.rebuild {
            Some(rebuild) => rebuild(sink),
            None => self.sink().await.profile().clone(),
        }
    }

    async fn sink(&self) -> S {
        (self.make)().await
    }

    /// Creates a sink, and skips the rule if the sink does not accept `kind`.
    async fn sink_for(&self, kind: EventKind) -> Result<S, Breach> {
        let sink = self.sink().await;
        match kind {
            _ if sink.profile().kinds().contains(kind) => Ok(sink),
            EventKind::Issue => Err(Breach::Skipped("the sink does not accept issues")),
            _ => Err(Breach::Skipped("the sink does not accept notifications")),
        }
    }

    /// Returns whether the sink never creates a second copy of a delivery that may have been applied.
    fn is_exactly_once(&self, sink: &S) -> bool {
        self.lookup || sink.profile().deduplicates()
    }

    /// Checks whether the service shows `issue` as open. Passes without a view.
    fn expect_open(&self, sink: &S, issue: &IssueEvent, when: &str, open: bool) -> Result<(), Breach> {
        self.shown(sink, issue, when, open).map(drop)
    }

    /// Checks the same, and that the service has exactly one copy.
    fn expect_one(&self, sink: &S, issue: &IssueEvent, when: &str, open: bool) -> Result<(), Breach> {
        match self.shown(sink, issue, when, open)? {
            Some(shown) if shown.copies != 1 => {
                broken(format!("{when}: the service has {} copies of the issue, expected 1", shown.copies))
            }
            _ => Ok(()),
        }
    }

    /// Queries the view, and checks whether `issue` is open. Returns `None` without a view.
    fn shown(&self, sink: &S, issue: &IssueEvent, when: &str, open: bool) -> Result<Option<Shown>, Breach> {
        match self.view.as_ref().map(|view| view(sink, issue)) {
            Some(shown) if shown.open != open => {
                let state = |open| if open { "open" } else { "closed or missing" };
                broken(format!("{when}: the issue is {}, expected {}", state(shown.open), state(open)))
            }
            shown => Ok(shown),
        }
    }
}

impl<S, F> Debug for Suite<S, F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Suite").field("lookup", &self.lookup).finish_non_exhaustive()
    }
}

/// The reason why a rule did not pass.
#[derive(Debug)]
pub(crate) enum Breach {
    /// The actual result.
    Broken(String),
    /// The missing information.
    Skipped(&'static str),
}

impl Breach {
    /// Adds the circumstances to a broken rule.
    pub(crate) fn when(self, when: &str) -> Self {
        match self {
            Self::Broken(result) => Self::Broken(format!("{when}: {result}")),
            skipped @ Self::Skipped(_) => skipped,
        }
    }
}

pub(crate) fn broken<T>(result: impl Into<String>) -> Result<T, Breach> {
    Err(Breach::Broken(result.into()))
}

/// Delivers `batch`, and checks the number of outcomes.
async fn deliver(sink: &(impl Sink + ?Sized), batch: &[Delivery]) -> Result<Vec<Outcome>, Breach> {
    match sink.deliver(batch).await {
        Ok(outcomes) if outcomes.len() == batch.len() => Ok(outcomes),
        Ok(outcomes) => broken(format!("{} outcomes for {} items", outcomes.len(), batch.len())),
        Err(error) => broken(format!("the call failed: {error}")),
    }
}

/// Delivers one item, which must be accepted.
async fn accept(sink: &(impl Sink + ?Sized), delivery: &Delivery) -> Result<(), Breach> {
    match deliver(sink, std::slice::from_ref(delivery)).await?.remove(0) {
        Outcome::Accepted(_) => Ok(()),
        other => broken(format!("one item of kind {} was not accepted: {other:?}", delivery.event.kind())),
    }
}

/// Delivers `event` as the router does after `attempts`. It must be accepted.
async fn send(sink: &impl Sink, event: &(impl Into<Event> + Clone), attempts: &mut Attempts) -> Result<(), Breach> {
    let event: Event = event.clone().into();
    let kind = event.kind();
    match attempts.send(sink, event).await {
        Outcome::Accepted(_) => Ok(()),
        other => broken(format!("one item of kind {kind} was not accepted: {other:?}")),
    }
}

/// Delivers the first event of an episode. It must be accepted.
pub(crate) async fn send_first(sink: &impl Sink, issue: &IssueEvent) -> Result<Attempts, Breach> {
    let mut attempts = Attempts::default();
    send(sink, issue, &mut attempts).await?;
    Ok(attempts)
}
