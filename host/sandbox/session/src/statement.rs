//! Finds out from a statement's words what it does to transactions, rows and settings.

use pumphouse_contract::ports::Parameter;

use crate::syntax::{Token, Tokens};

/// More than any statement that controls a transaction has.
const MAX_CONTROL_TOKENS: usize = 24;

/// The first words of the statements that change nothing, unless a later word says so.
const READING: &[&str] = &[
    "(",
    "close",
    "deallocate",
    "declare",
    "execute",
    "explain",
    "fetch",
    "lock",
    "move",
    "reset",
    "select",
    "set",
    "show",
    "table",
    "values",
    "with",
];
const WRITING: &[&str] = &["insert", "update", "delete", "merge"];

/// Words that often precede a parenthesis, and call no function that could change rows. Each
/// missing one only costs a question to the server.
const HARMLESS_CALLS: &[&str] = &[
    "all",
    "and",
    "any",
    "array",
    "as",
    "avg",
    "cast",
    "coalesce",
    "count",
    "exists",
    "from",
    "in",
    "join",
    "lower",
    "max",
    "min",
    "not",
    "now",
    "on",
    "or",
    "over",
    "select",
    "set_config",
    "sum",
    "using",
    "values",
    "where",
];

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Begin(Modes),
    SetTransaction(Modes),
    End {
        commits: bool,
        chains: bool,
    },
    Savepoint(String),
    Release(String),
    RollBackTo(String),
    /// It is about a savepoint, but has no valid form.
    Invalid,
    Other(Effect, Vec<SettingChange>),
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Modes {
    /// In lowercase, such as `repeatable read`.
    pub(crate) isolation: Option<String>,
    pub(crate) is_read_only: Option<bool>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Effect {
    /// It changes rows or the schema, or sends a notification.
    pub(crate) changes: bool,
    /// It calls a function, so only the server knows whether it changes something.
    pub(crate) may_change: bool,
    /// It asks for a lock, for which other connections should wait.
    pub(crate) locks: bool,
    /// It takes a lock or opens a cursor, which a rollback would end.
    pub(crate) holds: bool,
    /// It does something that should end with its transaction, but that the session can't end.
    pub(crate) lingers: bool,
    /// It asks for the value that its connection has last got from a sequence.
    pub(crate) reads_last_value: bool,
}

impl Effect {
    pub(crate) fn add(&mut self, other: Self) {
        self.changes |= other.changes;
        self.may_change |= other.may_change;
        self.locks |= other.locks;
        self.holds |= other.holds;
        self.lingers |= other.lingers;
        self.reads_last_value |= other.reads_last_value;
    }

    /// Corrects the effect by the server's answer. A write that has found no rows may still have
    /// run a trigger.
    pub(crate) fn with_result(self, command: &str, row_count: u64) -> Self {
        let has_no_rows =
            row_count == 0 && WRITING.iter().any(|it| command.eq_ignore_ascii_case(it));
        if has_no_rows { Self { changes: false, may_change: true, ..self } } else { self }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SettingChange {
    /// In lowercase. `all` stands for all settings but the role.
    pub(crate) name: String,
    /// Whether it ends with the transaction.
    pub(crate) is_local: bool,
    pub(crate) by: ChangedBy,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ChangedBy {
    Set,
    Reset,
    Function,
}

pub(crate) fn classify(text: &str, parameters: &[Parameter]) -> Kind {
    let tokens = Tokens::new(text);
    let first = tokens.clone().find(|token| !token.is(";")).unwrap_or_default();
    let control = ["abort", "begin", "commit", "end", "release", "rollback", "savepoint", "start"];
    if !first.is_any(&control) && !first.is_any(&["discard", "reset", "set"]) {
        return classify_data(first, tokens, parameters);
    }

    let mut tokens = Vec::from_iter(tokens.skip_while(|it| it.is(";")).take(MAX_CONTROL_TOKENS));
    while tokens.pop_if(|token| token.is(";")).is_some() {}
    let words = Vec::from_iter(tokens.iter().map(|token| token.text.to_ascii_lowercase()));
    let words = Vec::from_iter(words.iter().map(String::as_str));
    let last_name = tokens.last().and_then(|token| token.name());

    // A form that we don't know goes to the host, which refuses it if it could end the call's
    // transaction.
    classify_control(&words, last_name)
        .unwrap_or_else(|| Kind::Other(Effect::default(), find_changes(&words)))
}

fn classify_control(words: &[&str], last_name: Option<String>) -> Option<Kind> {
    let with_name = |kind: fn(String) -> Kind| Some(last_name.map_or(Kind::Invalid, kind));
    match words {
        ["savepoint", _] => return with_name(Kind::Savepoint),
        ["release", _] | ["release", "savepoint", _] => return with_name(Kind::Release),
        ["savepoint" | "release", ..] => return Some(Kind::Invalid),
        ["set", "transaction", modes @ ..] => return parse_modes(modes).map(Kind::SetTransaction),
        ["start", "transaction", modes @ ..] => return parse_modes(modes).map(Kind::Begin),
        _ => {}
    }

    let ([first, "work" | "transaction", rest @ ..] | [first, rest @ ..]) = words else {
        return None;
    };
    let end = |chains| Some(Kind::End { commits: matches!(*first, "commit" | "end"), chains });
    match (*first, rest) {
        ("begin", modes) => parse_modes(modes).map(Kind::Begin),
        ("rollback", ["to", _] | ["to", "savepoint", _]) => with_name(Kind::RollBackTo),
        ("rollback", ["to", ..]) => Some(Kind::Invalid),
        ("commit" | "end" | "rollback" | "abort", [] | ["and", "no", "chain"]) => end(false),
        ("commit" | "end" | "rollback" | "abort", ["and", "chain"]) => end(true),
        _ => None,
    }
}

fn parse_modes(mut words: &[&str]) -> Option<Modes> {
    let mut modes = Modes::default();
    loop {
        words = match words {
            [] => return Some(modes),
            [",", rest @ ..] | ["deferrable", rest @ ..] | ["not", "deferrable", rest @ ..] => rest,
            ["read", access @ ("only" | "write"), rest @ ..] => {
                modes.is_read_only = Some(*access == "only");
                rest
            }
            ["isolation", "level", "serializable", rest @ ..] => {
                modes.isolation = Some("serializable".to_owned());
                rest
            }
            ["isolation", "level", first @ ("read" | "repeatable"), second, rest @ ..] => {
                modes.isolation = Some(format!("{first} {second}"));
                rest
            }
            _ => return None,
        };
    }
}

/// The settings that `SET`, `RESET` or `DISCARD` changes.
pub(crate) fn find_changes(words: &[&str]) -> Vec<SettingChange> {
    let (is_local, rest) = match words {
        ["discard", "all"] => (false, &["all"][..]),
        ["set" | "reset", rest @ ..] if rest.get(1) == Some(&".") => (false, rest),
        ["set", "local", rest @ ..] => (true, rest),
        ["set", "session", rest @ ..] | ["set" | "reset", rest @ ..] => (false, rest),
        _ => return Vec::new(),
    };
    let names: Vec<String> = match rest {
        [first, ".", ..] => {
            let parts = rest.iter().skip(1).step_by(2).zip(rest.iter().skip(2).step_by(2));
            let parts = parts.take_while(|(dot, _)| **dot == ".").map(|(_, part)| *part);
            vec![Vec::from_iter([*first].into_iter().chain(parts)).join(".")]
        }
        ["characteristics", ..] | ["session", "characteristics", ..] => {
            ["isolation", "read_only", "deferrable"]
                .map(|it| format!("default_transaction_{it}"))
                .into()
        }
        ["authorization" | "constraints" | "session" | "transaction", ..] | [] => Vec::new(),
        ["time", "zone", ..] => vec!["timezone".to_owned()],
        ["xml", "option", ..] => vec!["xmloption".to_owned()],
        ["names", ..] => vec!["client_encoding".to_owned()],
        ["schema", ..] => vec!["search_path".to_owned()],
        [name, ..] => vec![(*name).to_owned()],
    };

    let is_reset = words.first() != Some(&"set") || words.last() == Some(&"default");
    let by = if is_reset { ChangedBy::Reset } else { ChangedBy::Set };
    let mut changes = Vec::from_iter(names.iter().map(|name| SettingChange {
        name: name.replace('"', ""),
        is_local,
        by,
    }));
    if words == ["discard", "all"] {
        changes.push(SettingChange { name: "role".to_owned(), is_local, by });
    }
    changes
}

fn classify_data(first: Token<'_>, mut tokens: Tokens<'_>, parameters: &[Parameter]) -> Kind {
    let runs_functions = first.is_any(READING) || first.is_any(WRITING);
    let mut effect = Effect {
        changes: !first.is_any(READING) && !first.text.is_empty(),
        may_change: first.is("execute"),
        locks: first.is("lock"),
        holds: first.is("declare"),
        ..Effect::default()
    };

    let (mut changes, mut previous, mut may_exist) = (Vec::new(), Token::default(), false);
    while let Some(token) = tokens.next() {
        if token.is("(") && previous.is("set_config") && runs_functions {
            let change = parse_set_config(&mut tokens.clone(), parameters);
            effect.lingers |= change.is_none();
            changes.extend(change);
        } else if token.is("(") {
            let name = previous.name().filter(|name| may_have_effect(name));
            effect.may_change |= name.is_some();
            effect.reads_last_value |= previous.is_any(&["currval", "lastval"]);
            effect.locks |= name.is_some_and(|name| name.contains("advisory_xact"));
        } else if previous.is_any(&["for", "key"]) {
            effect.locks |= token.is_any(&["update", "share"]);
        } else if previous.is("commit") {
            // A temporary table's `ON COMMIT`. Without `IF NOT EXISTS`, creating the table again
            // fails anyway.
            effect.lingers |= token.is("delete") || (token.is("drop") && may_exist);
        } else if !previous.is_any(&[".", "as"]) && !first.is("lock") {
            effect.changes |= token.is_any(WRITING) || token.is("into");
            may_exist |= token.is("exists");
        }
        effect.changes |= token.is("pg_notify");
        previous = token;
    }
    effect.holds |= effect.locks;
    Kind::Other(effect, changes)
}

/// Whether a word before a parenthesis may name a function that changes something.
pub(crate) fn may_have_effect(name: &str) -> bool {
    !HARMLESS_CALLS.contains(&name)
}

/// Reads the arguments of `set_config`. `None` if the name or `is_local` is computed.
pub(crate) fn parse_set_config(
    tokens: &mut Tokens<'_>,
    parameters: &[Parameter],
) -> Option<SettingChange> {
    let name = constant(&take_argument(tokens)?, parameters)?;
    take_argument(tokens)?;
    let is_local = constant(&take_argument(tokens)?, parameters)?;
    let is_local = is_local.starts_with(['t', 'y', '1']) || is_local == "on";
    Some(SettingChange { name, is_local, by: ChangedBy::Function })
}

/// `None` if the argument is very long, so that nested calls can't take quadratic time.
fn take_argument<'a>(tokens: &mut Tokens<'a>) -> Option<Vec<Token<'a>>> {
    const MAX_TOKENS: usize = 256;
    let (mut argument, mut depth) = (Vec::new(), 0_usize);
    for token in tokens.take(MAX_TOKENS) {
        match token.text {
            "," | ")" if depth == 0 => return Some(argument),
            "(" | "[" => depth += 1,
            ")" | "]" => depth = depth.saturating_sub(1),
            _ => {}
        }
        argument.push(token);
    }
    None
}

/// The value of a literal or a parameter, which may have a cast, in lowercase.
fn constant(argument: &[Token<'_>], parameters: &[Parameter]) -> Option<String> {
    let ([token] | [token, Token { text: ":", .. }, _, _]) = argument else { return None };
    let value = match token.text.strip_prefix('$') {
        Some(number) => {
            parameters.get(number.parse::<usize>().ok()?.checked_sub(1)?)?.value.as_ref()?
        }
        None if token.is_any(&["true", "false"]) => token.text,
        None => token.text.strip_prefix('\'')?.strip_suffix('\'')?,
    };
    Some(value.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn effect_and_changes(text: &str) -> String {
        let parameters = [Parameter { type_oid: 0, value: Some("App.User".to_owned()) }];
        let Kind::Other(effect, changes) = classify(text, &parameters) else { return text.into() };
        let Effect { changes: writes, may_change, locks, lingers, .. } = effect;
        let flags =
            [(writes, "changes"), (may_change, "may"), (locks, "locks"), (lingers, "lingers")];
        let flags = flags.into_iter().filter(|it| it.0).map(|it| it.1.to_owned());
        let changes = changes.iter().map(|it| format!("{:?}:{}:{}", it.by, it.name, it.is_local));
        Vec::from_iter(flags.chain(changes)).join(" ")
    }

    #[test]
    fn words_say_what_a_statement_does() {
        for (text, expected) in [
            ("SELECT count(*), t.update, 'insert' AS delete FROM t WHERE a IN (1) -- delete", ""),
            ("WITH d AS (INSERT INTO t DEFAULT VALUES) SELECT 1", "changes"),
            ("select \"Claim\"(1)", "may"),
            ("SELECT 1 FROM t FOR NO KEY UPDATE", "locks"),
            ("LOCK t IN SHARE UPDATE EXCLUSIVE MODE", "locks"),
            ("SELECT pg_catalog.pg_notify('a', 'b')", "changes may"),
            ("CREATE TEMP TABLE t AS SELECT ON COMMIT DELETE ROWS", "changes lingers"),
            ("SELECT set_config($1::text, lower('A'), true)", "Function:app.user:true"),
            ("SELECT set_config('a.' || 'b', '', true)", "lingers"),
            ("/* */ SET LOCAL \"App\".user = 'a'", "Set:app.user:true"),
            ("SET SESSION TIME ZONE DEFAULT;", "Reset:timezone:false"),
            ("RESET ALL", "Reset:all:false"),
            ("SET CONSTRAINTS ALL DEFERRED", ""),
        ] {
            assert_eq!(effect_and_changes(text), expected, "{text}");
        }
    }

    #[test]
    fn every_form_of_a_control_statement_is_recognized() {
        let modes = Modes { isolation: Some("repeatable read".into()), is_read_only: Some(true) };
        for (text, expected) in [
            ("begin work isolation level repeatable read, read only;", Kind::Begin(modes)),
            ("; START /* */ TRANSACTION", Kind::Begin(Modes::default())),
            ("END TRANSACTION AND CHAIN", Kind::End { commits: true, chains: true }),
            ("abort", Kind::End { commits: false, chains: false }),
            ("SAVEPOINT Work", Kind::Savepoint("work".into())),
            ("RELEASE savepoint", Kind::Release("savepoint".into())),
            ("ROLLBACK WORK TO SAVEPOINT \"A\"\"b\"", Kind::RollBackTo("A\"b".into())),
            ("ROLLBACK TO a b c", Kind::Invalid),
        ] {
            assert_eq!(classify(text, &[]), expected, "{text}");
        }
    }
}
