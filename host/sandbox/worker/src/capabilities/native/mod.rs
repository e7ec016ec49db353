//! Work that is too slow in an interpreter: text, URLs, hashes, keys, signatures and encryption.
//!
//! A tick can't interrupt these functions, so each one limits the size of its input.

mod aes;
mod collation;
mod hashes;
mod key_derivation;
mod signatures;
mod text;
mod urls;

use md5::Md5;
use ring::{digest, hmac};
use wasmtime::component::HasSelf;

use super::{Capability, Versions};
use crate::guest::Guest;
use bindings::pumphouse::native as wit;

#[allow(missing_docs, unreachable_pub, reason = "generated")]
mod bindings {
    wasmtime::component::bindgen!({
        path: "../../../wit/internal/native.wit",
        imports: { default: trappable },
        with: { "pumphouse:native/hashes.hasher": super::Hasher },
    });
}

/// Hashing this much takes about a millisecond.
const MAX_INPUT_BYTES: usize = 256 * 1024;

pub(super) const CAPABILITY: Capability = Capability {
    names: &["pumphouse:native"],
    versions: Versions::Release("1.0.0"),
    grant: None,
    link: |linker| bindings::Native::add_to_linker::<_, HasSelf<_>>(linker, Guest::count_host_call),
};

/// Has a fixed size, and counts as one of the guest's handles.
#[derive(Clone)]
#[allow(unreachable_pub, reason = "the generated bindings export it")]
pub enum Hasher {
    Md5(Md5),
    Sha(Box<digest::Context>),
    Hmac(Box<hmac::Context>),
}

#[derive(Debug, thiserror::Error)]
#[error("the handler passed more than {max_kib}KiB to a function of `pumphouse:native`")]
pub(crate) struct InputTooLarge {
    max_kib: usize,
}

/// Traps if one of the inputs has more than `max` bytes.
fn check_sizes(inputs: &[&[u8]], max: usize) -> wasmtime::Result<()> {
    if inputs.iter().any(|input| input.len() > max) {
        return Err(InputTooLarge { max_kib: max / 1024 }.into());
    }
    Ok(())
}

/// Changes as many bytes as both have.
fn xor(target: &mut [u8], other: &[u8]) {
    for (byte, other) in target.iter_mut().zip(other) {
        *byte ^= other;
    }
}
