//! The control socket in the state folder, on which the running program answers requests of other processes.
//!
//! Everyone who can write to the folder has access. A request is one line of JSON, and so is the response.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

#[cfg(unix)]
use tidegate::store::disk::Directory;
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;

use crate::run::reload;
use crate::run::requests::{Request, Tools};
use crate::run::shard::{self, Member};
use crate::state_files::SOCKET;

/// The maximum size of a request or response: 64 MiB, about ten thousand dead letters.
#[cfg(unix)]
const MAX_BYTES: u64 = 64 * 1024 * 1024;
const TIMEOUT: Duration = Duration::from_secs(30);

/// Returns false if certainly no agent runs in `dir`. Another user may be unable to read the directory.
pub(crate) fn may_have_socket(dir: &Path) -> bool {
    dir.join(SOCKET).try_exists().unwrap_or(true)
}

/// The text to print, or an error message.
pub(crate) type Response = Result<String, String>;

/// The component that answers requests.
#[derive(Clone)]
pub(crate) enum Responder {
    Starting,
    Router(Arc<Tools>),
    /// With the command that prints its token for the status page.
    Standby(Arc<Member>, Option<String>),
}

impl Responder {
    async fn answer(self, request: Request) -> Response {
        match self {
            Self::Starting => Err("the agent is starting; try again".to_owned()),
            Self::Router(tools) => tools.answer(request).await,
            Self::Standby(member, login) => shard::answer_on_standby(&member, login.as_deref(), &request),
        }
    }
}

/// Sends a request to the program that has the state in `dir` open.
///
/// # Errors
/// If there is no response.
pub(crate) async fn send(dir: &Path, request: &Request) -> Result<Response, String> {
    match timeout(TIMEOUT, exchange(dir, request)).await {
        Ok(Ok(response)) => Ok(response.map(shard::with_command_for_active).map_err(shard::with_command_for_active)),
        Ok(Err(error)) => Err(error.to_string()),
        Err(_) => Err(format!("no response within {} s", TIMEOUT.as_secs())),
    }
}

/// Returns true if certainly no agent runs in `dir`.
#[cfg(unix)]
pub(crate) async fn is_stopped(dir: &Path) -> bool {
    use std::io::ErrorKind::{ConnectionRefused, NotFound};
    connect(dir).await.is_err_and(|error| matches!(error.kind(), ConnectionRefused | NotFound))
}

#[cfg(not(unix))]
pub(crate) async fn is_stopped(_: &Path) -> bool {
    false
}

#[cfg(unix)]
async fn connect(dir: &Path) -> std::io::Result<tokio::net::UnixStream> {
    let dir = Directory::new(dir).enter()?;
    tokio::net::UnixStream::connect(dir.pin(SOCKET)?.path()).await
}

/// Returns the user ID and the process ID of the agent that runs in `dir`.
#[cfg(unix)]
pub(crate) async fn ids_of_agent(dir: &Path) -> Option<(u32, Option<i32>)> {
    let agent = connect(dir).await.ok()?.peer_cred().ok()?;
    Some((agent.uid(), agent.pid()))
}

#[cfg(not(unix))]
pub(crate) async fn ids_of_agent(_: &Path) -> Option<(u32, Option<i32>)> {
    None
}

#[cfg(unix)]
async fn exchange(dir: &Path, request: &Request) -> std::io::Result<Response> {
    let mut stream = connect(dir).await?;
    write_line(&mut stream, request).await?;
    Ok(serde_json::from_slice(&read_line(&mut stream).await?)?)
}

#[cfg(not(unix))]
async fn exchange(_: &Path, _: &Request) -> std::io::Result<Response> {
    Err(std::io::Error::new(std::io::ErrorKind::Unsupported, "this system has no Unix sockets"))
}

#[cfg(unix)]
async fn read_line(stream: &mut tokio::net::UnixStream) -> std::io::Result<Vec<u8>> {
    use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader};
    let mut line = Vec::new();
    BufReader::new(stream.take(MAX_BYTES)).read_until(b'\n', &mut line).await?;
    Ok(line)
}

