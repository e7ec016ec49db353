//! Signatures with RSA and elliptic curves.
//!
//! A call's deadline can't interrupt these functions, but `ring` bounds their work: it signs with
//! RSA keys of at most 4,096 bits, and verifies with keys of at most 8,192.

use ring::rand::SystemRandom;
use ring::signature::{
    self, EcdsaKeyPair, EcdsaSigningAlgorithm, RsaEncoding, RsaKeyPair, UnparsedPublicKey,
    VerificationAlgorithm,
};

use super::wit::signatures::{Algorithm, Host};
use super::{MAX_INPUT_BYTES, check_sizes};
use crate::guest::Guest;

const MAX_KEY_BYTES: usize = 8 * 1024;
const FAILED: &str = "signing failed";

impl Host for Guest {
    fn sign(
        &mut self,
        algorithm: Algorithm,
        private_key: Vec<u8>,
        public_key: Vec<u8>,
        data: Vec<u8>,
    ) -> wasmtime::Result<Result<Vec<u8>, String>> {
        check_sizes(&[&private_key, &public_key], MAX_KEY_BYTES)?;
        check_sizes(&[&data], MAX_INPUT_BYTES)?;

        let rsa = |padding| sign_with_rsa(padding, &private_key, &data);
        let curve = |curve| sign_on_curve(curve, &private_key, &public_key, &data);
        Ok(match algorithm {
            Algorithm::Rs256 => rsa(&signature::RSA_PKCS1_SHA256),
            Algorithm::Rs384 => rsa(&signature::RSA_PKCS1_SHA384),
            Algorithm::Rs512 => rsa(&signature::RSA_PKCS1_SHA512),
            Algorithm::Ps256 => rsa(&signature::RSA_PSS_SHA256),
            Algorithm::Ps384 => rsa(&signature::RSA_PSS_SHA384),
            Algorithm::Ps512 => rsa(&signature::RSA_PSS_SHA512),
            Algorithm::Es256 => curve(&signature::ECDSA_P256_SHA256_FIXED_SIGNING),
            Algorithm::Es384 => curve(&signature::ECDSA_P384_SHA384_FIXED_SIGNING),
        })
    }

    fn verify(
        &mut self,
        algorithm: Algorithm,
        public_key: Vec<u8>,
        data: Vec<u8>,
        signed: Vec<u8>,
    ) -> wasmtime::Result<bool> {
        check_sizes(&[&public_key], MAX_KEY_BYTES)?;
        check_sizes(&[&data, &signed], MAX_INPUT_BYTES)?;

        let algorithm: &dyn VerificationAlgorithm = match algorithm {
            Algorithm::Rs256 => &signature::RSA_PKCS1_2048_8192_SHA256,
            Algorithm::Rs384 => &signature::RSA_PKCS1_2048_8192_SHA384,
            Algorithm::Rs512 => &signature::RSA_PKCS1_2048_8192_SHA512,
            Algorithm::Ps256 => &signature::RSA_PSS_2048_8192_SHA256,
            Algorithm::Ps384 => &signature::RSA_PSS_2048_8192_SHA384,
            Algorithm::Ps512 => &signature::RSA_PSS_2048_8192_SHA512,
            Algorithm::Es256 => &signature::ECDSA_P256_SHA256_FIXED,
            Algorithm::Es384 => &signature::ECDSA_P384_SHA384_FIXED,
        };
        Ok(UnparsedPublicKey::new(algorithm, public_key).verify(&data, &signed).is_ok())
    }
}

fn sign_with_rsa(
    padding: &'static dyn RsaEncoding,
    key: &[u8],
    data: &[u8],
) -> Result<Vec<u8>, String> {
    let key = RsaKeyPair::from_der(key)
        .map_err(|error| format!("expected an RSA key of 2048 to 4096 bits: {error}"))?;

    let mut signed = vec![0; key.public().modulus_len()];
    key.sign(padding, &SystemRandom::new(), data, &mut signed).map_err(|_| FAILED)?;
    Ok(signed)
}

fn sign_on_curve(
    curve: &'static EcdsaSigningAlgorithm,
    private_key: &[u8],
    public_key: &[u8],
    data: &[u8],
) -> Result<Vec<u8>, String> {
    let random = SystemRandom::new();
    let key =
        EcdsaKeyPair::from_private_key_and_public_key(curve, private_key, public_key, &random)
            .map_err(|error| format!("invalid key: {error}"))?;
    Ok(key.sign(&random, data).map_err(|_| FAILED)?.as_ref().to_vec())
}
