//! Digests of components and artifacts.
//!
//! These are large, so we use ring. Unlike `sha2`, it has assembly for processors without SHA
//! instructions.

use ring::digest::{SHA256, digest};

/// Returns the SHA-256 digest as hexadecimal text.
pub(crate) fn sha256(bytes: impl AsRef<[u8]>) -> String {
    hex::encode(digest(&SHA256, bytes.as_ref()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_digest_is_lowercase_hexadecimal() {
        let expected = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        assert_eq!(sha256("abc"), expected);
    }
}
