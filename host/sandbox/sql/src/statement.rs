//! Looks at a handler's statement before the server gets it.
//!
//! The first words are enough: the server accepts only one statement in each request, and lets no
//! function or `DO` block end a transaction that began with `BEGIN`.

use pumphouse_contract::ports::{SqlError, Statement};

const MAX_STATEMENT_BYTES: usize = 10 << 20;
const MAX_PARAMETERS: usize = u16::MAX as usize;

pub(crate) const INVALID_TRANSACTION_TERMINATION: &str = "2D000";
pub(crate) const PROGRAM_LIMIT_EXCEEDED: &str = "54000";
pub(crate) const CHARACTER_NOT_IN_REPERTOIRE: &str = "22021";
const ACTIVE_TRANSACTION: &str = "25001";
const FEATURE_NOT_SUPPORTED: &str = "0A000";

const CANNOT_BEGIN: &str =
    "the host has already begun a transaction for this call; use SAVEPOINT for a part of it";
const CANNOT_END: &str = "a handler can't end its transaction; answer `ack` to commit, or \
    anything else to roll back, and use SAVEPOINT to undo a part";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// It reads or writes rows.
    Data,
    /// It sets, releases or returns to a savepoint.
    Savepoint,
    Other,
}

/// Fails if the statement must not be sent.
pub(crate) fn classify(statement: &Statement) -> Result<Kind, Box<SqlError>> {
    let refuse = |code, message: &str| Err(Box::new(SqlError::new(code, message)));

    let values = statement.parameters.iter().filter_map(|parameter| parameter.value.as_ref());
    let size = statement.text.len() + values.map(String::len).sum::<usize>();
    if size > MAX_STATEMENT_BYTES || statement.parameters.len() > MAX_PARAMETERS {
        let message = "the statement has more than 65,535 parameters or 10 MiB; split it";
        return refuse(PROGRAM_LIMIT_EXCEEDED, message);
    }
    if statement.text.contains('\0') {
        return refuse(CHARACTER_NOT_IN_REPERTOIRE, "the statement contains a zero byte");
    }

    let mut words = Words(statement.text.as_bytes());
    match words.next_word().as_str() {
        "select" | "insert" | "update" | "delete" | "merge" | "with" | "values" => Ok(Kind::Data),
        "savepoint" | "release" => Ok(Kind::Savepoint),
        "rollback" if words.names_savepoint() => Ok(Kind::Savepoint),
        "begin" | "start" => refuse(ACTIVE_TRANSACTION, CANNOT_BEGIN),
        "commit" | "end" | "rollback" | "abort" => {
            refuse(INVALID_TRANSACTION_TERMINATION, CANNOT_END)
        }
        "prepare" if words.next_word() == "transaction" => {
            refuse(INVALID_TRANSACTION_TERMINATION, CANNOT_END)
        }
        "copy" => refuse(FEATURE_NOT_SUPPORTED, "COPY isn't supported; use INSERT or SELECT"),
        _ => Ok(Kind::Other),
    }
}

/// The rest of a statement.
struct Words<'a>(&'a [u8]);

impl Words<'_> {
    /// Longer than every keyword of interest.
    const MAX_WORD_BYTES: usize = 16;

    /// Whether a `ROLLBACK` continues with `TO`.
    fn names_savepoint(&mut self) -> bool {
        match self.next_word().as_str() {
            "work" | "transaction" => self.next_word() == "to",
            word => word == "to",
        }
    }

    /// Returns the next word in lowercase, or an empty string if the next token isn't a word.
    fn next_word(&mut self) -> String {
        self.skip_separators();

        let mut word = String::new();
        while let [
            byte @ (b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'_' | b'$' | 0x80..=0xff),
            rest @ ..,
        ] = self.0
            && word.len() < Self::MAX_WORD_BYTES
        {
            word.push(byte.to_ascii_lowercase().into());
            self.0 = rest;
        }
        word
    }

    /// Skips spaces, semicolons and comments, which can be nested.
    fn skip_separators(&mut self) {
        let mut depth = 0_usize;
        loop {
            self.0 = match self.0 {
                [b'/', b'*', rest @ ..] => {
                    depth += 1;
                    rest
                }
                [b'*', b'/', rest @ ..] if depth > 0 => {
                    depth -= 1;
                    rest
                }
                [_, rest @ ..] if depth > 0 => rest,
                [b'-', b'-', rest @ ..] => {
                    let end = rest.iter().position(|byte| matches!(byte, b'\n' | b'\r'));
                    end.and_then(|end| rest.get(end..)).unwrap_or_default()
                }
                [0..=b' ' | b';', rest @ ..] => rest,
                _ => return,
            };
        }
    }
}
