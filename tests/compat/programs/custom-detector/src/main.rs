//! Monitors the log on standard input: `tail -f node.log | cargo run -p tidegate-example-custom-detector`.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

use std::error::Error;

use tidegate::base::{Clock, SystemClock};
use tidegate::config::Config;
use tidegate::event::{LogRecord, Resource};
use crate::programs::custom_detector::registry;
use tokio::io::{AsyncBufReadExt, BufReader, stdin};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let plan = Config::parse("tidegate.toml", include_str!("../tidegate.toml"))?.build(&registry())?;
    let router = plan.into_router().build()?;
    let handle = router.handle();
    let running = tokio::spawn(router.run());

    let node = Resource::new().with_node("10.0.0.2:2113");
    let clock = SystemClock::new();
    let mut lines = BufReader::new(stdin()).lines();
    while let Some(line) = lines.next_line().await? {
        handle.publish([LogRecord::new(node.clone(), line, clock.now())]).await?;
    }

    handle.stop();
    running.await??.into_result()?;
    Ok(())
}
