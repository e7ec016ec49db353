//! AES in the modes CBC, CTR and GCM, for handlers in interpreted languages. A handler can pass its
//! data in several parts.
//!
//! The crate `aes-gcm` needs all data in one piece, and the IV's length at compile time. So we
//! build GCM from the crates `ctr` and `ghash`, as NIST SP 800-38D describes.
//!
//! The handler keeps each `Cipher` between the parts and passes it back, so none of its fields can
//! be trusted.

use aes::cipher::consts::U16;
use aes::cipher::{
    BlockCipherDecrypt, BlockCipherEncrypt, BlockModeDecrypt, BlockModeEncrypt, InnerIvInit,
    KeyInit, StreamCipher, StreamCipherCoreWrapper, StreamCipherSeek,
};
use aes::{Aes128, Aes192, Aes256, Block};
use ctr::{CtrCore, CtrFlavor, flavors};
use ghash::GHash;
use ghash::universal_hash::UniversalHash;

use super::wit::aes::{Cipher, Host, Mode};
use super::{MAX_INPUT_BYTES, check_sizes, xor};
use crate::guest::Guest;

const BLOCK_BYTES: usize = 16;
/// GCM uses an IV of this length directly, and hashes the others.
const USUAL_IV_BYTES: usize = 12;

const INVALID_KEY: &str = "the key must have 16, 24 or 32 bytes";
const INVALID_IV: &str = "the IV must have 16 bytes";
const INVALID_STATE: &str = "the cipher's state is invalid";
const TOO_LONG: &str = "the data is too long for one key and IV";

type Result<T, E = &'static str> = std::result::Result<T, E>;

trait Aes: BlockCipherEncrypt<BlockSize = U16> + BlockCipherDecrypt {}
impl<T: BlockCipherEncrypt<BlockSize = U16> + BlockCipherDecrypt> Aes for T {}

/// Evaluates an expression with the `Aes` for a key. It is a macro because each key length has a
/// different type.
macro_rules! with_aes {
    ($key:expr, |$aes:ident| $call:expr) => {
        if let Ok($aes) = Aes128::new_from_slice($key) {
            $call
        } else if let Ok($aes) = Aes192::new_from_slice($key) {
            $call
        } else if let Ok($aes) = Aes256::new_from_slice($key) {
            $call
        } else {
            Err(INVALID_KEY)
        }
    };
}

impl Host for Guest {
    fn start(
        &mut self,
        mode: Mode,
        is_encrypting: bool,
        key: Vec<u8>,
        iv: Vec<u8>,
        associated: Vec<u8>,
    ) -> wasmtime::Result<Result<Cipher, String>> {
        check_sizes(&[&key, &iv, &associated], MAX_INPUT_BYTES)?;
        Ok(Cipher::start(mode, is_encrypting, key, iv, &associated).map_err(String::from))
    }

    fn update(
        &mut self,
        mut cipher: Cipher,
        data: Vec<u8>,
    ) -> wasmtime::Result<Result<(Cipher, Vec<u8>), String>> {
        check_sizes(&cipher.lists(), MAX_INPUT_BYTES)?;
        check_sizes(&[&data], MAX_INPUT_BYTES)?;
        Ok(cipher.update(data).map(|converted| (cipher, converted)).map_err(String::from))
    }

    fn finish(&mut self, cipher: Cipher) -> wasmtime::Result<Result<Vec<u8>, String>> {
        check_sizes(&cipher.lists(), MAX_INPUT_BYTES)?;
        Ok(cipher.finish().map_err(String::from))
    }
}

impl Cipher {
    fn lists(&self) -> [&[u8]; 4] {
        [&self.key, &self.iv, &self.partial_block, &self.hash]
    }

    fn start(
        mode: Mode,
        is_encrypting: bool,
        key: Vec<u8>,
        iv: Vec<u8>,
        associated: &[u8],
    ) -> Result<Self> {
        let hasher = with_aes!(&key, |aes| Ok(new_hasher(&aes)))?;
        let iv = match mode {
            Mode::Cbc | Mode::Ctr if iv.len() != BLOCK_BYTES => return Err(INVALID_IV),
            Mode::Cbc | Mode::Ctr => iv,
            Mode::Gcm => first_counter(hasher.clone(), iv)?,
        };

        Ok(Self {
            mode,
            is_encrypting,
            key,
            iv,
            partial_block: Vec::new(),
            hash: continue_hash(hasher, &[], associated.to_vec()),
            associated_length: associated.len() as u64,
            length: 0,
        })
    }

    fn update(&mut self, data: Vec<u8>) -> Result<Vec<u8>> {
        let length = self.length.checked_add(data.len() as u64).ok_or(TOO_LONG)?;
        let converted = with_aes!(&self.key, |aes| match self.mode {
            Mode::Cbc => self.update_cbc(&aes, &data),
            Mode::Ctr => self.apply_counter::<flavors::Ctr128BE>(&aes, self.length, data),
            Mode::Gcm => self.update_gcm(&aes, &data),
        })?;
        self.length = length;
        Ok(converted)
    }

