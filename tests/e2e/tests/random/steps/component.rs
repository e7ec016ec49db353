//! Makes versions of the handler.

use std::fs;
use std::sync::LazyLock;

use pumphouse_e2e::guest;

use crate::protocol::VERSION_MARKER;

/// Bundled files. Zeros are an empty archive.
const FILES_SECTION: &str = "pumphouse:files";

/// The component, and the position of the version's digits in it.
static GUEST: LazyLock<(Vec<u8>, usize)> = LazyLock::new(|| {
    let bytes = fs::read(guest("random")).unwrap();
    let marker = VERSION_MARKER.as_bytes();
    let start = bytes.windows(marker.len()).position(|text| text == marker).unwrap();
    (bytes, start + VERSION_MARKER.find('0').unwrap())
});

/// Components that differ only in their padding have different digests, but the same code.
pub(super) fn build(version: u32, padding: usize) -> Vec<u8> {
    let (mut bytes, digits) = GUEST.clone();
    bytes[digits..][..4].copy_from_slice(format!("{version:04}").as_bytes());

    if padding > 0 {
        let section = [with_length(FILES_SECTION.as_bytes()), vec![0; padding]].concat();
        // The id of a custom section.
        bytes.push(0);
        bytes.extend(with_length(&section));
    }
    bytes
}

/// Prepends the length, as four bytes of LEB128.
fn with_length(bytes: &[u8]) -> Vec<u8> {
    let digit = |shift: usize| ((bytes.len() >> shift) & 0x7f) as u8;
    [&[digit(0) | 0x80, digit(7) | 0x80, digit(14) | 0x80, digit(21)], bytes].concat()
}
