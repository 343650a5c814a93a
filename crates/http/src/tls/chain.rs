//! Finds the certificate of a chain that expires first.

use std::cmp::Reverse;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use rustls::pki_types::{CertificateDer, UnixTime};
use tidegate_event::text;
use webpki::{EndEntityCert, KeyUsage, anchor_from_trusted_cert};

use super::expiry::Fields;
use super::files::CaFile;

/// The most certificates read from a server. Each can cost a verification.
const MAX_CHAIN: usize = 16;
/// The longest name of an authority, in characters. It is the limit of X.509.
const MAX_NAME: usize = 64;

static SYSTEM: LazyLock<Vec<CertificateDer<'static>>> = LazyLock::new(super::verifier::system_authorities);
/// Each poll of a certificate searches them, and parsing them all takes longer than verifying it.
static SYSTEM_FIELDS: LazyLock<Vec<(&CertificateDer<'static>, Fields<'static>)>> =
    LazyLock::new(|| with_fields(&SYSTEM));

/// The trusted certificate authorities: the machine's and the configured ones. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Authorities(pub(super) Configured);

#[derive(Debug, Clone)]
pub(super) enum Configured {
    Fixed(Arc<[CertificateDer<'static>]>),
    File(Arc<CaFile>),
}

/// The certificate of a chain that expires first.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Expiry {
    /// The expiry date, in seconds since 1970.
    pub not_after: u64,
    /// The time for which it was issued, if its start is readable.
    pub lifetime: Option<std::time::Duration>,
    /// The common name of an intermediate or root certificate; `None` for the server's own certificate.
    pub authority: Option<String>,
}

impl Authorities {
    /// Returns the first certificate to expire on the longest-lasting path from a server to a trusted authority.
    ///
    /// `chain` begins with the server's certificate, which is the result if there is no path. The date may be in the past.
    /// Returns `None` if that certificate is missing or invalid.
    pub fn first_expiry(&self, chain: &[CertificateDer<'_>]) -> Option<Expiry> {
        let chain = chain.get(..MAX_CHAIN).unwrap_or(chain);
        let own = Fields::read(chain.first()?)?;
        let sent: Vec<_> = chain.iter().filter_map(|certificate| Fields::read(certificate)).collect();
        let configured = match &self.0 {
            Configured::Fixed(certificates) => Arc::clone(certificates),
            Configured::File(file) => file.certificates(),
        };
        let configured = with_fields(&configured);
        let trusted = configured.iter().chain(SYSTEM_FIELDS.iter());
        let roots: Vec<_> = trusted.filter(|(_, root)| sent.iter().any(|one| one.issuer == root.subject)).collect();
        let is_valid_at = |time| {
            let valid = roots.iter().filter(|(_, root)| root.not_after >= time);
            has_path(chain, valid.map(|(certificate, _)| *certificate), time)
        };

        // A chain ends on the last expiry date at which it still has a path.
        let mut candidates: Vec<_> = sent.iter().chain(roots.iter().map(|(_, root)| root)).collect();
        candidates.retain(|one| one.not_after < own.not_after);
        candidates.sort_by_key(|one| Reverse(one.not_after));
        if !candidates.is_empty()
            && !is_valid_at(own.not_after)
            && let Some(first) = candidates.into_iter().find(|one| is_valid_at(one.not_after))
        {
            let name = first.common_name().unwrap_or_else(|| "unnamed".to_owned());
            return Some(Expiry {
                not_after: first.not_after,
                lifetime: first.lifetime(),
                authority: Some(text::line(&name, MAX_NAME)),
            });
        }
        Some(Expiry { not_after: own.not_after, lifetime: own.lifetime(), authority: None })
    }
}

fn with_fields<'a>(certificates: &'a [CertificateDer<'static>]) -> Vec<(&'a CertificateDer<'static>, Fields<'a>)> {
    certificates.iter().filter_map(|certificate| Some((certificate, Fields::read(certificate)?))).collect()
}

/// Returns whether `chain` leads to one of `roots` at `time`, in seconds since 1970.
fn has_path<'a>(
    chain: &[CertificateDer<'_>],
    roots: impl Iterator<Item = &'a CertificateDer<'static>>,
    time: u64,
) -> bool {
    let Some((own, intermediates)) = chain.split_first() else { return false };
    let Ok(own) = EndEntityCert::try_from(own) else { return false };
    let anchors: Vec<_> = roots.filter_map(|root| anchor_from_trusted_cert(root).ok()).collect();
    let algorithms = rustls::crypto::ring::default_provider().signature_verification_algorithms.all;
    let time = UnixTime::since_unix_epoch(Duration::from_secs(time));
    own.verify_for_usage(algorithms, &anchors, intermediates, time, KeyUsage::server_auth(), None, None).is_ok()
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, date_time_ymd};

    use super::*;

    type Party = (&'static str, KeyPair);

    fn params(name: &str, year: i32) -> CertificateParams {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.not_after = date_time_ymd(year, 1, 1);
        if name != "server" {
            params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        }
        params
    }

    fn issue(subject: &Party, issuer: &Party, year: i32) -> CertificateDer<'static> {
        let issuer = Issuer::new(params(issuer.0, year), &issuer.1);
        params(subject.0, year).signed_by(&subject.1, &issuer).expect("a certificate").into()
    }

    #[test]
    fn only_the_certificates_of_the_best_path_count() {
        let [server, middle, other, root, old] =
            ["server", "middle", "middle", "root", "old"].map(|name| (name, KeyPair::generate().expect("a key")));
        for (sent, root_year, year, authority) in [
            (vec![issue(&middle, &root, 2060)], 2070, 2050, None),
            (vec![issue(&middle, &root, 2040)], 2070, 2040, Some("middle")),
            (vec![issue(&middle, &root, 2020)], 2070, 2020, Some("middle")),
            (vec![issue(&middle, &root, 2060)], 2045, 2045, Some("root")),
            (vec![issue(&middle, &root, 2060), issue(&root, &old, 2021)], 2070, 2050, None),
            (vec![issue(&middle, &root, 2040), issue(&root, &old, 2021)], 2070, 2040, Some("middle")),
            (vec![issue(&middle, &root, 2040), issue(&middle, &root, 2060)], 2070, 2050, None),
            (vec![issue(&middle, &root, 2040), issue(&other, &root, 2060)], 2070, 2040, Some("middle")),
        ] {
            let authorities =
                Authorities(Configured::Fixed([issue(&root, &root, root_year), issue(&old, &old, 2021)].into()));
            let chain = [vec![issue(&server, &middle, 2050)], sent].concat();
            let expiry = authorities.first_expiry(&chain).expect("a date");
            let not_after = date_time_ymd(year, 1, 1).unix_timestamp().unsigned_abs();
            assert_eq!((expiry.not_after, expiry.authority.as_deref()), (not_after, authority), "{year}");
        }
    }
}
