//! A network without any hosts.

use aws_smithy_http_client::Connector;
use aws_smithy_http_client::proxy::ProxyConfig;
use aws_smithy_http_client::tls::Provider;
use aws_smithy_http_client::tls::rustls_provider::CryptoMode;
use aws_smithy_runtime_api::client::dns::{DnsFuture, ResolveDns, ResolveDnsError};

#[derive(Debug, Clone)]
struct NoHosts;

impl ResolveDns for NoHosts {
    fn resolve_dns<'a>(&'a self, _name: &'a str) -> DnsFuture<'a> {
        DnsFuture::ready(Err(ResolveDnsError::new("no such host")))
    }
}

/// Returns an HTTP connector that finds no host.
pub fn connector() -> Connector {
    let builder = Connector::builder().proxy_config(ProxyConfig::disabled());
    builder.tls_provider(Provider::rustls(CryptoMode::Ring)).build_with_resolver(NoHosts)
}
