//! Makes versions of the conformance guest that log their own number with each call.
//!
//! Each has a new digest, so every host compiles it. A host reuses the functions of the previous
//! version, unless its disk was wiped.

use std::fs;

use pumphouse_e2e::{Line, guest};

/// Part of the line that the guest logs when a call begins.
const REPLACED: &[u8; 8] = b" source=";
/// The start of a custom section of 4 MiB with an empty name: its id, and its size in LEB128.
const PADDING_HEADER: [u8; 5] = [0, 0x80, 0x80, 0x80, 2];
pub(super) const PADDING_BYTES: usize = 4 << 20;

/// A large version has several chunks in the store, and its upload takes a while.
pub(super) fn build(number: usize, is_large: bool) -> Vec<u8> {
    let mut bytes = fs::read(guest("conformance")).unwrap();
    let at = bytes.windows(REPLACED.len()).position(|text| text == REPLACED).unwrap();
    bytes[at..][..REPLACED.len()].copy_from_slice(format!(" v{number:05}=").as_bytes());

    if is_large {
        bytes.extend(PADDING_HEADER);
        bytes.extend(vec![0; PADDING_BYTES]);
    }
    bytes
}

/// The number of the version, if this line is the beginning of a call.
pub(super) fn called_version(line: &Line) -> Option<usize> {
    let (_, rest) = line.field("text").split_once(" v").filter(|_| line.is_from_guest())?;
    rest.split_once('=')?.0.parse().ok()
}
