//! Hashes, HMACs and checksums.

use md5::{Digest as _, Md5};
use ring::{digest, hmac};
use wasmtime::component::Resource;

use super::wit::hashes::{Algorithm, Host, HostHasher};
use super::{Hasher, MAX_INPUT_BYTES, check_sizes};
use crate::guest::Guest;

pub(super) fn hmac_algorithm(algorithm: Algorithm) -> Result<hmac::Algorithm, String> {
    Ok(match algorithm {
        Algorithm::Md5 => return Err("HMAC with MD5 isn't supported".into()),
        Algorithm::Sha1 => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
        Algorithm::Sha256 => hmac::HMAC_SHA256,
        Algorithm::Sha384 => hmac::HMAC_SHA384,
        Algorithm::Sha512 => hmac::HMAC_SHA512,
    })
}

impl Hasher {
    fn new(algorithm: Algorithm, key: Option<&[u8]>) -> Result<Self, String> {
        if algorithm == Algorithm::Md5 && key.is_none() {
            return Ok(Self::Md5(Md5::new()));
        }

        let algorithm = hmac_algorithm(algorithm)?;
        Ok(match key {
            Some(key) => {
                Self::Hmac(hmac::Context::with_key(&hmac::Key::new(algorithm, key)).into())
            }
            None => Self::Sha(digest::Context::new(algorithm.digest_algorithm()).into()),
        })
    }

    fn update(&mut self, data: &[u8]) {
        match self {
            Self::Md5(state) => state.update(data),
            Self::Sha(state) => state.update(data),
            Self::Hmac(state) => state.update(data),
        }
    }

    fn finish(self) -> Vec<u8> {
        match self {
            Self::Md5(state) => state.finalize().to_vec(),
            Self::Sha(state) => state.finish().as_ref().to_vec(),
            Self::Hmac(state) => state.sign().as_ref().to_vec(),
        }
    }
}

impl Host for Guest {
    fn digest(
        &mut self,
        algorithm: Algorithm,
        key: Option<Vec<u8>>,
        data: Vec<u8>,
    ) -> wasmtime::Result<Result<Vec<u8>, String>> {
        check_sizes(&[key.as_deref().unwrap_or_default(), &data], MAX_INPUT_BYTES)?;
        Ok(Hasher::new(algorithm, key.as_deref()).map(|mut hasher| {
            hasher.update(&data);
            hasher.finish()
        }))
    }

    fn crc32(&mut self, previous: i32, data: Vec<u8>) -> wasmtime::Result<i32> {
        check_sizes(&[&data], MAX_INPUT_BYTES)?;
        let mut checksum = crc32fast::Hasher::new_with_initial(previous.cast_unsigned());
        checksum.update(&data);
        Ok(checksum.finalize().cast_signed())
    }
}

impl HostHasher for Guest {
    fn start(
        &mut self,
        algorithm: Algorithm,
        key: Option<Vec<u8>>,
    ) -> wasmtime::Result<Result<Resource<Hasher>, String>> {
        check_sizes(&[key.as_deref().unwrap_or_default()], MAX_INPUT_BYTES)?;
        Ok(match Hasher::new(algorithm, key.as_deref()) {
            Ok(hasher) => Ok(self.table.push(hasher)?),
            Err(error) => Err(error),
        })
    }

    fn update(&mut self, hasher: Resource<Hasher>, data: Vec<u8>) -> wasmtime::Result<()> {
        check_sizes(&[&data], MAX_INPUT_BYTES)?;
        self.table.get_mut(&hasher)?.update(&data);
        Ok(())
    }

    fn copy(&mut self, hasher: Resource<Hasher>) -> wasmtime::Result<Resource<Hasher>> {
        let copy = self.table.get(&hasher)?.clone();
        Ok(self.table.push(copy)?)
    }

    fn digest(&mut self, hasher: Resource<Hasher>) -> wasmtime::Result<Vec<u8>> {
        Ok(self.table.get(&hasher)?.clone().finish())
    }

    fn drop(&mut self, hasher: Resource<Hasher>) -> wasmtime::Result<()> {
        self.table.delete(hasher)?;
        Ok(())
    }
}
