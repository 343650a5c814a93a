//! An axum service that embeds tidegate, with its own sink, source and detector. `README.md` shows how to run it.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod detector;
mod routes;
mod sink;
mod source;
pub mod ticket_system;

use std::net::SocketAddr;
use std::path::Path;

use tidegate::base::SystemClock;
use tidegate::status::{Status, StatusPage};
use tidegate::{EventKind, Integration, Resource, Router, Subscription};
use tokio::net::TcpListener;

use crate::programs::service::detector::FailedDeployments;
pub use crate::programs::service::sink::TicketSink;
use crate::programs::service::source::DeploymentLog;

/// Any error that ends the service.
pub type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// Serves the shop until `shutdown` completes. The folder `data` has the deployment log and the router's state.
///
/// # Errors
/// If the state cannot be read or written, or events are still undelivered at the end.
pub async fn serve(
    listener: TcpListener,
    data: &Path,
    tickets: TicketSink,
    shutdown: impl Future<Output = ()> + Send + 'static,
) -> Result<(), BoxError> {
    let page_url = format!("http://{}/ops", listener.local_addr()?);
    let router = Router::builder()
        .with_state_dir(data.join("state"))
        .await?
        .with_source(DeploymentLog::new(data.join("deployments.log"), SystemClock::new()))
        .with_detector(FailedDeployments::default())
        .with_integration(Integration::new("tickets", tickets, Subscription::new([EventKind::Issue])))
        .with_external_url(&page_url)
        .build()?;
    let alerts = router.handle();
    let running = tokio::spawn(router.run());

    let status = Status::new(alerts.clone()).with_page(StatusPage::new().with_external_url(&page_url));
    let app = routes::routes(alerts.clone()).nest("/ops", status.into_service());
    let server = axum::serve(listener, app.into_make_service_with_connect_info::<SocketAddr>());
    tracing::info!("the status page is at {page_url}");

    tokio::spawn(async move {
        // It waits for the open requests, which can still raise issues. axum returns no error here.
        let _ = server.with_graceful_shutdown(shutdown).await;
        alerts.stop();
    });
    running.await??.into_result()?;
    Ok(())
}

/// Returns the resource of all issues of this service.
fn shop() -> Resource {
    Resource::new().with_cluster("shop")
}
