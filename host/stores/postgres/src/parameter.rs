//! The parameters of statements. A statement needs only one round trip if the client names the SQL
//! type of each parameter. So this module maps each Rust type to one SQL type.

use tokio_postgres::types::{ToSql, Type};

/// A value for `$1`, `$2` and so on.
pub(crate) type Parameter<'a> = &'a dyn Typed;

/// A single value, or a `Vec` of them.
pub(crate) trait Typed: Sync {
    fn with_type(&self) -> (&(dyn ToSql + Sync), Type);
}

impl<T: Scalar> Typed for T {
    fn with_type(&self) -> (&(dyn ToSql + Sync), Type) {
        (self, T::TYPES.0)
    }
}

impl<T: Scalar> Typed for Vec<T> {
    fn with_type(&self) -> (&(dyn ToSql + Sync), Type) {
        (self, T::TYPES.1)
    }
}

impl<T: Scalar> Typed for Option<Vec<T>> {
    fn with_type(&self) -> (&(dyn ToSql + Sync), Type) {
        (self, T::TYPES.1)
    }
}

/// A single value.
pub(crate) trait Scalar: ToSql + Sync {
    /// The SQL type of this value, and that of an array of such values.
    const TYPES: (Type, Type);
}

impl<T: Scalar> Scalar for &T {
    const TYPES: (Type, Type) = T::TYPES;
}

impl<T: Scalar> Scalar for Option<T> {
    const TYPES: (Type, Type) = T::TYPES;
}

macro_rules! scalar {
    ($rust:ty, $single:ident, $array:ident) => {
        impl Scalar for $rust {
            const TYPES: (Type, Type) = (Type::$single, Type::$array);
        }
    };
}

scalar!(bool, BOOL, BOOL_ARRAY);
scalar!(i16, INT2, INT2_ARRAY);
scalar!(i64, INT8, INT8_ARRAY);
scalar!(f64, FLOAT8, FLOAT8_ARRAY);
scalar!(String, TEXT, TEXT_ARRAY);
scalar!(&str, TEXT, TEXT_ARRAY);
scalar!(Vec<u8>, BYTEA, BYTEA_ARRAY);
scalar!(&[u8], BYTEA, BYTEA_ARRAY);

/// Converts texts for a `bytea` column. Texts that a sender can choose are stored as bytes, because
/// PostgreSQL's `text` refuses zero bytes.
pub(crate) fn all_as_bytes<'a>(texts: impl IntoIterator<Item = &'a String>) -> Vec<&'a [u8]> {
    texts.into_iter().map(String::as_bytes).collect()
}

pub(crate) fn as_bytes(text: &Option<String>) -> Option<&[u8]> {
    text.as_deref().map(str::as_bytes)
}

pub(crate) fn to_bigint(number: impl TryInto<i64>) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}
