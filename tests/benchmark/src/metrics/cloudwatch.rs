//! The requests of CloudWatch: `PutMetricData` in CBOR.

use std::io::Read as _;

use flate2::read::GzDecoder;
use minicbor::Decoder;
use minicbor::data::Token;

use super::collector::{Destination, Received};
use crate::http::{Message, Response};

/// With a region and keys, the SDK looks for neither.
const SETTINGS: &str = "sink = 'cloudwatch-metrics'\nregion = 'eu-west-1'\naccess_key_id = 'benchmark'\n\
                        secret_access_key = 'benchmark'";
/// An empty map.
const ACCEPTED: &[u8] = b"HTTP/1.1 200 X\r\ncontent-type: application/cbor\r\nsmithy-protocol: rpc-v2-cbor\r\n\
      x-amzn-requestid: 1\r\ncontent-length: 1\r\n\r\n\xa0";

/// The sink waits up to a minute for 10,000 samples, so fewer clusters fill too few batches for a measurement.
pub(crate) const CLOUDWATCH: Destination = Destination {
    name: "CloudWatch",
    settings: SETTINGS,
    address_key: "endpoint",
    is_essential: false,
    min_clusters: 100,
    receive,
};
pub(super) const ESSENTIAL: Destination =
    Destination { name: "CloudWatch (essential metrics)", is_essential: true, min_clusters: 1_000, ..CLOUDWATCH };

fn receive(request: &Message, received: &mut Received) -> Response {
    let mut body = Vec::new();
    if request.head.contains("content-encoding: gzip") {
        GzDecoder::new(&request.body[..]).read_to_end(&mut body).expect("gzip");
    } else {
        body.clone_from(&request.body);
    }
    let tokens: Vec<Token<'_>> = Decoder::new(&body).tokens().collect::<Result<_, _>>().expect("CBOR");
    for start in 0..tokens.len() {
        match &tokens[start..] {
            [Token::String("node"), Token::String("Value"), Token::String(node), ..] => {
                received.nodes.insert(node.as_bytes().to_vec());
            }
            [Token::String("Value"), Token::F64(_), ..] => received.samples += 1,
            [Token::String("Values"), rest @ ..] => received.samples += numbers(rest).count(),
            // Each value has been counted once.
            [Token::String("Counts"), rest @ ..] => received.samples += numbers(rest).map(repeats).sum::<usize>(),
            _ => {}
        }
    }
    ACCEPTED.into()
}

/// Returns the numbers of the array at the start of `tokens`.
fn numbers(tokens: &[Token<'_>]) -> impl Iterator<Item = f64> {
    tokens.iter().skip(1).map_while(|token| if let Token::F64(number) = token { Some(*number) } else { None })
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a count is a whole number from 1")]
fn repeats(count: f64) -> usize {
    count as usize - 1
}
