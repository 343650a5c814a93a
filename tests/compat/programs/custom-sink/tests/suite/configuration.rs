//! Errors in the configuration, found when it is read or by a probe.

use tidegate::config::{Config, ConfigErrors, Plan};
use tidegate::sink::Sink as _;
use crate::programs::custom_sink::registry;
use tidegate_testkit::acceptance::serve;

use crate::programs::custom_sink_tests::board::{BoardSink, MockBoard, TOKEN, configuration};

fn plan(text: &str) -> Result<Plan, ConfigErrors> {
    Config::parse("board.toml", text)?.build(&registry())
}

#[tokio::test]
async fn a_probe_detects_an_invalid_token() {
    let server = serve(&MockBoard::default()).await;
    let sink = BoardSink::new(&server.url());
    assert_eq!(sink.probe().await.expect("a valid token").proven(), ["the token is valid"]);

    let plan = plan(&configuration(&server.url()).replace(TOKEN, "another")).expect("a plan");
    let error = plan.integrations()[0].integration().sink().probe().await.expect_err("an invalid token");
    assert!(error.context().contains("401 Unauthorized"), "{error}");
}

#[test]
fn errors_have_a_location() {
    let text = configuration("http://board.example/api");
    let errors = plan(&text.replace("token =", "tokn =")).expect_err("a misspelt key").to_string();
    assert!(errors.contains("unknown key `tokn` in integration `team-board`; did you mean `token`?"), "{errors}");

    let errors = plan(&text).expect_err("plain HTTP").to_string();
    assert!(errors.contains("--> board.toml:4:7") && errors.contains("https"), "{errors}");
}
