//! Converts parameters to PostgreSQL's text format.

use std::fmt::Display;

use super::{Error, Text, array};

/// A type that can be a parameter. [`FromSql`](super::FromSql) reads the same types.
///
/// | Rust | PostgreSQL |
/// |---|---|
/// | `bool` | `boolean` |
/// | `i16`, `i32`, `i64`, `u32`, `u64` | any number that fits |
/// | `f32`, `f64` | `real`, `double precision` |
/// | `&str`, `String` | any type, in its text format: `text`, `numeric`, `timestamptz`, `uuid`… |
/// | [`Text<T>`] | the same, for a type with `Display` and `FromStr` |
/// | `&[u8]`, `Vec<u8>` | `bytea`. Types such as `text` and `jsonb` read a parameter's bytes as text |
/// | `Json<T>`, `serde_json::Value` (feature `json`) | `json`, `jsonb` |
/// | `&[T]`, `Vec<T>` | arrays, also nested |
/// | `Option<T>` | `NULL` |
///
/// The server infers a parameter's type from the statement. If it can't, add a cast: `$1::bigint`.
pub trait ToSql {
    /// Converts the value.
    ///
    /// # Errors
    ///
    /// Fails if the value has no form in SQL.
    fn to_sql(&self) -> Result<Value, Error>;
}

/// A converted parameter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    /// `NULL`.
    Null,
    /// A value in PostgreSQL's text format.
    Text(String),
    /// A `bytea`, or the text of another type.
    Bytes(Vec<u8>),
    /// An array.
    Array(Vec<Value>),
}

impl Value {
    /// Returns the number of the type that we declare for this parameter. Only bytes and arrays of
    /// bytes need one. For all other values, the server infers the type.
    #[cfg(target_family = "wasm")]
    pub(crate) fn type_oid(&self) -> u32 {
        const INFERRED: u32 = 0;
        /// The host passes such bytes as text, unless the server expects a `bytea`.
        const UNTYPED_BYTES: u32 = 705;
        const BYTEA_ARRAY: u32 = 1001;

        match self {
            Self::Bytes(_) => UNTYPED_BYTES,
            Self::Array(items) if items.iter().any(|it| it.type_oid() != INFERRED) => BYTEA_ARRAY,
            _ => INFERRED,
        }
    }

    pub(crate) fn into_text(self) -> Option<String> {
        match self {
            Self::Null => None,
            Self::Text(text) => Some(text),
            Self::Bytes(bytes) => {
                let halves = bytes.iter().flat_map(|byte| [byte >> 4, byte & 0xf]);
                let digits = halves.filter_map(|half| char::from_digit(half.into(), 16));
                Some("\\x".chars().chain(digits).collect())
            }
            Self::Array(items) => Some(join_array(items)),
        }
    }
}

fn join_array(items: Vec<Value>) -> String {
    let items = items.into_iter().map(|item| match item {
        Value::Array(inner) => join_array(inner),
        item => item.into_text().map_or("NULL".to_owned(), |text| array::quote(&text)),
    });
    format!("{{{}}}", items.collect::<Vec<_>>().join(","))
}

macro_rules! with_display {
    ($($type:ty),*) => {$(
        impl ToSql for $type {
            fn to_sql(&self) -> Result<Value, Error> {
                Ok(Value::Text(self.to_string()))
            }
        }
    )*};
}

// PostgreSQL understands Rust's `inf` and `NaN`.
with_display!(bool, i16, i32, i64, u32, u64, f32, f64, str, String);
#[cfg(feature = "json")]
with_display!(serde_json::Value);

impl<T: Display> ToSql for Text<T> {
    fn to_sql(&self) -> Result<Value, Error> {
        Ok(Value::Text(self.0.to_string()))
    }
}

#[cfg(feature = "json")]
impl<T: serde::Serialize> ToSql for super::Json<T> {
    fn to_sql(&self) -> Result<Value, Error> {
        serde_json::to_string(&self.0).map(Value::Text).map_err(|error| {
            let message = format!("can't write a parameter as JSON: {error}");
            Error::new(super::error::INVALID_VALUE, message)
        })
    }
}

impl ToSql for [u8] {
    fn to_sql(&self) -> Result<Value, Error> {
        Ok(Value::Bytes(self.to_vec()))
    }
}

impl<T: ToSql> ToSql for [T] {
    fn to_sql(&self) -> Result<Value, Error> {
        self.iter().map(T::to_sql).collect::<Result<_, _>>().map(Value::Array)
    }
}

impl<T> ToSql for Vec<T>
where
    [T]: ToSql,
{
    fn to_sql(&self) -> Result<Value, Error> {
        self.as_slice().to_sql()
    }
}

impl<T, const N: usize> ToSql for [T; N]
where
    [T]: ToSql,
{
    fn to_sql(&self) -> Result<Value, Error> {
        self.as_slice().to_sql()
    }
}

impl<T: ToSql> ToSql for Option<T> {
    fn to_sql(&self) -> Result<Value, Error> {
        self.as_ref().map_or(Ok(Value::Null), T::to_sql)
    }
}

impl<T: ToSql + ?Sized> ToSql for &T {
    fn to_sql(&self) -> Result<Value, Error> {
        T::to_sql(self)
    }
}
