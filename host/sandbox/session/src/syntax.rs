//! Splits SQL into tokens, and a script into statements.
//!
//! A mistake here can't make the server run a value as a statement. If we split inside a literal,
//! the server refuses the first part, which ends the script. If we miss a semicolon, the server
//! refuses the two statements that we have left joined.

/// A word, a quoted name, a literal, a parameter or one other character, as it was written.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Token<'a> {
    pub(crate) text: &'a str,
    start: usize,
}

impl Token<'_> {
    /// Whether it is this keyword or symbol, in any case.
    pub(crate) fn is(self, word: &str) -> bool {
        self.text.eq_ignore_ascii_case(word)
    }

    pub(crate) fn is_any(self, words: &[&str]) -> bool {
        words.iter().any(|word| self.is(word))
    }

    /// The name that the server reads, if the token is one.
    pub(crate) fn name(self) -> Option<String> {
        match self.text.strip_prefix('"') {
            Some(rest) => Some(rest.strip_suffix('"')?.replace("\"\"", "\"")),
            None => self.text.starts_with(starts_word).then(|| self.text.to_ascii_lowercase()),
        }
    }

    /// The text between its single quotes or its dollar quotes, if it has those.
    pub(crate) fn literal(self) -> Option<String> {
        if let Some(rest) = self.text.strip_prefix('\'') {
            return Some(rest.strip_suffix('\'')?.replace("''", "'"));
        }
        let (tag, rest) = self.text.strip_prefix('$')?.split_once('$')?;
        Some(rest.strip_suffix(&format!("${tag}$"))?.to_owned())
    }
}

/// The tokens of a text, without spaces and comments. A literal or comment that never ends takes
/// the rest of the text, and counts as a token so that the server reports it.
#[derive(Clone)]
pub(crate) struct Tokens<'a> {
    text: &'a str,
    position: usize,
}

impl<'a> Tokens<'a> {
    pub(crate) fn new(text: &'a str) -> Self {
        Self { text, position: 0 }
    }
}

impl<'a> Iterator for Tokens<'a> {
    type Item = Token<'a>;

    fn next(&mut self) -> Option<Token<'a>> {
        loop {
            let start = self.position;
            let rest = self.text.get(start..).filter(|rest| !rest.is_empty())?;
            if let Some(length) = length_of_space(rest) {
                self.position += length;
                continue;
            }
            self.position += length_of_token(rest).unwrap_or(rest.len());
            return Some(Token { text: self.text.get(start..self.position)?, start });
        }
    }
}

fn length_of_space(text: &str) -> Option<usize> {
    match text.as_bytes() {
        [0..=b' ', ..] => Some(1),
        [b'-', b'-', ..] => Some(text.find(['\n', '\r']).unwrap_or(text.len())),
        [b'/', b'*', ..] => length_of_comment(text.as_bytes()),
        _ => None,
    }
}

/// Comments can be nested.
fn length_of_comment(text: &[u8]) -> Option<usize> {
    let (mut depth, mut rest) = (0_usize, text);
    loop {
        (depth, rest) = match rest {
            [b'/', b'*', rest @ ..] => (depth + 1, rest),
            [b'*', b'/', rest @ ..] if depth == 1 => return Some(text.len() - rest.len()),
            [b'*', b'/', rest @ ..] => (depth - 1, rest),
            [_, rest @ ..] => (depth, rest),
            [] => return None,
        };
    }
}

/// `None` if the token never ends.
fn length_of_token(text: &str) -> Option<usize> {
    match text.as_bytes() {
        [b'/', b'*', ..] => None,
        [quote @ (b'\'' | b'"'), rest @ ..] => Some(1 + length_until(*quote, rest, false)?),
        [b'e' | b'E', b'\'', rest @ ..] => Some(2 + length_until(b'\'', rest, true)?),
        [b'$', b'0'..=b'9', ..] => text.find(|c: char| c != '$' && !c.is_ascii_digit()),
        [b'$', ..] => length_of_dollar_quote(text),
        _ if text.starts_with(is_in_word) => text.find(|c| !is_in_word(c) && c != '$'),
        _ => Some(1),
    }
}

/// The length up to and including the closing quote.
fn length_until(quote: u8, text: &[u8], has_escapes: bool) -> Option<usize> {
    let mut rest = text;
    loop {
        rest = match rest {
            [b'\\', _, rest @ ..] if has_escapes => rest,
            [first, second, rest @ ..] if (*first, *second) == (quote, quote) => rest,
            [first, rest @ ..] if *first == quote => return Some(text.len() - rest.len()),
            [_, rest @ ..] => rest,
            [] => return None,
        };
    }
}

/// The length of a literal such as `$body$ … $body$`, or 1 if the `$` begins none.
fn length_of_dollar_quote(text: &str) -> Option<usize> {
    let after_name = text.get(1..)?.trim_start_matches(is_in_word);
    let Some(body) = after_name.strip_prefix('$') else { return Some(1) };
    let tag = text.strip_suffix(body)?;
    Some(body.find(tag)? + 2 * tag.len())
}

fn starts_word(c: char) -> bool {
    is_in_word(c) && !c.is_ascii_digit()
}

fn is_in_word(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_' || !c.is_ascii()
}

/// The statements of a script, without the comments before them.
pub fn split_script(script: &str) -> impl Iterator<Item = &str> + Clone {
    let mut tokens = Tokens::new(script);
    std::iter::from_fn(move || {
        let first = tokens.clone().find(|token| !token.is(";"))?;
        tokens.position = first.start;
        let end = find_end(&mut tokens).unwrap_or(script.len());
        script.get(first.start..end)
    })
}

/// Finds the semicolon that ends a statement. One in parentheses doesn't, as in `CREATE RULE`, and
/// neither does one in a function's body between `BEGIN ATOMIC` and `END`.
fn find_end(tokens: &mut Tokens<'_>) -> Option<usize> {
    let (mut parentheses, mut blocks, mut previous) = (0_usize, 0_usize, Token::default());
    for token in tokens {
        match token.text {
            ";" if parentheses == 0 && blocks == 0 => return Some(token.start),
            "(" => parentheses += 1,
            ")" => parentheses = parentheses.saturating_sub(1),
            _ if previous.is("begin") && token.is("atomic") => blocks += 1,
            _ if blocks > 0 && token.is("case") => blocks += 1,
            _ if blocks > 0 && token.is("end") => blocks -= 1,
            _ => {}
        }
        previous = token;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_is_split_only_at_the_semicolons_between_statements() {
        for (script, expected) in [
            ("a; b;;", &["a", "b"][..]),
            ("-- ;\n /* ; /* ; */ ; */ a ';''' \";\"; b", &["a ';''' \";\"", "b"]),
            (r"a E'\';'; b '\'; c", &[r"a E'\';'", r"b '\'", "c"]),
            ("a $x$;$$;$x$ $1; é$b$; c", &["a $x$;$$;$x$ $1", "é$b$", "c"]),
            ("a (b; c); d", &["a (b; c)", "d"]),
            ("BEGIN ATOMIC a; CASE END; END; b", &["BEGIN ATOMIC a; CASE END; END", "b"]),
            ("a; /* b; c", &["a", "/* b; c"]),
            ("a 'b; c", &["a 'b; c"]),
            ("; -- a", &[]),
        ] {
            assert_eq!(Vec::from_iter(split_script(script)), expected, "{script}");
        }
    }
}
