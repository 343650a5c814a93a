//! Limits the nesting of a file, and so the recursion of all functions that walk its tree.
//!
//! The TOML parser limits brackets and dotted keys separately. Combined, they can still overflow the stack.

use toml_parser::Source;
use toml_parser::lexer::TokenKind;

use crate::ConfigErrorKind;
use crate::report::Problem;

/// The most brackets and dots that lead to a value.
const MAX_DEPTH: usize = 64;

/// Returns an error at the first token that is nested too deeply.
pub(crate) fn check(text: &str) -> Result<(), Problem> {
    // For each open bracket: the token that closes it, and the depth inside it.
    let mut open: Vec<(TokenKind, usize)> = Vec::new();
    let mut depth = 0;
    for token in Source::new(text).lex() {
        match token.kind() {
            TokenKind::Dot => depth += 1,
            TokenKind::LeftSquareBracket => {
                depth += 1;
                open.push((TokenKind::RightSquareBracket, depth));
            }
            TokenKind::LeftCurlyBracket => {
                depth += 1;
                open.push((TokenKind::RightCurlyBracket, depth));
            }
            TokenKind::Comma => depth = open.last().map_or(0, |(_, inside)| *inside),
            TokenKind::Newline if open.is_empty() => depth = 0,
            kind => _ = open.pop_if(|(closing, _)| *closing == kind),
        }
        if depth > MAX_DEPTH {
            let message = format!("lists, tables and dotted keys are nested more than {MAX_DEPTH} levels deep");
            let help = "check for missing closing brackets".to_owned();
            let span = token.span().start()..token.span().end();
            return Err(Problem::new(ConfigErrorKind::Syntax, &span, message).with_help(help));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brackets_and_dots_count_together() {
        let nested = |levels: usize| format!("x = {}1{}", "{ a.b = ".repeat(levels), " }".repeat(levels));
        assert_eq!(check(&nested(MAX_DEPTH / 2)), Ok(()));
        assert!(check(&nested(MAX_DEPTH / 2 + 1)).is_err());
        assert!(check(&"[\n".repeat(MAX_DEPTH + 1)).is_err());
    }

    #[test]
    fn neighbours_and_texts_do_not_count() {
        for part in ["[a.b]\nc.d = 0.5\n", "# [.\n", "a = '[.{'\n"] {
            assert_eq!(check(&part.repeat(100)), Ok(()), "{part}");
        }
        assert_eq!(check(&format!("x = [{}]", "{ a.b = [0.5] },\n".repeat(100))), Ok(()));
    }
}
