//! Classifies a handler's statement before the server gets it, and refuses statements that would
//! escape the host's control. For example, a handler must not end the transaction that the host
//! began for its call, unless its grant has manual transactions.
//!
//! Looking at the first words is enough. The server accepts only one statement in each request. It
//! also lets no function or `DO` block end a transaction that began with `BEGIN`, or prepare it for
//! two-phase commit.

use pumphouse_contract::ports::{SqlError, Statement, TransactionMode};

const MAX_STATEMENT_BYTES: usize = 10 << 20;
const MAX_PARAMETERS: usize = u16::MAX as usize;

pub(crate) const INVALID_TRANSACTION_TERMINATION: &str = "2D000";
pub(crate) const PROGRAM_LIMIT_EXCEEDED: &str = "54000";
pub(crate) const CHARACTER_NOT_IN_REPERTOIRE: &str = "22021";
const ACTIVE_TRANSACTION: &str = "25001";
const FEATURE_NOT_SUPPORTED: &str = "0A000";

const CANNOT_BEGIN: &str = "the host has already begun a transaction for this call; use SAVEPOINT \
    for a part of it, or set `grants.database.transactions = \"manual\"`";
const CANNOT_END: &str = "a handler can't end its transaction; answer `ack` to commit, or \
    anything else to roll back, or set `grants.database.transactions = \"manual\"`";
const CANNOT_PREPARE: &str =
    "two-phase commit isn't supported, because its locks would outlive the call; use COMMIT";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// It reads or writes rows.
    Data,
    /// It begins a transaction, or uses a savepoint.
    Control,
    Commit,
    Rollback,
    /// Anything else. It may change the schema or the session's settings.
    Other,
}

/// Returns the statement's kind. Fails if the statement must not be sent.
pub(crate) fn classify(
    statement: &Statement,
    mode: TransactionMode,
) -> Result<Kind, Box<SqlError>> {
    if statement.size() > MAX_STATEMENT_BYTES || statement.parameters.len() > MAX_PARAMETERS {
        let message = "the statement has more than 65,535 parameters or 10 MiB; split it";
        return refuse(PROGRAM_LIMIT_EXCEEDED, message);
    }
    if statement.text.contains('\0') {
        return refuse(CHARACTER_NOT_IN_REPERTOIRE, "the statement contains a zero byte");
    }

    let mut words = Words(statement.text.as_bytes());
    match words.next_word().as_str() {
        "select" | "insert" | "update" | "delete" | "merge" | "with" | "values" => Ok(Kind::Data),
        "copy" => refuse(FEATURE_NOT_SUPPORTED, "COPY isn't supported; use INSERT or SELECT"),
        "listen" => {
            refuse(FEATURE_NOT_SUPPORTED, "LISTEN isn't supported; a handler gets no notifications")
        }
        "savepoint" | "release" => Ok(Kind::Control),
        first if mode == TransactionMode::Manual => classify_manual(first, words),
        "rollback" if words.names_savepoint() => Ok(Kind::Control),
        "begin" | "start" => refuse(ACTIVE_TRANSACTION, CANNOT_BEGIN),
        "commit" | "end" | "rollback" | "abort" => {
            refuse(INVALID_TRANSACTION_TERMINATION, CANNOT_END)
        }
        "prepare" if words.next_word() == "transaction" => {
            refuse(INVALID_TRANSACTION_TERMINATION, CANNOT_END)
        }
        _ => Ok(Kind::Other),
    }
}

fn classify_manual(first: &str, mut words: Words<'_>) -> Result<Kind, Box<SqlError>> {
    let may_be_read_only = mentions(words.0, "only");
    let names_savepoint = Words(words.0).names_savepoint();

    match (first, words.next_word().as_str()) {
        ("prepare", "transaction") | ("commit" | "rollback", "prepared") => {
            refuse(FEATURE_NOT_SUPPORTED, CANNOT_PREPARE)
        }
        // We accept roles with CREATEDB, because PostgreSQL refuses these statements inside a
        // transaction, where a handler's SQL normally runs. With manual transactions they could run
        // outside one, so we refuse them here.
        ("create" | "drop", "database") => {
            refuse(FEATURE_NOT_SUPPORTED, "a handler can't create or drop databases")
        }
        // If a write fails as read-only, the host suspects a failover to a standby, unless the
        // handler has changed its session. `BEGIN READ ONLY` must count as such a change, like
        // `SET`, so that the handler gets the blame.
        ("begin" | "start", _) if may_be_read_only => Ok(Kind::Other),
        ("begin" | "start", _) => Ok(Kind::Control),
        ("rollback", _) if names_savepoint => Ok(Kind::Control),
        ("rollback" | "abort", _) => Ok(Kind::Rollback),
        ("commit" | "end", _) => Ok(Kind::Commit),
        _ => Ok(Kind::Other),
    }
}

/// Whether the text contains the word, in any case.
pub(crate) fn mentions(text: &[u8], word: &str) -> bool {
    text.windows(word.len()).any(|part| part.eq_ignore_ascii_case(word.as_bytes()))
}

fn refuse(code: &str, message: &str) -> Result<Kind, Box<SqlError>> {
    Err(Box::new(SqlError::new(code, message)))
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
