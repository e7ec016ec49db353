//! Makes versions of the conformance guest.
//!
//! Versions with the same code differ only in their bundled files, so a host compiles them once.

use std::fs;

use pumphouse_e2e::{Line, guest};

/// Part of the line that the guest logs when a call begins.
const REPLACED: &[u8; 8] = b" source=";
const FILES_SECTION: &str = "pumphouse:files";
/// This many zeros are an empty archive. Hosts ignore what follows.
const EMPTY_ARCHIVE_BYTES: usize = 1024;
/// Several chunks in the store, and an upload that takes a while.
pub(super) const LARGE_BYTES: usize = 4 << 20;

/// The guest logs `code` with each call. `serial` makes the digest unique.
pub(super) fn build(code: usize, serial: usize, is_large: bool) -> Vec<u8> {
    let mut bytes = fs::read(guest("conformance")).unwrap();
    let at = bytes.windows(REPLACED.len()).position(|text| text == REPLACED).unwrap();
    bytes[at..][..REPLACED.len()].copy_from_slice(format!(" v{code:05}=").as_bytes());

    let zeros = vec![0; if is_large { LARGE_BYTES } else { EMPTY_ARCHIVE_BYTES }];
    let name = with_length(FILES_SECTION.as_bytes());
    // The id of a custom section.
    bytes.push(0);
    bytes.extend(with_length(&[name, zeros, serial.to_le_bytes().into()].concat()));
    bytes
}

/// The number of the code, if this line is the beginning of a call.
pub(super) fn called_code(line: &Line) -> Option<usize> {
    let (_, rest) = line.field("text").split_once(" v")?;
    rest.split_once('=')?.0.parse().ok()
}

/// Prepends the length, as four bytes of LEB128.
fn with_length(bytes: &[u8]) -> Vec<u8> {
    let digit = |shift: usize| ((bytes.len() >> shift) & 0x7f) as u8;
    [&[digit(0) | 0x80, digit(7) | 0x80, digit(14) | 0x80, digit(21)], bytes].concat()
}
