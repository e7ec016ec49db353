//! Identifies a component by its bytes.

use std::fmt;

use pumphouse_contract::names::short_digest;
use serde::{Deserialize, Serialize};
use sha2::Sha256;
use utoipa::ToSchema;

const DIGEST_LENGTH: usize = 64;

/// The SHA-256 of a component, in lowercase hexadecimal digits. It is a safe file name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, ToSchema)]
#[serde(try_from = "String")]
#[schema(value_type = String, pattern = "^[0-9a-f]{64}$")]
pub struct Digest(String);

impl Digest {
    /// The digest of a whole component.
    #[must_use]
    pub fn of(component: &[u8]) -> Self {
        let mut hasher = Hasher::default();
        hasher.update(component);
        hasher.finish()
    }

    /// All digits.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Enough digits to distinguish versions.
    #[must_use]
    pub fn short(&self) -> &str {
        short_digest(&self.0)
    }
}

impl TryFrom<String> for Digest {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let is_digit = |byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
        if text.len() == DIGEST_LENGTH && text.bytes().all(is_digit) {
            Ok(Self(text))
        } else {
            Err("expected a SHA-256 digest of 64 lowercase hexadecimal digits")
        }
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

/// Computes the [`Digest`] of a component that arrives in pieces.
#[derive(Debug, Default)]
pub struct Hasher(Sha256);

impl Hasher {
    /// Adds the next piece.
    pub fn update(&mut self, bytes: &[u8]) {
        sha2::Digest::update(&mut self.0, bytes);
    }

    /// The digest of all pieces.
    #[must_use]
    pub fn finish(self) -> Digest {
        let bytes = sha2::Digest::finalize(self.0);
        Digest(bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat())
    }
}
