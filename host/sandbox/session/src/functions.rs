//! Finds the settings that a statement's functions may change, such as a `login()` for row-level
//! security. The server can't list a program's own settings, so we read the functions' code.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use crate::errors::Result;
use crate::server::{Server, text_parameter};
use crate::statement::{ChangedBy, SettingChange, find_changes, may_have_effect, parse_set_config};
use crate::syntax::{Token, Tokens};

/// A migration may replace a function.
const MAX_AGE: Duration = Duration::from_mins(1);
/// Bounds memory that doesn't count as the handler's.
const MAX_NAMES: usize = 1_000;
/// Enough for `SET LOCAL a.b.c`.
const MAX_SET_TOKENS: usize = 8;

/// The code of the functions whose names are in the JSON list `$1`.
const SELECT_CODE: &str = "
    SELECT proname::pg_catalog.text,
        CASE WHEN prosrc = '' THEN pg_catalog.pg_get_functiondef(pg_proc.oid) ELSE prosrc END
    FROM pg_catalog.pg_proc JOIN pg_catalog.pg_language ON pg_language.oid = prolang
    WHERE proname = ANY (ARRAY(
        SELECT pg_catalog.json_array_elements_text($1::pg_catalog.json)::pg_catalog.name
    ))
    AND lanname IN ('sql', 'plpgsql') AND pronamespace != 'pg_catalog'::pg_catalog.regnamespace";

/// What some code may do to settings.
#[derive(Default)]
pub(crate) struct Code {
    pub(crate) changes: BTreeSet<SettingChange>,
    /// Whether it changes a setting whose name it computes.
    pub(crate) has_unknown_change: bool,
    calls: BTreeSet<String>,
}

impl Code {
    /// Adds the body of a function.
    fn add(&mut self, text: &str) {
        let (mut tokens, mut previous) = (Tokens::new(text), Token::default());
        while let Some(token) = tokens.next() {
            if token.is("(") && previous.is("set_config") {
                let change = parse_set_config(&mut tokens.clone(), &[]);
                self.has_unknown_change |= change.is_none();
                self.changes.extend(change);
            } else if token.is("(") {
                self.calls.extend(previous.name().filter(|name| may_have_effect(name)));
            } else if token.is_any(&["set", "reset"])
                && previous.is_any(&["", ";", "begin", "else", "loop", "then"])
            {
                self.add_set([token].into_iter().chain(tokens.clone()));
            }
            previous = token;
        }
    }

    /// The statement may not run, so only the server knows the setting's value.
    fn add_set<'a>(&mut self, tokens: impl Iterator<Item = Token<'a>>) {
        let tokens = tokens.take_while(|token| !token.is(";")).take(MAX_SET_TOKENS);
        let words = Vec::from_iter(tokens.map(|token| token.text.to_ascii_lowercase()));
        let changes = find_changes(&Vec::from_iter(words.iter().map(String::as_str)));
        let named = changes.into_iter().filter(|change| change.name != "all");
        self.changes.extend(named.map(|it| SettingChange { by: ChangedBy::Function, ..it }));
    }

    /// What a statement does beyond its own words: its calls, or the block of a `DO`.
    fn of_statement(text: &str) -> Self {
        let (tokens, mut code) = (Tokens::new(text), Self::default());
        match tokens.clone().find(|token| !token.is(";")).unwrap_or_default() {
            first if first.is("do") => {
                tokens.filter_map(Token::literal).for_each(|block| code.add(&block));
            }
            first if first.is_any(&["alter", "comment", "create", "drop", "grant", "revoke"]) => {}
            _ => {
                let pairs = tokens.clone().zip(tokens.skip(1));
                let names = pairs.filter(|(_, next)| next.is("(")).filter_map(|(it, _)| it.name());
                code.calls.extend(names.filter(|name| may_have_effect(name)));
            }
        }
        code
    }
}

/// The functions that an instance has called lately. A name that isn't a function's has empty code.
pub(crate) struct Functions {
    by_name: BTreeMap<String, Code>,
    since: Instant,
}

impl Functions {
    pub(crate) fn new() -> Self {
        Self { by_name: BTreeMap::new(), since: Instant::now() }
    }

    /// Adds up the functions that a statement calls, directly or through others.
    pub(crate) async fn called_by(&mut self, server: Server<'_>, text: &str) -> Result<Code> {
        if self.since.elapsed() > MAX_AGE || self.by_name.len() > MAX_NAMES {
            *self = Self::new();
        }

        let mut all = Code::of_statement(text);
        let mut names = all.calls.clone();
        while !names.is_empty() && all.calls.len() <= MAX_NAMES {
            self.read_missing(server, &names).await?;
            for code in std::mem::take(&mut names).iter().filter_map(|it| self.by_name.get(it)) {
                all.changes.extend(code.changes.iter().cloned());
                all.has_unknown_change |= code.has_unknown_change;
                names.extend(code.calls.difference(&all.calls).cloned());
            }
            all.calls.extend(names.iter().cloned());
        }
        Ok(all)
    }

    async fn read_missing(&mut self, server: Server<'_>, names: &BTreeSet<String>) -> Result<()> {
        let missing = Vec::from_iter(names.iter().filter(|it| !self.by_name.contains_key(*it)));
        if missing.is_empty() {
            return Ok(());
        }

        let list = text_parameter(Some(&serde_json::json!(missing).to_string()));
        let rows = server.query(SELECT_CODE, vec![list]).await?.rows;
        self.by_name.extend(missing.into_iter().map(|name| (name.clone(), Code::default())));
        for row in rows {
            if let Ok([Some(name), Some(text)]) = <[_; 2]>::try_from(row) {
                self.by_name.entry(name).or_default().add(&text);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_says_which_settings_it_may_change() {
        for (text, expected) in [
            ("SELECT app.\"Login\"(lower($1)), set_config('a', 'b', true)", "Login()"),
            ("CREATE FUNCTION f() RETURNS void AS 'SET a = 1'", ""),
            ("DO 'BEGIN PERFORM set_config(''A.b'', f(), true); END'", "a.b:true f()"),
            (
                "DO $x$ BEGIN IF y THEN SET c.d = 1; END IF; UPDATE t SET e = 1; END $x$",
                "c.d:false",
            ),
            ("DO $$ BEGIN SET LOCAL ROLE admin; END $$", "role:true"),
            ("DO $$ BEGIN PERFORM set_config(name, '', true); END $$", "unknown"),
        ] {
            let Code { changes, has_unknown_change, calls } = Code::of_statement(text);
            let changes = changes.iter().map(|it| format!("{}:{}", it.name, it.is_local));
            let all = changes.chain(calls.iter().map(|name| format!("{name}()")));
            let all = all.chain(has_unknown_change.then(|| "unknown".to_owned()));
            assert_eq!(Vec::from_iter(all).join(" "), expected, "{text}");
        }
    }
}
