//! The secrets of one handler: encrypted as the store has them, and decrypted as the handler gets
//! them.

use std::collections::BTreeMap;

use pumphouse_contract::Timestamp;
use pumphouse_sandbox::SecretText;
use serde::{Deserialize, Serialize};

use super::key::{SecretId, SecretsKey};

pub(super) const DAMAGED: &str = "the handler's secrets in the store are damaged";

/// The secrets by name. The store keeps them as JSON.
pub(crate) type Document = BTreeMap<String, Entry>;

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// Encrypted.
    pub(crate) value: String,
    pub(crate) updated_at: Timestamp,
    pub(crate) updated_by: String,
}

/// The secrets that a tenant has set for one handler.
#[derive(Default)]
pub(crate) struct DecryptedSecrets {
    pub(crate) values: BTreeMap<String, SecretText>,
    /// The names of the secrets that this host can't decrypt.
    pub(crate) unreadable: Vec<String>,
    /// Why secrets are missing.
    pub(super) problem: Option<String>,
}

impl DecryptedSecrets {
    pub(super) fn damaged() -> Self {
        Self { problem: Some(DAMAGED.to_owned()), ..Self::default() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.values.is_empty() && self.problem.is_none()
    }

    /// The names of all secrets, including those that this host can't decrypt.
    pub(crate) fn names(&self) -> impl Iterator<Item = &String> {
        self.values.keys().chain(&self.unreadable)
    }

    pub(super) fn decrypt(handler: &str, document: &Document, key: Option<&SecretsKey>) -> Self {
        let mut secrets = Self::default();
        for (name, entry) in document {
            match key.and_then(|key| key.decrypt(SecretId { handler, name }, &entry.value)) {
                Some(value) => drop(secrets.values.insert(name.clone(), SecretText::new(value))),
                None => secrets.unreadable.push(name.clone()),
            }
        }

        if !secrets.unreadable.is_empty() {
            let cause = if key.is_some() { "is wrong" } else { "is not set" };
            secrets.problem = Some(format!(
                "can't decrypt {}, because host.secrets_key {cause} on this host; the operator \
                 must give it the key that encrypted the secrets",
                secrets.unreadable.join(", ")
            ));
        }
        secrets
    }
}
