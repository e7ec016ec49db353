//! Reads the fields of a protobuf message, without its schema.

/// A field that is a number, or has bytes.
pub(super) struct Field<'a> {
    pub(super) tag: u64,
    /// The value of a number.
    pub(super) number: u64,
    /// The value of a string or a message.
    pub(super) bytes: &'a [u8],
    /// The whole field, with its tag.
    pub(super) encoded: &'a [u8],
}

/// Stops at a field of a fixed size, which the messages that the proxy reads don't have.
pub(super) fn fields(mut rest: &[u8]) -> impl Iterator<Item = Field<'_>> {
    std::iter::from_fn(move || {
        let start = rest;
        let (key, number) = (take_number(&mut rest)?, take_number(&mut rest)?);
        let bytes = match key & 7 {
            0 => &[],
            2 => rest.split_off(..usize::try_from(number).ok()?)?,
            _ => return None,
        };
        Some(Field {
            tag: key >> 3,
            number,
            bytes,
            encoded: start.get(..start.len() - rest.len())?,
        })
    })
}

/// The values of a repeated field.
pub(super) fn values(message: &[u8], tag: u64) -> impl Iterator<Item = &[u8]> {
    fields(message).filter(move |field| field.tag == tag).map(|field| field.bytes)
}

pub(super) fn number(message: &[u8], tag: u64) -> u64 {
    fields(message).find(|field| field.tag == tag).map_or(0, |field| field.number)
}

fn take_number(rest: &mut &[u8]) -> Option<u64> {
    let length = rest.iter().position(|byte| byte & 0x80 == 0)? + 1;
    let groups = rest.split_off(..length)?.iter().rev();
    Some(groups.fold(0, |number, byte| number << 7 | u64::from(byte & 0x7f)))
}
