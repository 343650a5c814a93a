//! Splits a template into tags and tokens. The lexer of `minijinja` has no stable API.

/// A word, a number, a string with its quotes, or another single character.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Token<'a> {
    pub(crate) text: &'a str,
    /// The offset in the template of the byte after the token.
    pub(crate) end: usize,
}

impl Token<'_> {
    pub(crate) fn is_word(self) -> bool {
        self.text.starts_with(is_word_character)
    }
}

/// Returns the tokens of each `{{ … }}` and `{% … %}`, outside of comments and raw blocks.
pub(crate) fn tags(source: &str) -> Vec<Vec<Token<'_>>> {
    let mut tags = Vec::new();
    let mut rest = source;
    while let Some((_, after)) = rest.split_once('{') {
        rest = after;
        let close = match after.as_bytes().first() {
            Some(b'{') => "}}",
            Some(b'%') => "%}",
            Some(b'#') => {
                rest = after.split_once("#}").map_or("", |(_, after)| after);
                continue;
            }
            _ => continue,
        };
        rest = without_control(&after[1..]);
        let tokens = read_tag(&mut rest, close, source.len());
        if close == "%}" && tokens.first().is_some_and(|token| token.text == "raw") {
            let is_end = |tag: &&str| without_control(&tag[2..]).trim_start().starts_with("endraw");
            rest = rest.match_indices("{%").map(|(start, _)| &rest[start..]).find(is_end).unwrap_or_default();
        }
        tags.push(tokens);
    }
    tags
}

/// Skips the sign that controls whitespace, as in `{%-`.
fn without_control(text: &str) -> &str {
    text.strip_prefix(['-', '+']).unwrap_or(text)
}

/// Reads tokens up to `close`. `rest` is the end of a template of `length` bytes.
fn read_tag<'a>(rest: &mut &'a str, close: &str, length: usize) -> Vec<Token<'a>> {
    let mut tokens = Vec::new();
    let mut open_braces = 0_usize;
    loop {
        *rest = rest.trim_start();
        if let Some(after) = without_control(rest).strip_prefix(close).filter(|_| open_braces == 0) {
            *rest = after;
            return tokens;
        }
        let Some(first) = rest.chars().next() else { return tokens };
        let (text, after) = rest.split_at(token_length(rest, first));
        match first {
            '{' => open_braces += 1,
            '}' => open_braces = open_braces.saturating_sub(1),
            _ => {}
        }
        tokens.push(Token { text, end: length - after.len() });
        *rest = after;
    }
}

fn token_length(text: &str, first: char) -> usize {
    if is_word_character(first) {
        return text.find(|character| !is_word_character(character)).unwrap_or(text.len());
    }
    if !matches!(first, '"' | '\'') {
        return first.len_utf8();
    }
    let mut characters = text.char_indices().skip(1);
    while let Some((offset, character)) = characters.next() {
        if character == first {
            return offset + 1;
        }
        if character == '\\' {
            characters.next();
        }
    }
    text.len()
}

fn is_word_character(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}
