//! Reads single values and checks them.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use toml_span::value::{Table, Value};

use crate::diagnostic::Code;
use crate::endpoint::{HttpEndpoint, HttpEndpointError};
use crate::keys::Kind;
use crate::spelling::nearest;
use crate::types::{DeduplicationKey, Secret, Setting};
use crate::units::{parse_duration, parse_size};
use crate::walk::article;

/// An invalid value. The error also shows what the key allows.
#[derive(Debug)]
pub(crate) struct Bad {
    pub(crate) code: Code,
    pub(crate) message: String,
    pub(crate) nearest: Option<String>,
    /// Whether the value may be a secret, which must not be shown.
    pub(crate) secret: bool,
}

impl Bad {
    pub(crate) fn value(message: impl Into<String>) -> Self {
        Self { code: Code::WrongValue, message: message.into(), nearest: None, secret: false }
    }

    pub(crate) fn kind(expected: &str, value: &Value<'_>) -> Self {
        let found = article(value.as_ref().type_str());
        let message = format!("expected {expected}, found {found}");
        Self { code: Code::WrongType, ..Self::value(message) }
    }

    fn hidden(self, code: Code) -> Self {
        Self { code, secret: true, ..self }
    }
}

pub(crate) fn flag(value: &Value<'_>, _: &Kind) -> Result<bool, Bad> {
    value.as_bool().ok_or_else(|| Bad::kind("`true` or `false`", value))
}

pub(crate) fn integer(value: &Value<'_>, kind: &Kind) -> Result<i64, Bad> {
    let number = value.as_integer().ok_or_else(|| Bad::kind("an integer", value))?;
    match kind {
        Kind::Integer { min, max } if !(*min..=*max).contains(&number) => {
            Err(Bad::value(format!("{number} is out of range")))
        }
        _ => Ok(number),
    }
}

pub(crate) fn duration(value: &Value<'_>, kind: &Kind) -> Result<Duration, Bad> {
    let text = with_unit(value, "a duration with its unit, such as `\"30s\"`")?;
    let duration = parse_duration(text).ok_or_else(|| {
        Bad::value(format!(
            "invalid duration {text:?}; use whole numbers with `ms`, `s`, `m`, `h` or `d`, such as `\"1h30m\"`"
        ))
    })?;
    match kind {
        Kind::Duration { min, max }
            if !(u128::from(*min)..=u128::from(*max)).contains(&duration.as_millis()) =>
        {
            Err(Bad::value(format!("{text} is out of range")))
        }
        _ => Ok(duration),
    }
}

pub(crate) fn size(value: &Value<'_>, kind: &Kind) -> Result<u64, Bad> {
    let text = with_unit(value, "a size with its unit, such as `\"64MiB\"`")?;
    let size = parse_size(text).ok_or_else(|| {
        Bad::value(format!(
            "invalid size {text:?}; use a whole number with `B`, `KiB`, `MiB`, `GiB`, `KB`, `MB` or `GB`"
        ))
    })?;
    match kind {
        Kind::Size { min, max } if !(*min..=*max).contains(&size) => {
            Err(Bad::value(format!("{text} is out of range")))
        }
        _ => Ok(size),
    }
}

fn with_unit<'a>(value: &'a Value<'_>, expected: &str) -> Result<&'a str, Bad> {
    value.as_str().ok_or_else(|| Bad::kind(expected, value))
}

