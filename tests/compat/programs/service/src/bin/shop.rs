//! Runs the shop until Ctrl-C or SIGTERM.

use std::path::Path;

use tidegate::Sink;
use tidegate::base::Secret;
use crate::programs::service::{BoxError, TicketSink, serve, ticket_system};
use tokio::net::TcpListener;

#[tokio::main]
async fn main() -> Result<(), BoxError> {
    // The router reports failed deliveries with `tracing`.
    tracing_subscriber::fmt().init();

    let tickets = TicketSink::new(&format!("http://{}", ticket_system::ADDRESS), Secret::from_env("TICKETS_TOKEN"))?;
    // The shop starts anyway: the router keeps the issues until it can deliver them.
    if let Err(error) = tickets.probe().await {
        tracing::warn!("cannot create tickets yet: {}", error.words());
    }
    let listener = TcpListener::bind("127.0.0.1:8080").await?;
    serve(listener, Path::new("shop-data"), tickets, shutdown_signal()?).await
}

#[cfg(unix)]
fn shutdown_signal() -> std::io::Result<impl Future<Output = ()>> {
    use tokio::signal::unix::{SignalKind, signal};

    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    })
}

#[cfg(windows)]
fn shutdown_signal() -> std::io::Result<impl Future<Output = ()>> {
    let mut interrupt = tokio::signal::windows::ctrl_c()?;
    Ok(async move {
        interrupt.recv().await;
    })
}
