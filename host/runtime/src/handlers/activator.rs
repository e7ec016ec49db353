//! The one way to change a handler.
//!
//! A deployment, a rollback, a replaced file and a reload all end in [`Activator::change`]. It
//! prepares the code, checks that an instance starts, and activates the code. A changed setting or
//! secret needs only the last step, [`Activator::activate`]. Nothing else changes the active
//! version or its *values* (its settings and secrets). The admin API takes the first two steps
//! before it writes a change to the store, so that it can refuse the change.
//!
//! Callers use [`Activator::reconcile`] to name the code that should run: the *wanted* code. Until
//! the wanted code runs, older code may run as a *stand-in*, so that messages needn't wait.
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

/// How often to check whether a handler has got its secrets and its cloud credentials.
const GRANTS_INTERVAL: Duration = Duration::from_millis(200);

type Result<T> = std::result::Result<T, ComponentError>;

/// Where a version's component comes from.
#[derive(Clone, Copy)]
pub(crate) enum Code<'a> {
    /// The file that the configuration names.
    File(&'a Path),
    /// An upload. It is fetched from the store unless this host's disk has it.
    Upload(&'a Component),
    /// An upload that a rollback has chosen. It goes ahead of waiting deployments in the compiler's
    /// queue.
    Rollback(&'a Component),
    /// The version that the handler ran before a reload.
    BeforeReload(&'a LoadedVersion),
}

/// Why code is activated.
pub(super) enum Purpose {
    /// The handler's file or history names this code. The code gets the tenant's current settings.
    Wanted,
    /// The code only stands in until the wanted code is ready, so it never replaces a running
    /// version. If the tenant's current settings belong to another version, the stand-in gets the
    /// settings that this variant holds instead.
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
    /// The code that the handler ran before a reload. `None` once the handler has a version.
    predecessor: Mutex<Option<Predecessor>>,
}

/// The inputs of the handler's current grants.
struct Values {
    operator: OperatorValues,
    /// The tenant's settings for the code that runs.
    settings: Arc<Settings>,
    /// The [generation](TenantData::generation) of the tenants' data that was last applied. `None`
    /// if the operator's current values haven't been applied yet, which forces the next update.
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

    /// Makes the handler run this code. `digest` is the code's digest, if the caller knows it. If
    /// the change fails, the handler keeps the code that it runs. Dropping the future cancels the
    /// change.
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
                    // The wanted code is the same as before the reload, but the host couldn't reuse
                    // it. It may have lost the compiled code, so compile the component again.
                    Err(ComponentError::Host(_)) => self.change(code, Purpose::Wanted).await,
                    result => result,
                }
            }
            Some(old) if self.can_stand_in(&old) => self.change_with_stand_in(code).await,
            // No code can stand in, so messages wait for the wanted code. Either there is no
            // predecessor, or it has lost a grant or a value, and so might fail every message.
            Some(_) | None => self.change(code, Purpose::Wanted).await,
        }
    }

    /// Whether the predecessor still has all of its grants and values after the reload. It also
    /// loses a value if the operator adds a setting or secret with the same name as one of the
    /// tenant's, because the operator's value hides the tenant's.
    fn can_stand_in(&self, old: &Predecessor) -> bool {
        let secrets = self.data().secrets;
        let is_hidden = |name: &String| defines(&self.config, name) && !defines(&old.config, name);
        self.config.keeps_everything_of(&old.config)
            && !old.settings.keys().chain(secrets.names()).any(is_hidden)
    }

    /// Lets the predecessor run while the new code is prepared. If the new code is refused, the
    /// predecessor keeps running.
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

    /// Runs the version from before the reload, unless the handler already runs a version.
    pub(super) async fn start_predecessor(&self) -> Result<()> {
        let Some(old) = self.predecessor.lock().clone() else { return Ok(()) };
        self.change(Code::BeforeReload(&old.version), Purpose::StandIn(old.settings)).await
    }

    /// Prepares, checks and activates code.
    pub(super) async fn change(&self, code: Code<'_>, purpose: Purpose) -> Result<()> {
        let is_replacement = self.loaded.current().is_some();
        let version = self.prepare(code).await?;

        // If the configuration was replaced together with the component's file, the new code must
        // not run with the old settings. So wait for the reload. If it changes this handler's
        // configuration, it replaces the handler and cancels this change.
        if is_replacement && let (Code::File(_), Some(config_file)) = (code, &self.config_file) {
            config_file.wait_for_reload().await;
        }

        // Skip the start check if an upload replaces a running version. The host that took the
        // upload has just checked it. If every host checked again, an outage could fail the check
        // on some hosts only, and the hosts would run different versions.
        if self.runs_file() || self.loaded.current().is_none() {
            let settings = self.settings_of_new(&version, &purpose, &self.data())?;
            match code {
                Code::File(_) => self.check_start(&version, &settings).await?,
                _ => self.check_start_ignoring_batches(&version, &settings).await?,
            }
        }
        self.activate(&mut self.values.lock(), Some((version, purpose)))?;

        // No start check can refuse a rollback, but the status must show if the version doesn't
        // start.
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

    /// Like `check_start`, but doesn't require that the version takes batches. Use it for a version
    /// that was accepted earlier, perhaps before `batch` was added to its subscription. Such a
    /// version still works, with a separate call for each message. The sandbox calls this check
    /// `check_restart`.
    pub(crate) async fn check_start_ignoring_batches(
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

    /// Gives later calls the `new` version, its settings and the latest secrets, in one step. If
    /// `new` is `None`, the handler keeps its code, and only its values change.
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
            // This host may not have checked that an instance starts with the new values. They may
            // come from a file or from another host, and a changed secret or a forced setting is
            // never checked in advance. Check now, so that the status shows a failure.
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

    /// The settings for a version that is about to become active. Fails if the version was wanted,
    /// but the history has meanwhile named another version.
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

    /// The tenant's current settings. `None` if they belong to another version than the one with
    /// this digest.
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
            // The instance may have failed to start because it lacks a secret or a setting. So try
            // again as soon as a value changes.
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

    /// The code and settings that this handler passes on when a reload replaces it. `next` is the
    /// configuration of the replacement.
    pub(super) fn to_predecessor(&self, next: &HandlerConfig) -> Option<Predecessor> {
        // If the reload switches the handler between a `component` file and uploads, the old code
        // never stands in for the new code.
        if self.runs_file() != next.component.is_some() {
            return None;
        }

        let values = self.values.lock();
        let Some(version) = self.loaded.current() else {
            // This handler has no version, so pass its own predecessor on. If an earlier reload
            // took a grant from the predecessor, this reload may give the grant back.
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
