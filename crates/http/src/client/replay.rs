//! Parses a response again that has more headers than hyper accepts by default.
//!
//! hyper needs its limit before the request, and allocates 64 bytes for each header of a limit above 100. So requests
//! start with the default. If a response exceeds it, a second session of hyper reads the same bytes.

use std::io::{self, Cursor};
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};

use super::connector::Stream;

/// Returns a stream that discards a request, and then returns `received` and the remaining input of `stream`.
pub(super) fn replay(received: Bytes, stream: Stream) -> Stream {
    let input = Cursor::new(received).chain(stream);
    Stream::new(Box::new(Replay { input, has_request: false, reader: None }), false)
}

struct Replay<R> {
    input: R,
    /// hyper rejects input that arrives before its request.
    has_request: bool,
    reader: Option<Waker>,
}

impl<R: AsyncRead + Unpin> AsyncRead for Replay<R> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if !self.has_request {
            self.reader = Some(cx.waker().clone());
            return Poll::Pending;
        }
        Pin::new(&mut self.input).poll_read(cx, buffer)
    }
}

impl<R: Unpin> AsyncWrite for Replay<R> {
    fn poll_write(mut self: Pin<&mut Self>, _: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.has_request = true;
        if let Some(reader) = self.reader.take() {
            reader.wake();
        }
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
