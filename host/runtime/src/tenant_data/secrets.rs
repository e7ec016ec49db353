//! The secrets that tenants have set. The store has one encrypted document for each handler.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_admin::ValueError;
use pumphouse_config::Config;
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::store::StoreError;
use pumphouse_store::secrets::{Secrets, StoredSecrets};
use pumphouse_store::signups::{MAX_SIGNUPS, SignupQuery, Signups};

use super::Generation;
use super::document::{DAMAGED, DecryptedSecrets, Document};
use super::key::{SecretId, SecretsKey};
use super::missing::Missing;
use crate::state_folder::last_known::LastKnownFile;

/// A starting host reads all documents. This limit keeps each of its requests short.
const MAX_DOCUMENTS_PER_READ: usize = 100;
/// How often to try a change of a handler's secrets. An attempt is repeated only if another change
/// of the same handler's secrets came first.
const MAX_ATTEMPTS: usize = 20;

pub(crate) struct KnownSecrets {
    store: Arc<dyn Secrets>,
    /// The tenant on a plan whose data this is. `None` stands for all tenants in files.
    only: Option<String>,
    key: Option<Arc<SecretsKey>>,
    last_known: Arc<LastKnownFile>,
    generation: Generation,
    known: Mutex<Known>,
    /// Locked while the store is read, so that an older answer can't replace a newer one.
    refreshing: tokio::sync::Mutex<()>,
}

struct Known {
    handlers: BTreeMap<String, (StoredSecrets, Arc<DecryptedSecrets>)>,
    missing: Missing,
}

// The methods that keep this host's copy up to date.
impl KnownSecrets {
    pub(super) fn new(
        store: Arc<dyn Secrets>,
        only: Option<&str>,
        key: Option<Arc<SecretsKey>>,
        last_known: &Arc<LastKnownFile>,
        generation: &Generation,
    ) -> Self {
        let missing = Missing::new(last_known.read(|known| known.handlers_with_secrets.clone()));
        Self {
            store,
            only: only.map(str::to_owned),
            key,
            last_known: last_known.clone(),
            generation: generation.clone(),
            known: Mutex::new(Known { handlers: BTreeMap::new(), missing }),
            refreshing: tokio::sync::Mutex::default(),
        }
    }

    pub(super) fn key(&self) -> Option<Arc<SecretsKey>> {
        self.key.clone()
    }

    /// A handler's secrets. If some are missing, also returns the reason why the handler must wait.
    pub(super) fn of(&self, handler: &str) -> (Arc<DecryptedSecrets>, Option<String>) {
        let known = self.known.lock();
        match known.handlers.get(handler) {
            Some((_, secrets)) => (secrets.clone(), secrets.problem.clone()),
            None => (Arc::default(), known.missing.problem_of(handler)),
        }
    }

    /// The handlers that have secrets, including lost and damaged ones.
    pub(super) fn handlers(&self) -> BTreeSet<String> {
        let known = self.known.lock();
        let with_secrets = known.handlers.iter().filter(|(_, (_, secrets))| !secrets.is_empty());
        with_secrets.map(|(name, _)| name).chain(known.missing.handlers()).cloned().collect()
    }

    /// Whether one of the tenant's handlers has secrets.
    pub(crate) fn has_tenant(&self, tenant: &str) -> bool {
        self.handlers().iter().any(|handler| tenant_of(handler) == tenant)
    }

    pub(super) fn record_failure(&self, error: &StoreError) {
        self.known.lock().missing.record_failure(error);
    }

    /// Reads the documents that have changed.
    pub(super) async fn refresh(&self) -> Result<(), StoreError> {
        let _refreshing = self.refreshing.lock().await;
        let revisions = match &self.only {
            Some(tenant) => self.store.revisions_of(tenant.clone()).await?,
            None => {
                let revisions = self.store.revisions().await?;
                self.restore_lost(&revisions).await?;
                revisions
            }
        };

        let outdated = self.known.lock().outdated(&revisions);
        let mut changes = Vec::new();
        for handlers in outdated.chunks(MAX_DOCUMENTS_PER_READ) {
            for stored in self.store.read(handlers.to_vec()).await? {
                let secrets = Arc::new(self.decrypt_stored(&stored));
                changes.push((stored.handler.clone(), (stored, secrets)));
            }
        }

        let mut known = self.known.lock();
        let has_found_missing = known.missing.record_answer(|name| revisions.contains_key(name));
        if has_found_missing || !changes.is_empty() {
            known.handlers.extend(changes);
            drop(known);

            let names = self.handlers();
            self.last_known.update(|known| known.handlers_with_secrets = Some(names));
            self.generation.advance();
        }
        Ok(())
    }

