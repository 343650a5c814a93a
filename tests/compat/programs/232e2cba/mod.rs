//! The examples of commit 232e2cba that differ from those of 455b484.

#[cfg(test)]
#[path = "custom-agent/src/main.rs"]
mod custom_agent;
#[path = "custom-detector/src/lib.rs"]
pub mod custom_detector;
#[path = "custom-sink/src/lib.rs"]
pub mod custom_sink;

#[test]
fn the_custom_sink_and_detector_accept_their_configuration() {
    let board = include_str!("../455b484/custom-sink/board.toml").replace("{ env = \"BOARD_TOKEN\" }", "\"s3cret\"");
    let text = format!("{}\n{board}", include_str!("custom-detector/tidegate.toml"));
    let config = tidegate::config::Config::parse("tidegate.toml", text).expect("valid TOML");
    config.build(&custom_sink::register(custom_detector::registry())).expect("valid settings");
}
