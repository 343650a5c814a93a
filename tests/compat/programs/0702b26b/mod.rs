//! The examples of commit 0702b26b that differ from the earlier ones.

#[path = "custom-agent/src/main.rs"]
mod custom_agent;
#[path = "custom-sink/src/lib.rs"]
mod custom_sink;
#[path = "platform/src/main.rs"]
mod platform;

#[test]
fn the_custom_sink_accepts_its_configuration() {
    let board = include_str!("../455b484/custom-sink/board.toml").replace("{ env = \"BOARD_TOKEN\" }", "\"s3cret\"");
    let config = tidegate::config::Config::parse("tidegate.toml", board).expect("valid TOML");
    config.build(&custom_sink::registry()).expect("valid settings");
}
