//! Changes the documents in the store.

use pumphouse_admin::{ValueError, ValueKind};
use pumphouse_config::Config;
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::store::StoreError;

use super::TenantValues;
use super::document::{DAMAGED, Document};
use super::key::{SecretId, SecretsKey};

/// An attempt fails only if another change of the same handler succeeds.
const MAX_ATTEMPTS: usize = 20;

impl TenantValues {
    /// A handler's document and its revision.
    pub(crate) async fn read(&self, handler: &str) -> Result<(Document, Option<i64>), ValueError> {
        let Some(stored) = self.store.read(vec![handler.to_owned()]).await?.pop() else {
            return Ok((Document::new(), None));
        };

        let document = serde_json::from_str(&stored.document);
        Ok((document.map_err(|_| ValueError::Conflict(DAMAGED.to_owned()))?, Some(stored.revision)))
    }

    /// Changes a handler's document. Starts again if somebody else has changed it meanwhile.
    pub(crate) async fn edit(
        &self,
        handler: &str,
        change: impl Fn(&mut Document) -> Result<(), ValueError>,
    ) -> Result<(), ValueError> {
        for _ in 0..MAX_ATTEMPTS {
            let (old, revision) = self.read(handler).await?;
            let mut new = old.clone();
            change(&mut new)?;

            let text = serde_json::json!(new).to_string();
            if new == old || self.store.write(handler.to_owned(), revision, text).await? {
                return Ok(());
            }
        }
        Err(ValueError::Conflict("too many concurrent changes of this handler; try again".into()))
    }

    /// Returns whether the tenant had values. Leaves empty documents, because other hosts would
    /// restore missing ones.
    pub(crate) async fn erase_tenant(&self, tenant: &str) -> Result<bool, StoreError> {
        let empty = serde_json::json!(Document::new()).to_string();
        let mut had_values = false;
        loop {
            self.refresh().await?;
            let mut handlers = self.handlers_with_values();
            handlers.retain(|handler| tenant_of(handler) == tenant);
            if handlers.is_empty() {
                return Ok(had_values);
            }

            had_values = true;
            let revisions = self.store.revisions().await?;
            for handler in handlers {
                let revision = revisions.get(&handler).copied();
                self.store.write(handler, revision, empty.clone()).await?;
            }
        }
    }

    /// Encrypts a new secret. Refuses if this host can't decrypt any of the existing ones, because
    /// the other hosts then couldn't decrypt the new one.
    pub(crate) async fn encrypt(
        &self,
        config: &Config,
        id: SecretId<'_>,
        value: &str,
    ) -> Result<String, ValueError> {
        let Some(key) = &self.key else {
            return Err(ValueError::Conflict(
                "this host has no key to encrypt secrets; the operator must create one with \
                 `openssl rand -hex 32`, give it to every host as host.secrets_key, and restart them"
                    .to_owned(),
            ));
        };

        self.refresh().await?;
        let all: Vec<_> = config.handlers.keys().filter_map(|name| self.of(name)).collect();
        let has_unreadable = all.iter().any(|values| !values.unreadable.is_empty());
        if has_unreadable && all.iter().all(|values| values.secrets.is_empty()) {
            return Err(ValueError::Conflict(
                "this host's key can't decrypt the secrets in the store; the operator must correct \
                 host.secrets_key, or unset all secrets if their key is lost"
                    .to_owned(),
            ));
        }

        encrypt(key, id, value)
    }

    /// Encrypts all secrets that have an earlier key again. Fails only if the store does.
    pub(crate) async fn encrypt_with_current_key(&self) -> Result<(), ValueError> {
        let Some(key) = &self.key else { return Ok(()) };

        let mut is_complete = true;
        for handler in self.store.revisions().await?.into_keys() {
            match self.edit(&handler, |document| encrypt_again(key, &handler, document)).await {
                Ok(()) => {}
                Err(error @ ValueError::Store(_)) => return Err(error),
                Err(error) => {
                    is_complete = false;
                    tracing::error!(handler, %error, "secrets not encrypted again; keep the old key");
                }
            }
        }

        // The operator removes the old key after this line.
        if is_complete {
            tracing::info!(target: "pumphouse::audit", "secrets encrypted with the current key");
        }
        Ok(())
    }
}

fn encrypt_again(
    key: &SecretsKey,
    handler: &str,
    document: &mut Document,
) -> Result<(), ValueError> {
    for (name, entry) in document.iter_mut().filter(|(_, it)| it.kind == ValueKind::Secret) {
        let id = SecretId { handler, name };
        if let Some(value) = key.decrypt_with_earlier(id, &entry.value) {
            entry.value = encrypt(key, id, &value)?;
        }
    }
    Ok(())
}

fn encrypt(key: &SecretsKey, id: SecretId<'_>, value: &str) -> Result<String, ValueError> {
    let failure = || ValueError::Conflict("the host has no random numbers; try again".to_owned());
    key.encrypt(id, value).ok_or_else(failure)
}
