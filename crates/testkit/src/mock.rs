//! [mockall] mocks of all traits, for tests that expect certain calls.
//!
//! A required method without an expectation panics. An optional one keeps its default until you call its `expect_` method.
//!
//! To simulate a service use [`model`](crate::model); to simulate failures use [`faults`](crate::faults).
//!
//! ```
//! use tidegate_sink::{Outcome, Profile, Sink};
//! use tidegate_testkit::{mock::MockSink, sample};
//!
//! let mut sink = MockSink::new();
//! sink.expect_profile().return_const(Profile::new("nowhere"));
//! sink.expect_deliver().times(1).returning(|batch| Ok(vec![Outcome::Untouched; batch.len()]));
//!
//! # futures::executor::block_on(async {
//! let outcomes = sink.deliver(&[sample::delivery(sample::issue())]).await.unwrap();
//! assert!(matches!(outcomes[..], [Outcome::Untouched]));
//! # });
//! ```

mod calls;
mod defaults;

use async_trait::async_trait;
use bytes::Bytes;
use mockall::mock;
use tidegate_http::{Request, Transport, TransportError};
use tidegate_sink::{OpenAlert, Reply, Responder, Response};
use tidegate_store::{Change, Space, StateStore, StoreError};

pub use self::defaults::{MockClock, MockDetector, MockEventLog, MockListener, MockSink, MockSource};

mock! {
    /// A mock of [`Responder`]. [`TestResponder`](crate::TestResponder) is easier to use.
    #[derive(Debug)]
    pub Responder {}

    #[async_trait]
    impl Responder for Responder {
        fn connected(&self);
        async fn respond(&self, response: Response) -> Reply;
        async fn open_alerts(&self) -> Vec<OpenAlert>;
    }
}

mock! {
    /// A mock of [`StateStore`].
    #[derive(Debug)]
    pub StateStore {}

    #[async_trait]
    impl StateStore for StateStore {
        async fn load(&self, space: Space, prefix: &str) -> Result<Vec<(String, Bytes)>, StoreError>;
        async fn save(&self, changes: &[Change]) -> Result<(), StoreError>;
    }
}

mock! {
    /// A mock of [`Transport`].
    #[derive(Debug)]
    pub Transport {}

    #[async_trait]
    impl Transport for Transport {
        async fn send(&self, request: Request<Bytes>) -> Result<tidegate_http::Response<Bytes>, TransportError>;
    }
}
