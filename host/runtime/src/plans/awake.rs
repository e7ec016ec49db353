//! The life of one awake tenant: it is loaded, follows its row in the store, and goes to sleep.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use pumphouse_config::Config;
use pumphouse_contract::names::split_tenant_subscription;
use pumphouse_contract::ports::Condition;
use pumphouse_contract::settings::Rate;
use pumphouse_contract::store::StoreError;
use pumphouse_contract::with_causes;
use pumphouse_store::backlogs::TenantQueue;
use pumphouse_store::signups::{Release, Signup, SignupState};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::Plans;
use crate::connections::backlog::{Backlog, BacklogSignals};
use crate::connections::open::open_all;
use crate::error::run_blocking;
use crate::handlers::{self, ManagedHandlers, revokes_grant};
use crate::services::Services;
use crate::subscriptions::active::ActiveConfig;
use crate::subscriptions::membership::Membership;
use crate::subscriptions::subscription::SubscriptionState;

/// How soon a tenant with messages is woken again if it has a problem, such as a version that doesn't
/// start.
const RETRY_AFTER_PROBLEM: Duration = Duration::from_mins(1);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
const DAY: Duration = Duration::from_hours(24);
/// How long a request waits until the subscriptions of a tenant that it has woken have started.
const START_TIMEOUT: Duration = Duration::from_secs(1);
const START_POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Why a tenant goes to sleep. A later reason replaces an earlier one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stop {
    /// It is idle, or must make room for others.
    Unneeded,
    /// Its plan has changed, or the host is stopping. It can be leased again while its calls finish.
    Changed,
    /// It has also lost a grant or is suspended, so its instances get no last calls.
    Revoked,
    /// Its running calls are aborted too.
    Erased,
}

pub(super) struct Awake {
    pub(super) name: String,
    pub(super) since: Instant,
    /// What it was woken with.
    pub(super) config: Config,
    pub(super) signals: Arc<BacklogSignals>,
    /// What the store has last said. The tenant's task applies it.
    wanted: watch::Sender<Wanted>,
    /// `None` while the tenant is being loaded.
    loaded: watch::Sender<Option<Result<Arc<Loaded>, StoreError>>>,
    requests: AtomicUsize,
    stopped: Mutex<Option<Stopped>>,
    stopping: CancellationToken,
    /// Cancelled when another host can lease the tenant.
    pub(super) released: CancellationToken,
}

#[derive(Clone, PartialEq)]
struct Wanted {
    signup: Signup,
    is_leased: bool,
}

struct Loaded {
    active: Arc<ActiveConfig>,
    /// The queue of each subscription.
    queues: BTreeMap<String, TenantQueue>,
    /// The revision that the handlers and the pauses have.
    revision: Mutex<i64>,
}

struct Stopped {
    why: Stop,
    subscriptions: Vec<Arc<SubscriptionState>>,
    release: Release,
}

/// Keeps a tenant awake until it is dropped.
pub(crate) struct RequestGuard(Arc<Awake>);

impl RequestGuard {
    /// Returns false if the tenant went to sleep instead.
    pub(super) async fn wait_until_loaded(&self) -> Result<bool, StoreError> {
        let mut loaded = self.0.loaded.subscribe();
        let _ = self.0.stopping.run_until_cancelled(loaded.wait_for(Option::is_some)).await;
        let result = self.0.loaded.borrow().clone().transpose()?;
        Ok(result.is_some() && !self.0.stopping.is_cancelled())
    }

    /// The tenant's queue for one of its subscriptions.
    pub(super) fn queue(&self, subscription: &str) -> Option<TenantQueue> {
        self.0.loaded()?.queues.get(subscription).cloned()
    }

    /// Applies a change that this host has just written, without waiting for the next poll.
    pub(super) fn follow(&self, plans: &Plans, signup: Signup) {
        self.0.apply_pauses(&plans.services, &signup);
        plans.follow(&self.0, Some(signup));
    }

    pub(super) fn is_starting(&self, services: &Services) -> bool {
        self.0.subscriptions(services).iter().any(|it| is_starting(it))
    }
}

