use std::time::Duration;

use tidegate_base::Secret;
use tidegate_source::Source;
use tidegate_source_kurrentdb::{KurrentDb, KurrentDbBuilder, KurrentDbErrorKind as Kind};

const NODES: [&str; 2] = ["https://10.0.0.1:2113", "https://10.0.0.2:2113"];

fn builder() -> KurrentDbBuilder {
    KurrentDb::builder("orders").with_nodes(NODES)
}

#[test]
fn defaults_are_as_documented() {
    let source = builder().build().expect("valid");
    assert_eq!(source.name(), "kurrentdb");
    let resources: Vec<String> = source.resources().iter().map(ToString::to_string).collect();
    let expected = ["cluster orders", "node 10.0.0.1:2113 of cluster orders", "node 10.0.0.2:2113 of cluster orders"];
    assert_eq!(resources, expected);
    assert_eq!(source.gossip_interval(), Some(Duration::from_secs(30)));
    assert_eq!(source.metrics_interval(), Some(Duration::from_secs(15)));
}

#[test]
fn rejects_invalid_settings() {
    let many = (0..33).map(|number| format!("https://10.0.0.{number}:2113"));
    let secret = || Secret::literal("s3cret");
    let plain = || KurrentDb::builder("orders").with_nodes(["http://10.0.0.1:2113"]).with_credentials("ops", secret());
    for (builder, kind, key, message) in [
        (builder().with_name(""), Kind::Missing, "name", "name is empty; set one, such as `kurrentdb`"),
        (
            KurrentDb::builder("").with_nodes(NODES),
            Kind::Missing,
            "cluster",
            "cluster is empty; set a name, such as `orders`",
        ),
        (KurrentDb::builder("a"), Kind::Missing, "nodes", "nodes is empty; add at least one"),
        (builder().with_nodes(many), Kind::InvalidNode, "nodes", "nodes has 33 addresses; the limit is 32"),
        (
            builder().with_nodes(["https://a", "https://A:2113"]),
            Kind::InvalidNode,
            "nodes",
            "node `a:2113` is listed twice",
        ),
        (builder().with_nodes(["a:2113"]), Kind::InvalidNode, "nodes", "does not begin with https://"),
        (plain(), Kind::PlainHttp, "nodes", "the credentials would be sent to 10.0.0.1:2113 over plain HTTP"),
        (
            builder().without_gossip().without_metrics(),
            Kind::Contradiction,
            "metrics_interval",
            "gossip and metrics are both disabled",
        ),
        (
            builder().without_gossip().with_discover(true),
            Kind::Contradiction,
            "discover",
            "discover needs gossip, which is disabled",
        ),
        (
            builder().with_credentials("a:b", secret()),
            Kind::Missing,
            "credentials.username",
            "the username is empty or contains a colon",
        ),
        (builder().with_credentials("", secret()), Kind::Missing, "credentials.username", "the username is empty"),
        (
            builder().with_gossip_interval(Duration::ZERO),
            Kind::InvalidFigure,
            "gossip_interval",
            "gossip_interval is 0 s; the shortest is 1 s",
        ),
        (
            builder().with_confirm(Duration::ZERO),
            Kind::InvalidFigure,
            "confirm",
            "confirm is 0 s; it must be longer than 0 s and shorter than gossip_interval, 30 s",
        ),
        (builder().with_confirm(Duration::from_secs(30)), Kind::InvalidFigure, "confirm", "confirm is 30 s"),
        (
            builder().with_metrics_interval(Duration::from_secs(4)),
            Kind::InvalidFigure,
            "metrics_interval",
            "metrics_interval is 4 s; the shortest is 5 s",
        ),
        (
            builder().with_expected_nodes(0),
            Kind::InvalidFigure,
            "expected_nodes",
            "expected_nodes is 0; set at least 1 or leave it out",
        ),
        (builder().with_pace(0.0), Kind::InvalidFigure, "pace", "pace is 0; it must be above 0"),
        (builder().with_pace(f64::NAN), Kind::InvalidFigure, "pace", "pace is NaN"),
        (builder().with_physical_cores(0), Kind::InvalidFigure, "physical_cores", "physical_cores is 0"),
        (builder().with_physical_memory(0), Kind::InvalidFigure, "physical_memory", "physical_memory is 0"),
        (builder().with_include([""]), Kind::InvalidPattern, "include", "include has an empty pattern"),
        (builder().with_ca_file("/nowhere/ca.pem"), Kind::File, "ca_file", "ca_file /nowhere/ca.pem cannot be read"),
        (builder().with_ca_file("/"), Kind::File, "ca_file", "ca_file / cannot be read: it is not a regular file"),
    ] {
        assert!(!format!("{builder:?}").contains("s3cret"));
        let error = builder.build().expect_err(message);
        assert_eq!((error.kind(), error.key()), (kind, key), "{error}");
        assert!(error.to_string().contains(message), "{error}");
    }
}

#[test]
fn allows_credentials_over_plain_http_to_this_machine_or_if_configured() {
    let with = |node: &str| KurrentDb::builder("a").with_nodes([node]).with_credentials("ops", Secret::literal("s"));
    for node in ["http://localhost:2113", "http://127.0.0.1:2113", "http://[::1]:2113"] {
        assert!(with(node).build().is_ok(), "{node}");
    }
    assert!(with("http://10.0.0.1:2113").with_http_allowed().build().is_ok());
    assert!(KurrentDb::builder("a").with_nodes(["http://10.0.0.1:2113"]).build().is_ok(), "no credentials");
}

#[test]
fn default_delay_of_the_confirming_round_fits_a_short_interval() {
    assert!(builder().with_gossip_interval(Duration::from_secs(2)).build().is_ok());
}

#[test]
fn pace_divides_the_intervals() {
    let source = builder().with_pace(24.0).build().expect("a source");
    assert_eq!(source.gossip_interval(), Some(Duration::from_millis(1_250)));
}

#[test]
fn rejects_a_token_over_plain_http() {
    let plain = builder().with_nodes(["http://10.0.0.1:2113"]).with_bearer_token(Secret::literal("s3cret"));
    assert_eq!(plain.build().expect_err("exposed").kind(), Kind::PlainHttp);
}
