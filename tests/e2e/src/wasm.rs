//! Encodes sections of WebAssembly's binary format, which tests append to a component.

/// The id of a section with a core module.
pub const CORE_MODULE: u8 = 1;
/// The id of a section with a nested component.
pub const COMPONENT: u8 = 4;
const CUSTOM: u8 = 0;

/// A section with this id and content.
#[must_use]
pub fn section(id: u8, content: &[u8]) -> Vec<u8> {
    [vec![id], with_length(content)].concat()
}

/// A custom section that contains this many zeros.
#[must_use]
pub fn custom_section(name: &str, zeros: usize) -> Vec<u8> {
    custom_section_with(name, &vec![0; zeros])
}

/// A custom section with this content.
#[must_use]
pub fn custom_section_with(name: &str, content: &[u8]) -> Vec<u8> {
    section(CUSTOM, &[&with_length(name.as_bytes()), content].concat())
}

/// Prepends the length, as four bytes of LEB128.
fn with_length(bytes: &[u8]) -> Vec<u8> {
    let digit = |shift: usize| ((bytes.len() >> shift) & 0x7f) as u8;
    [&[digit(0) | 0x80, digit(7) | 0x80, digit(14) | 0x80, digit(21)], bytes].concat()
}
