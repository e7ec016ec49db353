//! The one way to change a handler.
//!
//! A deployment, a rollback, a replaced file and a reload all end in [`Activator::change`]. It
//! prepares the code, checks that it starts, and activates it. A changed setting or secret needs only
//! the last step, [`Activator::activate`]. Nothing else changes the active version or its values. The
//! admin API takes the first two steps in advance, so that it can refuse a change.
//!
//! Callers name the code that they want with [`Activator::reconcile`]. Until that code runs, older
//! code may run as a *stand-in*, so that messages needn't wait.
//!
//! **The tenant's settings belong to the code.** While new code is compiled, the old code keeps its
//! old settings. **Secrets, grants and limits don't wait**, because a change may be a revocation.

use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{Either, select};
use parking_lot::Mutex;
use pumphouse_config::HandlerConfig;
use pumphouse_contract::ports::Version;
use pumphouse_sandbox::{ComponentError, Grants, LoadedHandler, LoadedVersion, PreparedVersion};
use pumphouse_store::versions::{Permissions, Settings};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::folder::Component;
use super::grants::{OperatorValues, add_tenant_values, defines, has_files};
use crate::tenant_data::{HandlerData, TenantData};
use crate::watch::config::ConfigFile;

/// How often to check whether a handler has got its secrets and keys.
const GRANTS_INTERVAL: Duration = Duration::from_millis(200);

type Result<T> = std::result::Result<T, ComponentError>;

