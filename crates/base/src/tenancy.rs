use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use crate::author::Author;

/// The addresses to which the sinks of tenants may connect. Default: the public ones.
///
/// `HttpTransport` applies it. A sink with its own connections must call [`current`](Self::current) while it is built, and then
/// [`allows`](Self::allows) for each resolved address.
#[derive(Clone, Default)]
pub struct Tenancy {
    filter: Option<Arc<dyn Fn(SocketAddr) -> bool + Send + Sync>>,
}

impl Tenancy {
    /// Creates one that allows only the addresses for which `filter` returns true.
    pub fn with_filter(filter: impl Fn(SocketAddr) -> bool + Send + Sync + 'static) -> Self {
        Self { filter: Some(Arc::new(filter)) }
    }

    /// Returns the tenancy of the sink that this thread is building; `None` if it is not a tenant's.
    pub fn current() -> Option<Self> {
        if let Author::Tenant(tenancy) = Author::current() { Some(tenancy) } else { None }
    }

    /// Returns whether a sink may connect to an address. The filter sees `::ffff:10.0.0.1` as `10.0.0.1`.
    pub fn allows(&self, address: SocketAddr) -> bool {
        let address = SocketAddr::new(address.ip().to_canonical(), address.port());
        self.filter.as_ref().map_or_else(|| is_public_address(address.ip()), |filter| filter(address))
    }
}

/// Returns whether an address is on the internet: not private, loopback, link-local, shared (100.64.0.0/10) or multicast.
pub fn is_public_address(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(ip) => {
            let is_reserved = matches!(ip.octets(), [0 | 224.., ..] | [100, 64..128, ..]);
            !(is_reserved || ip.is_private() || ip.is_loopback() || ip.is_link_local())
        }
        IpAddr::V6(ip) => matches!(ip.segments(), [0x2000..0x4000, ..]),
    }
}

impl fmt::Debug for Tenancy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tenancy").field("has_filter", &self.filter.is_some()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tenant_reaches_only_public_addresses_by_default() {
        let allows = |ip: &str| Tenancy::default().allows(SocketAddr::new(ip.parse().expect("an address"), 443));
        for ip in ["1.1.1.1", "100.63.0.1", "100.128.0.1", "::ffff:1.1.1.1", "2606:4700::1"] {
            assert!(allows(ip), "{ip}");
        }
        let own =
            ["0.0.0.0", "10.0.0.1", "100.64.0.1", "127.0.0.1", "169.254.1.1", "172.16.0.1", "192.168.0.1", "224.0.0.1"];
        for ip in own.into_iter().chain(["::", "::1", "::ffff:10.0.0.1", "fd00::1", "fe80::1"]) {
            assert!(!allows(ip), "{ip}");
        }
    }
}
