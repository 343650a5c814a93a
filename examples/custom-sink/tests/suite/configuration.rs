//! Errors in the configuration, found when it is read or by a probe.

use tidegate::config::{Config, ConfigErrors, Plan};
use tidegate::sink::Sink as _;
use tidegate_example_custom_sink::registry;
use tidegate_testkit::acceptance::serve;

use crate::mock::{MockPager, TOKEN, pager};

/// Returns `pager.toml` with the address of the mock.
fn configuration(url: &str) -> String {
    include_str!("../../pager.toml")
        .replace("https://pager.example/api", url)
        .replace("{ env = \"PAGER_TOKEN\" }", &format!("\"{TOKEN}\""))
}

fn plan(text: &str) -> Result<Plan, ConfigErrors> {
    Config::parse("pager.toml", text)?.build(&registry())
}

#[tokio::test]
async fn a_probe_detects_an_invalid_token() {
    let server = serve(&MockPager::default()).await;
    let sink = pager(&server.url());
    assert_eq!(sink.probe().await.expect("a valid token").proven(), ["the token is valid"]);

    let plan = plan(&configuration(&server.url()).replace(TOKEN, "another")).expect("a plan");
    let error = plan.integrations()[0].integration().sink().probe().await.expect_err("an invalid token");
    assert!(error.context().contains("401 Unauthorized"), "{error}");
}

#[test]
fn errors_have_a_location() {
    let text = configuration("http://pager.example/api");
    let errors = plan(&text.replace("token =", "tokn =")).expect_err("a misspelt key").to_string();
    assert!(errors.contains("unknown key `tokn` in integration `on-call`; did you mean `token`?"), "{errors}");

    let errors = plan(&text).expect_err("plain HTTP").to_string();
    assert!(errors.contains("--> pager.toml:4:7") && errors.contains("https"), "{errors}");
}
