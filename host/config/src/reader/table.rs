//! Reads the keys of one TOML table.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::rc::Rc;

use toml_span::Value;

use super::parser::{self, Parser, wrong_type};
use crate::diagnostics::{Code, KeySpan, Problem, Report, is_bare_key, join, list_names, nearest};

/// Maximum length of a tenant's, handler's or subscription's name.
const MAX_NAME_LEN: usize = 64;

/// A table of the file. A missing table behaves like an empty one.
///
/// Remembers which keys were read, so that [`Table::finish`] can report the others as unknown.
pub(crate) struct Table<'a> {
    report: &'a Report<'a>,
    path: String,
    /// The path without the user's names, such as `subscriptions.NAME.retry`. `None` within a list.
    section: Option<String>,
    value: Option<&'a Value<'a>>,
    known_keys: RefCell<Vec<&'static str>>,
    /// Unknown keys that already have a more specific error.
    rejected_keys: RefCell<Vec<&'a str>>,
    children: RefCell<Vec<(&'static str, Rc<Self>)>>,
}

impl<'a> Table<'a> {
    pub(crate) fn new(report: &'a Report<'a>, path: String, value: Option<&'a Value<'a>>) -> Self {
        for (key, value) in value.and_then(Value::as_table).into_iter().flatten() {
            let span = KeySpan { key: key.span.into(), value: value.span.into() };
            report.record_span(join(&path, &key.name), span);
        }
        let (known_keys, rejected_keys, children) = Default::default();
        let section = path.is_empty().then(String::new);
        Self { report, path, section, value, known_keys, rejected_keys, children }
    }

    /// Reads a value. `None` if it's missing or wrong.
    pub(crate) fn optional<T>(&self, key: &'static str, parser: Parser<T>) -> Option<T> {
        self.mark_known(key);
        self.parse(key, &parser)
    }

    /// Like [`Table::optional`], but reports a missing key if the table exists.
    pub(crate) fn required<T>(&self, key: &'static str, parser: Parser<T>) -> Option<T> {
        if self.exists() && !self.has(key) {
            let problem = Problem::new(Code::Missing, format!("`{key}` is missing"));
            self.error(key, problem.with_allowed(&parser.allowed));
        }
        self.optional(key, parser)
    }

    /// Reads an optional path. A relative one starts at the configuration's directory.
    pub(crate) fn optional_path(&self, key: &'static str) -> Option<PathBuf> {
        self.optional(key, parser::path(self.directory()))
    }

    /// Opens a nested table.
    pub(crate) fn table(&self, key: &'static str) -> Rc<Self> {
        let mut children = self.children.borrow_mut();
        if let Some((_, child)) = children.iter().find(|(name, _)| *name == key) {
            return Rc::clone(child);
        }
        self.mark_known(key);
        let child = Rc::new(self.open(key));
        children.push((key, Rc::clone(&child)));
        child
    }

    /// Reads tables whose names the user chooses, such as `[tenants.acme]`.
    pub(crate) fn named_tables(&self, key: &'static str, mut read: impl FnMut(&str, &Self)) {
        let map = self.open_map(key);
        for name in map.keys() {
            if !is_bare_key(name) || name.len() > MAX_NAME_LEN {
                let problem =
                    Problem::wrong_value(format!("invalid name `{}`", name.escape_debug()));
                let allowed = format!("letters, digits, `-` and `_`, at most {MAX_NAME_LEN}");
                map.key_error(name, problem.with_allowed(allowed));
            }
            let table = Self { section: map.subsection("NAME"), ..map.open(name) };
            read(name, &table);
            table.finish();
        }
    }

    /// Reads values whose names the user chooses, such as `secrets.token`.
    pub(crate) fn named_values<T>(
        &self,
        key: &'static str,
        parser: Parser<T>,
    ) -> BTreeMap<String, T> {
        let map = self.open_map(key);
        map.keys().filter_map(|name| Some((name.to_owned(), map.parse(name, &parser)?))).collect()
    }

    /// Reads a list of tables.
    pub(crate) fn table_list(&self, key: &'static str, mut read: impl FnMut(&Self)) {
        self.mark_known(key);
        let Some(value) = self.get(key) else { return };
        let Some(items) = value.as_array() else {
            return self.key_error(key, wrong_type("a list of tables, `[{ … }]`", value));
        };
        for (index, item) in items.iter().enumerate() {
            let path = format!("{}[{index}]", join(&self.path, key));
            let span = KeySpan { key: item.span.into(), value: item.span.into() };
            self.report.record_span(path.clone(), span);
            let table = Self::new(self.report, path, Some(item));
            read(&table);
            table.finish();
        }
    }

