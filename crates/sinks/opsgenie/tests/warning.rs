//! The warning about the end of Opsgenie's API. It is logged once per process, so this test needs its own.

use tidegate_base::Secret;
use tidegate_sink_opsgenie::{Flavor, OpsgenieSink};
use tidegate_testkit::acceptance::Log;

#[test]
fn the_end_of_the_opsgenie_api_is_logged_once() {
    let log = Log::default();
    let writer = log.clone();
    let subscriber = tracing_subscriber::fmt().with_ansi(false).with_writer(move || writer.clone()).finish();
    tracing::subscriber::with_default(subscriber, || {
        let build = |flavor| {
            OpsgenieSink::builder().with_api_key(Secret::literal("s3cret")).with_flavor(flavor).build().expect("a sink")
        };
        build(Flavor::Jsm);
        assert_eq!(log.text(), "");
        build(Flavor::Opsgenie);
        build(Flavor::Opsgenie);
    });
    let text = log.text();
    assert_eq!(text.lines().count(), 1, "{text}");
    assert!(text.contains("WARN") && text.contains("2027-04-05") && text.contains("flavor = \"jsm\""), "{text}");
    assert!(!text.contains("s3cret"));
}
