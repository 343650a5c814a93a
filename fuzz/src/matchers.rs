use tidegate_delivery::Matchers;

/// Checks that valid matchers are the same after they were stored as text.
pub(crate) fn check(lines: &[u8]) {
    for matchers in String::from_utf8_lossy(lines).lines().filter_map(|line| line.parse::<Matchers>().ok()) {
        assert_eq!(matchers.to_string().parse(), Ok(matchers));
    }
}
