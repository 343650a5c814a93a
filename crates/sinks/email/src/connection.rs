//! Sends SMTP commands and reads their replies, within limits of time and size.
//!
//! `docs/internals/decisions/http-and-aws-clients.md` explains why this is not lettre's client.

use std::io;
use std::time::Duration;

use tidegate_http::masked;
use tidegate_sink::{SinkError, SinkErrorKind};
use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader};

use crate::reply::Reply;

const MAX_REPLY_BYTES: u64 = 64 * 1024;

/// A connection with or without TLS.
pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

pub(crate) struct Connection {
    stream: BufReader<Box<dyn Stream>>,
    timeout: Duration,
    secrets: Vec<String>,
}

impl Connection {
    pub(crate) fn new(stream: Box<dyn Stream>, timeout: Duration) -> Self {
        Self { stream: BufReader::new(stream), timeout, secrets: Vec::new() }
    }

    /// Masks `secret` in all further replies.
    pub(crate) fn mask(&mut self, secret: &str) {
        self.secrets.push(secret.to_owned());
    }

    /// Returns the stream for the TLS handshake; `None` if more data follows the last reply.
    pub(crate) fn into_stream(self) -> Option<Box<dyn Stream>> {
        self.stream.buffer().is_empty().then(|| self.stream.into_inner())
    }

    pub(crate) async fn greeting(&mut self) -> Result<Reply, SinkError> {
        let context = "no greeting from the mail server; check `port` and `tls` (port 465 needs \"implicit\")";
        self.exchange(b"").await.map_err(|error| SinkError::new(SinkErrorKind::Unreachable, context).with_source(error))
    }

    /// Sends a command, which must be one line.
    pub(crate) async fn command(&mut self, line: &str) -> Result<Reply, SinkError> {
        self.exchange(format!("{line}\r\n").as_bytes()).await.map_err(|error| {
            SinkError::new(SinkErrorKind::Unreachable, "the connection to the mail server failed").with_source(error)
        })
    }

    /// Sends the content of a message. Only a failure in this step leaves open whether the server has the message.
    pub(crate) async fn content(&mut self, mail: &[u8]) -> Result<Reply, SinkError> {
        self.exchange(&framed(mail)).await.map_err(|error| {
            SinkError::new(SinkErrorKind::Unconfirmed, "the mail server did not confirm the message").with_source(error)
        })
    }

    /// Ends the session. It does not wait for the reply, which cannot change the result.
    pub(crate) async fn quit(mut self) {
        let _ = limited(self.timeout, async {
            self.stream.write_all(b"QUIT\r\n").await?;
            self.stream.shutdown().await
        })
        .await;
    }

    async fn exchange(&mut self, request: &[u8]) -> io::Result<Reply> {
        limited(self.timeout, async {
            self.stream.write_all(request).await?;
            self.stream.flush().await?;
            self.read().await
        })
        .await
    }

    async fn read(&mut self) -> io::Result<Reply> {
        let secrets: Vec<&str> = self.secrets.iter().map(String::as_str).collect();
        let mut input = (&mut self.stream).take(MAX_REPLY_BYTES);
        let mut lines = Vec::new();
        loop {
            let mut line = Vec::new();
            input.read_until(b'\n', &mut line).await?;
            if !line.ends_with(b"\n") {
                let problem = if input.limit() == 0 { "the reply exceeds 64 KiB" } else { "the connection was closed" };
                return Err(io::Error::other(problem));
            }
            let line = String::from_utf8_lossy(&line);
            let code = line.get(..3).and_then(|code| code.parse().ok()).filter(|code| (200..600).contains(code));
            let code = code.ok_or_else(|| io::Error::other("the reply is not SMTP"))?;
            lines.push(masked(line.get(4..).unwrap_or_default().trim(), &secrets));
            if line.get(3..4) != Some("-") {
                return Ok(Reply { code, lines });
            }
        }
    }
}

/// Fails `work` if it takes longer than `limit`.
pub(crate) async fn limited<T>(limit: Duration, work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let timed_out = |_| io::Error::new(io::ErrorKind::TimedOut, format!("no response within {limit:?}"));
    tokio::time::timeout(limit, work).await.map_err(timed_out)?
}

/// Returns `mail` as the data of SMTP: each line ends with CRLF, and only the last one is a single dot.
fn framed(mail: &[u8]) -> Vec<u8> {
    let mut data = Vec::with_capacity(mail.len() + 64);
    for line in mail.strip_suffix(b"\n").unwrap_or(mail).split(|byte| *byte == b'\n') {
        let mut bytes = line.iter().filter(|byte| **byte != b'\r').peekable();
        if bytes.peek() == Some(&&b'.') {
            data.push(b'.');
        }
        data.extend(bytes);
        data.extend(b"\r\n");
    }
    data.extend(b".\r\n");
    data
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(30);

    fn receiving(input: impl AsyncRead + Send + Unpin + 'static) -> Connection {
        Connection::new(Box::new(tokio::io::join(input, tokio::io::sink())), TIMEOUT)
    }

    #[test]
    fn no_line_of_the_content_ends_the_data() {
        assert_eq!(framed(b"a\r\n.\r\nb\n.\nc\r.\r\n\r.\r\n"), b"a\r\n..\r\nb\r\n..\r\nc.\r\n..\r\n.\r\n");
    }

    #[tokio::test]
    async fn accepts_blank_and_long_lines_in_a_reply() {
        let input = format!("250- \r\n250-{}\r\n250\r\n", "x".repeat(2_000));
        let reply = receiving(io::Cursor::new(input)).command("EHLO a").await.expect("a reply");
        assert_eq!((reply.code, reply.lines.len()), (250, 3));
    }

    #[tokio::test]
    async fn an_endless_reply_is_an_error() {
        let endless_line = receiving(tokio::io::repeat(b'2'));
        let many_lines = receiving(io::Cursor::new("250-\r\n".repeat(20_000)));
        for mut connection in [endless_line, many_lines] {
            let error = connection.greeting().await.err().expect("an error");
            assert!(error.words().contains("exceeds 64 KiB"), "{error:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_server_times_out_in_each_step() {
        let (client, _server) = tokio::io::duplex(1_024);
        let mut connection = Connection::new(Box::new(client), TIMEOUT);
        let results = [connection.greeting().await, connection.command("DATA").await, connection.content(b"a").await];
        let kinds = results.map(|result| result.err().expect("an error").kind());
        assert_eq!(kinds, [SinkErrorKind::Unreachable, SinkErrorKind::Unreachable, SinkErrorKind::Unconfirmed]);
    }
}