/// Where a version's component comes from.
#[derive(Clone, Copy)]
pub(crate) enum Code<'a> {
    /// The file that the configuration names.
    File(&'a Path),
    /// An upload. It is fetched from the store unless this host's disk has it.
    Upload(&'a Component),
    /// An upload that a rollback has chosen. The host reads it before any waiting deployment.
    Rollback(&'a Component),
    /// The version that the handler ran before a reload.
    BeforeReload(&'a LoadedVersion),
}

/// Why code is activated.
pub(super) enum Purpose {
    /// The file or the history names it. It gets the tenant's current settings.
    Wanted,
    /// It only stands in for the wanted code, so it never replaces a version. If the tenant's current
    /// settings belong to other code, it gets these.
    StandIn(Arc<Settings>),
}

/// Changes the code and the values of one handler in the sandbox.
pub(crate) struct Activator {
    pub(super) loaded: Arc<LoadedHandler>,
    pub(super) config: HandlerConfig,
    pub(super) tenant_data: Arc<TenantData>,
    config_file: Option<Arc<ConfigFile>>,
    /// Locked during an activation, so that older values can't replace newer ones.
    values: Mutex<Values>,
    /// Notified when the handler gets other secrets or settings.
    values_changed: Notify,
    /// `None` once the handler has a version.
    predecessor: Mutex<Option<Predecessor>>,
}

/// The inputs of the handler's current grants.
struct Values {
    operator: OperatorValues,
    /// The tenant's settings for the code that runs.
    settings: Arc<Settings>,
    /// The [generation](TenantData::generation) that was last applied. `None` if the operator's values
    /// haven't been applied yet.
    generation: Option<u64>,
}

/// What the handler ran before a reload. It can stand in until the wanted code is ready.
#[derive(Clone)]
pub(super) struct Predecessor {
    version: Arc<LoadedVersion>,
    settings: Arc<Settings>,
    /// The configuration that it last ran with.
    config: Arc<HandlerConfig>,
}

impl Activator {
    pub(super) fn new(
        loaded: Arc<LoadedHandler>,
        config: HandlerConfig,
        operator: OperatorValues,
        tenant_data: Arc<TenantData>,
        config_file: Option<Arc<ConfigFile>>,
        predecessor: Option<Predecessor>,
    ) -> Self {
        Self {
            loaded,
            config,
            tenant_data,
            config_file,
            values: Mutex::new(Values { operator, settings: Arc::default(), generation: None }),
            values_changed: Notify::new(),
            predecessor: Mutex::new(predecessor),
        }
    }

    /// Makes the handler run this code. `digest` is that of the code, if it is known. If that fails,
    /// the handler keeps what it runs. Dropping the future cancels the change.
    pub(super) async fn reconcile(&self, code: Code<'_>, digest: Option<&str>) -> Result<()> {
        if let Some(current) = self.loaded.current() {
            let is_running = Some(current.digest()) == digest;
            return if is_running { Ok(()) } else { self.change(code, Purpose::Wanted).await };
        }

        let predecessor = self.predecessor.lock().clone();
        match predecessor {
            Some(old)
                if old.config.component == self.config.component
                    && Some(old.version.digest()) == digest =>
            {
                match self.start_predecessor().await {
                    // The host may have lost the compiled code, but the file is still there.
                    Err(ComponentError::Host(_)) => self.change(code, Purpose::Wanted).await,
                    result => result,
                }
            }
            Some(old) if self.can_stand_in(&old) => self.change_with_stand_in(code).await,
            // The old code may fail every message without its grants, so the messages wait.
            Some(_) | None => self.change(code, Purpose::Wanted).await,
        }
    }

    /// Whether the reload has taken nothing from the predecessor. A new value of the operator's would
    /// hide the tenant's value with the same name.
    fn can_stand_in(&self, old: &Predecessor) -> bool {
        let secrets = self.data().secrets;
        let is_hidden = |name: &String| defines(&self.config, name) && !defines(&old.config, name);
        self.config.keeps_everything_of(&old.config)
            && !old.settings.keys().chain(secrets.names()).any(is_hidden)
    }

    /// Lets the predecessor run while the new code is prepared, and if that is refused.
    async fn change_with_stand_in(&self, code: Code<'_>) -> Result<()> {
        match select(pin!(self.change(code, Purpose::Wanted)), pin!(self.start_predecessor())).await
        {
            Either::Left((Ok(()), _)) => Ok(()),
            Either::Left((Err(error), stand_in)) => {
                let _ = stand_in.await;
                Err(error)
            }
            Either::Right((_, change)) => change.await,
        }
    }

    /// Runs the version from before the reload, unless the handler already has one.
    pub(super) async fn start_predecessor(&self) -> Result<()> {
        let Some(old) = self.predecessor.lock().clone() else { return Ok(()) };
        self.change(Code::BeforeReload(&old.version), Purpose::StandIn(old.settings)).await
    }

    /// Prepares, checks and activates code.
    pub(super) async fn change(&self, code: Code<'_>, purpose: Purpose) -> Result<()> {
        let is_replacement = self.loaded.current().is_some();
        let version = self.prepare(code).await?;

        // If the configuration was replaced together with the file, its reload replaces this handler.
        if is_replacement && let (Code::File(_), Some(config_file)) = (code, &self.config_file) {
            config_file.wait_for_reload().await;
        }

        // The host that took an upload has just started it. If the other hosts did that too, an
        // outage would leave them on different versions.
        if self.runs_file() || self.loaded.current().is_none() {
            let settings = self.settings_of_new(&version, &purpose, &self.data())?;
            match code {
                Code::File(_) => self.check_start(&version, &settings).await?,
                _ => self.check_restart(&version, &settings).await?,
            }
        }
        self.activate(&mut self.values.lock(), Some((version, purpose)))?;

        // Nothing refuses a rollback, but the status must show if its version doesn't start.
        if matches!(code, Code::Rollback(_)) {
            self.loaded.check_start_in_background();
        }
        Ok(())
    }

    /// Compiles the code, unless the cache has it. Runs none of it.
    pub(crate) async fn prepare(&self, code: Code<'_>) -> Result<PreparedVersion> {
        match code {
            Code::File(path) => self.loaded.prepare_without_start(path).await,
            Code::Upload(component) => {
                component.fetch().await?;
                self.loaded.prepare_without_start(component.path()).await
            }
            Code::Rollback(component) => {
                component.fetch().await?;
                self.loaded.prepare_rollback(component.path()).await
            }
            Code::BeforeReload(version) => self.loaded.prepare_again(version).await,
        }
    }

    /// Starts one instance with these settings, and with the current secrets, grants and limits.
    pub(crate) async fn check_start(
        &self,
        version: &PreparedVersion,
        settings: &Settings,
    ) -> Result<()> {
        self.loaded.check_start(version, self.grants_with(settings)).await
    }

    /// The same for a version that was accepted earlier, and needn't take batches.
    pub(crate) async fn check_restart(
        &self,
        version: &PreparedVersion,
        settings: &Settings,
    ) -> Result<()> {
        self.loaded.check_restart(version, self.grants_with(settings)).await
    }

    /// The current secrets and grants, with these settings.
    fn grants_with(&self, settings: &Settings) -> Grants {
        let grants = self.values.lock().operator.to_grants(&self.config);
        add_tenant_values(grants, &self.config, settings, &self.data())
    }

    /// Gives later calls this version, its settings and the latest secrets, in one step. Without a
    /// version, the code stays.
    fn activate(&self, values: &mut Values, new: Option<(PreparedVersion, Purpose)>) -> Result<()> {
        let (generation, data) = (self.tenant_data.generation(), self.data());
        let current = self.loaded.current();
        let (settings, version) = match new {
            Some((_, Purpose::StandIn(_))) if current.is_some() => return Ok(()),
            Some((version, purpose)) => {
                (self.settings_of_new(&version, &purpose, &data)?, Some(version))
            }
            None => {
                let settings = self.settings_for(current.as_deref().map(Version::digest), &data);
                (settings.unwrap_or_else(|| values.settings.clone()), None)
            }
        };

        let grants = values.operator.to_grants(&self.config);
        let grants = add_tenant_values(grants, &self.config, &settings, &data);
        let keeps_code = version.is_none();
        if self.loaded.switch(version, grants)? {
            self.values_changed.notify_one();
            // This host may not have tried the new values: they come from a file, from another
            // host, or from a change of a secret or a forced setting, which nothing refuses.
            if keeps_code {
                self.loaded.check_start_in_background();
            }
        }

        (values.settings, values.generation) = (settings, Some(generation));
        if self.loaded.current().is_some() {
            *self.predecessor.lock() = None;
        }
        Ok(())
    }

    /// Fails if the history has meanwhile named other code than the wanted version.
    fn settings_of_new(
        &self,
        version: &PreparedVersion,
        purpose: &Purpose,
        data: &HandlerData,
    ) -> Result<Arc<Settings>> {
        match (self.settings_for(Some(version.digest()), data), purpose) {
            (Some(settings), _) => Ok(settings),
            (None, Purpose::StandIn(settings)) => Ok(settings.clone()),
            (None, Purpose::Wanted) => {
                Err(ComponentError::Host("a later change has replaced it".into()))
            }
        }
    }

    /// The tenant's current settings. `None` if they belong to other code than this.
    fn settings_for(&self, digest: Option<&str>, data: &HandlerData) -> Option<Arc<Settings>> {
        // The store hasn't answered yet. If the handler has settings, `data` blocks its calls.
        let Ok(desired) = &data.desired else { return Some(Arc::default()) };

        let active = desired.state.active.as_ref().map(|active| active.as_str());
        let is_other_code = !self.runs_file()
            && active.zip(digest).is_some_and(|(active, digest)| active != digest);
        (!is_other_code).then(|| desired.settings.clone())
    }

    /// Applies what has changed in this host's copy of the tenants' data.
    pub(super) fn update_values(&self) {
        let mut values = self.values.lock();
        if values.generation != Some(self.tenant_data.generation()) {
            let failure = self.activate(&mut values, None).err();
            let failure =
                failure.map(|error| format!("with its new values, the component {error}"));
            let unreadable = values.operator.error().map(|error| error.to_string());
            self.loaded.set_grants_problem(failure.or(unreadable));
        }
    }

    /// Reads the files of the operator's secrets and settings again, and applies changes. Blocks.
    pub(super) fn reread_files(&self) {
        if !has_files(&self.config) {
            return;
        }

        let mut operator = OperatorValues::read(&self.config);
        let mut values = self.values.lock();
        operator.keep_unreadable_from(&values.operator);
        if operator != values.operator {
            (values.operator, values.generation) = (operator, None);
            drop(values);
            self.update_values();
        }
    }

    /// Waits until code that has failed with this error should be tried again.
    pub(super) async fn wait_for_retry(&self, error: &ComponentError, delay: Duration) {
        if matches!(error, ComponentError::NotStarted(_)) {
            // A new secret or setting may be the one that it lacks.
            let _ = timeout(delay, self.values_changed.notified()).await;
        } else {
            sleep(delay).await;
        }

        while !self.loaded.has_grants() {
            sleep(GRANTS_INTERVAL).await;
        }
    }

    /// Whether the handler runs a version, or ran one before the reload.
    pub(super) fn has_earlier_code(&self) -> bool {
        self.loaded.current().is_some() || self.predecessor.lock().is_some()
    }

    /// What this handler leaves to its replacement, which has this configuration.
    pub(super) fn to_predecessor(&self, next: &HandlerConfig) -> Option<Predecessor> {
        // An upload never stands in for a file, nor a file for an upload.
        if self.runs_file() != next.component.is_some() {
            return None;
        }

        let values = self.values.lock();
        let Some(version) = self.loaded.current() else {
            // A later reload may undo the one that has stopped the predecessor.
            return self.predecessor.lock().clone();
        };
        let (settings, config) = (values.settings.clone(), Arc::new(self.config.clone()));
        Some(Predecessor { version, settings, config })
    }

    pub(crate) fn needs_batches(&self) -> bool {
        self.config.needs_batches
    }

    fn runs_file(&self) -> bool {
        self.config.component.is_some()
    }

    /// What the handler may use now.
    pub(crate) fn permissions(&self) -> Permissions {
        Permissions {
            secrets: self.data().secrets.names().cloned().collect(),
            grants: self.config.list_permissions(),
            limits: self.config.limits,
        }
    }

    pub(super) fn data(&self) -> HandlerData {
        self.tenant_data.of(&self.config.name)
    }
}
