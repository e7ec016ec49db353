//! Encrypts a token with a key that is derived from a sign-in code.

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce};
use ring::hkdf::{HKDF_SHA256, Salt};

/// The salt for deriving the key. The store keeps the code's plain hash next to the encrypted
/// token. With the salt, the key differs from that hash, so reading the store isn't enough to
/// decrypt the token.
const SALT: &[u8] = b"pumphouse sign-in 1";

/// Encrypts the token. Never call this twice with the same code, because the nonce is constant.
pub(super) fn encrypt(code: &str, token: &str) -> Option<Vec<u8>> {
    let mut bytes = token.as_bytes().to_vec();
    derive_key(code)?.seal_in_place_append_tag(nonce(), Aad::empty(), &mut bytes).ok()?;
    Some(bytes)
}

pub(super) fn decrypt(code: &str, mut encrypted: Vec<u8>) -> Option<String> {
    let token = derive_key(code)?.open_in_place(nonce(), Aad::empty(), &mut encrypted).ok()?;
    String::from_utf8(token.to_vec()).ok()
}

fn derive_key(code: &str) -> Option<LessSafeKey> {
    let extracted = Salt::new(HKDF_SHA256, SALT).extract(code.as_bytes());
    Some(LessSafeKey::new(extracted.expand(&[], &CHACHA20_POLY1305).ok()?.into()))
}

/// A constant is safe, because each key encrypts only once.
fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; NONCE_LEN])
}
