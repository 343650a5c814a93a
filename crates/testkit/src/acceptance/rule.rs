//! The rules that `SinkTests` adds to those of the conformance suite.

use std::fmt::Display;

/// A rule with the texts for the author of a sink.
pub(super) struct Rule {
    name: &'static str,
    expectation: &'static str,
    hint: &'static str,
}

impl Rule {
    /// Fails the test unless the rule `holds`. `found` is the actual result.
    #[track_caller]
    pub(super) fn check(&self, holds: bool, found: impl Display) {
        if !holds {
            self.fail(found);
        }
    }

    /// Fails the test, in the format of the conformance report.
    #[track_caller]
    pub(super) fn fail(&self, found: impl Display) -> ! {
        let Self { name, expectation, hint } = self;
        panic!("BROKEN   {name}: {found}\n         expected: {expectation}\n         hint: {hint}");
    }
}

pub(super) const VALID_REQUESTS: Rule = Rule {
    name: "requests_are_valid",
    expectation: "the mock reports no violation of the API",
    hint: "change the request, or correct `Mock::violations` if the real service accepts it",
};

pub(super) const DELIVERED: Rule = Rule {
    name: "a_retry_delivers_the_event",
    expectation: "after a network fault, a retry is accepted",
    hint: "return `Failed` for a fault, never `Rejected`; accept the service's `already exists` and `already closed`",
};

pub(super) const LAST_STATE: Rule = Rule {
    name: "the_service_shows_the_last_state",
    expectation: "an issue is open until its close is accepted, even if it is acknowledged",
    hint: "update the object in `Delivery::prior`; without one, search for the episode if `maybe_applied` is set",
};

pub(super) const ONE_COPY: Rule = Rule {
    name: "a_retry_creates_no_copy",
    expectation: "an episode has one message, alert or ticket, even after a lost response",
    hint: "if `Delivery::maybe_applied` is set, search for the episode before you create it; if the service has no \
           search, mark the message as a possible duplicate, and omit marked ones in `Mock::view`",
};

pub(super) const NOTIFIES: Rule = Rule {
    name: "a_higher_severity_notifies",
    expectation: "people are notified of a higher severity, even after a lost response or an acknowledgement",
    hint: "send a new message or alert if `Delivery::page_reason` returns a reason",
};

pub(super) const STORED: Rule = Rule {
    name: "accepted_items_are_stored",
    expectation: "the service has each log line and sample",
    hint: "return `Accepted` only for the items that the service has confirmed",
};

pub(super) const ERROR_KIND: Rule = Rule {
    name: "a_fault_has_its_error_kind",
    expectation: "each network fault has its `SinkErrorKind`, and the wait that the service requested",
    hint: "see `SinkErrorKind`, or use `HttpTransport` and `judge` of `tidegate::http`",
};

pub(super) const PROBE_FAILS: Rule = Rule {
    name: "a_probe_detects_a_closed_port",
    expectation: "the probe of a closed port fails as `Unreachable`, or proves nothing",
    hint: "return the error of the request",
};

pub(super) const OUTAGE: Rule = Rule {
    name: "rejections_are_reported_and_retried",
    expectation: "`sink-unavailable` is open while the service rejects everything; afterwards each event is delivered",
    hint: "return `Rejected` or `Misconfigured` for an unknown refusal, and keep no state about it",
};

pub(super) const NO_SECRET: Rule = Rule {
    name: "the_log_has_no_secret",
    expectation: "no secret appears in the log, at any level",
    hint: "store it as a `tidegate::base::Secret`, and mask the responses of the service (`tidegate::http::masked`)",
};
