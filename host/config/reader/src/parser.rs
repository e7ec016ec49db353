//! Parsers for single values.

use std::fmt::Display;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Duration;

use pumphouse_contract::TextError;
use pumphouse_contract::settings::Rate;
use toml_span::Value;
use toml_span::value::ValueInner;

use super::units::{format_duration, format_size, parse_duration, parse_size};
use crate::diagnostics::{Code, Problem, list_names, nearest};

/// Converts a TOML value to `T`.
pub struct Parser<T> {
    /// Describes the allowed values in errors. `docs/reference/configuration.md` has the same text.
    pub(super) allowed: String,
    parse: Box<dyn Fn(&Value<'_>) -> Result<T, Problem>>,
}

impl<T> Parser<T> {
    /// A parser that calls `parse`. `allowed` describes the values that it accepts.
    pub fn new(
        allowed: impl Into<String>,
        parse: impl Fn(&Value<'_>) -> Result<T, Problem> + 'static,
    ) -> Self {
        Self { allowed: allowed.into(), parse: Box::new(parse) }
    }

    /// Appends "or `other`" to the description of the allowed values. The parser still accepts only
    /// its own form, so the caller must read the other form separately.
    pub fn or_described(self, other: &str) -> Self {
        Self { allowed: format!("{}, or {other}", self.allowed), ..self }
    }

    pub(crate) fn parse(&self, value: &Value<'_>) -> Result<T, Problem> {
        (self.parse)(value).map_err(|problem| problem.with_allowed(&self.allowed))
    }
}

/// `true` or `false`.
pub fn boolean() -> Parser<bool> {
    let allowed = "`true` or `false`";
    Parser::new(allowed, |value| value.as_bool().ok_or_else(|| wrong_type(allowed, value)))
}

/// An integer within the range.
pub fn integer<T>(range: RangeInclusive<T>) -> Parser<T>
where
    T: TryFrom<i64> + PartialOrd + Display + 'static,
{
    Parser::new(format!("integer from {} to {}", range.start(), range.end()), move |value| {
        let number = as_integer(value)?;
        T::try_from(number).ok().filter(|it| range.contains(it)).ok_or_else(|| out_of_range(number))
    })
}

/// A duration within the range, such as `"30s"`.
pub fn duration(range: RangeInclusive<Duration>) -> Parser<Duration> {
    let (min, max) = (format_duration(*range.start()), format_duration(*range.end()));
    Parser::new(format!("duration from {min} to {max}"), move |value| {
        let expected = "a duration with its unit, such as `\"30s\"`";
        let text = value.as_str().ok_or_else(|| wrong_type(expected, value))?;
        match parse_duration(text) {
            Some(duration) if range.contains(&duration) => Ok(duration),
            Some(_) => Err(out_of_range(text)),
            None => Err(Problem::wrong_value(format!(
                "invalid duration {text:?}; use whole numbers with `ms`, `s`, `m`, `h` or `d`, such as `\"1h30m\"`"
            ))),
        }
    })
}

/// A size in bytes.
pub fn size(range: RangeInclusive<u64>) -> Parser<u64> {
    let (min, max) = (format_size(*range.start()), format_size(*range.end()));
    Parser::new(format!("size from {min} to {max}"), move |value| {
        let expected = "a size with its unit, such as `\"64MiB\"`";
        let text = value.as_str().ok_or_else(|| wrong_type(expected, value))?;
        match parse_size(text) {
            Some(size) if range.contains(&size) => Ok(size),
            Some(_) => Err(out_of_range(text)),
            None => Err(Problem::wrong_value(format!(
                "invalid size {text:?}; use a whole number with `B`, `KiB`, `MiB`, `GiB`, `KB`, `MB` or `GB`"
            ))),
        }
    })
}

/// A number of messages per second, or a text such as `"100/m"`.
pub fn rate() -> Parser<Rate> {
    let messages = integer(1..=1_000_000);
    Parser::new(
        "1 to 1000000 per second, such as `10`, or per minute, such as `\"100/m\"`",
        move |value| {
            let Some(text) = value.as_str() else {
                return (messages.parse)(value).map(Rate::PerSecond);
            };
            let (number, unit) = text.split_once('/').unwrap_or_default();
            match (number.parse(), unit) {
                (Ok(number @ 1..=1_000_000), "s") => Ok(Rate::PerSecond(number)),
                (Ok(number @ 1..=1_000_000), "m") => Ok(Rate::PerMinute(number)),
                (Ok(_), "s" | "m") => Err(out_of_range(text)),
                _ => Err(Problem::wrong_value(format!("invalid rate {text:?}"))),
            }
        },
    )
}

/// One of these words, each with the value that it stands for.
pub fn one_of<T: Copy + 'static, const N: usize>(choices: [(&'static str, T); N]) -> Parser<T> {
    let words = choices.map(|(word, _)| word);
    Parser::new(list_names(words.map(|word| format!("{word:?}"))), move |value| {
        let text = as_str(value)?;
        let choice = choices.iter().find(|(word, _)| *word == text);
        choice.map(|(_, value)| *value).ok_or_else(|| {
            Problem::wrong_value(format!("unknown value {text:?}"))
                .with_nearest(nearest(text, words))
        })
    })
}

