//! The whole service and the mock ticket system, on loopback.

use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::time::Duration;

use tidegate::base::Secret;
use tidegate::http::{Call, HttpTransport, StatusCode, Transport};
use crate::programs::service::ticket_system::{TOKEN, TicketSystem};
use crate::programs::service::{BoxError, TicketSink, serve};
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

#[tokio::test]
async fn a_ticket_is_updated_and_closed_after_a_restart() -> Result<(), BoxError> {
    let system = TicketSystem::default();
    let (listener, tickets_url) = listen().await?;
    tokio::spawn(axum::serve(listener, system.clone().into_routes()).into_future());
    let data = tempfile::tempdir()?;
    let mut log = File::create(data.path().join("deployments.log"))?;

    let shop = Shop::start(data.path(), &tickets_url).await?;
    writeln!(log, "1 failed\n2 failed")?;
    wait_for(&system, &[("warning", true)]).await;
    assert!(send(Call::get(&shop.url, "/ops")).await?.contains("Deployments of the shop fail"));
    shop.stop().await?;

    let shop = Shop::start(data.path(), &tickets_url).await?;
    writeln!(log, "3 failed")?;
    wait_for(&system, &[("critical", true)]).await;
    assert!(system.tickets()[0].text.contains("The last 3 deployments failed."));
    writeln!(log, "4 ok")?;
    wait_for(&system, &[("critical", false)]).await;

    send(Call::post(&shop.url, "/checkout/pause")).await?;
    wait_for(&system, &[("critical", false), ("error", true)]).await;
    send(Call::post(&shop.url, "/checkout/resume")).await?;
    shop.stop().await?;
    assert!(system.tickets().iter().all(|ticket| !ticket.open), "the shutdown delivers the last close");
    Ok(())
}

struct Shop {
    url: String,
    shutdown: oneshot::Sender<()>,
    task: JoinHandle<Result<(), BoxError>>,
}

impl Shop {
    async fn start(data: &Path, tickets_url: &str) -> Result<Self, BoxError> {
        let (listener, url) = listen().await?;
        let sink = TicketSink::new(tickets_url, Secret::literal(TOKEN))?;
        let (shutdown, receiver) = oneshot::channel::<()>();
        let stopped = async move { receiver.await.unwrap_or_default() };
        let data = data.to_owned();
        let task = tokio::spawn(async move { serve(listener, &data, sink, stopped).await });
        Ok(Self { url, shutdown, task })
    }

    async fn stop(self) -> Result<(), BoxError> {
        drop(self.shutdown);
        self.task.await?
    }
}

async fn listen() -> std::io::Result<(TcpListener, String)> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let url = format!("http://{}", listener.local_addr()?);
    Ok((listener, url))
}

/// Sends a request that must succeed, and returns the body of the response.
async fn send(call: Call) -> Result<String, BoxError> {
    let transport = HttpTransport::builder().with_web_pages().with_answer_limit(1 << 20).build()?;
    let response = transport.send(call.build()?).await?;
    assert_eq!(response.status(), StatusCode::OK, "{response:?}");
    Ok(String::from_utf8_lossy(response.body()).into_owned())
}

/// Waits until the tickets have these values of `priority` and `open`.
async fn wait_for(system: &TicketSystem, expected: &[(&str, bool)]) {
    let waiting = async {
        while system.tickets().iter().map(|ticket| (&*ticket.priority, ticket.open)).ne(expected.iter().copied()) {
            sleep(Duration::from_millis(20)).await;
        }
    };
    let result = timeout(Duration::from_secs(30), waiting).await;
    assert!(result.is_ok(), "expected {expected:?}, found {:?}", system.tickets());
}
