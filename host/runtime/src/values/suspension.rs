//! Records which tenants are suspended. See ADR 61.
//!
//! The record is a document with the name `TENANT/`, which no handler has. So it reaches every host
//! together with the tenant's secrets, and survives the same failures of the store.

use std::sync::Arc;

use pumphouse_admin::{TenantSuspended, ValueKind};
use pumphouse_contract::Timestamp;
use pumphouse_contract::store::StoreError;

use super::document::{Document, Entry};
use super::{HandlerValues, TenantValues};

/// Why a tenant's handlers and tokens don't work.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Suspension {
    /// No living host had the tenant. Its hosts may only have stopped.
    NoHost,
    /// Its last host has loaded a configuration without it.
    Removed,
}

impl Suspension {
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::NoHost => "no-host",
            Self::Removed => "removed",
        }
    }

    fn to_document(self) -> Document {
        let entry = Entry {
            kind: ValueKind::Setting,
            value: String::new(),
            updated_at: Timestamp(0),
            updated_by: String::new(),
        };
        [(self.label().to_owned(), entry)].into()
    }
}

impl TenantValues {
    /// A record that is lost or unreadable counts as a removal.
    pub(crate) fn suspension(&self, tenant: &str) -> Option<Suspension> {
        let known = self.known.lock();
        let record = &known.handlers.get(&record_name(tenant))?.values;
        if record.settings.contains_key(Suspension::NoHost.label()) {
            return Some(Suspension::NoHost);
        }
        (!record.is_empty()).then_some(Suspension::Removed)
    }

    /// Returns false, and writes nothing, if the tenant's suspension is no longer `old`.
    pub(crate) async fn replace_suspension(
        &self,
        tenant: &str,
        old: Option<Suspension>,
        new: Option<Suspension>,
    ) -> Result<bool, StoreError> {
        let name = record_name(tenant);
        let revision = self.known.lock().revision_of(&name);
        let document = serde_json::json!(new.map(Suspension::to_document).unwrap_or_default());

        let is_replaced = self.suspension(tenant) == old
            && self.store.write(name, revision, document.to_string()).await?;
        self.refresh().await?;
        Ok(is_replaced)
    }

    /// Replaces the values of a suspended tenant's handlers, and blocks their calls.
    pub(super) fn placeholder_if_suspended(&self, tenant: &str) -> Option<Arc<HandlerValues>> {
        self.suspension(tenant)?;
        Some(Arc::new(HandlerValues::missing(TenantSuspended(tenant).to_string())))
    }

    pub(crate) fn suspended_tenants(&self) -> Vec<String> {
        let names = self.nonempty_documents();
        names.iter().filter_map(|name| name.strip_suffix('/')).map(str::to_owned).collect()
    }

    /// Includes the handlers whose values are lost or damaged.
    pub(crate) fn handlers_with_values(&self) -> Vec<String> {
        self.nonempty_documents().into_iter().filter(|name| !name.ends_with('/')).collect()
    }
}

fn record_name(tenant: &str) -> String {
    format!("{tenant}/")
}
