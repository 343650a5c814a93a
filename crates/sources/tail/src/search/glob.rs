/// Returns whether `text` has a wildcard.
pub(super) fn is_pattern(text: &str) -> bool {
    text.contains(['*', '?', '['])
}

/// Returns whether the name of a file or folder matches a pattern with `*`, `?`, `[a-z]` and `[!a]`. Wildcards do not
/// match a dot at the start of a name.
///
/// The `glob` crate differs from a shell: it refuses `a[b` and `**.log`, and does not negate with `[^a]`.
pub(super) fn matches(pattern: &str, name: &str) -> bool {
    if name.starts_with('.') && !pattern.starts_with('.') {
        return false;
    }
    let pattern: Vec<char> = pattern.chars().collect();
    let name: Vec<char> = name.chars().collect();
    let (mut at, mut from) = (0, 0);
    // The position after the last `*` and the start of the text after its match. If the rest does not match, the `*`
    // matches one more character.
    let mut star: Option<(usize, usize)> = None;
    while let Some(character) = name.get(from) {
        if pattern.get(at) == Some(&'*') {
            star = Some((at + 1, from));
            at += 1;
        } else if let Some(length) = match_one(pattern.get(at..).unwrap_or_default(), *character) {
            at += length;
            from += 1;
        } else if let Some((after, matched)) = star {
            star = Some((after, matched + 1));
            (at, from) = (after, matched + 1);
        } else {
            return false;
        }
    }
    pattern.get(at..).unwrap_or_default().iter().all(|character| *character == '*')
}

/// Returns the length of the first element of `pattern` if it matches `character`.
fn match_one(pattern: &[char], character: char) -> Option<usize> {
    match pattern {
        ['?', ..] => Some(1),
        ['[', rest @ ..] => match class(rest) {
            Some((set, length)) => contains(set, character).then_some(length + 1),
            None => (character == '[').then_some(1),
        },
        [literal, ..] => (*literal == character).then_some(1),
        [] => None,
    }
}

/// Returns the content of `[…]` and its length with the `]`. A `]` at the start belongs to the content.
fn class(rest: &[char]) -> Option<(&[char], usize)> {
    let negated = usize::from(matches!(rest.first(), Some('!' | '^')));
    let end = rest.iter().skip(negated + 1).position(|character| *character == ']')? + negated + 1;
    Some((rest.get(..end)?, end + 1))
}

fn contains(set: &[char], character: char) -> bool {
    let (negated, mut rest) = match set {
        ['!' | '^', rest @ ..] => (true, rest),
        _ => (false, set),
    };
    let mut found = false;
    while let [first, after @ ..] = rest {
        if let ['-', last, after @ ..] = after {
            found |= (*first..=*last).contains(&character);
            rest = after;
        } else {
            found |= *first == character;
            rest = after;
        }
    }
    found != negated
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_like_a_shell() {
        let matching = [
            ("*", "a"),
            ("*.log", "a.log"),
            ("a*b*c", "aXbXbc"),
            ("?.log", "ä.log"),
            ("[a-c]x", "bx"),
            ("[!a-c]x", "dx"),
            ("[]]x", "]x"),
            ("app.log*", "app.log"),
            (".*", ".a"),
            ("a[b", "a[b"),
            ("**", "a"),
            ("**.log", "a.log"),
            ("[^a-c]x", "dx"),
            ("log2026*", "log2026"),
        ];
        for (pattern, name) in matching {
            assert!(matches(pattern, name), "{pattern} {name}");
        }
        let different = [
            ("*.log", "a.log.gz"),
            ("a*b", "aXc"),
            ("?", ""),
            ("?", "ab"),
            ("[a-c]x", "dx"),
            ("[!a-c]x", "ax"),
            ("*", ".a"),
            ("a", "A"),
            ("", "a"),
            ("log?", "log"),
        ];
        for (pattern, name) in different {
            assert!(!matches(pattern, name), "{pattern} {name}");
        }
    }
}
