//! This host's copy of the code and the settings that each handler should have. They come from the
//! handler's history in the store.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::store::StoreError;
use pumphouse_store::versions::{DesiredState, History, Settings, Snapshot, Versions};

use super::Generation;
use super::missing::Missing;
use crate::state_folder::last_known::LastKnownFile;

/// The code and the settings that a handler should have now. `state` names the code. Both come from
/// the same write to the store, so the settings always belong to that code.
#[derive(Default)]
pub(crate) struct CodeAndSettings {
    pub(crate) state: DesiredState,
    pub(crate) settings: Arc<Settings>,
    /// Why the settings are missing.
    problem: Option<String>,
}

pub(crate) struct KnownHistories {
    store: Arc<dyn Versions>,
    /// The tenant on a plan whose data this is. `None` stands for all tenants in files.
    only: Option<String>,
    last_known: Arc<LastKnownFile>,
    generation: Generation,
    known: Mutex<Known>,
    /// Locked while the store is read, so that an older answer can't replace a newer one.
    refreshing: tokio::sync::Mutex<()>,
}

struct Known {
    handlers: BTreeMap<String, Arc<CodeAndSettings>>,
    missing: Missing,
}

impl KnownHistories {
    pub(super) fn new(
        store: Arc<dyn Versions>,
        only: Option<&str>,
        last_known: &Arc<LastKnownFile>,
        generation: &Generation,
    ) -> Self {
        let missing = Missing::new(last_known.read(|known| known.handlers_with_settings.clone()));
        Self {
            store,
            only: only.map(str::to_owned),
            last_known: last_known.clone(),
            generation: generation.clone(),
            known: Mutex::new(Known { handlers: BTreeMap::new(), missing }),
            refreshing: tokio::sync::Mutex::default(),
        }
    }

    /// The code and the settings that a handler should have. If its settings are missing, also
    /// returns the reason why the handler must wait.
    pub(super) fn of(
        &self,
        handler: &str,
    ) -> (Result<Arc<CodeAndSettings>, StoreError>, Option<String>) {
        let known = self.known.lock();
        let desired = match known.missing.first_read_error() {
            Some(error) => Err(error.clone()),
            None => Ok(known.handlers.get(handler).cloned().unwrap_or_default()),
        };
        let unreadable = desired.as_ref().ok().and_then(|it| it.problem.clone());
        (desired, unreadable.or_else(|| known.missing.problem_of(handler)))
    }

    pub(super) fn handlers_with_settings(&self) -> BTreeSet<String> {
        let known = self.known.lock();
        let with_settings =
            known.handlers.iter().filter(|(_, it)| it.state.settings_digest.is_some());
        with_settings.map(|(name, _)| name).chain(known.missing.handlers()).cloned().collect()
    }

    /// Updates this host's copy from the store, which takes one request if nothing has changed. If
    /// a history has changed, calls `before_changes` before the change takes effect.
    pub(super) async fn refresh(
        &self,
        before_changes: impl AsyncFnOnce(),
    ) -> Result<(), StoreError> {
        let _refreshing = self.refreshing.lock().await;
        let handlers = self.read_all().await;
        let handlers = handlers.inspect_err(|it| self.known.lock().missing.record_failure(it))?;

        let has_changes = !is_same(&handlers, &self.known.lock().handlers);
        if has_changes {
            before_changes().await;
        }

        let mut known = self.known.lock();
        let has_found_missing = known.missing.record_answer(|name| handlers.contains_key(name));
        known.handlers = handlers;
        drop(known);

        if has_changes || has_found_missing {
            let names = self.handlers_with_settings();
            self.last_known.update(|known| known.handlers_with_settings = Some(names));
            self.generation.advance();
        }
        Ok(())
    }

    async fn list(&self) -> Result<BTreeMap<String, DesiredState>, StoreError> {
        match &self.only {
            Some(tenant) => self.store.list_of(tenant.clone()).await,
            None => Ok(self.store.list().await?.value),
        }
    }

    /// Reads the current code and settings of every handler. Returns the same `Arc` as before for a
    /// handler that hasn't changed, because `is_same` compares the pointers.
    async fn read_all(&self) -> Result<BTreeMap<String, Arc<CodeAndSettings>>, StoreError> {
        let states = self.list().await?;
        let known = self.known.lock().handlers.clone();

        let mut handlers = BTreeMap::new();
        for (name, old) in &known {
            if self.only.is_none() && !states.contains_key(name) && !old.settings.is_empty() {
                self.restore_lost(name, &old.settings).await?;
                handlers.insert(name.clone(), old.clone());
            }
        }
        for (name, state) in states {
            let current = match known.get(&name) {
                Some(old) if old.state == state && old.problem.is_none() => old.clone(),
                old => self.read_code_and_settings(&name, state, old).await?,
            };
            handlers.insert(name, current);
        }
        Ok(handlers)
    }

    /// Reads the settings that belong to a new state. If the store works but can't read this
    /// handler's history, the handler keeps `old`, or waits if it has nothing older. Fails if the
    /// whole store is unavailable.
    async fn read_code_and_settings(
        &self,
        handler: &str,
        state: DesiredState,
        old: Option<&Arc<CodeAndSettings>>,
    ) -> Result<Arc<CodeAndSettings>, StoreError> {
        if state.settings_digest.is_none() {
            return Ok(Arc::new(CodeAndSettings { state, ..CodeAndSettings::default() }));
        }

        let error = match self.store.history(handler).await {
            Ok(Snapshot { value: History { desired: state, settings, .. }, .. }) => {
                return Ok(Arc::new(CodeAndSettings {
                    state,
                    settings: Arc::new(settings),
                    problem: None,
                }));
            }
            Err(error) => error,
        };
        // If this request fails too, the problem is the whole store, and not this one history.
        self.list().await?;

        let problem = Some(format!("can't read the tenant's settings: {}", error.text));
        Ok(old.cloned().unwrap_or_else(|| {
            Arc::new(CodeAndSettings { state, problem, ..CodeAndSettings::default() })
        }))
    }

    /// Writes this host's copy of a handler's lost settings back to the store. Never replaces a
    /// history that another host has added meanwhile.
    async fn restore_lost(&self, handler: &str, settings: &Settings) -> Result<(), StoreError> {
        if self.store.replace(handler, 0, &History::with_settings(settings.clone())).await? {
            tracing::warn!(handler, "lost settings restored in the store");
        }
        Ok(())
    }

    /// Deletes a tenant's versions and settings. Returns whether there were any.
    pub(crate) async fn erase_tenant(&self, tenant: &str) -> Result<bool, StoreError> {
        // If the store has lost a history, its handler stays blocked until the store has a new
        // history. So write an empty history in place of each lost one. Otherwise the handler would
        // also be blocked for a later tenant with the same name.
        let mut handlers = self.handlers_with_settings();
        handlers.retain(|handler| tenant_of(handler) == tenant);
        for handler in &handlers {
            self.store.replace(handler, 0, &History::with_settings(Settings::new())).await?;
        }

        let had_data = self.store.erase_tenant(tenant).await?;
        self.refresh(async || ()).await?;
        Ok(had_data || !handlers.is_empty())
    }
}

fn is_same(
    a: &BTreeMap<String, Arc<CodeAndSettings>>,
    b: &BTreeMap<String, Arc<CodeAndSettings>>,
) -> bool {
    a.keys().eq(b.keys()) && a.values().zip(b.values()).all(|(a, b)| Arc::ptr_eq(a, b))
}
