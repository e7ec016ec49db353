//! Reads the keys of one TOML table.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::rc::Rc;

use toml_span::Value;

use super::parser::{self, Parser, wrong_type};
use crate::diagnostics::{Code, KeySpan, Problem, Report, is_bare_key, join, list_names, nearest};
use crate::digest;

/// Maximum length of a tenant's, handler's or subscription's name.
const MAX_NAME_LEN: usize = 64;

/// A table of the file. A missing table behaves like an empty one.
///
/// Remembers which keys were read, so that the others can be reported as unknown.
pub struct Table<'a> {
    report: &'a Report<'a>,
    path: String,
    /// The path with `NAME` in place of each name that the user chose, such as
    /// `subscriptions.NAME.retry`. `None` within a list.
    section: Option<String>,
    value: Option<&'a Value<'a>>,
    known_keys: RefCell<Vec<&'static str>>,
    /// Unknown keys that already have a more specific error.
    rejected_keys: RefCell<Vec<&'a str>>,
    children: RefCell<Vec<(&'static str, Rc<Self>)>>,
    /// Whether the table exists only as the parent of other tables, as `[a]` does in a file that
    /// has only `[a.b]`.
    is_implicit: Cell<bool>,
    /// The required keys that weren't reported as missing, because the whole table is missing or
    /// implicit. `require` reports them if the table turns out to be needed.
    excused_keys: RefCell<Vec<&'static str>>,
    unknown_key_hint: RefCell<Option<String>>,
    /// Set if the file has the short form `"text"` instead of the table `{ key = "text" }`. It is
    /// then the name of that key.
    string_key: Cell<Option<&'static str>>,
}

impl<'a> Table<'a> {
    pub(crate) fn new(report: &'a Report<'a>, path: String, value: Option<&'a Value<'a>>) -> Self {
        for (key, value) in value.and_then(Value::as_table).into_iter().flatten() {
            let span = KeySpan { key: key.span.into(), value: value.span.into() };
            report.record_span(join(&path, &key.name), span);
        }

        Self {
            report,
            section: path.is_empty().then(String::new),
            path,
            value,
            known_keys: RefCell::default(),
            rejected_keys: RefCell::default(),
            children: RefCell::default(),
            is_implicit: Cell::new(false),
            excused_keys: RefCell::default(),
            unknown_key_hint: RefCell::default(),
            string_key: Cell::new(None),
        }
    }

    /// Reads a value. `None` if it's missing or wrong.
    pub fn optional<T>(&self, key: &'static str, parser: Parser<T>) -> Option<T> {
        self.mark_known(key);
        self.parse(key, &parser)
    }

    /// Like [`Table::optional`], but reports a missing key if the table exists.
    pub fn required<T>(&self, key: &'static str, parser: Parser<T>) -> Option<T> {
        if !self.exists() || self.is_implicit.get() {
            self.excused_keys.borrow_mut().push(key);
        } else if !self.has(key) {
            let problem = Problem::new(Code::Missing, format!("`{key}` is missing"));
            self.error(key, problem.with_allowed(&parser.allowed));
        }
        self.optional(key, parser)
    }

    /// Reads an optional path. A relative one starts at the configuration's directory.
    pub fn optional_path(&self, key: &'static str) -> Option<PathBuf> {
        self.optional(key, parser::path(self.directory()))
    }

    /// Like [`Table::optional_path`], for a file that must exist when the host starts.
    pub fn optional_file(&self, key: &'static str) -> Option<PathBuf> {
        let path = self.optional_path(key)?;
        self.report.record_file(join(&self.path, key), path.clone());
        Some(path)
    }

    /// Lets the file have the subtable `key` without this table's required keys, as long as it sets
    /// nothing else in this table. For example, `[kafka.connections.eu]` then works without the
    /// required keys of `[kafka]`. Call this before reading the table.
    pub fn allow_only(&self, key: &str) {
        self.is_implicit.set(self.keys().eq([key]));
    }

    /// Accepts `"text"` in place of `{ key = "text" }`. Call this before reading the table.
    pub fn allow_string_for(&self, key: &'static str) {
        self.string_key.set(self.value.and_then(Value::as_str).map(|_| key));
    }

    /// Reports the required keys of a missing table that turns out to be needed. Call this after
    /// reading the table. `alternative` is another way to fix the file, such as "set `connection`".
    pub fn require(&self, alternative: Option<&str>) {
        let alternative = alternative.map(|text| format!(", or {text}")).unwrap_or_default();
        for key in self.excused_keys.take() {
            let message =
                format!("`{key}` is missing: add a `[{}]` section{alternative}", self.path);
            self.error(key, Problem::new(Code::Missing, message));
        }
    }