/// A string that isn't empty. `parse` converts it or returns an error message.
pub fn string<T>(
    allowed: &str,
    parse: impl Fn(&str) -> Result<T, TextError> + 'static,
) -> Parser<T> {
    Parser::new(allowed, move |value| parse(as_str(value)?).map_err(Problem::wrong_value))
}

/// A string, an integer or a boolean, or a list of at least one. Returns each as text.
pub fn texts() -> Parser<Vec<String>> {
    Parser::new("string, integer or boolean, or a list of them", |value| match value.as_array() {
        Some(items) if items.is_empty() => Err(empty_list()),
        Some(items) => items.iter().map(as_text).collect(),
        None => Ok(vec![as_text(value)?]),
    })
}

fn as_text(value: &Value<'_>) -> Result<String, Problem> {
    match value.as_ref() {
        ValueInner::String(text) => Ok(text.to_string()),
        ValueInner::Integer(number) => Ok(number.to_string()),
        ValueInner::Boolean(flag) => Ok(flag.to_string()),
        ValueInner::Float(_) => Err(Problem::new(
            Code::WrongType,
            "a float has several spellings; put the one that you mean in quotes",
        )),
        _ => Err(wrong_type("a string, an integer or a boolean", value)),
    }
}

/// A path. A relative one starts at `directory`.
pub fn path(directory: PathBuf) -> Parser<PathBuf> {
    string("path", move |text| resolve_path(&directory, text))
}

/// Joins `text` to `directory`. Refuses `~` and variables, which only a shell expands.
pub(crate) fn resolve_path(directory: &Path, text: &str) -> Result<PathBuf, TextError> {
    if text.starts_with('~')
        || text.contains("${")
        || text.split('/').any(|part| part.starts_with('$'))
    {
        let message =
            "`~` and variables aren't expanded; write the whole path, or one relative to this file";
        return Err(message.into());
    }
    Ok(directory.join(text))
}

/// A URL without credentials. Removes a trailing slash.
pub fn url() -> Parser<String> {
    Parser::new("http or https URL", |value| {
        let text = as_str(value)?;
        let Some(("http" | "https", rest)) = text.split_once("://") else {
            let message =
                format!("invalid URL {text:?}; it must start with `http://` or `https://`");
            return Err(Problem::wrong_value(message));
        };
        if rest.contains('@') {
            let message =
                "remove the user and the password from the URL: this file must not contain secrets";
            return Err(Problem::new(Code::LiteralSecret, message).redact());
        }
        let is_invalid = |c: char| c.is_whitespace() || c.is_control() || matches!(c, '?' | '#');
        if rest.starts_with(['/', ':']) || rest.is_empty() || rest.contains(is_invalid) {
            return Err(Problem::wrong_value(format!("invalid URL {text:?}")));
        }
        Ok(text.trim_end_matches('/').to_owned())
    })
}

/// Any integer.
pub fn as_integer(value: &Value<'_>) -> Result<i64, Problem> {
    value.as_integer().ok_or_else(|| wrong_type("an integer", value))
}

fn as_str<'a>(value: &'a Value<'_>) -> Result<&'a str, Problem> {
    match value.as_str() {
        Some("") => Err(Problem::wrong_value("the string is empty")),
        Some(text) => Ok(text),
        None => Err(wrong_type("a string", value)),
    }
}

/// A list of at least one string.
pub fn as_strings(value: &Value<'_>) -> Result<Vec<String>, Problem> {
    let items = value.as_array().ok_or_else(|| wrong_type("a list of strings", value))?;
    if items.is_empty() {
        return Err(empty_list());
    }
    items.iter().map(|item| as_str(item).map(str::to_owned)).collect()
}

/// Whether the name has 1 to `max_len` characters, all of them ASCII letters, digits or
/// `punctuation`.
pub fn is_name(name: &str, punctuation: &str, max_len: usize) -> bool {
    (1..=max_len).contains(&name.len())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || punctuation.contains(c))
}

pub(crate) fn wrong_type(expected: &str, value: &Value<'_>) -> Problem {
    let found = value.as_ref().type_str();
    let article = if found.starts_with(['a', 'i']) { "an" } else { "a" };
    Problem::new(Code::WrongType, format!("expected {expected}, found {article} {found}"))
}

fn empty_list() -> Problem {
    Problem::wrong_value("the list is empty; add at least one entry")
}

fn out_of_range(value: impl Display) -> Problem {
    Problem::wrong_value(format!("{value} is out of range"))
}
