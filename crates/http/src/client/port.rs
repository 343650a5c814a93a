//! Tests a port without sending a request.

use http::Uri;
use http::uri::{Authority, Scheme};

use super::failure::Route;
use super::{HttpTransport, peer};
use crate::{TransportError, TransportErrorKind};

impl HttpTransport {
    /// Opens a TCP connection and closes it, within the connect timeout. Uses no proxy.
    ///
    /// # Errors
    /// [`Unreachable`](TransportErrorKind::Unreachable) if there is no connection.
    pub async fn try_connect(&self, address: &Authority) -> Result<(), TransportError> {
        self.try_port(address, false).await.map(drop)
    }

    /// Like [`try_connect`](Self::try_connect), with a TLS handshake. Returns the expiry date of the server's certificate, in
    /// seconds since 1970. A resumed session has the certificate of its first handshake.
    ///
    /// # Errors
    /// Also [`Certificate`](TransportErrorKind::Certificate) if the certificate is expired or not trusted.
    pub async fn try_handshake(&self, address: &Authority) -> Result<u64, TransportError> {
        self.try_port(address, true).await?.ok_or_else(|| {
            let context = format!("cannot read the expiry date of the certificate of {}", address.host());
            TransportError::new(TransportErrorKind::Certificate, context)
        })
    }

    async fn try_port(&self, address: &Authority, has_tls: bool) -> Result<Option<u64>, TransportError> {
        let address = Uri::builder().scheme(Scheme::HTTP).authority(address.clone()).path_and_query("/").build();
        let address =
            address.map_err(|_| TransportError::new(TransportErrorKind::Invalid, "the address is invalid"))?;
        let route = Route { address: &address, proxy: None, hints: self.hints };
        let result = self.settings.try_connect(&address, has_tls).await;
        result.map_err(|error| route.connect_error(&error, &peer(&address)))
    }
}
