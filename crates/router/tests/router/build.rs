use tidegate_router::{Router, RouterErrorKind, SINK_UNAVAILABLE};

use crate::feed::Feed;
use crate::mock_sink::MockSink;
use crate::world::{Level, World, integration};

#[tokio::test(start_paused = true)]
async fn duplicate_and_invalid_names_are_rejected() {
    let sink = MockSink::new("ops");
    let twice = |name: &str| Router::builder().with_integration(integration(name, &sink));
    for (builder, expected) in [
        (twice("ops").with_integration(integration("ops", &sink)), "there are two integrations with the name `ops`"),
        (
            Router::builder().with_source(Feed::new("feed")).with_source(Feed::new("feed")),
            "there are two sources with the name `feed`",
        ),
        (Router::builder().with_detector(Level).with_detector(Level), "there are two detectors with the name `level`"),
        (twice("a/b"), "the integration name `a/b`"),
        (Router::builder().with_source(Feed::new("")), "the source name ``"),
    ] {
        let error = builder.build().expect_err(expected);
        assert_eq!(error.kind(), RouterErrorKind::InvalidName);
        assert!(error.to_string().contains(expected), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_detector_with_a_reserved_kind_is_rejected() {
    struct Reserved;
    impl tidegate_detect::Detector for Reserved {
        fn kind(&self) -> &str {
            SINK_UNAVAILABLE
        }
        fn observe(&mut self, _: &tidegate_event::Signal, _: &mut Vec<tidegate_detect::Finding>) {}
        fn tick(&mut self, _: chrono::DateTime<chrono::Utc>, _: &mut Vec<tidegate_detect::Finding>) {}
    }
    let error = World::new().router_without_detector().with_detector(Reserved).build().expect_err("a reserved kind");
    assert!(error.to_string().contains("`sink-unavailable`"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_source_and_an_integration_can_have_the_same_name() {
    let builder =
        Router::builder().with_source(Feed::new("ops")).with_integration(integration("ops", &MockSink::new("o")));
    assert!(format!("{builder:?}").contains("sources: [\"ops\"]"), "{builder:?}");
    drop(builder.build().expect("a valid configuration"));
}
