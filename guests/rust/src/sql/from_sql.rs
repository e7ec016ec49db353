//! Converts values from PostgreSQL's text format.

use std::any::type_name;
use std::fmt::Display;
use std::str::FromStr;

use super::{Text, array};

/// A type that [`Row::get`](super::Row::get) can return. [`ToSql`](super::ToSql) lists them.
pub trait FromSql: Sized {
    /// Converts a value from PostgreSQL's text format.
    ///
    /// # Errors
    ///
    /// Says why the value doesn't fit this type.
    fn from_sql(text: &str) -> Result<Self, String>;

    /// Converts `NULL`.
    ///
    /// # Errors
    ///
    /// Fails unless the type has a value for `NULL`.
    fn from_null() -> Result<Self, String> {
        Err("found NULL; use an `Option`".to_owned())
    }
}

fn parse<T: FromStr<Err: Display>>(text: &str) -> Result<T, String> {
    text.parse().map_err(|error| format!("expected {}: {error}", type_name::<T>()))
}

macro_rules! with_from_str {
    ($($type:ty),*) => {$(
        impl FromSql for $type {
            fn from_sql(text: &str) -> Result<Self, String> {
                parse(text)
            }
        }
    )*};
}

// Rust understands PostgreSQL's `Infinity` and `NaN`.
with_from_str!(i16, i32, i64, u32, u64, f32, f64, String);
#[cfg(feature = "json")]
with_from_str!(serde_json::Value);

impl FromSql for bool {
    fn from_sql(text: &str) -> Result<Self, String> {
        match text {
            "t" => Ok(true),
            "f" => Ok(false),
            text => parse(text),
        }
    }
}

impl<T: FromStr<Err: Display>> FromSql for Text<T> {
    fn from_sql(text: &str) -> Result<Self, String> {
        parse(text).map(Self)
    }
}

#[cfg(feature = "json")]
impl<T: serde::de::DeserializeOwned> FromSql for super::Json<T> {
    fn from_sql(text: &str) -> Result<Self, String> {
        crate::json::parse(text.as_bytes()).map(Self)
    }
}

impl FromSql for Vec<u8> {
    fn from_sql(text: &str) -> Result<Self, String> {
        let digit = |digit: Option<&u8>| char::from(*digit?).to_digit(16);
        let byte = |pair: &[u8]| u8::try_from(digit(pair.first())? * 16 + digit(pair.get(1))?).ok();

        let digits = text.strip_prefix("\\x").map(str::as_bytes);
        let bytes = digits.and_then(|digits| digits.chunks(2).map(byte).collect());
        bytes.ok_or_else(|| "expected bytea".to_owned())
    }
}

impl<T: FromSql> FromSql for Vec<T> {
    fn from_sql(text: &str) -> Result<Self, String> {
        let items = array::split(text).ok_or("expected an array")?;
        items.iter().map(|item| item.as_deref().map_or_else(T::from_null, T::from_sql)).collect()
    }
}

impl<T: FromSql> FromSql for Option<T> {
    fn from_sql(text: &str) -> Result<Self, String> {
        T::from_sql(text).map(Some)
    }

    fn from_null() -> Result<Self, String> {
        Ok(None)
    }
}