    /// Writes this host's copies of lost documents back to the store. Never replaces a document
    /// that another host has added meanwhile.
    async fn restore_lost(&self, revisions: &BTreeMap<String, i64>) -> Result<(), StoreError> {
        let lost = self.known.lock().lost(revisions);
        for StoredSecrets { handler, document, .. } in lost {
            if self.store.write(handler.clone(), None, document).await? {
                tracing::warn!(handler, "lost secrets restored in the store");
            }
        }
        Ok(())
    }

    fn decrypt_stored(&self, stored: &StoredSecrets) -> DecryptedSecrets {
        let handler = &stored.handler;
        let secrets = match serde_json::from_str(&stored.document) {
            Ok(document) => self.decrypt(handler, &document),
            Err(_) => DecryptedSecrets::damaged(),
        };

        if let Some(problem) = &secrets.problem {
            tracing::error!(handler, problem, "secret or setting not readable");
        }
        secrets
    }

    pub(crate) fn decrypt(&self, handler: &str, document: &Document) -> DecryptedSecrets {
        DecryptedSecrets::decrypt(handler, document, self.key.as_deref())
    }
}

impl Known {
    /// The handlers whose documents must be read.
    fn outdated(&self, revisions: &BTreeMap<String, i64>) -> Vec<String> {
        let known_revision = |name: &str| self.handlers.get(name).map(|(it, _)| it.revision);
        let outdated = revisions.iter().filter(|(name, new)| known_revision(name) != Some(**new));
        outdated.map(|(name, _)| name.clone()).collect()
    }

    /// The documents with secrets that the store no longer has.
    fn lost(&self, revisions: &BTreeMap<String, i64>) -> Vec<StoredSecrets> {
        let with_secrets = self.handlers.values().filter(|(_, secrets)| !secrets.is_empty());
        let documents = with_secrets.map(|(stored, _)| stored);
        documents.filter(|it| !revisions.contains_key(&it.handler)).cloned().collect()
    }
}

// The methods that change the secrets in the store.
impl KnownSecrets {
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

    /// Erases a tenant's secrets, and returns whether there were any. Writes empty documents
    /// instead of deleting them, because other hosts would take a deleted document for lost, and
    /// write their copy back.
    pub(crate) async fn erase_tenant(&self, tenant: &str) -> Result<bool, StoreError> {
        let empty = serde_json::json!(Document::new()).to_string();
        let mut had_secrets = false;
        loop {
            self.refresh().await?;
            let mut handlers = self.handlers();
            handlers.retain(|handler| tenant_of(handler) == tenant);
            if handlers.is_empty() {
                return Ok(had_secrets);
            }

            had_secrets = true;
            let revisions = self.store.revisions().await?;
            for handler in handlers {
                let revision = revisions.get(&handler).copied();
                self.store.write(handler, revision, empty.clone()).await?;
            }
        }
    }

    /// Encrypts a new secret. Refuses if the configured handlers have secrets, and this host can
    /// decrypt none of them. This host's key is then probably wrong, and the other hosts couldn't
    /// decrypt the new secret.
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
        let all: Vec<_> = config.handlers.keys().map(|name| self.of(name).0).collect();
        let has_unreadable = all.iter().any(|secrets| !secrets.unreadable.is_empty());
        if has_unreadable && all.iter().all(|secrets| secrets.values.is_empty()) {
            return Err(ValueError::Conflict(
                "this host's key can't decrypt the secrets in the store; the operator must correct \
                 host.secrets_key, or unset all secrets if their key is lost"
                    .to_owned(),
            ));
        }

        encrypt(key, id, value)
    }

    /// Finds the secrets that were encrypted with an earlier key, and encrypts them with the
    /// current key. Fails only if the store fails.
    pub(crate) async fn encrypt_with_current_key(
        &self,
        signups: &dyn Signups,
    ) -> Result<(), ValueError> {
        let Some(key) = self.key.as_ref().filter(|key| key.has_earlier_keys()) else {
            return Ok(());
        };

        let mut handlers = Vec::from_iter(self.store.revisions().await?.into_keys());
        let query = SignupQuery { limit: MAX_SIGNUPS as usize, ..SignupQuery::default() };
        for signup in signups.list(query).await? {
            handlers.extend(self.store.revisions_of(signup.name).await?.into_keys());
        }

        let mut is_complete = true;
        for handler in handlers {
            match self.edit(&handler, |document| encrypt_again(key, &handler, document)).await {
                Ok(()) => {}
                Err(error @ ValueError::Store(_)) => return Err(error),
                Err(error) => {
                    is_complete = false;
                    tracing::error!(handler, %error, "secrets not encrypted again; keep the old key");
                }
            }
        }

        // This log line tells the operator that the old key can be removed, so it must not appear
        // while a secret still needs that key.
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
    for (name, entry) in document {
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
