//! Encodes components that the text format can't express.

/// The header of every component.
pub(crate) const HEADER: [u8; 8] = *b"\0asm\x0d\0\x01\0";

const CUSTOM: u8 = 0;
const COMPONENT: u8 = 4;

/// Encodes a section: id, length, content.
fn section(id: u8, content: &[u8]) -> Vec<u8> {
    let mut bytes = vec![id];
    leb(&mut bytes, content.len());
    bytes.extend_from_slice(content);
    bytes
}

pub(crate) fn custom(name: &str, content: &[u8]) -> Vec<u8> {
    let mut inside = Vec::with_capacity(content.len() + name.len() + 1);
    leb(&mut inside, name.len());
    inside.extend_from_slice(name.as_bytes());
    inside.extend_from_slice(content);
    section(CUSTOM, &inside)
}

/// Encodes components within components, `depth` levels deep.
pub(crate) fn nested(depth: usize) -> Vec<u8> {
    (0..depth)
        .fold(HEADER.to_vec(), |inner, _| [HEADER.as_slice(), &section(COMPONENT, &inner)].concat())
}

/// Encodes a number as unsigned LEB128.
fn leb(bytes: &mut Vec<u8>, mut number: usize) {
    loop {
        let low = u8::try_from(number & 0x7f).unwrap_or(0);
        number >>= 7;
        bytes.push(if number == 0 { low } else { low | 0x80 });
        if number == 0 {
            return;
        }
    }
}
