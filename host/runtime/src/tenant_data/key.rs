//! Encrypts the secrets that tenants set, with `host.secrets_key`.

use pumphouse_config::Secret;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce};
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::rand::{SystemRandom, generate};

use crate::error::{Error, Result};

const MIN_KEY_BYTES: usize = 32;
/// Makes the derived key useless for any other purpose. Changing it makes all secrets unreadable.
const SALT: &[u8] = b"pumphouse secrets 1";

/// The key that encrypts, and the earlier keys that still decrypt.
pub(crate) struct SecretsKey {
    current: LessSafeKey,
    earlier: Vec<LessSafeKey>,
    is_rotating: bool,
}

/// The handler and the name of a secret. Both go into the encryption, so a secret that is copied to
/// another handler or name can't be decrypted.
#[derive(Clone, Copy)]
pub(crate) struct SecretId<'a> {
    pub(crate) handler: &'a str,
    pub(crate) name: &'a str,
}

impl SecretId<'_> {
    /// A zero byte separates the parts. Neither part can contain one, so two different ids never
    /// give the same text.
    fn to_aad(self) -> Aad<String> {
        Aad::from(format!("{}\0{}", self.handler, self.name))
    }
}

impl SecretsKey {
    /// Reads a list of keys with commas between them. The first one is the current one.
    pub(crate) fn read(secret: &Secret) -> Result<Self> {
        let to_error = |source| Error::Secret { key: "host.secrets_key".to_owned(), source };
        let text = secret.resolve().map_err(to_error)?;

        Self::parse(&text).ok_or(Error::SecretsKey)
    }

    /// Returns `None` if a key is too short.
    fn parse(text: &str) -> Option<Self> {
        let listed = Vec::from_iter(text.split(',').map(|key| key.trim_start_matches('\u{feff}')));
        let mut earlier = Vec::from_iter(listed.iter().skip(1).filter_map(|key| derive(key)));

        // Hosts once took a file's byte order mark for a part of the key. The secrets from then
        // must open even if the file has since lost the mark, or has a new key after it.
        for key in &listed {
            earlier.push(derive(&format!("\u{feff}{key}"))?);
        }
        Some(Self { current: derive(listed.first()?)?, earlier, is_rotating: listed.len() > 1 })
    }

    /// Whether the operator has listed more than one key.
    pub(crate) fn has_earlier_keys(&self) -> bool {
        self.is_rotating
    }

    /// Returns a random nonce, the encrypted value and its tag, in hexadecimal. Fails only if the
    /// system has no random numbers.
    pub(crate) fn encrypt(&self, id: SecretId<'_>, value: &str) -> Option<String> {
        let random: [u8; NONCE_LEN] = generate(&SystemRandom::new()).ok()?.expose();
        let nonce = Nonce::assume_unique_for_key(random);

        let mut bytes = value.as_bytes().to_vec();
        self.current.seal_in_place_append_tag(nonce, id.to_aad(), &mut bytes).ok()?;
        Some(hex::encode(random) + &hex::encode(bytes))
    }

    /// Returns `None` if no key fits, or if the secret was changed or moved.
    pub(crate) fn decrypt(&self, id: SecretId<'_>, encrypted: &str) -> Option<String> {
        decrypt(&self.current, id, encrypted).or_else(|| self.decrypt_with_earlier(id, encrypted))
    }

    pub(crate) fn decrypt_with_earlier(&self, id: SecretId<'_>, encrypted: &str) -> Option<String> {
        self.earlier.iter().find_map(|key| decrypt(key, id, encrypted))
    }
}

fn derive(text: &str) -> Option<LessSafeKey> {
    let text = text.trim();
    if text.len() < MIN_KEY_BYTES {
        return None;
    }

    let extracted = Salt::new(HKDF_SHA256, SALT).extract(text.as_bytes());
    Some(LessSafeKey::new(extracted.expand(&[], &CHACHA20_POLY1305).ok()?.into()))
}

fn decrypt(key: &LessSafeKey, id: SecretId<'_>, encrypted: &str) -> Option<String> {
    let mut bytes = hex::decode(encrypted).ok()?;
    let (nonce, rest) = bytes.split_at_mut_checked(NONCE_LEN)?;
    let nonce = Nonce::try_assume_unique_for_key(nonce).ok()?;

    let value = key.open_in_place(nonce, id.to_aad(), rest).ok()?;
    String::from_utf8(value.to_vec()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_can_be_decrypted_only_for_its_handler_and_name() {
        let key = SecretsKey::parse(&"k".repeat(32)).unwrap();
        let id = SecretId { handler: "acme/orders", name: "TOKEN" };
        let encrypted = key.encrypt(id, "the value").unwrap();

        assert_eq!(key.decrypt(id, &encrypted).as_deref(), Some("the value"));
        assert_eq!(key.decrypt(SecretId { handler: "beta/orders", ..id }, &encrypted), None);
        assert_eq!(key.decrypt(SecretId { name: "OTHER", ..id }, &encrypted), None);
        assert_ne!(key.encrypt(id, "the value").unwrap(), encrypted, "a nonce was used twice");
    }

    #[test]
    fn a_secret_whose_key_included_the_byte_order_mark_still_opens() {
        let (old, new) = ("k".repeat(32), "n".repeat(32));
        let id = SecretId { handler: "acme/orders", name: "TOKEN" };
        let current = derive(&format!("\u{feff}{old}")).unwrap();
        let with_mark = SecretsKey { current, earlier: Vec::new(), is_rotating: false };
        let encrypted = with_mark.encrypt(id, "the value").unwrap();

        let file = tempfile::NamedTempFile::new().unwrap();
        for text in [format!("\u{feff}{old}\r\n"), format!("\u{feff}{new},{old}"), old] {
            std::fs::write(&file, &text).unwrap();
            let key = SecretsKey::read(&Secret::File(file.path().into())).unwrap();
            assert_eq!(key.decrypt(id, &encrypted).as_deref(), Some("the value"), "{text:?}");
        }
    }
}
