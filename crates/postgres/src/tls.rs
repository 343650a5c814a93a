//! TLS for `tokio-postgres`, with the settings of tidegate's other clients.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use der::asn1::AnyRef;
use der::{Decode as _, SliceReader};
use futures_util::future::BoxFuture;
use ring::digest::{self, Algorithm};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tidegate_http::tls::{Identity, configure, configure_for_any_name};
use tidegate_store::StoreError;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_postgres::Socket;
use tokio_postgres::tls::{ChannelBinding, MakeTlsConnect, TlsConnect, TlsStream};
use tokio_rustls::TlsConnector;

use crate::url::{Files, invalid};

/// The TLS configuration; none if no server uses TLS.
#[derive(Clone, Default)]
pub(crate) struct Connector(Option<Arc<ClientConfig>>);

impl Connector {
    pub(crate) fn new(files: &Files) -> Result<Self, StoreError> {
        let authorities = read("sslrootcert", files.authorities.as_deref())?;
        if authorities.as_ref().is_some_and(Vec::is_empty) {
            return Err(invalid(
                "names an empty `sslrootcert`; save the CA certificate in that file, or remove the parameter",
            ));
        }
        let authorities = authorities.unwrap_or_default();
        let certificates = read("sslcert", files.certificate.as_deref())?;
        let key = read("sslkey", files.key.as_deref())?;
        let identity = match (&certificates, &key) {
            (Some(certificates), Some(key)) => Some(Identity { certificates, key }),
            (None, None) => None,
            _ => return Err(invalid("has only one of `sslcert` and `sslkey`; set both")),
        };
        let unusable = |error| invalid(&format!("names an unusable `sslrootcert`, `sslcert` or `sslkey`: {error}"));
        let configure = if files.accepts_any_name { configure_for_any_name } else { configure };
        let mut config = configure(&authorities, identity).map_err(unusable)?.config;
        // `sslnegotiation=direct` requires it.
        config.alpn_protocols = vec![b"postgresql".to_vec()];
        Ok(Self(Some(Arc::new(config))))
    }
}

fn read(parameter: &str, path: Option<&str>) -> Result<Option<Vec<u8>>, StoreError> {
    let Some(path) = path else { return Ok(None) };
    let unreadable = |error| invalid(&format!("has `{parameter}={path}`, which cannot be read: {error}"));
    std::fs::read(path).map(Some).map_err(unreadable)
}

impl MakeTlsConnect<Socket> for Connector {
    type Stream = Stream;
    type TlsConnect = Handshake;
    type Error = io::Error;

    fn make_tls_connect(&mut self, host: &str) -> io::Result<Handshake> {
        Ok(Handshake { config: self.0.clone(), host: host.to_owned() })
    }
}

pub(crate) struct Handshake {
    config: Option<Arc<ClientConfig>>,
    host: String,
}

impl TlsConnect<Socket> for Handshake {
    type Stream = Stream;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Stream>>;

    fn connect(self, socket: Socket) -> Self::Future {
        Box::pin(async move {
            let config = self.config.ok_or_else(|| io::Error::other("TLS is not configured"))?;
            let name = ServerName::try_from(self.host).map_err(io::Error::other)?;
            Ok(Stream(Box::new(TlsConnector::from(config).connect(name, socket).await?)))
        })
    }
}

pub(crate) struct Stream(Box<tokio_rustls::client::TlsStream<Socket>>);

impl TlsStream for Stream {
    /// Binds SCRAM to the server's certificate (RFC 5929).
    fn channel_binding(&self) -> ChannelBinding {
        let certificate = self.0.get_ref().1.peer_certificates().and_then(<[_]>::first);
        let hash = certificate.and_then(|der| Some(digest::digest(signature_hash(der).ok()??, der)));
        hash.map_or_else(ChannelBinding::none, |hash| ChannelBinding::tls_server_end_point(hash.as_ref().to_vec()))
    }
}

/// Returns the hash function of a certificate's signature, for RSA PKCS #1 and ECDSA.
fn signature_hash(certificate: &[u8]) -> der::Result<Option<&'static Algorithm>> {
    let mut fields = SliceReader::new(AnyRef::from_der(certificate)?.value())?;
    let _signed_part = AnyRef::decode(&mut fields)?;
    let mut algorithm = SliceReader::new(AnyRef::decode(&mut fields)?.value())?;
    // The object identifiers 1.2.840.113549.1.1.x and 1.2.840.10045.4.3.x.
    Ok(match AnyRef::decode(&mut algorithm)?.value() {
        [0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 1, 11] | [0x2a, 0x86, 0x48, 0xce, 0x3d, 4, 3, 2] => {
            Some(&digest::SHA256)
        }
        [0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 1, 12] | [0x2a, 0x86, 0x48, 0xce, 0x3d, 4, 3, 3] => {
            Some(&digest::SHA384)
        }
        [0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 1, 13] | [0x2a, 0x86, 0x48, 0xce, 0x3d, 4, 3, 4] => {
            Some(&digest::SHA512)
        }
        _ => None,
    })
}

impl AsyncRead for Stream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Stream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, buffer)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}