impl Drop for RequestGuard {
    fn drop(&mut self) {
        self.0.signals.mark_used();
        self.0.requests.fetch_sub(1, Ordering::SeqCst);
    }
}

fn is_starting(subscription: &SubscriptionState) -> bool {
    match subscription.status().condition {
        Condition::Starting => true,
        Condition::Waiting => subscription.pump().is_none() && subscription.waits_for_loading(),
        _ => false,
    }
}

// The methods that the scheduler and the requests call.
impl Awake {
    /// `None` if the tenant is being erased, if the file lacks its plan, or if the host is stopping.
    pub(super) fn start(plans: &Arc<Plans>, signup: Signup) -> Option<Arc<Self>> {
        let registry = &plans.services.registry;
        let (file, name) = (registry.active(), signup.name.clone());
        if signup.state == SignupState::Erasing
            || registry.closing.is_cancelled()
            || file.config.tenants.contains_key(&name)
        {
            return None;
        }
        let config = file.config.for_tenant(&name, &signup.plan)?;
        plans.services.metering.wake(&name, signup.id, config.tenants.get(&name)?.monthly);

        let tenant = Arc::new(Self {
            name,
            since: Instant::now(),
            config: config.clone(),
            signals: Arc::new(BacklogSignals::new()),
            wanted: watch::Sender::new(Wanted { signup, is_leased: false }),
            loaded: watch::Sender::new(None),
            requests: AtomicUsize::new(0),
            stopped: Mutex::default(),
            stopping: CancellationToken::new(),
            released: CancellationToken::new(),
        });
        let life = tenant.clone().run(plans.clone(), file, config);
        tokio::spawn(plans.dropped.clone().run_until_cancelled_owned(life));
        Some(tenant)
    }

    pub(super) fn begin_request(self: &Arc<Self>) -> RequestGuard {
        self.requests.fetch_add(1, Ordering::SeqCst);
        RequestGuard(self.clone())
    }

    pub(super) fn has_requests(&self) -> bool {
        self.requests.load(Ordering::SeqCst) > 0
    }

    pub(super) fn signup(&self) -> Signup {
        self.wanted.borrow().signup.clone()
    }

    /// Whether it can take over this row. Any other change needs a new load.
    pub(super) fn can_follow(&self, new: &Signup) -> bool {
        let Signup { id, plan, state, reset_id, .. } = &self.wanted.borrow().signup;
        (id, plan, state, reset_id) == (&new.id, &new.plan, &new.state, &new.reset_id)
    }

    /// Why it must stop if it gets this row, or none, under the file's configuration.
    pub(super) fn why_stop(&self, file: &Config, signup: Option<&Signup>) -> Stop {
        let Some(signup) = signup.filter(|it| it.state != SignupState::Erasing) else {
            return Stop::Erased;
        };
        let new = file.for_tenant(&self.name, &signup.plan);
        let loses_grant = |(name, old): (&String, _)| {
            revokes_grant(old, new.as_ref().and_then(|new| new.handlers.get(name)))
        };
        let is_revoked = signup.state != SignupState::Active
            || signup.reset_id != self.signup().reset_id
            || self.config.handlers.iter().any(loses_grant);
        if is_revoked { Stop::Revoked } else { Stop::Changed }
    }

    pub(super) fn follow(&self, signup: Signup) {
        self.wanted.send_if_modified(|wanted| {
            std::mem::replace(&mut wanted.signup, signup).revision != wanted.signup.revision
        });
    }

    pub(super) fn is_leased(&self) -> bool {
        self.wanted.borrow().is_leased
    }

    pub(super) fn set_leased(&self, is_leased: bool) {
        self.signals.mark_used();
        self.wanted.send_modify(|wanted| wanted.is_leased = is_leased);
    }

    pub(super) fn is_loading(&self) -> bool {
        self.loaded.borrow().is_none()
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.stopping.is_cancelled()
    }

    fn loaded(&self) -> Option<Arc<Loaded>> {
        self.loaded.borrow().clone()?.ok()
    }

    fn subscriptions(&self, services: &Services) -> Vec<Arc<SubscriptionState>> {
        let Some(loaded) = self.loaded() else { return Vec::new() };
        loaded.queues.keys().filter_map(|name| services.registry.get(name)).collect()
    }

