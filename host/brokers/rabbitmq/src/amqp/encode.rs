//! Writes AMQP's types. Always uses a type's widest form, which fits every value.

use super::decode::{DESCRIBED, Data, Value};

/// A value to write.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Field<'a> {
    Null,
    Bool(bool),
    Ubyte(u8),
    Uint(u32),
    Long(i64),
    Double(f64),
    /// Milliseconds since 1970.
    Timestamp(u64),
    Binary(&'a [u8]),
    Text(&'a str),
    Symbol(&'a str),
    List(&'a [Self]),
    Map(&'a [(Self, Self)]),
    /// A value with its descriptor.
    Described(u64, &'a Self),
    /// The code of a type with a fixed width, and its data.
    Fixed(u8, &'a [u8]),
    /// A value that is already encoded.
    Encoded(&'a [u8]),
}

impl Field<'_> {
    pub(crate) fn write(self, output: &mut Vec<u8>) {
        match self {
            Self::Null => output.push(0x40),
            Self::Bool(is_true) => output.push(if is_true { 0x41 } else { 0x42 }),
            Self::Ubyte(number) => write_fixed(output, 0x50, &[number]),
            Self::Uint(number) => write_fixed(output, 0x70, &number.to_be_bytes()),
            Self::Long(number) => write_fixed(output, 0x81, &number.to_be_bytes()),
            Self::Double(number) => write_fixed(output, 0x82, &number.to_be_bytes()),
            Self::Timestamp(millis) => write_fixed(output, 0x83, &millis.to_be_bytes()),
            Self::Binary(bytes) => write_variable(output, 0xb0, bytes),
            Self::Text(text) => write_variable(output, 0xb1, text.as_bytes()),
            Self::Symbol(text) => write_variable(output, 0xb3, text.as_bytes()),
            Self::List(items) => write_compound(output, 0xd0, items.iter().copied()),
            Self::Map(pairs) => {
                write_compound(output, 0xd1, pairs.iter().flat_map(|(key, value)| [*key, *value]));
            }
            Self::Described(descriptor, value) => {
                // All of AMQP's own descriptors fit into one byte.
                output.extend([DESCRIBED, 0x53, descriptor as u8]);
                value.write(output);
            }
            Self::Fixed(code, data) => write_fixed(output, code, data),
            Self::Encoded(bytes) => output.extend_from_slice(bytes),
        }
    }

    /// Writes the value with a descriptor.
    pub(crate) fn write_as(self, descriptor: u64, output: &mut Vec<u8>) {
        Field::Described(descriptor, &self).write(output);
    }
}

impl<'a> Value<'a> {
    /// The same value without its descriptor. `None` for lists, maps and floats that aren't finite.
    pub(crate) fn to_simple_field(self) -> Option<Field<'a>> {
        Some(match self.data() {
            Data::List | Data::Map => return None,
            Data::Float(number) if !number.is_finite() => return None,
            Data::Bool(is_true) => Field::Bool(is_true),
            Data::Text(text) if matches!(self.code, 0xa3 | 0xb3) => Field::Symbol(text),
            Data::Text(text) => Field::Text(text),
            Data::Binary(bytes) => Field::Binary(bytes),
            _ => Field::Fixed(self.code, self.data),
        })
    }
}

fn write_fixed(output: &mut Vec<u8>, code: u8, data: &[u8]) {
    output.push(code);
    output.extend_from_slice(data);
}

fn write_variable(output: &mut Vec<u8>, code: u8, data: &[u8]) {
    write_fixed(output, code, &(data.len() as u32).to_be_bytes());
    output.extend_from_slice(data);
}

fn write_compound<'a>(output: &mut Vec<u8>, code: u8, items: impl Iterator<Item = Field<'a>>) {
    let size_at = output.len() + 1;
    write_fixed(output, code, &[0; 8]);

    let count = items.map(|item| item.write(output)).count();
    let size = output.len() - size_at - 4;
    fill_in(output, size_at, size);
    fill_in(output, size_at + 4, count);
}

/// Sets a size or a count that was unknown when its four bytes were written.
pub(super) fn fill_in(output: &mut [u8], position: usize, number: usize) {
    if let Some(bytes) = output.get_mut(position..position + 4) {
        bytes.copy_from_slice(&(number as u32).to_be_bytes());
    }
}
