//! Reads AMQP's types without copying them.
//!
//! Any sender of a message controls these bytes, and could try to exhaust our memory or stack. So
//! nothing here allocates or recurses: the items of a list are read only when a caller asks for
//! them.

use std::iter::from_fn;

/// The first byte of a value that has a *descriptor*: a number in front that says what it means.
pub(super) const DESCRIBED: u8 = 0x00;
const NULL: u8 = 0x40;

/// One encoded value.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Value<'a> {
    /// Says what the value means, for example that a list is a transfer frame. `None` if the value
    /// has no descriptor, or one that isn't a number.
    pub(crate) descriptor: Option<u64>,
    /// The whole encoded value. For an item of an array, only its data, because the array states
    /// the type once for all items.
    pub(crate) encoded: &'a [u8],
    pub(super) code: u8,
    pub(super) data: &'a [u8],
}

/// The contents of a [`Value`].
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Data<'a> {
    Null,
    Bool(bool),
    Integer(i128),
    Float(f64),
    /// Milliseconds since 1970.
    Timestamp(i64),
    Uuid(u128),
    /// A string or a symbol.
    Text(&'a str),
    /// Also strings that aren't UTF-8, characters and decimals.
    Binary(&'a [u8]),
    /// A list or an array. See [`Value::items`].
    List,
    /// See [`Value::pairs`].
    Map,
}

impl Default for Value<'_> {
    /// Null, which is also the value of a missing field.
    fn default() -> Self {
        Self { descriptor: None, encoded: &[NULL], code: NULL, data: &[] }
    }
}

impl<'a> Value<'a> {
    /// Removes the first value from `input`. `None` if `input` doesn't start with a complete value.
    pub(crate) fn take(input: &mut &'a [u8]) -> Option<Self> {
        let start = *input;
        let (descriptor, code) = take_constructor(input)?;
        let data = take_data(code, input)?;
        Some(Self { descriptor, encoded: start.get(..start.len() - input.len())?, code, data })
    }

    pub(crate) fn data(self) -> Data<'a> {
        let bits = || big_endian(self.data);
        match self.code {
            NULL => Data::Null,
            0x41 | 0x42 => Data::Bool(self.code == 0x41),
            0x56 => Data::Bool(bits() != 0),
            0x43 | 0x44 | 0x50 | 0x52 | 0x53 | 0x60 | 0x70 | 0x80 => Data::Integer(bits() as i128),
            0x51 | 0x54 | 0x55 => Data::Integer((bits() as i8).into()),
            0x61 => Data::Integer((bits() as i16).into()),
            0x71 => Data::Integer((bits() as i32).into()),
            0x81 => Data::Integer((bits() as i64).into()),
            0x72 => Data::Float(f32::from_bits(bits() as u32).into()),
            0x82 => Data::Float(f64::from_bits(bits() as u64)),
            0x83 => Data::Timestamp(bits() as i64),
            0x98 => Data::Uuid(bits()),
            0xa1 | 0xa3 | 0xb1 | 0xb3 => {
                str::from_utf8(self.data).map_or(Data::Binary(self.data), Data::Text)
            }
            0x45 | 0xc0 | 0xd0 | 0xe0 | 0xf0 => Data::List,
            0xc1 | 0xd1 => Data::Map,
            _ => Data::Binary(self.data),
        }
    }

    pub(crate) fn is_null(self) -> bool {
        self.code == NULL
    }

    /// Whether the value is a string, a binary value, a long or a double. The host's headers have
    /// these types too, so such a value keeps its type when the host publishes it again.
    pub(crate) fn is_plain(self) -> bool {
        matches!(self.code, 0xa1 | 0xb1 | 0xa0 | 0xb0 | 0x55 | 0x81 | 0x82)
    }

    /// Whether the value has a type that AMQP allows for an id: a string, a binary value, an
    /// unsigned long or a UUID.
    pub(crate) fn is_id(self) -> bool {
        matches!(self.code, 0xa1 | 0xb1 | 0xa0 | 0xb0 | 0x44 | 0x53 | 0x80 | 0x98)
    }

    pub(crate) fn is_true(self) -> bool {
        self.data() == Data::Bool(true)
    }

    /// `None` if it isn't an integer that fits into `T`.
    pub(crate) fn integer<T: TryFrom<i128>>(self) -> Option<T> {
        let Data::Integer(number) = self.data() else { return None };
        number.try_into().ok()
    }

    pub(crate) fn text(self) -> Option<&'a str> {
        let Data::Text(text) = self.data() else { return None };
        Some(text)
    }

    /// The bytes of a text or of a binary value.
    pub(crate) fn bytes(self) -> Option<&'a [u8]> {
        matches!(self.data(), Data::Text(_) | Data::Binary(_)).then_some(self.data)
    }

    /// The items of a list or an array, or the keys and values of a map in turn.
    pub(crate) fn items(self) -> impl Iterator<Item = Self> {
        let mut rest = if self.code >= 0xc0 { self.data } else { &[] };
        // An array's items can be zero bytes long, as nulls are. A few bytes could then claim
        // billions of items, so cap the count at the number of bytes.
        let count = take_size(self.code, &mut rest).unwrap_or(0).min(self.data.len());
        let shared_type = if self.code >= 0xe0 { take_constructor(&mut rest) } else { None };

        let next = move || {
            let Some((descriptor, code)) = shared_type else { return Self::take(&mut rest) };
            let data = take_data(code, &mut rest)?;
            Some(Self { descriptor, encoded: data, code, data })
        };
        from_fn(next).take(count)
    }

    /// The first items of a list.
    pub(crate) fn fields<const N: usize>(self) -> [Self; N] {
        let mut items = self.items();
        std::array::from_fn(|_| items.next().unwrap_or_default())
    }

    /// The keys and values of a map.
    pub(crate) fn pairs(self) -> impl Iterator<Item = (Self, Self)> {
        let mut items = self.items();
        from_fn(move || items.next().zip(items.next()))
    }

    /// Looks up a key in a map.
    pub(crate) fn get(self, name: &str) -> Self {
        self.pairs().find(|(key, _)| key.text() == Some(name)).unwrap_or_default().1
    }
}

/// Takes the descriptor, if there is one, and the code of the type.
fn take_constructor(input: &mut &[u8]) -> Option<(Option<u64>, u8)> {
    let mut descriptor = None;
    loop {
        let code = *input.split_off_first()?;
        if code != DESCRIBED {
            return Some((descriptor, code));
        }
        let code = *input.split_off_first()?;
        descriptor = Value { code, data: take_data(code, input)?, ..Value::default() }.integer();
    }
}

/// Takes a value's data. The upper four bits of the type's code give the data's length, or say that
/// the length comes first.
fn take_data<'a>(code: u8, input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = match code >> 4 {
        0x4 => 0,
        class @ 0x5..=0x9 => 1 << (class - 0x5),
        0xa..=0xf => take_size(code, input)?,
        _ => return None,
    };
    input.split_off(..length)
}

/// Takes a length or a count, which is one or four bytes wide. Each type of variable length has two
/// codes, and the code says which width follows.
fn take_size(code: u8, input: &mut &[u8]) -> Option<usize> {
    let width = if code & 0x10 == 0 { 1 } else { 4 };
    big_endian(input.split_off(..width)?).try_into().ok()
}

fn big_endian(bytes: &[u8]) -> u128 {
    bytes.iter().fold(0, |number, byte| (number << 8) | u128::from(*byte))
}
