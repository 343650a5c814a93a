//! `/license`.

use chrono::{DateTime, Utc};

const SECONDS_PER_DAY: f64 = 86_400.0;

/// Returns a license that expires at `expiry`. All values are text, as in the responses of the server.
pub(crate) fn license(expiry: DateTime<Utc>, now: DateTime<Utc>) -> String {
    let days = ((expiry - now).as_seconds_f64() / SECONDS_PER_DAY).max(0.0);
    let (is_expired, days) = (days <= 0.0, with_separators(days));
    format!(
        r#"{{"isExpired":"{is_expired}","licenseId":"simulated","company":"Example","isTrial":"false","daysRemaining":"{days}","isValid":"true","notes":"","isFloating":"true","startDate":"0"}}"#
    )
}

/// Formats a number like .NET, with two decimals: `1,234.50`.
fn with_separators(number: f64) -> String {
    let text = format!("{number:.2}");
    let (whole, decimals) = text.split_once('.').unwrap_or((&text, "00"));
    let mut grouped = String::new();
    for (index, digit) in whole.char_indices() {
        if index > 0 && (whole.len() - index).is_multiple_of(3) {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    format!("{grouped}.{decimals}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_numbers_like_dotnet() {
        for (number, expected) in [(0.0, "0.00"), (12.345, "12.35"), (365.0, "365.00"), (1_234_567.5, "1,234,567.50")] {
            assert_eq!(with_separators(number), expected);
        }
    }
}
