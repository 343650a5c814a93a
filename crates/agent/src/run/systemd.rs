//! Reports to systemd, for services of the type `notify`.

use sd_notify::NotifyState;
use tidegate::router::Handle;

/// Reports that the program is ready, then regularly that the router responds. systemd restarts the service if that
/// ends. Does nothing without systemd.
pub(crate) async fn report(handle: Handle) {
    report_while(|| async { handle.store_failing().await.is_ok() }).await;
}

/// Like [`report`], for a standby, which has no router.
pub(crate) async fn report_standby() {
    report_while(|| async { true }).await;
}

async fn report_while<F: Future<Output = bool>>(responds: impl Fn() -> F) {
    if !responds().await {
        return;
    }
    notify(NotifyState::Ready);
    let Some(timeout) = sd_notify::watchdog_enabled() else { return };
    while responds().await {
        notify(NotifyState::Watchdog);
        tokio::time::sleep(timeout / 3).await;
    }
}

/// Reports that the program stops, which may take some seconds.
pub(crate) fn report_stop() {
    notify(NotifyState::Stopping);
}

fn notify(state: NotifyState<'_>) {
    if let Err(error) = sd_notify::notify(&[state]) {
        tracing::warn!(%error, "cannot report to systemd");
    }
}
