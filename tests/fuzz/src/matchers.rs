use tidegate_delivery::{Matcher, Matchers, Operator};

/// Checks that valid matchers are the same after they were stored as text, and match the same.
pub(crate) fn check(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    for line in text.lines() {
        [line.parse(), Matchers::from_alertmanager(line)].iter().flatten().for_each(check_stored);
    }
    // A silence has its names and values as JSON, so they can have any character.
    if let Some((name, value)) = text.split_once('=') {
        for matcher in [Operator::Equal, Operator::NotMatches].map(|operator| Matcher::new(name, operator, value)) {
            check_stored(&matcher.into_iter().collect());
        }
    }
}

fn check_stored(matchers: &Matchers) {
    let stored = matchers.to_string().parse::<Matchers>();
    assert_eq!(stored.as_ref(), Ok(matchers));
    for (before, after) in matchers.as_slice().iter().zip(stored.iter().flat_map(Matchers::as_slice)) {
        assert_eq!(before.matches(before.value()), after.matches(before.value()));
    }
}
