//! Formats the values of rules, which can have any magnitude.

use tidegate_event::{Reading, figure};

/// The most decimals of a value.
const MAX_DECIMALS: usize = 12;

/// Formats a reading like [`figure::reading`], but a value below 1 with at least two significant digits.
///
/// ```
/// use tidegate_event::Reading;
///
/// let reading = Reading::new("flush", 0.004_12, "s").with_limit(0.5);
/// assert_eq!(tidegate_rules::format_reading(&reading), "0.0041 s (limit 0.5 s)");
/// ```
pub fn format_reading(reading: &Reading) -> String {
    let text = figure::reading(reading);
    let rest = text.trim_start_matches(|letter| letter != ' ');
    let factor = if &*reading.unit == "1" && rest.starts_with(" %") { 100.0 } else { 1.0 };
    let (value, limit) = (reading.value * factor, reading.limit.map(|limit| limit * factor));
    if value.abs() >= 1.0 {
        return text;
    }
    let is_precise = |shown: &String| {
        let digits = shown.trim_start_matches(['-', '0', '.']).len();
        let shown: f64 = shown.parse().unwrap_or(f64::NAN);
        digits >= 2 && limit.is_none_or(|limit| shown.partial_cmp(&limit) == value.partial_cmp(&limit))
    };
    match (2..=MAX_DECIMALS).map(|places| format!("{value:.places$}")).find(is_precise) {
        Some(shown) => format!("{}{rest}", shown.trim_end_matches('0').trim_end_matches('.')),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shows_small_values_on_their_side_of_the_limit() {
        for (name, value, limit, text) in [
            ("m", 0.0041, 0.5, "0.0041 (limit 0.5)"),
            ("m", -0.0041, 0.5, "-0.0041 (limit 0.5)"),
            ("m", 0.1496, 0.15, "0.1496 (limit 0.15)"),
            ("m", 0.2, 0.1, "0.2 (limit 0.1)"),
            ("m", 0.999, 2.0, "1 (limit 2)"),
            ("m", 0.0, 1.0, "0 (limit 1)"),
            ("m", 120.0, 100.0, "120 (limit 100)"),
            ("usage", 0.000_41, 0.5, "0.041 % (limit 50 %)"),
            ("usage", 0.8246, 0.5, "82.5 % (limit 50 %)"),
        ] {
            assert_eq!(format_reading(&Reading::new(name, value, "1").with_limit(limit)), text);
        }
    }
}
