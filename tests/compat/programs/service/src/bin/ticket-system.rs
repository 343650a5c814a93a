//! Runs the mock ticket system, and prints each change of a ticket.

use crate::programs::service::ticket_system::{ADDRESS, TicketSystem};
use tokio::net::TcpListener;

#[tokio::main]
async fn main() -> std::io::Result<()> {
    tracing_subscriber::fmt().with_target(false).init();
    let listener = TcpListener::bind(ADDRESS).await?;
    tracing::info!("listening on {ADDRESS}");
    axum::serve(listener, TicketSystem::default().into_routes()).await
}
