//! Makes versions of the random test's handler, by patching the built component.

use std::fs;
use std::sync::LazyLock;

use pumphouse_e2e::guest;
use pumphouse_e2e::wasm::{COMPONENT, CORE_MODULE, custom_section, section};

use crate::protocol::VERSION_MARKER;

/// The custom section that has a component's bundled files, as an archive. Zeros are a valid, empty
/// archive, so this section can serve as padding.
const FILES_SECTION: &str = "pumphouse:files";

const EMPTY_COMPONENT: &[u8] = b"\0asm\x0d\0\x01\0";
const EMPTY_MODULE: &[u8] = b"\0asm\x01\0\0\0";

/// The component, and the position of the version's digits in it.
static GUEST: LazyLock<(Vec<u8>, usize)> = LazyLock::new(|| {
    let bytes = fs::read(guest("random")).unwrap();
    let marker = VERSION_MARKER.as_bytes();
    let start = bytes.windows(marker.len()).position(|text| text == marker).unwrap();
    (bytes, start + VERSION_MARKER.find('0').unwrap())
});

/// Returns a component that logs this version, with `padding` additional bytes. Components that
/// differ only in their padding have different digests, but behave the same.
pub(crate) fn build(version: u32, padding: usize) -> Vec<u8> {
    let (mut bytes, digits) = GUEST.clone();
    bytes[digits..][..4].copy_from_slice(format!("{version:04}").as_bytes());

    let mut files = if padding > 0 { custom_section(FILES_SECTION, padding) } else { Vec::new() };
    // Odd versions get an empty nested component. Nothing calls it, but it makes the host treat
    // them as composed components.
    if version % 2 == 1 {
        let mut part = [EMPTY_COMPONENT, &section(CORE_MODULE, EMPTY_MODULE)].concat();
        // In half of those versions, the section with the bundled files is in the nested component,
        // as they are when a handler is wrapped in middleware.
        if version % 4 == 3 {
            part.append(&mut files);
        }
        bytes.extend(section(COMPONENT, &part));
    }
    bytes.extend(files);
    bytes
}
