//! PBKDF2, scrypt and HKDF, for handlers in interpreted languages.
//!
//! The handler chooses the cost of PBKDF2 and scrypt, and a call's deadline can't interrupt native
//! code. So this module offers only short steps of them. The handler's runtime runs the loops and
//! holds scrypt's table, so that `limits.cpu` and `limits.memory` apply to them.

use ring::{hkdf, hmac};
use salsa20::SalsaCore;
use salsa20::cipher::StreamCipherCore;
use salsa20::cipher::consts::U4;

use super::hashes::hmac_algorithm;
use super::wit::hashes::Algorithm;
use super::wit::key_derivation::Host;
use super::{MAX_INPUT_BYTES, check_sizes, xor};
use crate::guest::Guest;

/// Maximum size of HKDF's `info`. It is small, because HKDF hashes it up to 255 times.
const MAX_INFO_BYTES: usize = 1024;
const SALSA_BYTES: usize = 64;

impl Host for Guest {
    fn pbkdf2_rounds(
        &mut self,
        algorithm: Algorithm,
        password: Vec<u8>,
        input: Vec<u8>,
        sum: Vec<u8>,
        rounds: u8,
    ) -> wasmtime::Result<Result<(Vec<u8>, Vec<u8>), String>> {
        check_sizes(&[&password, &input, &sum], MAX_INPUT_BYTES)?;
        let key = hmac_algorithm(algorithm).map(|it| hmac::Key::new(it, &password));
        Ok(key.map(|key| pbkdf2_rounds(&key, input, sum, rounds)))
    }

    fn scrypt_mix(&mut self, mut block: Vec<u8>, other: Vec<u8>) -> wasmtime::Result<Vec<u8>> {
        check_sizes(&[&block, &other], MAX_INPUT_BYTES)?;
        xor(&mut block, &other);
        block_mix(&block)
            .ok_or_else(|| wasmtime::format_err!("scrypt got a block of an invalid size"))
    }

    fn hkdf(
        &mut self,
        algorithm: Algorithm,
        secret: Vec<u8>,
        salt: Vec<u8>,
        info: Vec<u8>,
        length: u16,
    ) -> wasmtime::Result<Result<Vec<u8>, String>> {
        check_sizes(&[&secret, &salt], MAX_INPUT_BYTES)?;
        check_sizes(&[&info], MAX_INFO_BYTES)?;
        Ok(derive_with_hkdf(algorithm, &secret, &salt, &info, length.into()).map_err(String::from))
    }
}

fn pbkdf2_rounds(
    key: &hmac::Key,
    mut input: Vec<u8>,
    mut sum: Vec<u8>,
    rounds: u8,
) -> (Vec<u8>, Vec<u8>) {
    sum.resize(key.algorithm().digest_algorithm().output_len(), 0);
    for _ in 0..rounds {
        hmac::sign(key, &input).as_ref().clone_into(&mut input);
        xor(&mut sum, &input);
    }
    (input, sum)
}

/// The function `scryptBlockMix`, from section 4 of RFC 7914. Returns `None` if the block has an
/// invalid size.
fn block_mix(block: &[u8]) -> Option<Vec<u8>> {
    if !block.len().is_multiple_of(2 * SALSA_BYTES) {
        return None;
    }

    let (parts, _) = block.as_chunks::<SALSA_BYTES>();
    let mut state = *parts.last()?;
    let (mut even, mut odd) = (Vec::with_capacity(block.len()), Vec::new());
    for (index, part) in parts.iter().enumerate() {
        xor(&mut state, part);
        apply_salsa(&mut state);
        if index.is_multiple_of(2) { &mut even } else { &mut odd }.extend(state);
    }
    even.append(&mut odd);
    Some(even)
}

/// Applies Salsa20 with eight rounds. The crate counts them in pairs, hence `U4`.
fn apply_salsa(state: &mut [u8; SALSA_BYTES]) {
    let mut words = [0; SALSA_BYTES / 4];
    for (word, bytes) in words.iter_mut().zip(state.as_chunks().0) {
        *word = u32::from_le_bytes(*bytes);
    }
    SalsaCore::<U4>::from_raw_state(words).write_keystream_block(state.into());
}

struct OutputLength(usize);

impl hkdf::KeyType for OutputLength {
    fn len(&self) -> usize {
        self.0
    }
}

fn derive_with_hkdf(
    algorithm: Algorithm,
    secret: &[u8],
    salt: &[u8],
    info: &[u8],
    length: usize,
) -> Result<Vec<u8>, &'static str> {
    let algorithm = match algorithm {
        Algorithm::Md5 => return Err("HKDF with MD5 isn't supported"),
        Algorithm::Sha1 => hkdf::HKDF_SHA1_FOR_LEGACY_USE_ONLY,
        Algorithm::Sha256 => hkdf::HKDF_SHA256,
        Algorithm::Sha384 => hkdf::HKDF_SHA384,
        Algorithm::Sha512 => hkdf::HKDF_SHA512,
    };

    let mut key = vec![0; length];
    hkdf::Salt::new(algorithm, salt)
        .extract(secret)
        .expand(&[info], OutputLength(length))
        .and_then(|output| output.fill(&mut key))
        .map_err(|_| "the key may be at most 255 times as long as the hash")?;
    Ok(key)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The third vector of RFC 6070.
    #[test]
    fn pbkdf2_continues_over_several_steps() {
        let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, b"password");
        let mut state = (b"salt\0\0\0\x01".to_vec(), Vec::new());
        for rounds in [128; 32] {
            state = pbkdf2_rounds(&key, state.0, state.1, rounds);
        }
        assert_eq!(hex::encode(state.1), "4b007901b765489abead49d926f721d065a429c1");
    }

    /// Section 9 of RFC 7914.
    #[test]
    fn block_mix_gives_the_published_result() {
        let input = "f7ce0b653d2d72a4108cf5abe912ffdd777616dbbb27a70e8204f3ae2d0f6fad\
                     89f68f4811d1e87bcc3bd7400a9ffd29094f0184639574f39ae5a1315217bcd7\
                     894991447213bb226c25b54da86370fbcd984380374666bb8ffcb5bf40c254b0\
                     67d27c51ce4ad5fed829c90b505a571b7f4d1cad6a523cda770e67bceaaf7e89";
        let output = "a41f859c6608cc993b81cacb020cef05044b2181a2fd337dfd7b1c6396682f29\
                      b4393168e3c9e6bcfe6bc5b7a06d96bae424cc102c91745c24ad673dc7618f81\
                      20edc975323881a80540f64c162dcd3c21077cfe5f8d5fe2b1a4168f953678b7\
                      7d3b3d803b60e4ab920996e59b4d53b65d2a225877d5edf5842cb9f14eefe425";

        assert_eq!(hex::encode(block_mix(&hex::decode(input).unwrap()).unwrap()), output);
        assert_eq!([block_mix(&[]), block_mix(&[0; 64])], [None, None]);
    }

    /// Test case 3 of RFC 5869.
    #[test]
    fn hkdf_gives_the_published_result() {
        let key = derive_with_hkdf(Algorithm::Sha256, &[0x0b; 22], &[], &[], 42).unwrap();
        assert_eq!(
            hex::encode(key),
            "8da4e775a563c18f715f802a063c5a31b8a11f5c5ee1879ec3454e5f3c738d2d9d201395faa4b61a96c8"
        );
    }
}
