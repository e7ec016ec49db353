//! This host's copy of what tenants have put into the store: the code and the settings that each
//! handler should have, its secrets, and the tenants' suspensions and resets.
//!
//! If the store fails, the host keeps using its copy. If the store loses something, the host writes
//! its copy back. See ADR 49.
//!
//! One copy has all tenants in files. Each awake tenant on a plan has a separate one, which is never
//! written back, because the tenant may have been erased.

mod document;
mod histories;
mod key;
mod missing;
mod records;
mod secrets;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::future::join;
use pumphouse_admin::TenantSuspended;
use pumphouse_config::Config;
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::store::StoreError;
use pumphouse_store::Store;
use pumphouse_store::signups::{Signup, SignupState};
use pumphouse_store::tenants::{Suspension, TenantRecord};

pub(crate) use self::document::{DecryptedSecrets, Document, Entry};
pub(crate) use self::histories::CodeAndSettings;
use self::histories::KnownHistories;
pub(crate) use self::key::SecretId;
use self::key::SecretsKey;
use self::records::KnownRecords;
use self::secrets::KnownSecrets;
use crate::state_folder::last_known::{LastKnown, LastKnownFile};

/// The data of all tenants in files, or of one on a plan, as far as this host knows.
pub(crate) struct TenantData {
    pub(crate) records: KnownRecords,
    pub(crate) secrets: KnownSecrets,
    pub(crate) histories: KnownHistories,
    generation: Generation,
}

/// What a tenant has given one handler.
pub(crate) struct HandlerData {
    /// The code and the settings that the handler should have. The store's error, if the store has
    /// never answered.
    pub(crate) desired: Result<Arc<CodeAndSettings>, StoreError>,
    pub(crate) secrets: Arc<DecryptedSecrets>,
    /// Why the handler must not be called: its tenant is suspended, or values are missing.
    pub(crate) blocked_by: Option<String>,
}

/// Counts the changes of the copy, so that readers can skip their work while there are none.
#[derive(Clone, Default)]
struct Generation(Arc<AtomicU64>);

impl Generation {
    fn advance(&self) {
        self.0.fetch_add(1, Ordering::SeqCst);
    }
}

impl TenantData {
    /// Reads `host.secrets_key`, and all tenants' data from the store. If the store fails, the host
    /// still starts, but the handlers that may have settings or secrets wait for them.
    pub(crate) async fn load(
        config: &Config,
        store: &Store,
        last_known: &Arc<LastKnownFile>,
    ) -> crate::error::Result<Self> {
        let key = config.host.secrets_key.as_ref().map(SecretsKey::read).transpose()?;
        let generation = Generation::default();
        let data = Self {
            records: KnownRecords::new(store.tenants.clone(), None, last_known, &generation),
            secrets: KnownSecrets::new(
                store.secrets.clone(),
                None,
                key.map(Arc::new),
                last_known,
                &generation,
            ),
            histories: KnownHistories::new(store.versions.clone(), None, last_known, &generation),
            generation,
        };

        if let Err(error) = data.refresh().await {
            tracing::warn!(%error, "tenants' settings and secrets not readable");
        }
        Ok(data)
    }

    /// Reads the data of a tenant on a plan. Its record never changes, because the host loads the
    /// tenant again instead.
    pub(crate) async fn load_signup(
        &self,
        store: &Store,
        signup: &Signup,
    ) -> Result<Self, StoreError> {
        let record = TenantRecord {
            suspension: (signup.state != SignupState::Active).then_some(Suspension::ByOperator),
            reset_id: Some(signup.reset_id),
            id: signup.id,
        };
        let tenant_records = [(signup.name.clone(), record)].into();
        let known = Arc::new(LastKnownFile::in_memory(LastKnown {
            tenant_records,
            ..LastKnown::default()
        }));

        let (only, key, generation) =
            (Some(&*signup.name), self.secrets.key(), Generation::default());
        let data = Self {
            records: KnownRecords::new(store.tenants.clone(), only, &known, &generation),
            secrets: KnownSecrets::new(store.secrets.clone(), only, key, &known, &generation),
            histories: KnownHistories::new(store.versions.clone(), only, &known, &generation),
            generation,
        };
        data.refresh().await?;
        Ok(data)
    }

    /// A number that increases whenever [`Self::of`] may give another answer. Read the number
    /// before you call `of`, so that you can't miss a change between the two calls.
    pub(crate) fn generation(&self) -> u64 {
        self.generation.0.load(Ordering::SeqCst)
    }

    pub(crate) fn of(&self, handler: &str) -> HandlerData {
        let tenant = tenant_of(handler);
        let suspension =
            self.records.suspension(tenant).map(|why| TenantSuspended(tenant, why).to_string());
        let (desired, missing_settings) = self.histories.of(handler);
        let (secrets, missing_secrets) = self.secrets.of(handler);

        let blocked_by = suspension.or(missing_secrets).or(missing_settings);
        HandlerData { desired, secrets, blocked_by }
    }

    /// Reads everything that has changed. The secrets are read even if the histories can't be, so
    /// that a revocation still applies.
    pub(crate) async fn refresh(&self) -> Result<(), StoreError> {
        // A version may need a secret that was set just before its deployment. So the secrets are
        // read once more before a changed history takes effect.
        let before_changes = async || drop(self.refresh_records_and_secrets().await);
        let (histories, access) =
            join(self.histories.refresh(before_changes), self.refresh_records_and_secrets()).await;
        access.and(histories)
    }

    /// Like [`Self::refresh`], but leaves out the histories.
    pub(crate) async fn refresh_records_and_secrets(&self) -> Result<(), StoreError> {
        let refresh = async {
            self.records.refresh().await?;
            self.secrets.refresh().await
        };
        refresh.await.inspect_err(|error| self.secrets.record_failure(error))
    }

    /// The handlers that have settings or secrets, including those that the store has lost.
    pub(crate) fn handlers_with_values(&self) -> BTreeSet<String> {
        &self.secrets.handlers() | &self.histories.handlers_with_settings()
    }
}
