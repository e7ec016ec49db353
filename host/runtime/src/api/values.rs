//! Lists, sets and unsets a tenant's settings and secrets for the admin API.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_admin::{
    DeploymentError, ValueChange, ValueError, ValueInfo, ValueKind, ValueResult, ValuesPort,
};
use pumphouse_store::versions::{ChangeError, History, Setting};

use super::deployer::Deployer;
use super::value_limits;
use crate::handlers::grants;
use crate::services::Services;
use crate::services::changes::log_value_change;
use crate::tenant_data::{Document, Entry, SecretId};

/// The most attempts to change a setting. An attempt is repeated only if the handler's history has
/// changed meanwhile, for example through another host.
const MAX_ATTEMPTS: usize = 10;

type Result<T> = std::result::Result<T, ValueError>;

pub(super) struct ValuesApi {
    services: Services,
    deployer: Arc<Deployer>,
    /// One lock for each handler, held while one of its settings changes. Each change starts an
    /// instance as a check. Of several concurrent changes, the store would accept only one, and the
    /// others would have to repeat their checks.
    setting_locks: Mutex<HashMap<String, Arc<tokio::sync::Mutex<()>>>>,
}

impl ValuesApi {
    pub(super) fn new(services: Services, deployer: Arc<Deployer>) -> Self {
        Self { services, deployer, setting_locks: Mutex::default() }
    }

    async fn read_history(&self, handler: &str) -> Result<History> {
        Ok(self.services.store.versions.history(handler).await?.value)
    }

    async fn list_settings(&self, handler: &str) -> Result<Vec<ValueInfo>> {
        let describe = |(name, Setting { value, updated_at, updated_by })| ValueInfo {
            name,
            value: Some(value),
            updated_at,
            updated_by,
            problem: None,
        };
        Ok(self.read_history(handler).await?.settings.into_iter().map(describe).collect())
    }

    async fn list_secrets(&self, handler: &str) -> Result<Vec<ValueInfo>> {
        let secrets = &self.services.tenant_data.secrets;
        let (document, _) = secrets.read(handler).await?;
        let unreadable = secrets.decrypt(handler, &document).unreadable;

        let describe = |(name, Entry { updated_at, updated_by, .. })| {
            let problem = unreadable.contains(&name).then(|| "this host can't decrypt it".into());
            ValueInfo { name, value: None, updated_at, updated_by, problem }
        };
        Ok(document.into_iter().map(describe).collect())
    }

    async fn change_setting(&self, change: &ValueChange) -> Result<()> {
        let lock = self.setting_locks.lock().entry(change.handler.clone()).or_default().clone();
        let _one_at_a_time = lock.lock().await;

        for _ in 1..MAX_ATTEMPTS {
            match self.try_change_setting(change).await {
                Err(ValueError::Deployment(DeploymentError::Change(ChangeError::Conflict))) => {}
                result => return result,
            }
        }
        self.try_change_setting(change).await
    }

    async fn try_change_setting(&self, change: &ValueChange) -> Result<()> {
        let ValueChange { handler, kind, name, value, .. } = change;
        // If the store has lost the handler's settings, the refresh writes this host's copy back.
        // Otherwise this change would create a new history without the other settings.
        let data = self.services.active_with(handler).tenant_data.clone();
        data.refresh().await?;
        let history = self.read_history(handler).await?;

        if let Some(value) = value.clone() {
            let (updated_at, updated_by) = (self.services.clock.wall(), String::new());
            let mut settings = history.settings.clone();
            settings.insert(name.clone(), Setting { value, updated_at, updated_by });
            let secrets = data.of(handler).secrets;
            value_limits::check_all(name, *kind, &settings, &secrets)?;
        } else if !history.settings.contains_key(name) {
            return Err(not_found(change));
        }
        Ok(self.deployer.change_setting(change, history).await?)
    }

    /// Unlike a setting, a secret is changed without checking that the handler still starts. The
    /// old value may have leaked, so a failed start must not prevent the change.
    async fn change_secret(&self, change: &ValueChange) -> Result<()> {
        let ValueChange { handler, kind, name, value, author, .. } = change;
        let data = self.services.active_with(handler).tenant_data.clone();
        // If the store has lost the document with the handler's secrets, the refresh writes this
        // host's copy back. Otherwise this change would create a new document without the other
        // secrets.
        data.refresh_records_and_secrets().await?;

        if let Some(value) = value {
            let (active, id) = (self.services.active_with(handler), SecretId { handler, name });
            let entry = Entry {
                value: data.secrets.encrypt(&active.config, id, value).await?,
                updated_at: self.services.clock.wall(),
                updated_by: author.token.clone(),
            };
            let settings = self.read_history(handler).await?.settings;
            let set = |document: &mut Document| {
                document.insert(name.clone(), entry.clone());
                let secrets = data.secrets.decrypt(handler, document);
                value_limits::check_all(name, *kind, &settings, &secrets)
            };
            data.secrets.edit(handler, set).await?;
        } else {
            let unset = |document: &mut Document| {
                document.remove(name).map(drop).ok_or_else(|| not_found(change))
            };
            data.secrets.edit(handler, unset).await?;
        }
        log_value_change(handler, kind.label(), name, value.is_some(), author);

        // If this refresh fails, the next poll of the store applies the change.
        let _ = data.refresh_records_and_secrets().await;
        self.services.active_with(handler).update_handlers();
        Ok(())
    }
}

impl ValuesPort for ValuesApi {
    fn list<'a>(&'a self, handler: &'a str, kind: ValueKind) -> ValueResult<'a, Vec<ValueInfo>> {
        Box::pin(async move {
            let mut values = match kind {
                ValueKind::Setting => self.list_settings(handler).await?,
                ValueKind::Secret => self.list_secrets(handler).await?,
            };

            let active = self.services.active_with(handler);
            let config = active.config.handlers.get(handler);
            for value in &mut values {
                if config.is_some_and(|config| grants::defines(config, &value.name)) {
                    let problem = "not used, because the operator's grants have this name";
                    value.problem = Some(problem.to_owned());
                }
            }
            Ok(values)
        })
    }

    fn change(&self, change: ValueChange) -> ValueResult<'_, ()> {
        Box::pin(async move {
            let ValueChange { handler, kind, name, value, .. } = &change;
            if let Some(value) = value {
                let active = self.services.active_with(handler);
                let removed = || ValueError::NotFound(format!("handler {handler} was removed"));
                let config = active.config.handlers.get(handler).ok_or_else(removed)?;
                value_limits::check_name(config, name)?;
                value_limits::check_value(*kind, value)?;
            }

            match kind {
                ValueKind::Setting => self.change_setting(&change).await,
                ValueKind::Secret => self.change_secret(&change).await,
            }
        })
    }
}

fn not_found(ValueChange { handler, kind, name, .. }: &ValueChange) -> ValueError {
    ValueError::NotFound(format!("{handler} has no {} {name:?}", kind.label()))
}
