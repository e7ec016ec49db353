//! Makes serde accept exactly the JSON that the OpenAPI description allows.

use std::fmt;
use std::marker::PhantomData;

use serde::de::value::MapAccessDeserializer;
use serde::de::{DeserializeOwned, Error as _, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::{Number, Value};

/// Deserializes an integer that may be written as `3.0`, as JSON Schema allows.
pub(crate) fn whole_number<'a, D: Deserializer<'a>, T: DeserializeOwned>(
    from: D,
) -> Result<T, D::Error> {
    let mut value = Option::<Number>::deserialize(from)?.map_or(Value::Null, Value::Number);
    if let Some(number) = value.as_f64().filter(|number| number.fract() == 0.0) {
        value = (number as i64).into();
    }
    T::deserialize(value).map_err(D::Error::custom)
}

/// Deserializes a struct only from an object. Serde would also take its fields from a list.
pub(crate) fn object<'a, D: Deserializer<'a>, T: Deserialize<'a>>(from: D) -> Result<T, D::Error> {
    from.deserialize_map(ObjectVisitor(PhantomData))
}

pub(crate) struct Object<T>(pub(crate) T);

impl<'a, T: Deserialize<'a>> Deserialize<'a> for Object<T> {
    fn deserialize<D: Deserializer<'a>>(from: D) -> Result<Self, D::Error> {
        object(from).map(Self)
    }
}

struct ObjectVisitor<T>(PhantomData<T>);

impl<'a, T: Deserialize<'a>> Visitor<'a> for ObjectVisitor<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON object")
    }

    fn visit_map<A: MapAccess<'a>>(self, map: A) -> Result<T, A::Error> {
        T::deserialize(MapAccessDeserializer::new(map))
    }
}