    fn finish(&self) -> Result<Vec<u8>> {
        match self.mode {
            Mode::Cbc if !self.partial_block.is_empty() => Err("the data ends within a block"),
            Mode::Cbc | Mode::Ctr => Ok(Vec::new()),
            Mode::Gcm => with_aes!(&self.key, |aes| self.tag(&aes)),
        }
    }

    fn iv(&self) -> Result<&Block> {
        Block::slice_as_array(&self.iv).ok_or(INVALID_STATE)
    }

    /// Appends the data to the partial block. Returns the complete blocks, and keeps the rest.
    fn take_blocks(&mut self, data: &[u8]) -> Vec<u8> {
        let mut blocks = [&self.partial_block, data].concat();
        self.partial_block = blocks.split_off(blocks.len() - blocks.len() % BLOCK_BYTES);
        blocks
    }

    fn update_cbc(&mut self, aes: &impl Aes, data: &[u8]) -> Result<Vec<u8>> {
        let mut bytes = self.take_blocks(data);
        let (blocks, _) = Block::slice_as_chunks_mut(&mut bytes);

        // The last encrypted block is the IV of the next part.
        let next_iv = if self.is_encrypting {
            cbc::Encryptor::inner_iv_init(aes, self.iv()?).encrypt_blocks(blocks);
            blocks.last().copied()
        } else {
            let last = blocks.last().copied();
            cbc::Decryptor::inner_iv_init(aes, self.iv()?).decrypt_blocks(blocks);
            last
        };
        if let Some(iv) = next_iv {
            self.iv = iv.to_vec();
        }
        Ok(bytes)
    }

    /// Encrypts or decrypts, which is the same. `position` counts bytes from the first counter.
    fn apply_counter<F: CtrFlavor<U16>>(
        &self,
        aes: &impl Aes,
        position: u64,
        mut data: Vec<u8>,
    ) -> Result<Vec<u8>> {
        let core = CtrCore::<_, F>::inner_iv_init(aes, self.iv()?);
        let mut stream = StreamCipherCoreWrapper::from_core(core);
        stream.try_seek(position).map_err(|_| TOO_LONG)?;
        stream.try_apply_keystream(&mut data).map_err(|_| TOO_LONG)?;
        Ok(data)
    }

    fn update_gcm(&mut self, aes: &impl Aes, data: &[u8]) -> Result<Vec<u8>> {
        // GCM uses the first counter block for the tag, so the data starts at the second.
        let position = self.length.checked_add(BLOCK_BYTES as u64).ok_or(TOO_LONG)?;
        let converted = self.apply_counter::<flavors::Ctr32BE>(aes, position, data.to_vec())?;

        let encrypted = self.take_blocks(if self.is_encrypting { &converted } else { data });
        self.hash = continue_hash(new_hasher(aes), &self.hash, encrypted);
        Ok(converted)
    }

    fn tag(&self, aes: &impl Aes) -> Result<Vec<u8>> {
        let hash = continue_hash(new_hasher(aes), &self.hash, self.partial_block.clone());
        let lengths = lengths_in_bits(self.associated_length, self.length);
        let hash = continue_hash(new_hasher(aes), &hash, lengths);
        self.apply_counter::<flavors::Ctr32BE>(aes, 0, hash)
    }
}

/// Creates GCM's hash function. Its key is a block of zeros, encrypted with the cipher's key.
fn new_hasher(aes: &impl Aes) -> GHash {
    let mut key = Block::default();
    aes.encrypt_block(&mut key);
    GHash::new(&key)
}

/// Continues a hash: `previous` is the hash of the data so far, and the result also covers `data`.
/// Zeros fill up the last block.
fn continue_hash(mut hasher: GHash, previous: &[u8], mut data: Vec<u8>) -> Vec<u8> {
    if data.is_empty() {
        return previous.to_vec();
    }

    // GHASH XORs its previous result into each block. A new hasher starts from zeros, so we XOR
    // `previous` into the first block ourselves.
    data.resize(data.len().next_multiple_of(BLOCK_BYTES), 0);
    xor(&mut data, previous);
    hasher.update_padded(&data);
    hasher.finalize().to_vec()
}

fn first_counter(hasher: GHash, mut iv: Vec<u8>) -> Result<Vec<u8>> {
    match iv.len() {
        0 => Err("the IV must not be empty"),
        USUAL_IV_BYTES => {
            iv.extend(1_u32.to_be_bytes());
            Ok(iv)
        }
        length => {
            let hash = continue_hash(hasher.clone(), &[], iv);
            Ok(continue_hash(hasher, &hash, lengths_in_bits(0, length as u64)))
        }
    }
}

