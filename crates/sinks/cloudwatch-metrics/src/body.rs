//! The body of `PutMetricData` in CBOR, as the SDK writes it.
//!
//! The SDK signs and sends it. Its own types would copy each name three times, and its level of compression is fixed.

use std::borrow::Cow;
use std::io::Write as _;

use aws_sdk_cloudwatch::config::http::HttpRequest;
use aws_sdk_cloudwatch::primitives::DateTime;
use aws_sdk_cloudwatch::types::StandardUnit;
use aws_smithy_cbor::Encoder;
use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use smallvec::SmallVec;

/// `tests/benchmark/README.md` compares the levels.
const LEVEL: Compression = Compression::fast();

/// The bytes of a body without its datums and the text of its namespace, at most.
pub(crate) const OVERHEAD: usize = 28;

/// The end of a map without a length.
const END: u8 = 0xff;

/// Names and values.
pub(crate) type Dimensions<'a> = SmallVec<[(Cow<'a, str>, Cow<'a, str>); 6]>;

/// A datum without its time and values.
pub(crate) struct Metric<'a> {
    pub(crate) name: Cow<'a, str>,
    pub(crate) dimensions: Dimensions<'a>,
    pub(crate) unit: StandardUnit,
}

impl Metric<'_> {
    /// Writes a datum in its shortest form. `seconds`: since the epoch. `values`: each with its count.
    pub(crate) fn write(&self, seconds: i64, values: &[(f64, usize)], out: &mut Encoder) {
        out.begin_map().str("MetricName").str(&self.name);
        if !self.dimensions.is_empty() {
            out.str("Dimensions").array(self.dimensions.len());
        }
        for (name, value) in &self.dimensions {
            out.begin_map().str("Name").str(name).str("Value").str(value).end();
        }
        out.str("Timestamp").timestamp(&DateTime::from_secs(seconds));
        if let [(value, 1)] = values {
            out.str("Value").double(*value);
        } else {
            write_numbers(values.iter().map(|(value, _)| *value), out.str("Values"));
        }
        if values.iter().any(|(_, count)| *count > 1) {
            write_numbers(values.iter().map(|(_, count)| *count as f64), out.str("Counts"));
        }
        out.str("Unit").str(self.unit.as_str()).end();
    }
}

fn write_numbers(numbers: impl ExactSizeIterator<Item = f64>, out: &mut Encoder) {
    out.array(numbers.len());
    for number in numbers {
        out.double(number);
    }
}

#[derive(Clone)]
pub(crate) struct Body {
    bytes: Bytes,
    is_compressed: bool,
}

impl Body {
    /// Creates the body for `count` datums, which are `encoded` already. From `compress_from` bytes on, it is compressed.
    pub(crate) fn new(namespace: &str, count: usize, encoded: &[&[u8]], compress_from: usize) -> Self {
        let size: usize = encoded.iter().map(|datums| datums.len()).sum();
        let mut head = Encoder::new(Vec::with_capacity(OVERHEAD + namespace.len() + size));
        head.begin_map().str("Namespace").str(namespace).str("MetricData").array(count);
        let mut plain = head.into_writer();
        for datums in encoded {
            plain.extend_from_slice(datums);
        }
        plain.push(END);
        let compressed = if plain.len() >= compress_from { compress(&plain) } else { None };
        Self { is_compressed: compressed.is_some(), bytes: compressed.unwrap_or(plain).into() }
    }

    /// Replaces the body of a request that is not signed yet.
    pub(crate) fn put_into(&self, request: &mut HttpRequest) {
        *request.body_mut() = self.bytes.clone().into();
        request.headers_mut().insert("content-length", self.bytes.len().to_string());
        if self.is_compressed {
            request.headers_mut().insert("content-encoding", "gzip");
        }
    }
}

fn compress(plain: &[u8]) -> Option<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), LEVEL);
    encoder.write_all(plain).and_then(|()| encoder.finish()).ok()
}
