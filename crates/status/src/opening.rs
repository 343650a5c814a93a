//! Recognises a client by the first bytes of its connection, to report a sender of alerts that is refused for TLS.

use std::io;

use tidegate_router::RefusalCause;
use tokio::net::TcpStream;

use crate::alertmanager::ALERTS;

/// The first byte of a TLS handshake.
const HANDSHAKE: u8 = 0x16;
/// The position of the session ID's length in a TLS `ClientHello`. The list of cipher suites follows that ID.
const SESSION_ID: usize = 43;
/// Enough for the first cipher suite, and for the path of alerts.
const LENGTH: usize = 96;

/// The beginning of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Opening {
    /// A TLS handshake of Chrome, Edge or Safari. They fail one for each connection to an untrusted certificate.
    BrowserTls,
    Tls,
    /// A post of alerts without TLS.
    PlainAlerts,
    /// Any other request without TLS, or no data.
    Plain,
}

impl Opening {
    /// Waits for the first bytes, and leaves them in the stream.
    pub(crate) async fn peek(stream: &TcpStream) -> io::Result<Self> {
        let mut bytes = [0; LENGTH];
        let length = stream.peek(&mut bytes).await?;
        Ok(Self::of(bytes.get(..length).unwrap_or_default()))
    }

    fn of(bytes: &[u8]) -> Self {
        let is_alerts = |path: &[u8]| path.strip_prefix(b"/").into_iter().chain([path]).any(is_path_of_alerts);
        match bytes {
            [HANDSHAKE, ..] if has_grease(bytes) => Self::BrowserTls,
            [HANDSHAKE, ..] => Self::Tls,
            _ if bytes.strip_prefix(b"POST ").is_some_and(is_alerts) => Self::PlainAlerts,
            _ => Self::Plain,
        }
    }

    pub(crate) fn is_tls(self) -> bool {
        matches!(self, Self::BrowserTls | Self::Tls)
    }

    /// Returns the cause to report if a port with TLS has refused this client; `None` if it sends no alerts.
    pub(crate) fn refusal_with_tls(self) -> Option<RefusalCause> {
        match self {
            Self::Tls => Some(RefusalCause::Handshake),
            Self::PlainAlerts => Some(RefusalCause::PlainHttp),
            Self::BrowserTls | Self::Plain => None,
        }
    }

    /// Returns the cause to report for this client on a port without TLS, if any.
    pub(crate) fn refusal_without_tls(self) -> Option<RefusalCause> {
        (self == Self::Tls).then_some(RefusalCause::UnexpectedTls)
    }
}

fn is_path_of_alerts(path: &[u8]) -> bool {
    path.starts_with(ALERTS.as_bytes())
}

/// Returns whether the first cipher suite of a `ClientHello` is a reserved value of RFC 8701, as browsers send it.
fn has_grease(hello: &[u8]) -> bool {
    // The list begins with two bytes for its length.
    let suites = hello.get(SESSION_ID).and_then(|length| hello.get(SESSION_ID + 1 + usize::from(*length) + 2..));
    matches!(suites, Some([high, low, ..]) if high == low && low & 0x0f == 0x0a)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hello(suite: [u8; 2]) -> Vec<u8> {
        [&[HANDSHAKE, 3, 1, 2, 0, 1, 0, 1, 252, 3, 3][..], &[7; 32], &[32], &[9; 32], &[0, 32], &suite].concat()
    }

    #[test]
    fn only_possible_senders_of_alerts_are_reported() {
        for (bytes, expected) in [
            (&b"POST /api/v2/alerts HTTP/1.1\r\n"[..], Some(RefusalCause::PlainHttp)),
            (b"POST //api/v2/alerts HTTP/1.1\r\n", Some(RefusalCause::PlainHttp)),
            (b"GET /api/v2/alerts HTTP/1.1\r\n", None),
            (b"POST /v1/notifications HTTP/1.1\r\n", None),
            (b"", None),
            (&hello([0x13, 0x01]), Some(RefusalCause::Handshake)),
            (&hello([0x4a, 0x4a]), None),
            (&[HANDSHAKE], Some(RefusalCause::Handshake)),
        ] {
            assert_eq!(Opening::of(bytes).refusal_with_tls(), expected, "{}", bytes.escape_ascii());
        }
    }
}