    /// Ends the errors about unknown keys with this text, unless there is a better suggestion.
    pub fn set_unknown_key_hint(&self, hint: String) {
        self.unknown_key_hint.replace(Some(hint));
    }

    /// Opens a nested table.
    pub fn table(&self, key: &'static str) -> Rc<Self> {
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
    pub fn named_tables(&self, key: &'static str, mut read: impl FnMut(&str, &Self)) {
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
    pub fn named_values<T>(&self, key: &'static str, parser: Parser<T>) -> BTreeMap<String, T> {
        let map = self.open_map(key);
        map.keys().filter_map(|name| Some((name.to_owned(), map.parse(name, &parser)?))).collect()
    }

    /// Like [`Table::named_values`], but the names may be nested, as in `body.order.type`. Returns
    /// each value with the names that lead to it.
    pub fn nested_values<T>(&self, key: &'static str, parser: &Parser<T>) -> Vec<(Vec<String>, T)> {
        let mut values = Vec::new();
        let mut tables = vec![(Vec::new(), self.open_map(key))];
        while let Some((names, table)) = tables.pop() {
            for name in table.keys() {
                let (names, child) = ([&names[..], &[name.to_owned()]].concat(), table.open(name));
                if child.keys().next().is_some() {
                    tables.push((names, child));
                } else {
                    values.extend(table.parse(name, parser).map(|value| (names, value)));
                }
            }
        }
        values
    }

    /// Reads a list of tables.
    pub fn table_list(&self, key: &'static str, mut read: impl FnMut(&Self)) {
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

    /// Whether the file has this table.
    pub fn exists(&self) -> bool {
        self.value.and_then(Value::as_table).is_some()
    }

    /// Whether the file sets this key.
    pub fn has(&self, key: &str) -> bool {
        self.get(key).is_some()
    }

    /// Whether the file sets this key to a table.
    pub fn has_table(&self, key: &str) -> bool {
        self.get(key).and_then(Value::as_table).is_some()
    }

    /// Whether an error has been reported at this key or below it.
    pub fn has_error(&self, key: &str) -> bool {
        self.report.has_error(&join(&self.path, key))
    }

    /// Whether this key has been read, even if the file doesn't set it.
    pub fn is_known(&self, key: &str) -> bool {
        self.known_keys.borrow().contains(&key)
    }

    /// The keys that the file sets.
    pub fn keys(&self) -> impl Iterator<Item = &'a str> {
        self.value.and_then(Value::as_table).into_iter().flatten().map(|(key, _)| &*key.name)
    }

    /// A digest of the table's keys and values, without one key. Comments, spaces and the order of
    /// keys don't change it.
    pub fn digest_without(&self, key: &str) -> String {
        let table = self.value.and_then(Value::as_table);
        table.map(|table| digest::of_table(table, key)).unwrap_or_default()
    }

    /// The directory of the configuration file.
    pub fn directory(&self) -> PathBuf {
        self.report.directory()
    }

    /// Reports an error at a key's value.
    pub fn error(&self, key: &str, problem: Problem) {
        self.report.error(&join(&self.path, key), problem);
    }

    /// Reports a warning at a key's value.
    pub fn warn(&self, key: &str, problem: Problem) {
        self.report.warn(&join(&self.path, key), problem);
    }

    /// Reports an error at the key itself.
    pub fn key_error(&self, key: &str, problem: Problem) {
        self.report.key_error(&join(&self.path, key), problem);
    }

    /// Reports an error at the table itself.
    pub fn table_error(&self, problem: Problem) {
        self.report.error(&self.path, problem);
    }

    /// Reports `key` with this problem instead of the usual error for an unknown key. The error
    /// lists the known keys.
    pub fn reject_key(&self, key: &'a str, problem: Problem) {
        self.rejected_keys.borrow_mut().push(key);
        self.key_error(key, problem.with_allowed(list_names(self.known_keys.borrow().iter())));
    }

    /// Reports the keys that weren't read, here and in the nested tables.
    pub(crate) fn finish(&self) {
        if let Some(section) = &self.section {
            self.report.record_section(section, &self.known_keys.borrow());
        }
        if let Some(value) = self.value
            && !self.exists()
            && self.string_key.get().is_none()
        {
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
            problem.with_sections_of(key, self.unknown_key_hint.borrow().clone())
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
        if !self.is_known(key) {
            self.known_keys.borrow_mut().push(key);
        }
    }

    fn get(&self, key: &str) -> Option<&'a Value<'a>> {
        if self.string_key.get() == Some(key) {
            return self.value;
        }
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
        if let Some(value) = map.value
            && !map.exists()
        {
            self.key_error(key, wrong_type(&format!("named entries, `{}.NAME`", map.path), value));
        }
        map
    }
}
