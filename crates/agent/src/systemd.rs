//! Reports to systemd, for services of the type `notify`.

use sd_notify::NotifyState;
use tidegate::router::Handle;

/// Reports that the program is ready, then regularly that the router responds. systemd restarts the service if that
/// ends. Does nothing without systemd.
pub(crate) async fn report(handle: Handle) {
    if handle.snapshot().await.is_err() {
        return;
    }
    notify(NotifyState::Ready);
    let Some(timeout) = sd_notify::watchdog_enabled() else { return };
    loop {
        tokio::time::sleep(timeout / 3).await;
        if handle.snapshot().await.is_err() {
            return;
        }
        notify(NotifyState::Watchdog);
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