/// The last block that GCM hashes: two lengths, converted from bytes to bits.
fn lengths_in_bits(first_bytes: u64, second_bytes: u64) -> Vec<u8> {
    [first_bytes, second_bytes].map(|bytes| bytes.wrapping_mul(8).to_be_bytes()).concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// All fields are hexadecimal.
    struct Vector {
        mode: Mode,
        key: &'static str,
        iv: &'static str,
        associated: &'static str,
        plain: &'static str,
        encrypted: &'static str,
        tag: &'static str,
    }

    /// The first two blocks of F.2.1 in NIST SP 800-38A.
    const CBC: Vector = Vector {
        mode: Mode::Cbc,
        key: "2b7e151628aed2a6abf7158809cf4f3c",
        iv: "000102030405060708090a0b0c0d0e0f",
        associated: "",
        plain: "6bc1bee22e409f96e93d7e117393172aae2d8a571e03ac9c9eb76fac45af8e51",
        encrypted: "7649abac8119b246cee98e9b12e9197d5086cb9b507219ee95db113a917678b2",
        tag: "",
    };

    /// The first two blocks of F.5.3 in the same document.
    const CTR: Vector = Vector {
        mode: Mode::Ctr,
        key: "8e73b0f7da0e6452c810f32b809079e562f8ead2522c6b7b",
        iv: "f0f1f2f3f4f5f6f7f8f9fafbfcfdfeff",
        encrypted: "1abc932417521ca24f2b0459fe7e6e0b090339ec0aa6faefd5ccc2c6f4ce8e94",
        ..CBC
    };

    /// Test case 16 of "The Galois/Counter Mode of Operation", by McGrew and Viega.
    const GCM: Vector = Vector {
        mode: Mode::Gcm,
        key: "feffe9928665731c6d6a8f9467308308feffe9928665731c6d6a8f9467308308",
        iv: "cafebabefacedbaddecaf888",
        associated: "feedfacedeadbeeffeedfacedeadbeefabaddad2",
        plain: "d9313225f88406e5a55909c5aff5269a86a7a9531534f7da2e4c303d8a318a72\
                1c3c0c95956809532fcf0e2449a6b525b16aedf5aa0de657ba637b39",
        encrypted: "522dc1f099567d07f47f37a32a84427d643a8cdcbfe5c0c97598a2bd2555d1aa\
                    8cb08e48590dbb3da7b08b1056828838c5f61e6393ba7a0abcc9f662",
        tag: "76fc6ece0f4e1768cddf8853bb2d551b",
    };

    /// Test case 17.
    const GCM_WITH_SHORT_IV: Vector = Vector {
        iv: "cafebabefacedbad",
        encrypted: "c3762df1ca787d32ae47c13bf19844cbaf1ae14d0b976afac52ff7d79bba9de0\
                    feb582d33934a4f0954cc2363bc73f7862ac430e64abe499f47c9b1f",
        tag: "3a337dbf46a792c45e454913fe2ea8f2",
        ..GCM
    };

    /// Test case 1.
    const GCM_WITHOUT_DATA: Vector = Vector {
        mode: Mode::Gcm,
        key: "00000000000000000000000000000000",
        iv: "000000000000000000000000",
        associated: "",
        plain: "",
        encrypted: "",
        tag: "58e2fccefa7e3061367f1d57a4e7455a",
    };

    fn start(vector: &Vector, is_encrypting: bool) -> Cipher {
        let [key, iv, associated] =
            [vector.key, vector.iv, vector.associated].map(|text| hex::decode(text).unwrap());
        Cipher::start(vector.mode, is_encrypting, key, iv, &associated).unwrap()
    }

    #[test]
    fn published_vectors_pass_in_parts_of_any_size() {
        for vector in [CBC, CTR, GCM, GCM_WITH_SHORT_IV, GCM_WITHOUT_DATA] {
            let directions =
                [(true, vector.plain, vector.encrypted), (false, vector.encrypted, vector.plain)];
            for (is_encrypting, input, expected) in directions {
                for size in 1..=64 {
                    let mut cipher = start(&vector, is_encrypting);
                    let input = hex::decode(input).unwrap();
                    let parts = input.chunks(size).flat_map(|it| cipher.update(it.into()).unwrap());

                    assert_eq!(hex::encode(Vec::from_iter(parts)), expected);
                    assert_eq!(hex::encode(cipher.finish().unwrap()), vector.tag);
                }
            }
        }
    }

    #[test]
    fn a_changed_state_is_an_error() {
        for vector in [CBC, CTR, GCM] {
            let valid = start(&vector, true);
            let changed = [
                Cipher { key: vec![0; 5], ..valid.clone() },
                Cipher { iv: Vec::new(), ..valid.clone() },
                Cipher { length: u64::MAX, ..valid },
            ];
            for mut cipher in changed {
                assert!(cipher.update(vec![0; 32]).is_err());
            }
        }
    }
}
