use glob::Pattern;

/// Returns whether `text` has a wildcard.
pub(super) fn is_pattern(text: &str) -> bool {
    text.contains(['*', '?', '['])
}

/// A pattern for the name of a file or directory, with `*`, `?`, `[a-z]`, and `[!a]` or `[^a]`.
#[derive(Debug, Clone)]
pub(super) struct Glob(Pattern);

impl Glob {
    pub(super) fn new(text: &str) -> Self {
        // Unlike a shell, the `glob` crate does not negate with `^`, and rejects `**.log` and an unclosed `[`.
        let mut letters: Vec<char> = text.replace("[^", "[!").chars().collect();
        letters.dedup_by(|a, b| (*a, *b) == ('*', '*'));
        let text = String::from_iter(letters);
        Self(Pattern::new(&text).or_else(|_| Pattern::new(&text.replace('[', "[[]"))).unwrap_or_default())
    }

    /// Returns whether `name` matches. Wildcards do not match a dot at the start of a name.
    pub(super) fn matches(&self, name: &str) -> bool {
        (!name.starts_with('.') || self.0.as_str().starts_with('.')) && self.0.matches(name)
    }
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
            ("a[b*", "a[b.log"),
            ("{a,b}*", "{a,b}.log"),
            ("**", "a"),
            ("**.log", "a.log"),
            ("[^a-c]x", "dx"),
            ("log2026*", "log2026"),
        ];
        for (pattern, name) in matching {
            assert!(Glob::new(pattern).matches(name), "{pattern} {name}");
        }
        let different = [
            ("*.log", "a.log.gz"),
            ("a*b", "aXc"),
            ("?", ""),
            ("?", "ab"),
            ("[a-c]x", "dx"),
            ("[!a-c]x", "ax"),
            ("*", ".a"),
            ("*.log", ".log"),
            ("{a,b}*", "a.log"),
            ("a", "A"),
            ("", "a"),
            ("log?", "log"),
        ];
        for (pattern, name) in different {
            assert!(!Glob::new(pattern).matches(name), "{pattern} {name}");
        }
    }
}
