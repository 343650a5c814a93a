use std::fmt;

use serde::{Deserialize, Deserializer, de};
use tidegate_base::parse_share;

use super::Limit;
use crate::config_types::TEXT_OR_OTHER;

/// A share in the configuration: `0.8` or `"80%"`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Share(f64);

impl Limit for Share {
    fn value(self) -> f64 {
        self.0
    }
}

impl<'de> Deserialize<'de> for Share {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_newtype_struct(TEXT_OR_OTHER, ShareVisitor)
    }
}

struct ShareVisitor;

impl de::Visitor<'_> for ShareVisitor {
    type Value = Share;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a share such as 0.8 or \"80%\"")
    }

    fn visit_f64<E: de::Error>(self, value: f64) -> Result<Share, E> {
        // The other limits are checked with the rest of the section.
        if value > 1.0 { self.visit_str(&value.to_string()) } else { Ok(Share(value)) }
    }

    fn visit_i64<E: de::Error>(self, value: i64) -> Result<Share, E> {
        self.visit_f64(value as f64)
    }

    fn visit_u64<E: de::Error>(self, value: u64) -> Result<Share, E> {
        self.visit_f64(value as f64)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Share, E> {
        parse_share(text).map(Share).map_err(E::custom)
    }
}
