use tidegate::base::Secret;
use tidegate::event::IssueEvent;
use tidegate::http::{Bytes, Request, Response};
use tidegate_testkit::acceptance::{HttpMock, Mock, SinkTests};
use tidegate_testkit::conformance::Shown;

use super::TicketSink;
use crate::programs::service::ticket_system::{TOKEN, TicketSystem};

impl Mock for TicketSystem {
    fn violations(&self) -> Vec<String> {
        // An invalid request gets a 4xx response, which already fails the test.
        Vec::new()
    }

    fn view(&self, issue: &IssueEvent) -> Option<Shown> {
        let reference = issue.episode.to_string();
        let mut tickets = self.tickets();
        tickets.retain(|ticket| ticket.reference == reference);
        Some(Shown { open: tickets.iter().any(|ticket| ticket.open), copies: tickets.len() })
    }
}

impl HttpMock for TicketSystem {
    fn respond(&self, request: &Request<Bytes>) -> Response<Bytes> {
        self.handle(request)
    }
}

#[tokio::test]
async fn passes_the_sink_tests() {
    SinkTests::http(TicketSystem::default, |url| TicketSink::new(url, Secret::literal(TOKEN)).unwrap())
        .with_secrets([TOKEN])
        .with_lookup()
        .with_deletion(|system, issue| system.delete(&issue.episode.to_string()))
        .run()
        .await;
}