    /// The queues whose pumps could take a message now.
    pub(super) fn waiting_queues(&self, services: &Services) -> Vec<TenantQueue> {
        let (Some(loaded), true) = (self.loaded(), self.is_leased()) else { return Vec::new() };
        let is_receiving = |name: &str| {
            services
                .registry
                .get(name)
                .and_then(|it| it.pump())
                .is_some_and(|it| it.open_receives() > 0)
        };
        loaded
            .queues
            .iter()
            .filter(|(name, _)| is_receiving(name))
            .map(|(_, it)| it.clone())
            .collect()
    }

    /// How long the tenant has had no message and no request. Zero while it has one.
    pub(super) fn idle_time(&self, services: &Services) -> Duration {
        let Some(loaded) = self.loaded() else { return Duration::ZERO };
        let is_busy = |it: &Arc<SubscriptionState>| it.status().in_flight > 0 || is_starting(it);
        if self.has_requests() || self.subscriptions(services).iter().any(is_busy) {
            self.signals.mark_used();
        }

        // A new rate limiter would let the next message through too early.
        let intervals = loaded.active.rate_limiters.values().map(|limiter| match limiter.rate() {
            Rate::PerSecond(messages) => Duration::from_secs(1) / messages.max(1),
            Rate::PerMinute(messages) => Duration::from_mins(1) / messages.max(1),
        });
        self.signals.idle_time().saturating_sub(intervals.max().unwrap_or_default())
    }

    /// Whether sleeping would end a hold, or start a canary's counts again.
    pub(super) fn has_state(&self, services: &Services) -> bool {
        let has_canary = |it: Arc<Loaded>| it.active.handlers.values().any(|it| it.has_canary());
        self.loaded().is_some_and(has_canary)
            || self
                .subscriptions(services)
                .iter()
                .any(|it| it.status().condition == Condition::Held)
    }

    /// Makes it receive no more. If it `is_registered`, its parts leave the registry immediately, so
    /// that it can be woken again while its calls finish.
    pub(super) fn stop(&self, services: &Services, why: Stop, is_registered: bool) {
        let mut stopped = self.stopped.lock();
        if is_registered {
            let release = self.describe_release(services);
            self.signals.set_open(false);
            let subscriptions = services.registry.remove_awake(&self.name);
            *stopped = Some(Stopped { why, subscriptions, release });
            self.stopping.cancel();
        }

        let Some(stopped) = stopped.as_mut() else { return };
        stopped.why = stopped.why.max(why);
        if why >= Stop::Revoked {
            let loaded = self.loaded();
            let handlers = loaded.iter().flat_map(|it| it.active.handlers.values());
            handlers.for_each(|handler| handler.loaded.cancel_last_calls());
        }
        if why == Stop::Erased {
            stopped.subscriptions.iter().filter_map(|it| it.pump()).for_each(|pump| pump.abort());
        }
    }

    /// Says which messages needn't wake the tenant, because it couldn't handle them anyway.
    fn describe_release(&self, services: &Services) -> Release {
        let (signup, loaded) = (self.signup(), self.loaded());
        let mut release = Release {
            name: self.name.clone(),
            revision: loaded.as_ref().map_or(signup.revision, |it| *it.revision.lock()),
            open_queues: Vec::new(),
            retry_after: loaded.is_none().then_some(RETRY_INTERVAL),
            configuration: super::circumstances(services),
        };

        for (name, queue) in loaded.iter().flat_map(|it| &it.queues) {
            let Some(subscription) = services.registry.get(name) else { continue };
            let retry_after = match subscription.status().condition {
                // The end of these changes the tenant's revision, or the circumstances.
                Condition::Undeployed | Condition::Paused => continue,
                _ if signup.pauses.contains_key(&queue.name) => continue,
                Condition::OverQuota => until_next_day(services),
                Condition::Waiting => RETRY_AFTER_PROBLEM,
                _ => {
                    release.open_queues.push(queue.name.clone());
                    continue;
                }
            };
            release.retry_after = release.retry_after.into_iter().chain([retry_after]).min();
        }
        release
    }

