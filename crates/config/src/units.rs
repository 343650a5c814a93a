//! Rates as text, such as `10/s`.

use std::fmt;
use std::time::Duration;

use serde::de::{Deserialize, Deserializer, Error, Visitor};
use tidegate_base::parse_duration;
use tidegate_sink::Rate;

/// The newtype name of [`RateConfig`], which the reader treats specially.
pub(crate) const RATE: &str = "$tidegate::Rate";

/// A number of calls per time span in a configuration, such as `"10/s"`, `"300/m"` or `"1/500ms"`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RateConfig(Rate);

impl RateConfig {
    /// Returns the rate.
    pub fn get(self) -> Rate {
        self.0
    }
}

fn parse_rate(text: &str) -> Result<RateConfig, String> {
    let invalid = || "a rate is a number of calls from 1 and a time: 10/s, 300/m or 1/500ms".to_owned();
    let (calls, per) = text.split_once('/').ok_or_else(invalid)?;
    let calls: u32 = calls.trim().parse().map_err(|_| invalid())?;
    let per = per.trim();
    let per = if per.starts_with(|letter: char| letter.is_ascii_digit()) { per.to_owned() } else { format!("1{per}") };
    let per = parse_duration(&per).map_err(|_| invalid())?;
    if calls == 0 || per < Duration::from_millis(1) {
        return Err(invalid());
    }
    Ok(RateConfig(Rate::new(calls, per)))
}

struct RateVisitor;

impl<'de> Visitor<'de> for RateVisitor {
    type Value = RateConfig;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a rate in quotes, such as \"10/s\"")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<RateConfig, E> {
        parse_rate(text).map_err(E::custom)
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, deserializer: D) -> Result<RateConfig, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl<'de> Deserialize<'de> for RateConfig {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_newtype_struct(RATE, RateVisitor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_rates() {
        let rate = |calls, seconds| Rate::new(calls, Duration::from_secs(seconds));
        for (text, expected) in [("10/s", rate(10, 1)), ("300 / m", rate(300, 60)), ("5/2s", rate(5, 2))] {
            assert_eq!(parse_rate(text).expect(text).get(), expected, "{text}");
        }
        for text in ["", "10", "/s", "0/s", "-1/s", "10/", "10/0s", "10/night", "1.5/s", "10/s/s"] {
            assert!(parse_rate(text).is_err(), "{text}");
        }
    }
}
