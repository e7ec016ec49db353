//! Does work in native code that is too slow in a handler's interpreter: text, URLs, hashes, keys,
//! signatures and encryption.
//!
//! A call's deadline interrupts only WebAssembly code, and not these functions. So each one limits
//! the size of its input.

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

/// The usual limit for each input. Hashing this much takes about a millisecond.
const MAX_INPUT_BYTES: usize = 256 * 1024;

pub(super) const CAPABILITY: Capability = Capability {
    names: &["pumphouse:native"],
    versions: Versions::Release("1.0.0"),
    grant: None,
    link: |linker| bindings::Native::add_to_linker::<_, HasSelf<_>>(linker, Guest::count_host_call),
};

/// The state of a hash in progress. It needs no memory limit, because it has a fixed size and the
/// number of a guest's handles is limited.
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

/// XORs `other` into `target`, up to the length of the shorter one.
fn xor(target: &mut [u8], other: &[u8]) {
    for (byte, other) in target.iter_mut().zip(other) {
        *byte ^= other;
    }
}
