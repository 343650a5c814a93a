//! tidegate inside another program: a shop that monitors its queue of orders.
//!
//! Run it with `cargo run -p tidegate-example-embed`.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

use std::error::Error;
use std::time::Duration;

use tidegate::base::{Clock, SystemClock};
use tidegate::detect::{Measure, Rule, Threshold};
use tidegate::event::{EventKind, Resource, Sample};
use tidegate::router::{Integration, Router, Subscription};
use tidegate::sinks::console::{Console, Screen};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    // Open an issue above 100 waiting orders. Close it after five minutes below 50.
    let order_queue =
        Threshold::builder("order-queue", Measure::value("shop.orders.waiting", "{order}"), Rule::at_once(100.0))
            .with_close(Rule::consistently(50.0, Duration::from_mins(5)))
            .with_subject("waiting orders")
            .with_remedy("Start more workers.")
            .build()?;

    // Print issues. Any other sink works the same way.
    let console = Console::new(Screen::standard()?);
    let router = Router::builder()
        .with_detector(order_queue)
        .with_integration(Integration::new("console", console, Subscription::new([EventKind::Issue])))
        .build()?;
    let handle = router.handle();
    let running = tokio::spawn(router.run());

    // Publish a measurement, usually at a regular interval.
    let shop = Resource::new().with_cluster("shop").with_node("checkout-1");
    let waiting = Sample::new("shop.orders.waiting", shop, 250.0, "{order}", SystemClock::new().now())?;
    handle.publish([waiting]).await?;
    println!("Open issues: {}", handle.snapshot().await?.issues.len());

    // Deliver the remaining events, then stop.
    handle.stop();
    running.await??.into_result()?;
    Ok(())
}
