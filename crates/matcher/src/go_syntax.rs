//! Translates regular expressions from the syntax of Go, which Prometheus and Alertmanager use, to that of `regex-syntax`.

/// Returns the expression with the same meaning, or `None` at an escape, a flag or a class that Go rejects.
///
/// Errors that both syntaxes have, such as an unclosed group, are left to the parser.
pub(super) fn translate(expression: &str) -> Option<String> {
    let mut translator = Translator { rest: expression, output: String::new() };
    while let Some(letter) = translator.take() {
        translator.item(letter)?;
    }
    Some(translator.output)
}

struct Translator<'a> {
    rest: &'a str,
    output: String,
}

impl<'a> Translator<'a> {
    fn item(&mut self, letter: char) -> Option<()> {
        match letter {
            '\\' => self.escape()?,
            '[' => self.class()?,
            '(' => self.group()?,
            '{' => self.repetition(),
            ')' | '|' | '.' | '*' | '+' | '?' | '^' | '$' => self.output.push(letter),
            _ => self.literal(letter),
        }
        Some(())
    }

    fn escape(&mut self) -> Option<()> {
        if self.skip("Q") {
            let quoted = self.take_until(r"\E").unwrap_or_else(|| std::mem::take(&mut self.rest));
            regex_syntax::escape_into(quoted, &mut self.output);
            return Some(());
        }
        let assertions = [("A", r"\A"), ("z", r"\z"), ("b", r"(?-u:\b)"), ("B", r"(?-u:\B)")];
        if let Some((_, assertion)) = assertions.into_iter().find(|(name, _)| self.skip(name)) {
            self.output.push_str(assertion);
        } else if self.rest.starts_with(is_class_name) {
            self.named_class()?;
        } else {
            let letter = self.escaped_letter()?;
            self.literal(letter);
        }
        Some(())
    }

    /// Translates a class such as `\d` or `\p{Greek}`, after its backslash. The result is valid in brackets too.
    fn named_class(&mut self) -> Option<()> {
        let letter = self.take()?;
        let members = match letter.to_ascii_lowercase() {
            'd' => "0-9".to_owned(),
            's' => r"\t\n\f\r ".to_owned(),
            'w' => "0-9A-Za-z_".to_owned(),
            _ if self.skip("{^") => format!(r"\P{{{}}}", self.take_until("}")?),
            _ if self.skip("{") => format!(r"\p{{{}}}", self.take_until("}")?),
            _ => format!(r"\p{}", self.take()?),
        };
        let start = if letter.is_ascii_uppercase() { "[^" } else { "[" };
        self.output.extend([start, &members, "]"]);
        Some(())
    }

    /// Reads the character that an escape stands for, after its backslash.
    fn escaped_letter(&mut self) -> Option<char> {
        let octal = self.rest.bytes().take(3).take_while(|digit| (b'0'..=b'7').contains(digit)).count();
        // A single digit other than 0 would be a back reference.
        if octal > 1 || self.rest.starts_with('0') {
            return from_code(self.take_bytes(octal)?, 8);
        }
        match self.take()? {
            'x' if self.skip("{") => from_code(self.take_until("}")?, 16),
            'x' => from_code(self.take_bytes(2)?, 16),
            'a' => Some('\x07'),
            'f' => Some('\x0C'),
            'n' => Some('\n'),
            'r' => Some('\r'),
            't' => Some('\t'),
            'v' => Some('\x0B'),
            letter => (letter.is_ascii() && !letter.is_ascii_alphanumeric()).then_some(letter),
        }
    }

    /// Translates a class in brackets. Go has no nested classes and no operators such as `&&`.
    fn class(&mut self) -> Option<()> {
        let start = if self.skip("^") { "[^" } else { "[" };
        self.output.push_str(start);
        // A `]` at the start is a member.
        self.class_member()?;
        while !self.skip("]") {
            self.class_member()?;
        }
        self.output.push(']');
        Some(())
    }

    fn class_member(&mut self) -> Option<()> {
        if let Some(length) = posix_class_length(self.rest) {
            let class = self.take_bytes(length)?;
            self.output.push_str(class);
            return Some(());
        }
        if let Some(name) = self.rest.strip_prefix('\\').filter(|name| name.starts_with(is_class_name)) {
            self.rest = name;
            return self.named_class();
        }
        self.class_letter()?;
        if !self.rest.starts_with("-]") && self.skip("-") {
            self.output.push('-');
            self.class_letter()?;
        }
        Some(())
    }

    fn class_letter(&mut self) -> Option<()> {
        let letter = if self.skip("\\") { self.escaped_letter()? } else { self.take()? };
        self.literal(letter);
        Some(())
    }

    fn group(&mut self) -> Option<()> {
        self.output.push('(');
        if self.skip("?P<") || self.skip("?<") {
            // Nothing reads the name, and Go accepts more names.
            let name = self.take_until(">")?;
            let is_valid = name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
            return (is_valid && !name.is_empty()).then_some(());
        }
        if self.rest.starts_with('?') {
            let flags = self.take_bytes(self.rest.find([':', ')'])?)?;
            self.output.push_str(flags);
            return flags.chars().all(|flag| "?imsU-".contains(flag)).then_some(());
        }
        Some(())
    }

    /// Translates `{2}`, `{2,}` or `{2,5}`. Any other brace is a literal.
    fn repetition(&mut self) {
        let after = self.rest.trim_start_matches(|letter: char| letter.is_ascii_digit() || letter == ',');
        let counts = self.rest.strip_suffix(after).unwrap_or_default();
        let (least, most) = counts.split_once(',').unwrap_or((counts, ""));
        let is_count = |text: &str| text == "0" || !(text.is_empty() || text.starts_with('0') || text.contains(','));
        match after.strip_prefix('}') {
            Some(rest) if is_count(least) && (most.is_empty() || is_count(most)) => {
                self.output.extend(["{", counts, "}"]);
                self.rest = rest;
            }
            _ => self.literal('{'),
        }
    }

    fn literal(&mut self, letter: char) {
        if regex_syntax::is_meta_character(letter) {
            self.output.push('\\');
        }
        self.output.push(letter);
    }

    fn skip(&mut self, prefix: &str) -> bool {
        let rest = self.rest.strip_prefix(prefix);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn take(&mut self) -> Option<char> {
        let mut letters = self.rest.chars();
        let letter = letters.next()?;
        self.rest = letters.as_str();
        Some(letter)
    }

    fn take_bytes(&mut self, count: usize) -> Option<&'a str> {
        let (taken, rest) = self.rest.split_at_checked(count)?;
        self.rest = rest;
        Some(taken)
    }

    fn take_until(&mut self, end: &str) -> Option<&'a str> {
        let (taken, rest) = self.rest.split_once(end)?;
        self.rest = rest;
        Some(taken)
    }
}

fn is_class_name(letter: char) -> bool {
    "dDsSwWpP".contains(letter)
}

/// Returns the length of a class such as `[:alpha:]` at the start of the text.
fn posix_class_length(text: &str) -> Option<usize> {
    let name = text.strip_prefix("[:")?;
    let after = name.trim_start_matches(|letter: char| letter.is_ascii_lowercase() || letter == '^');
    Some(text.len() - after.strip_prefix(":]")?.len())
}

fn from_code(digits: &str, radix: u32) -> Option<char> {
    let code = u32::from_str_radix(digits, radix).ok().filter(|_| !digits.starts_with('+'))?;
    char::from_u32(code)
}
