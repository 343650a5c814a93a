//! Connects the mocks of [`model`](crate::model) to the tests.

use bytes::Bytes;
use http::{Request, Response};
use tidegate_event::{Event, IssueEvent};

use super::{HttpMock, Mock, Paged};
use crate::conformance::Shown;
use crate::model::{LogsService, OpsgenieService, PagerDutyService, SlackService, WebhookReceiver};

/// Implements both traits for a mock, with further methods of [`Mock`].
macro_rules! connect {
    ($mock:ty { $($method:item)* }) => {
        impl Mock for $mock {
            fn violations(&self) -> Vec<String> {
                self.complaints()
            }

            $($method)*
        }

        impl HttpMock for $mock {
            fn respond(&self, request: &Request<Bytes>) -> Response<Bytes> {
                self.answer(request)
            }
        }
    };
}

connect!(OpsgenieService {
    fn paged(&self, issue: &IssueEvent) -> Option<Paged> {
        let (mut alerts, episode) = (self.alerts(), issue.episode.to_string());
        alerts.retain(|alert| alert.episode() == Some(&episode));
        let keeps_paging = alerts.iter().any(|alert| alert.is_open() && !self.is_acknowledged(&alert.id));
        Some(Paged { pages: alerts.len(), keeps_paging })
    }

    fn view(&self, issue: &IssueEvent) -> Option<Shown> {
        Some(self.shown(issue))
    }
});

connect!(PagerDutyService {
    fn paged(&self, issue: &IssueEvent) -> Option<Paged> {
        let (mut alerts, episode) = (self.alerts(), issue.episode.to_string());
        alerts.retain(|alert| alert.episode() == Some(&episode));
        let keeps_paging = alerts.iter().any(|alert| alert.is_open() && !alert.acknowledged);
        Some(Paged { pages: alerts.len(), keeps_paging })
    }

    fn view(&self, issue: &IssueEvent) -> Option<Shown> {
        Some(self.shown(issue))
    }
});

connect!(SlackService {
    fn view(&self, issue: &IssueEvent) -> Option<Shown> {
        Some(self.shown(issue))
    }
});

connect!(WebhookReceiver {
    fn view(&self, issue: &IssueEvent) -> Option<Shown> {
        Some(self.shown(issue))
    }

    fn has_stored(&self, event: &Event) -> Option<bool> {
        let Event::Log(record) = event else { return None };
        Some(self.items().iter().any(|item| item["message"] == *record.message))
    }
});

connect!(LogsService {
    fn has_stored(&self, event: &Event) -> Option<bool> {
        let Event::Log(record) = event else { return None };
        let streams = self.streams();
        let mut stored = streams.iter().flat_map(|stream| &stream.events);
        Some(stored.any(|stored| stored.message.contains(&*record.message)))
    }
});

#[cfg(feature = "cloudwatch")]
connect!(crate::model::CloudWatchService {
    fn has_stored(&self, event: &Event) -> Option<bool> {
        let Event::Metric(sample) = event else { return None };
        Some(self.series().iter().any(|series| series.name.contains(&*sample.name)))
    }
});
