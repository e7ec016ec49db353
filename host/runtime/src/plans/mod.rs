//! Runs the tenants on plans. See ADR 132.
//!
//! Such a tenant is a row in the store, and costs a host nothing while it *sleeps*. A request or a
//! due message *wakes* it: the host derives a configuration for it from its plan, and runs that like
//! the file's. Only the host that has *leased* the tenant gives it messages.
//!
//! This file starts and stops the tenants. `awake.rs` has the state of one, and `loaded.rs` its parts.
//! `scheduler.rs` decides which tenants are awake. `signups.rs` adds, changes and erases tenants, and
//! `catalog.rs` shows the sleeping ones to the dead-letter jobs.

mod awake;
pub(crate) mod catalog;
mod loaded;
pub(crate) mod scheduler;
pub(crate) mod signups;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use pumphouse_config::Config;
use pumphouse_contract::names::is_name;
use pumphouse_contract::store::StoreError;
use pumphouse_store::signups::{Signup, SignupState};
use tokio::sync::Notify;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

pub(crate) use self::awake::RequestGuard;
use self::awake::{Awake, Stop};
use self::loaded::Loaded;
use crate::error::run_blocking;
use crate::services::Services;
use crate::subscriptions::active::ActiveConfig;

/// The folder with the awake tenants' components, in the state folder. No tenant can have its name.
const FOLDER: &str = "components/.awake";
const REQUESTS_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The tenants on plans that this host has loaded.
pub(crate) struct Plans {
    services: Services,
    /// Identifies this start of the host in the leases.
    host: i64,
    folder: PathBuf,
    tenants: Mutex<Tenants>,
    /// Makes the scheduler look for tenants to lease.
    has_work: Notify,
    /// Ends the tenants' tasks.
    pub(crate) dropped: CancellationToken,
}

#[derive(Default)]
struct Tenants {
    awake: BTreeMap<String, Arc<Awake>>,
    /// Those that are going to sleep, and finish their calls first. One may be awake again already.
    stopping: Vec<Arc<Awake>>,
}

impl Plans {
    /// Call this before the subscriptions start.
    pub(crate) async fn new(services: Services) -> Arc<Self> {
        let folder = services.registry.active().config.host.state.join(FOLDER);
        let left_by_crash = folder.clone();
        let _ = run_blocking(|| std::fs::remove_dir_all(left_by_crash)).await;

        let plans = Arc::new(Self {
            services,
            host: rand::random(),
            folder,
            tenants: Mutex::default(),
            has_work: Notify::new(),
            dropped: CancellationToken::new(),
        });
        let weak = Arc::downgrade(&plans);
        plans.services.pumps.on_moved.get_or_init(|| {
            Arc::new(move |tenants| weak.upgrade().iter().for_each(|it| it.notify(tenants)))
        });
        plans
    }

    /// Reports that these tenants have new messages.
    fn notify(&self, names: &[&str]) {
        let tenants = self.tenants.lock();
        for name in names {
            match tenants.awake.get(*name).filter(|tenant| tenant.is_leased()) {
                Some(tenant) => tenant.signals.notify(),
                None => self.has_work.notify_one(),
            }
        }
    }

    pub(crate) async fn find(&self, name: &str) -> Result<Option<Signup>, StoreError> {
        // The store refuses some texts that no tenant can be called.
        if !is_name(name) || self.is_in_file(name) {
            return Ok(None);
        }
        Ok(self.services.store.signups.get(vec![name.to_owned()]).await?.pop())
    }

    fn is_in_file(&self, name: &str) -> bool {
        self.services.registry.active().config.tenants.contains_key(name)
    }

    /// Loads a tenant for a request, if `is_wanted` accepts it. `None` otherwise, or if this host
    /// can't run such a tenant.
    pub(crate) async fn wake(
        self: &Arc<Self>,
        name: &str,
        is_wanted: impl Fn(&Signup) -> bool,
    ) -> Result<Option<RequestGuard>, StoreError> {
        loop {
            let known = self.tenants.lock().awake.get(name).map(|tenant| tenant.signup());
            let signup = match known.filter(&is_wanted) {
                Some(signup) => Some(signup),
                None => self.find(name).await?.filter(&is_wanted),
            };
            let Some(guard) = signup.and_then(|it| self.load(it, Awake::begin_request)) else {
                return Ok(None);
            };
            // Otherwise the tenant was changed while it was being loaded.
            if guard.wait_until_loaded().await? {
                return Ok(Some(guard));
            }
        }
    }

    /// Starts to load a tenant, unless it is awake as it should be. Calls `then` before anything can
    /// put it to sleep again. `None` if this host can't run the tenant.
    fn load<T>(self: &Arc<Self>, signup: Signup, then: impl FnOnce(&Arc<Awake>) -> T) -> Option<T> {
        let mut tenants = self.tenants.lock();
        if let Some(tenant) = tenants.awake.get(&signup.name).cloned() {
            if tenant.can_follow(&signup) {
                return Some(then(&tenant));
            }
            let why = tenant.why_stop(&self.services.registry.active().config, Some(&signup));
            self.stop_locked(&mut tenants, &tenant, why);
        }

        let tenant = self.start(signup)?;
        tenants.awake.insert(tenant.name.clone(), tenant.clone());
        Some(then(&tenant))
    }

