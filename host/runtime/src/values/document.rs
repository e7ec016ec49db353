//! The values of one handler, as the store has them and as the handler gets them.

use std::collections::BTreeMap;

use pumphouse_admin::ValueKind;
use pumphouse_contract::Timestamp;
use pumphouse_sandbox::SecretText;
use serde::{Deserialize, Serialize};

use super::key::{SecretId, SecretsKey};

pub(crate) const DAMAGED: &str = "the handler's settings and secrets in the store are damaged";

/// The values by name. The store keeps them as JSON.
pub(crate) type Document = BTreeMap<String, Entry>;

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) kind: ValueKind,
    /// Encrypted, if it is a secret.
    pub(crate) value: String,
    pub(crate) updated_at: Timestamp,
    pub(crate) updated_by: String,
}

/// What a tenant has set for one handler, decrypted.
#[derive(Default)]
pub(crate) struct HandlerValues {
    pub(crate) settings: BTreeMap<String, String>,
    pub(crate) secrets: BTreeMap<String, SecretText>,
    /// The names of the secrets that this host can't decrypt.
    pub(crate) unreadable: Vec<String>,
    /// Why values are missing.
    pub(crate) problem: Option<String>,
}

impl HandlerValues {
    pub(crate) fn missing(problem: String) -> Self {
        Self { problem: Some(problem), ..Self::default() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.settings.is_empty() && self.secrets.is_empty() && self.problem.is_none()
    }

    pub(crate) fn decrypt(handler: &str, document: &Document, key: Option<&SecretsKey>) -> Self {
        let mut values = Self::default();
        for (name, entry) in document {
            if entry.kind == ValueKind::Setting {
                values.settings.insert(name.clone(), entry.value.clone());
                continue;
            }

            match key.and_then(|key| key.decrypt(SecretId { handler, name }, &entry.value)) {
                Some(secret) => drop(values.secrets.insert(name.clone(), SecretText::new(secret))),
                None => values.unreadable.push(name.clone()),
            }
        }

        if !values.unreadable.is_empty() {
            let cause = if key.is_some() { "is wrong" } else { "is not set" };
            values.problem = Some(format!(
                "can't decrypt {}, because host.secrets_key {cause} on this host; the operator \
                 must give it the key that encrypted the secrets",
                values.unreadable.join(", ")
            ));
        }
        values
    }
}