    fn apply_pauses(&self, services: &Services, signup: &Signup) {
        self.loaded().inspect(|loaded| loaded.apply_pauses(services, signup));
    }
}

fn until_next_day(services: &Services) -> Duration {
    let today = services.clock.wall().0 / 1000 % DAY.as_secs();
    DAY.saturating_sub(Duration::from_secs(today))
}

impl Loaded {
    fn apply_pauses(&self, services: &Services, signup: &Signup) {
        for (subscription, queue) in &self.queues {
            let paused_by = signup.pauses.get(&queue.name).copied();
            services.registry.set_paused_on_plan(subscription, paused_by);
        }
    }
}

// The tenant's task.
impl Awake {
    async fn run(self: Arc<Self>, plans: Arc<Plans>, file: Arc<ActiveConfig>, config: Config) {
        let folder = plans.folder.join(format!("{:x}", rand::random::<u64>()));
        let life = async {
            match self.load(&plans, file, config, &folder).await {
                Ok(loaded) => self.follow_store(&plans.services, &loaded).await,
                Err(error) => {
                    tracing::warn!(tenant = self.name, %error, "tenant not loaded");
                    self.loaded.send_replace(Some(Err(error)));
                    plans.stop(&self, Stop::Changed);
                }
            }
        };
        self.stopping.run_until_cancelled(life).await;

        self.go_to_sleep(&plans).await;
        // A deployment may still be writing to the folder.
        while self.has_requests() {
            sleep(RETRY_INTERVAL).await;
        }
        let _ = run_blocking(|| std::fs::remove_dir_all(folder)).await;
    }

    async fn load(
        &self,
        plans: &Plans,
        file: Arc<ActiveConfig>,
        config: Config,
        folder: &Path,
    ) -> Result<Arc<Loaded>, StoreError> {
        let (services, signup) = (&plans.services, self.signup());
        let Services { store, sandbox, registry, .. } = services;
        let data = Arc::new(services.tenant_data.load_signup(store, &signup).await?);
        services.metering.read_months().await?;
        let queue_of = |(shared, name): (&String, &String)| {
            let (tenant, tenant_id) = (self.name.clone(), signup.id);
            (shared.clone(), TenantQueue { tenant, tenant_id, name: name.clone() })
        };
        let queues: BTreeMap<_, _> =
            file.queue_names(&*store.scopes).await?.iter().map(queue_of).collect();

        handlers::set_tenants(sandbox, &config, [&self.name]);
        let loader = services.loader.for_tenant(data.clone(), folder.to_owned());
        let names = Vec::from_iter(config.handlers.keys().cloned());
        let handlers = loader.load(&config, &names, &ManagedHandlers::new()).await;
        let handlers = handlers
            .map_err(|it| StoreError { location: self.name.clone(), text: with_causes(&it) })?;

        let limit = file.config.plans.get(&signup.plan).map(|plan| plan.backlog);
        let backlog = Backlog {
            store: store.backlogs.clone(),
            clock: services.clock.clone(),
            queues: queues.clone(),
            plan: Arc::new([(signup.plan.clone(), limit)].into()),
            signals: self.signals.clone(),
        };
        let connections = file.connections.for_tenant(&file.config, &self.name, backlog);
        let names = Vec::from_iter(config.subscriptions.iter().map(|it| it.name.clone()));
        let attempts = open_all(&names, &config, &connections).await;

        // Only one host at a time runs the tenant, so its rates aren't divided.
        let active =
            ActiveConfig::new(config, connections, handlers, data, &Membership::default(), None);
        let with_queue = |name: String| {
            let queue = queues.get(split_tenant_subscription(&name)?.0)?.clone();
            Some((name, queue))
        };
        let queues = names.into_iter().filter_map(with_queue).collect();
        let loaded = Arc::new(Loaded { active, queues, revision: Mutex::new(signup.revision) });

        // The lock keeps the tenant from being stopped halfway, which would leave parts behind.
        let is_stopped = {
            let _tenants = plans.tenants.lock();
            if !self.is_stopping() {
                registry.add_awake(&self.name, loaded.active.clone());
                loaded.apply_pauses(services, &signup);
                services.pumps.start_all(&loaded.active, attempts);
            }
            self.is_stopping()
        };
        if !is_stopped {
            let subscriptions =
                Vec::from_iter(loaded.queues.keys().filter_map(|it| registry.get(it)));
            let has_started = async {
                while subscriptions.iter().any(|it| is_starting(it)) {
                    sleep(START_POLL_INTERVAL).await;
                }
            };
            let _ = timeout(START_TIMEOUT, has_started).await;
            self.signals.mark_used();
            self.loaded.send_replace(Some(Ok(loaded.clone())));
            plans.has_work.notify_one();
        }
        Ok(loaded)
    }