    pub(crate) fn exists(&self) -> bool {
        self.value.and_then(Value::as_table).is_some()
    }

    pub(crate) fn has(&self, key: &str) -> bool {
        self.get(key).is_some()
    }

    pub(crate) fn has_table(&self, key: &str) -> bool {
        self.get(key).and_then(Value::as_table).is_some()
    }

    /// Whether this key has been read, even if the file doesn't set it.
    pub(crate) fn is_known(&self, key: &str) -> bool {
        self.known_keys.borrow().contains(&key)
    }

    /// The keys that the file sets.
    pub(crate) fn keys(&self) -> impl Iterator<Item = &'a str> {
        self.value.and_then(Value::as_table).into_iter().flatten().map(|(key, _)| &*key.name)
    }

    /// The directory of the configuration file.
    pub(crate) fn directory(&self) -> PathBuf {
        self.report.directory()
    }

    pub(crate) fn error(&self, key: &str, problem: Problem) {
        self.report.error(&join(&self.path, key), problem);
    }

    pub(crate) fn key_error(&self, key: &str, problem: Problem) {
        self.report.key_error(&join(&self.path, key), problem);
    }

    /// Reports an unknown key, and lists the known ones.
    pub(crate) fn reject_key(&self, key: &'a str, problem: Problem) {
        self.rejected_keys.borrow_mut().push(key);
        self.key_error(key, problem.with_allowed(list_names(self.known_keys.borrow().iter())));
    }

    /// Reports the keys that weren't read, here and in the nested tables.
    pub(crate) fn finish(&self) {
        if let Some(section) = &self.section {
            self.report.record_section(section, &self.known_keys.borrow());
        }
        if let Some(value) = self.value.filter(|_| !self.exists()) {
            let allowed = list_names(self.known_keys.borrow().iter());
            self.report.key_error(&self.path, wrong_type("a table", value).with_allowed(allowed));
        }
        for key in self.keys() {
            if !self.is_known(key) && !self.rejected_keys.borrow().contains(&key) {
                self.reject_key(key, self.describe_unknown(key));
            }
        }
        self.children.borrow().iter().for_each(|(_, child)| child.finish());
    }

    fn describe_unknown(&self, key: &str) -> Problem {
        let message = match self.path.as_str() {
            "" => format!("unknown key `{}` at the top level", key.escape_debug()),
            path => format!("unknown key `{}` in `{path}`", key.escape_debug()),
        };
        let nested = self.find_nested(key);
        let similar = nearest(key, self.known_keys.borrow().iter().copied());
        let problem =
            Problem::new(Code::UnknownKey, message).with_nearest(nested.as_deref().or(similar));
        if nested.is_none() || self.path.is_empty() {
            problem.with_sections_of(key)
        } else {
            problem
        }
    }

    /// Finds a key that belongs in a nested table: `retry.backoff` for `backoff`.
    fn find_nested(&self, key: &str) -> Option<String> {
        self.children.borrow().iter().find_map(|(name, child)| {
            let rest = if child.is_known(key) { key.to_owned() } else { child.find_nested(key)? };
            Some(format!("{name}.{rest}"))
        })
    }

    fn mark_known(&self, key: &'static str) {
        self.known_keys.borrow_mut().push(key);
    }

    fn get(&self, key: &str) -> Option<&'a Value<'a>> {
        self.value?.as_table()?.get(key)
    }

    fn parse<T>(&self, key: &str, parser: &Parser<T>) -> Option<T> {
        parser.parse(self.get(key)?).map_err(|problem| self.error(key, problem)).ok()
    }

    fn open(&self, key: &str) -> Self {
        let table = Self::new(self.report, join(&self.path, key), self.get(key));
        Self { section: self.subsection(key), ..table }
    }

    fn subsection(&self, key: &str) -> Option<String> {
        self.section.as_ref().map(|section| join(section, key))
    }

    /// Opens a table that accepts any key.
    fn open_map(&self, key: &'static str) -> Self {
        self.mark_known(key);
        let map = self.open(key);
        if let Some(value) = map.value.filter(|_| !map.exists()) {
            self.key_error(key, wrong_type(&format!("named entries, `{}.NAME`", map.path), value));
        }
        map
    }
}
