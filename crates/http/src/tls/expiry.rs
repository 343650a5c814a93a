//! Reads the expiry date and the names of a certificate.

use std::time::Duration;

use der::asn1::{AnyRef, GeneralizedTime, UtcTime};
use der::{Decode as _, SliceReader, Tag, Tagged as _};

/// Returns the expiry date of an X.509 certificate in DER, in seconds since 1970; `None` if it is invalid.
pub fn not_after(certificate: &[u8]) -> Option<u64> {
    Fields::read(certificate).map(|fields| fields.not_after)
}

/// The object identifier 2.5.4.3.
const COMMON_NAME: [u8; 3] = [0x55, 4, 3];

/// The fields of a certificate that define its position in a chain and its end. The names are in DER.
pub(super) struct Fields<'a> {
    pub(super) issuer: &'a [u8],
    pub(super) subject: &'a [u8],
    /// `None` for a date before 1970.
    not_before: Option<u64>,
    pub(super) not_after: u64,
}

impl<'a> Fields<'a> {
    pub(super) fn read(certificate: &'a [u8]) -> Option<Self> {
        read_fields(certificate).ok()
    }

    pub(super) fn lifetime(&self) -> Option<Duration> {
        self.not_after.checked_sub(self.not_before?).map(Duration::from_secs)
    }

    pub(super) fn common_name(&self) -> Option<String> {
        let mut parts = SliceReader::new(self.subject).ok()?;
        loop {
            let mut attribute = open_sequence(&mut open_sequence(&mut parts).ok()?).ok()?;
            if AnyRef::decode(&mut attribute).ok()?.value() == COMMON_NAME {
                return Some(String::from_utf8_lossy(AnyRef::decode(&mut attribute).ok()?.value()).into_owned());
            }
        }
    }
}

fn read_fields(certificate: &[u8]) -> der::Result<Fields<'_>> {
    let mut certificate = open_sequence(&mut SliceReader::new(certificate)?)?;
    let mut fields = open_sequence(&mut certificate)?;
    // The version is optional.
    if Tag::peek(&fields)?.is_context_specific() {
        AnyRef::decode(&mut fields)?;
    }
    for _ in ["serial number", "signature algorithm"] {
        AnyRef::decode(&mut fields)?;
    }
    let issuer = AnyRef::decode(&mut fields)?.value();
    let mut validity = open_sequence(&mut fields)?;
    let not_before = seconds(AnyRef::decode(&mut validity)?).ok();
    let not_after = seconds(AnyRef::decode(&mut validity)?)?;
    let subject = AnyRef::decode(&mut fields)?.value();
    Ok(Fields { issuer, subject, not_before, not_after })
}

fn seconds(date: AnyRef<'_>) -> der::Result<u64> {
    let since_1970 = match date.tag() {
        Tag::UtcTime => date.decode_as::<UtcTime>()?.to_unix_duration(),
        _ => date.decode_as::<GeneralizedTime>()?.to_unix_duration(),
    };
    Ok(since_1970.as_secs())
}

/// Returns a reader for the content of the next element.
fn open_sequence<'a>(reader: &mut SliceReader<'a>) -> der::Result<SliceReader<'a>> {
    SliceReader::new(AnyRef::decode(reader)?.value())
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::*;

    #[test]
    fn reads_the_expiry_date_in_both_notations() {
        // Certificates have years of two digits up to 2049.
        for (year, seconds) in [(2026, 1_797_897_600), (2049, 2_523_744_000), (2051, 2_586_816_000)] {
            let mut params = CertificateParams::new(["node1".to_owned()]).expect("parameters");
            params.not_after = date_time_ymd(year, 12, 22);
            let certificate = params.self_signed(&KeyPair::generate().expect("a key")).expect("a certificate");
            assert_eq!(not_after(certificate.der()), Some(seconds), "{year}");
            assert!(not_after(&certificate.der()[..100]).is_none(), "truncated");
        }
        assert!(not_after(b"").is_none());
    }
}
