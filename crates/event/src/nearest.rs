/// Returns the name in `known` that `found` is probably a typo of.
///
/// ```
/// use tidegate_event::text;
///
/// assert_eq!(text::nearest("sevirity", ["id", "severity"]), Some("severity"));
/// ```
pub fn nearest<'a>(found: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let plain = |text: &str| -> String {
        text.chars()
            .take(COMPARED_LETTERS)
            .flat_map(char::to_lowercase)
            .map(|letter| if letter == '-' { '_' } else { letter })
            .collect()
    };
    let found = plain(found);
    let distances = known.into_iter().map(|name| (strsim::osa_distance(&found, &plain(name)), name));
    let (least, name) = distances.min_by_key(|(distance, _)| *distance)?;
    let near = (found.chars().count().max(name.chars().count()) / 3).clamp(1, 4);
    (least <= near).then_some(name)
}

/// The number of letters that are compared. Our names are shorter, and it bounds the cost for long input.
const COMPARED_LETTERS: usize = 64;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_typos_but_not_other_words() {
        let known = ["channel_id", "token", "min_severity", "name", "sink", "cluster_ids"];
        let table = [
            ("chanel_id", Some("channel_id")),
            ("channel-id", Some("channel_id")),
            ("channelId", Some("channel_id")),
            ("tokne", Some("token")),
            ("nmae", Some("name")),
            ("MIN_SEVERITY", Some("min_severity")),
            ("cluster_id", Some("cluster_ids")),
            ("url", None),
            ("colour", None),
            ("", None),
        ];
        for (found, expected) in table {
            assert_eq!(nearest(found, known), expected, "{found}");
        }
        assert_eq!(nearest("x", []), None);
    }

    #[test]
    fn compares_long_input_quickly() {
        assert_eq!(nearest(&"x".repeat(1_000_000), ["name"]), None);
    }
}
