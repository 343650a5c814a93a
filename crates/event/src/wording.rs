//! Compares summaries regardless of their figures.

/// The units that change with the size of a value.
const UNITS: [&str; 16] =
    ["ms", "s", "min", "h", "d", "day", "days", "%", "B", "byte", "bytes", "KiB", "MiB", "GiB", "TiB", "PiB"];

/// Returns whether two summaries describe the same problem, perhaps with other figures.
pub fn has_same_wording(one: &str, other: &str) -> bool {
    letters(one).eq(letters(other))
}

/// Like [`has_same_wording`], but numbers without a unit must be equal too.
pub fn has_same_counts(one: &str, other: &str) -> bool {
    without_quantities(one).eq(without_quantities(other))
}

/// A plural `s` depends on a figure, so it is left out.
fn letters(text: &str) -> impl Iterator<Item = char> {
    let letters = without_quantities(text).flat_map(|word| word.trim_end_matches('s').chars());
    letters.filter(|letter| letter.is_alphabetic())
}

/// Returns the words, without each number that has a unit, and without that unit.
fn without_quantities(text: &str) -> impl Iterator<Item = &str> {
    let mut words = text.split_whitespace().map(|word| word.trim_matches(['(', ')', ',', ';', '.'])).peekable();
    std::iter::from_fn(move || {
        loop {
            let word = words.next()?;
            if word.parse::<f64>().is_err() || words.next_if(|next| UNITS.contains(next)).is_none() {
                return Some(word);
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_figure_is_no_new_problem() {
        for (one, other, expected) in [
            ("is 2 min behind", "is 2 min 30 s behind", (true, true)),
            ("lags (900.0 MiB)", "lags (1.2 GiB)", (true, true)),
            ("has 1 parked message", "has 77 parked messages", (true, false)),
            ("is 2 min behind and catching up", "is 2 min behind and not catching up", (false, false)),
            ("has no leader", "has a leader", (false, false)),
        ] {
            assert_eq!((has_same_wording(one, other), has_same_counts(one, other)), expected, "{one}");
        }
    }
}
