//! Makes the host do expensive work through `pumphouse:native`: the hashing, encryption and other
//! functions that the host offers to the JavaScript and Python interpreters.

use std::hint::black_box;

use crate::bindings::pumphouse::native::aes::{self, Mode};
use crate::bindings::pumphouse::native::collation::{Options, Sensitivity, compare};
use crate::bindings::pumphouse::native::hashes::{Algorithm, Hasher, digest};
use crate::bindings::pumphouse::native::key_derivation::{pbkdf2_rounds, scrypt_mix};
use crate::bindings::pumphouse::native::urls::parse;

pub(crate) fn call_forever() {
    let data = vec![0; 256 * 1024];
    let nested = format!("{}http://a", "blob:".repeat(6_000));
    let international: String = ('\u{4e00}'..).take(10_000).collect();
    let accented = format!("a{}", "\u{301}\u{323}".repeat(15)).repeat(500);
    let order = Options {
        locale: "vi".to_owned(),
        sensitivity: Sensitivity::Variant,
        upper_case_first: None,
        numeric: None,
        ignore_punctuation: None,
    };
    loop {
        drop(black_box(compare(&order, &format!("a{accented}"), &format!("A{accented}"))));
        drop(black_box(digest(Algorithm::Sha512, Some(&data), &data)));
        drop(black_box(pbkdf2_rounds(Algorithm::Sha512, &data, &data, &data, u8::MAX)));
        black_box(scrypt_mix(&data, &data));
        if let Ok(cipher) = aes::start(Mode::Gcm, true, &[0; 32], &data, &data) {
            drop(black_box(aes::update(&cipher, &data)));
        }
        black_box(parse(&nested, None));
        black_box(parse(&format!("http://{international}"), None));
    }
}

pub(crate) fn hash_too_much() {
    drop(digest(Algorithm::Sha512, None, &vec![0; 1_000_000]));
}

pub(crate) fn start_hashers() {
    (0..5_000_000).for_each(|_| std::mem::forget(Hasher::start(Algorithm::Sha512, None)));
}