#[cfg(unix)]
async fn write_line(stream: &mut tokio::net::UnixStream, value: &impl serde::Serialize) -> std::io::Result<()> {
    use tokio::io::AsyncWriteExt as _;
    let mut line = serde_json::to_vec(value)?;
    line.push(b'\n');
    stream.write_all(&line).await
}

/// Answers requests until the task is dropped. The caller has the stores in `dir` open, so an existing socket was left by
/// an earlier process.
#[cfg(unix)]
pub(crate) async fn serve(
    dir: std::path::PathBuf,
    responder: watch::Receiver<Responder>,
    reloads: mpsc::Sender<reload::Request>,
) {
    let Some(listener) = listen(&dir).await else { return };
    let _remove = RemoveSocket(dir);
    loop {
        match listener.accept().await {
            Ok((mut stream, _)) => {
                // One at a time is enough for requests typed by people.
                if let Ok(Err(error)) = timeout(TIMEOUT, respond(&mut stream, &responder, &reloads)).await {
                    tracing::debug!(%error, "a control request failed");
                }
            }
            // For example, too many files are open.
            Err(_) => tokio::time::sleep(Duration::from_secs(1)).await,
        }
    }
}

/// Creates the socket. On a full disk, it waits for space.
#[cfg(unix)]
async fn listen(dir: &Path) -> Option<tokio::net::UnixListener> {
    use std::io::ErrorKind::{NotFound, QuotaExceeded, StorageFull};
    use std::os::unix::fs::PermissionsExt as _;
    let bind = || {
        let dir = Directory::new(dir).enter()?;
        let path = dir.path().join(SOCKET);
        let _ = std::fs::remove_file(&path); // usually there is none
        let listener = tokio::net::UnixListener::bind(path)?;
        std::fs::set_permissions(dir.pin(SOCKET)?.path(), std::fs::Permissions::from_mode(0o600))?;
        Ok::<_, std::io::Error>(listener)
    };
    // The directory is missing if there was no space for it.
    let lacks_space = |error: &std::io::Error| matches!(error.kind(), StorageFull | QuotaExceeded | NotFound);
    let mut bound = bind();
    if let Err(error) = &bound {
        let path = dir.join(SOCKET);
        let (path, until) = (path.display(), if lacks_space(error) { " until there is disk space" } else { "" });
        tracing::warn!(%path, %error, "no control socket{until}: `status`, `reload` and `ack` do not work, and `dead`, `replay`, `mute` and `explain` only after a stop");
    }
    while bound.as_ref().is_err_and(lacks_space) {
        tokio::time::sleep(Duration::from_secs(1)).await;
        bound = bind().inspect(|_| tracing::info!("the control socket is available"));
    }
    bound.ok()
}

#[cfg(not(unix))]
pub(crate) async fn serve(_: std::path::PathBuf, _: watch::Receiver<Responder>, _: mpsc::Sender<reload::Request>) {}

#[cfg(unix)]
async fn respond(
    stream: &mut tokio::net::UnixStream,
    responder: &watch::Receiver<Responder>,
    reloads: &mpsc::Sender<reload::Request>,
) -> std::io::Result<()> {
    use tokio::io::AsyncWriteExt as _;
    let response: Response = match serde_json::from_slice(&read_line(stream).await?) {
        Ok(Request::Reload) => reload::request(reloads).await,
        Ok(request) => {
            let responder = responder.borrow().clone();
            responder.answer(request).await
        }
        Err(error) => Err(format!("invalid request, possibly from another version of tidegate: {error}")),
    };
    write_line(stream, &response).await?;
    stream.shutdown().await
}

#[cfg(unix)]
struct RemoveSocket(std::path::PathBuf);

#[cfg(unix)]
impl Drop for RemoveSocket {
    fn drop(&mut self) {
        let _ = crate::state_files::remove(&self.0, SOCKET);
    }
}