    /// Applies each change of the tenant's row before the tenant gets messages. Never returns.
    async fn follow_store(&self, services: &Services, loaded: &Loaded) {
        let mut changes = self.wanted.subscribe();
        loop {
            let Wanted { signup, is_leased } = changes.borrow_and_update().clone();
            if signup.revision != *loaded.revision.lock() {
                loaded.apply_pauses(services, &signup);
                if loaded.active.tenant_data.refresh().await.is_err() {
                    sleep(RETRY_INTERVAL).await;
                    continue;
                }
                loaded.active.update_handlers();
                // The change may be a resume, which also ends a hold.
                self.subscriptions(services)
                    .iter()
                    .filter_map(|it| it.pump())
                    .for_each(|it| it.end_hold());
                *loaded.revision.lock() = signup.revision;
                self.signals.mark_used();
            }

            self.signals.set_open(is_leased);
            let _ = changes.changed().await;
        }
    }

    async fn release_lease(&self, plans: &Plans) {
        let stopped = self.stopped.lock().as_ref().map(|it| (it.why, it.release.clone()));
        let (Some((why, mut release)), true) = (stopped, self.is_leased()) else { return };
        self.set_leased(false);

        // What has kept its messages waiting may be gone. A failed load keeps its delay.
        let has_changed =
            why != Stop::Unneeded || release.configuration != super::circumstances(&plans.services);
        if has_changed && self.loaded.borrow().as_ref().is_none_or(Result::is_ok) {
            release.retry_after = Some(Duration::ZERO);
        }
        // After a failure, the lease runs out.
        let _ = plans.services.store.signups.release(plans.host, release).await;
        plans.has_work.notify_one();
    }

    async fn go_to_sleep(self: &Arc<Self>, plans: &Plans) {
        let Services { sandbox, metering, timeline, .. } = &plans.services;
        let why = || self.stopped.lock().as_ref().map_or(Stop::Changed, |it| it.why);
        let subscriptions = self.stopped.lock().as_ref().map(|it| it.subscriptions.clone());
        let pumps = Vec::from_iter(subscriptions.iter().flatten().filter_map(|it| it.pump()));

        // A change mustn't make the tenant's other messages wait for its longest call.
        if why() != Stop::Unneeded {
            self.release_lease(plans).await;
        }
        join_all(pumps.iter().map(|pump| pump.wait_until_finished())).await;
        self.release_lease(plans).await;

        self.loaded().iter().flat_map(|it| it.active.handlers.values()).for_each(|it| it.unload());
        if why() == Stop::Erased {
            subscriptions.iter().flatten().for_each(|subscription| timeline.collect(subscription));
            plans.services.erase_activity(&self.name);
        }
        // The sandbox forgets the tenant only when nothing refers to its handlers.
        self.loaded.send_if_modified(|loaded| loaded.take_if(|it| it.is_ok()).is_some());
        drop((self.stopped.lock().take(), subscriptions, pumps));

        let mut tenants = plans.tenants.lock();
        tenants.stopping.retain(|other| !Arc::ptr_eq(other, self));
        let mut others = tenants.stopping.iter();
        if !tenants.awake.contains_key(&self.name) && others.all(|it| it.name != self.name) {
            metering.sleep(&self.name);
            sandbox.release_tenant(&self.name);
        }
        self.released.cancel();
        plans.has_work.notify_one();
    }
}
