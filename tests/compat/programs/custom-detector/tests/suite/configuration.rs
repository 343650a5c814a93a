//! Errors in the configuration.

use tidegate::config::Config;
use crate::programs::custom_detector::registry;

#[test]
fn errors_have_a_location() {
    let valid = include_str!("../../tidegate.toml");
    for (old, new, expected) in [
        ("PROJECTION FAULTED", "", "`text` is empty; it must be a part of a log message"),
        ("quiet", "quite", "unknown key `quite` in detector `projection-error`; did you mean `quiet`?"),
    ] {
        let config = Config::parse("tidegate.toml", valid.replace(old, new)).expect("valid TOML");
        let errors = config.build(&registry()).expect_err("an error").to_string();
        assert!(errors.contains(expected) && errors.contains("--> tidegate.toml:"), "{errors}");
    }
}
