use tidegate_delivery::Matchers;

/// Checks that valid matchers are the same after they were stored as text, and match the same.
pub(crate) fn check(lines: &[u8]) {
    for line in String::from_utf8_lossy(lines).lines() {
        for matchers in [line.parse(), Matchers::from_alertmanager(line)].into_iter().flatten() {
            let stored = matchers.to_string().parse::<Matchers>();
            assert_eq!(stored.as_ref(), Ok(&matchers));
            for (before, after) in matchers.as_slice().iter().zip(stored.iter().flat_map(Matchers::as_slice)) {
                assert_eq!(before.matches(before.value()), after.matches(before.value()));
            }
        }
    }
}