    /// `None` if the tenant is being erased, if the file lacks its plan, or if the host is stopping.
    fn start(self: &Arc<Self>, signup: Signup) -> Option<Arc<Awake>> {
        let (registry, name) = (&self.services.registry, &signup.name);
        if signup.state == SignupState::Erasing
            || registry.closing.is_cancelled()
            || self.is_in_file(name)
        {
            return None;
        }
        let file = registry.active();
        let config = file.config.for_tenant(name, &signup.plan)?;
        self.services.metering.wake(name, signup.id, config.tenants.get(name)?.monthly);

        let tenant = Awake::new(signup, config);
        let life = self.clone().run(tenant.clone(), file);
        tokio::spawn(self.dropped.clone().run_until_cancelled_owned(life));
        Some(tenant)
    }

    /// The task of an awake tenant, from its load until it sleeps.
    async fn run(self: Arc<Self>, tenant: Arc<Awake>, file: Arc<ActiveConfig>) {
        let folder = self.folder.join(format!("{:x}", rand::random::<u64>()));
        let serving = async {
            if let Err(error) = self.serve(&tenant, file, &folder).await {
                tenant.fail_loading(error);
                self.stop(&tenant, Stop::Changed);
            }
        };
        tenant.stopping.run_until_cancelled(serving).await;
        tenant.go_to_sleep(&self.services, self.host).await;
        self.forget(&tenant);

        // A deployment may still be writing to the folder.
        while tenant.has_requests() {
            sleep(REQUESTS_POLL_INTERVAL).await;
        }
        let _ = run_blocking(|| std::fs::remove_dir_all(folder)).await;
    }

    /// Returns only if the tenant can't be loaded, or was stopped meanwhile.
    async fn serve(
        &self,
        tenant: &Awake,
        file: Arc<ActiveConfig>,
        folder: &Path,
    ) -> Result<(), StoreError> {
        let (services, signup, config) = (&self.services, tenant.signup(), tenant.config.clone());
        let (loaded, attempts) =
            Loaded::open(services, (&file, config), &signup, tenant.signals.clone(), folder)
                .await?;
        // A reload's old configuration must not stay in memory for as long as the tenant does.
        drop(file);

        {
            // The lock keeps the tenant from being stopped halfway, which would leave parts behind.
            let _tenants = self.tenants.lock();
            if tenant.is_stopping() {
                return Ok(());
            }
            services.registry.add_awake(&tenant.name, loaded.active.clone());
            loaded.apply_pauses(services, &signup);
            services.pumps.start_all(&loaded.active, attempts);
        }
        tenant.finish_loading(services, &loaded).await;
        self.has_work.notify_one();
        tenant.follow_store(services, &loaded).await;
        Ok(())
    }

    /// Frees the place of a tenant that has gone to sleep.
    fn forget(&self, tenant: &Arc<Awake>) {
        let (mut tenants, name) = (self.tenants.lock(), &tenant.name);
        tenants.stopping.retain(|other| !Arc::ptr_eq(other, tenant));
        if !tenants.awake.contains_key(name) && tenants.stopping.iter().all(|it| it.name != *name) {
            self.services.metering.sleep(name);
            self.services.sandbox.release_tenant(name);
        }
        tenant.released.cancel();
        self.has_work.notify_one();
    }

    /// Applies what the store has just said about an awake tenant.
    fn follow(&self, tenant: &Arc<Awake>, signup: Option<Signup>) {
        match signup {
            Some(signup) if tenant.can_follow(&signup) => tenant.follow(signup),
            signup => {
                let why = tenant.why_stop(&self.services.registry.active().config, signup.as_ref());
                self.stop(tenant, why);
            }
        }
    }

    fn stop(&self, tenant: &Arc<Awake>, why: Stop) {
        self.stop_locked(&mut self.tenants.lock(), tenant, why);
    }

    fn stop_locked(&self, tenants: &mut Tenants, tenant: &Arc<Awake>, why: Stop) {
        let is_current = tenants.awake.get(&tenant.name).is_some_and(|it| Arc::ptr_eq(it, tenant));
        if is_current {
            // A request has begun since the scheduler looked.
            if why == Stop::Unneeded && tenant.has_requests() {
                return;
            }
            tenants.awake.remove(&tenant.name);
            tenants.stopping.push(tenant.clone());
        }
        tenant.stop(&self.services, why, is_current);
    }

    /// The tenants that are awake or going to sleep.
    fn all(&self) -> Vec<Arc<Awake>> {
        let Tenants { awake, stopping } = &*self.tenants.lock();
        awake.values().chain(stopping).cloned().collect()
    }

    /// Puts the tenants to sleep that a reload has changed, so that they wake with their new plans.
    pub(crate) fn apply_reload(&self, old: &Config) {
        let new = &self.services.registry.active().config;
        let has_same_sources = old.shared_subscriptions().eq(new.shared_subscriptions());
        for tenant in self.all() {
            let signup = tenant.signup();
            let config = new.for_tenant(&tenant.name, &signup.plan);
            if !has_same_sources || config.as_ref() != Some(&tenant.config) {
                self.stop(&tenant, tenant.why_stop(new, Some(&signup)));
            }
        }
    }

    /// Puts all tenants to sleep, and waits until other hosts can lease them.
    pub(crate) async fn close(&self) {
        self.all().iter().for_each(|tenant| self.stop(tenant, Stop::Changed));
        join_all(self.all().iter().map(|tenant| tenant.released.cancelled())).await;
    }
}
