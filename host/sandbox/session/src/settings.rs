//! Gives each connection its own settings, such as `search_path`.
//!
//! The session records what each connection's settings should be, and corrects the server's before
//! each statement. That also ends a `SET LOCAL`, which the server would keep until the call ends.

use std::collections::BTreeMap;

use crate::errors::{NOT_SUPPORTED, Result, error};
use crate::server::{Server, text_parameter};
use crate::statement::{ChangedBy, SettingChange};

pub(crate) const ROLE: &str = "role";
pub(crate) const ISOLATION: &str = "default_transaction_isolation";
pub(crate) const READ_ONLY: &str = "default_transaction_read_only";

/// Values by lowercase name.
pub(crate) type Settings = BTreeMap<String, String>;

pub(crate) fn size_of(settings: &Settings) -> usize {
    settings.iter().map(|(name, value)| name.len() + value.len()).sum()
}

/// Reads `-c name=value` and `--name=value`, as libpq's `options` has them. Ignores the rest, such
/// as a proxy's `endpoint=…`.
pub(crate) fn parse_options(options: &str) -> Settings {
    let mut words = vec![String::new()];
    let mut characters = options.chars();
    while let Some(character) = characters.next() {
        match (character, words.last_mut()) {
            ('\\', Some(word)) => word.extend(characters.next()),
            (_, Some(word)) if !character.is_whitespace() => word.push(character),
            (_, Some(word)) if word == "-c" => {}
            _ => words.push(String::new()),
        }
    }

    let pairs = words.iter().filter_map(|word| {
        let (name, value) = word.strip_prefix("-c").or(word.strip_prefix("--"))?.split_once('=')?;
        Some((name.to_ascii_lowercase().replace('-', "_"), value.to_owned()))
    });
    pairs.collect()
}

pub(crate) fn is_on(value: &str) -> bool {
    ["on", "true", "yes", "1"].iter().any(|it| value.eq_ignore_ascii_case(it))
}

/// Refuses values with which the server would read a driver's text differently.
pub(crate) fn check(name: &str, value: &str) -> Result<()> {
    let is_allowed = match name {
        "client_encoding" => ["utf8", "utf-8", "unicode"].contains(&&*value.to_ascii_lowercase()),
        "standard_conforming_strings" => is_on(value),
        _ => true,
    };
    if is_allowed {
        return Ok(());
    }
    Err(error(NOT_SUPPORTED, format!("a handler can't change {name}; remove that setting")))
}

/// Whether the setting has a value that a connection keeps.
pub(crate) fn is_kept(name: &str) -> bool {
    name != "seed" && (name == "transaction_timeout" || !name.starts_with("transaction_"))
}

/// Asks the server for the value that a statement has set. `None` stands for the default.
pub(crate) async fn read(server: Server<'_>, change: &SettingChange) -> Result<Option<String>> {
    let name = &change.name;
    match change.by {
        ChangedBy::Reset => Ok(None),
        // After a `SELECT`, a manual transaction could no longer choose its isolation level.
        ChangedBy::Set => server.ask(&format!("SHOW \"{name}\""), Vec::new()).await,
        // The function may not have run, and `SHOW` fails for a name that was never set.
        ChangedBy::Function => {
            let text = "SELECT pg_catalog.current_setting($1, true)";
            server.ask(text, vec![text_parameter(Some(name))]).await
        }
    }
}

#[derive(PartialEq, Eq)]
enum Applied {
    Value(Option<String>),
    Unknown,
}

/// What the server has now, for each setting that the call has changed.
#[derive(Default)]
pub(crate) struct ServerSettings(BTreeMap<String, Applied>);

impl ServerSettings {
    pub(crate) fn record(&mut self, name: &str, value: Option<String>) {
        self.0.insert(name.to_owned(), Applied::Value(value));
    }

    pub(crate) fn forget(&mut self, name: &str) {
        self.0.insert(name.to_owned(), Applied::Unknown);
    }

    /// Call this after the server has rolled anything back.
    pub(crate) fn forget_all(&mut self) {
        self.0.values_mut().for_each(|applied| *applied = Applied::Unknown);
    }

    /// Gives the server these settings, and resets all others.
    pub(crate) async fn apply(&mut self, server: Server<'_>, wanted: &Settings) -> Result<()> {
        for name in wanted.keys() {
            self.0.entry(name.clone()).or_insert(Applied::Unknown);
        }
        let is_wrong = |name: &String, applied: &Applied| match applied {
            Applied::Value(value) => value.as_ref() != wanted.get(name),
            Applied::Unknown => true,
        };
        let mut wrong = Vec::from_iter(self.0.iter_mut().filter(|(name, it)| is_wrong(name, it)));
        if wrong.is_empty() {
            return Ok(());
        }

        let calls = (1..=wrong.len())
            .map(|n| format!("pg_catalog.set_config(${}, ${}, false)", 2 * n - 1, 2 * n));
        let text = format!("SELECT {}", Vec::from_iter(calls).join(", "));
        let pairs = wrong.iter().flat_map(|(name, _)| [Some(*name), wanted.get(*name)]);
        let parameters = pairs.map(|it| text_parameter(it.map(String::as_str))).collect();
        server.query(&text, parameters).await?;

        for (name, applied) in &mut wrong {
            **applied = Applied::Value(wanted.get(*name).cloned());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_have_the_syntax_of_libpq() {
        let options = parse_options(r"endpoint=a -c  A.b=1 -cc=2\ \\3 --lock-timeout=4s");
        let expected = [("a.b", "1"), ("c", r"2 \3"), ("lock_timeout", "4s")];
        assert_eq!(options, expected.map(|(name, value)| (name.into(), value.into())).into());
    }
}