pub(crate) fn word(value: &Value<'_>, kind: &Kind) -> Result<&'static str, Bad> {
    let text = value.as_str().ok_or_else(|| Bad::kind("a text", value))?;
    let Kind::Word(words) = kind else { return Err(Bad::value(format!("unknown value {text:?}"))) };
    let exact = words.iter().copied().find(|word| *word == text);
    exact.ok_or_else(|| Bad {
        nearest: nearest(text, words.iter().copied()).map(str::to_owned),
        ..Bad::value(format!("unknown value {text:?}"))
    })
}

pub(crate) fn text(value: &Value<'_>, _: &Kind) -> Result<String, Bad> {
    match value.as_str() {
        Some("") => Err(Bad::value("the text is empty")),
        Some(text) => Ok(text.to_owned()),
        None => Err(Bad::kind("a text", value)),
    }
}

pub(crate) fn path(value: &Value<'_>, kind: &Kind) -> Result<PathBuf, Bad> {
    text(value, kind).map(PathBuf::from)
}

pub(crate) fn listen(value: &Value<'_>, kind: &Kind) -> Result<Option<SocketAddr>, Bad> {
    let text = text(value, kind)?;
    if text == "off" {
        return Ok(None);
    }
    text.parse().map(Some).map_err(|_| {
        Bad::value(format!(
            "invalid address {text:?}; use an IP address with a port, such as `\"127.0.0.1:9180\"`"
        ))
    })
}

pub(crate) fn url(value: &Value<'_>, kind: &Kind) -> Result<String, Bad> {
    let text = text(value, kind)?;
    let rest = text.strip_prefix("http://").or_else(|| text.strip_prefix("https://"));
    let Some(rest) = rest else {
        return Err(Bad::value(format!(
            "invalid URL {text:?}; it must start with `http://` or `https://`"
        )));
    };
    if rest.contains('@') {
        let bad = Bad::value(
            "remove the user and the password from the URL: this file must not contain secrets",
        );
        return Err(bad.hidden(Code::LiteralSecret));
    }
    let odd = |c: char| c.is_whitespace() || c.is_control() || matches!(c, '?' | '#');
    if rest.starts_with(['/', ':']) || rest.is_empty() || rest.contains(odd) {
        return Err(Bad::value(format!("invalid URL {text:?}")));
    }
    Ok(text.trim_end_matches('/').to_owned())
}

pub(crate) fn secret(value: &Value<'_>, _: &Kind) -> Result<Secret, Bad> {
    match value.as_table() {
        Some(table) => reference(table),
        None if value.as_str().is_some() => Err(Bad::value(
            "this file must not contain secrets; name an environment variable or a file instead",
        )
        .hidden(Code::LiteralSecret)),
        None => Err(Bad::kind("a reference to a secret", value).hidden(Code::WrongType)),
    }
}

fn reference(table: &Table<'_>) -> Result<Secret, Bad> {
    let only = |name: &str| table.get(name).filter(|_| table.len() == 1).and_then(Value::as_str);
    match (only("env"), only("file")) {
        (Some(name), _) if !name.is_empty() && !name.contains(['=', '\0']) => {
            Ok(Secret::Env(name.to_owned()))
        }
        (_, Some(path)) if !path.is_empty() => Ok(Secret::File(PathBuf::from(path))),
        _ => Err(Bad::value("invalid reference to a secret").hidden(Code::WrongValue)),
    }
}

pub(crate) fn setting(value: &Value<'_>, kind: &Kind) -> Result<Setting, Bad> {
    if let Some(text) = value.as_str() {
        return Ok(Setting::Text(text.to_owned()));
    }
    if value.as_table().is_none() {
        return Err(Bad::kind("a text", value));
    }
    secret(value, kind).map(Setting::Secret)
}

pub(crate) fn handler(value: &Value<'_>, kind: &Kind) -> Result<String, Bad> {
    let text = text(value, kind)?;
    match text.split_once('/') {
        Some((tenant, name)) if !tenant.is_empty() && !name.is_empty() && !name.contains('/') => {
            Ok(text)
        }
        _ => Err(Bad::value(format!("invalid handler {text:?}"))),
    }
}

pub(crate) fn deduplication_key(value: &Value<'_>, kind: &Kind) -> Result<DeduplicationKey, Bad> {
    let text = text(value, kind)?;
    match text.split_once(':') {
        None if text == "id" => Ok(DeduplicationKey::Id),
        Some(("header", name)) if !name.trim().is_empty() => {
            Ok(DeduplicationKey::Header(name.trim().to_owned()))
        }
        _ => Err(Bad::value(format!("unknown value {text:?}"))),
    }
}

pub(crate) fn http_endpoint(value: &Value<'_>, kind: &Kind) -> Result<HttpEndpoint, Bad> {
    text(value, kind)?.parse().map_err(|error: HttpEndpointError| Bad::value(error.to_string()))
}

const METHODS: [&str; 7] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];

pub(crate) fn methods(value: &Value<'_>, _: &Kind) -> Result<Vec<String>, Bad> {
    let items = value.as_array().ok_or_else(|| Bad::kind("a list of methods", value))?;
    if items.is_empty() {
        return Err(Bad::value("the list is empty: name at least one method"));
    }
    let mut methods: Vec<String> = Vec::new();
    for item in items {
        let method = item.as_str().ok_or_else(|| Bad::kind("a method", item))?;
        if !METHODS.contains(&method) {
            let near = nearest(method, METHODS).map(str::to_owned);
            let message =
                format!("unknown method {method:?}; expected one of {}", METHODS.join(", "));
            return Err(Bad { nearest: near, ..Bad::value(message) });
        }
        if methods.iter().any(|one| one == method) {
            return Err(Bad::value(format!("{method} is listed twice")));
        }
        methods.push(method.to_owned());
    }
    Ok(methods)
}
