//! One awake tenant: it follows its row in the store, knows whether it is needed, and goes to sleep.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use pumphouse_config::Config;
use pumphouse_contract::ports::{Condition, SubscriptionStatus};
use pumphouse_contract::settings::Rate;
use pumphouse_contract::store::StoreError;
use pumphouse_store::backlogs::TenantQueue;
use pumphouse_store::signups::{Release, Signup, SignupState};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::loaded::Loaded;
use crate::connections::backlog::BacklogSignals;
use crate::handlers::revokes_grant;
use crate::services::Services;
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
    pub(super) stopping: CancellationToken,
    /// Cancelled when another host can lease the tenant.
    pub(super) released: CancellationToken,
}

#[derive(Clone, PartialEq)]
struct Wanted {
    signup: Signup,
    is_leased: bool,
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

    pub(super) fn tenant(&self) -> &Arc<Awake> {
        &self.0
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
    pub(super) fn new(signup: Signup, config: Config) -> Arc<Self> {
        Arc::new(Self {
            name: signup.name.clone(),
            since: Instant::now(),
            config,
            signals: Arc::new(BacklogSignals::new()),
            wanted: watch::Sender::new(Wanted { signup, is_leased: false }),
            loaded: watch::Sender::new(None),
            requests: AtomicUsize::new(0),
            stopped: Mutex::default(),
            stopping: CancellationToken::new(),
            released: CancellationToken::new(),
        })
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
        let is_busy = |subscription: &Arc<SubscriptionState>| {
            let SubscriptionStatus { in_flight, condition, .. } = subscription.status();
            let is_receiving = condition == Condition::Running && self.signals.may_have_messages();
            in_flight > 0 || is_receiving || is_starting(subscription)
        };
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
            configuration: circumstances(services),
        };

        let is_deployed = |subscription: &SubscriptionState| {
            loaded.as_ref().is_some_and(|it| it.is_deployed(&subscription.config.handler_name()))
        };
        for (name, queue) in loaded.iter().flat_map(|it| &it.queues) {
            let Some(subscription) = services.registry.get(name) else { continue };
            let retry_after = match subscription.status().condition {
                // The end of these changes the tenant's revision, or the circumstances.
                Condition::Undeployed if !is_deployed(&subscription) => continue,
                Condition::Paused => continue,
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

    pub(super) fn apply_pauses(&self, services: &Services, signup: &Signup) {
        self.loaded().inspect(|loaded| loaded.apply_pauses(services, signup));
    }
}

fn until_next_day(services: &Services) -> Duration {
    let today = services.clock.wall().0 / 1000 % DAY.as_secs();
    DAY.saturating_sub(Duration::from_secs(today))
}

// The tenant's task.
impl Awake {
    /// Lets the waiting requests go on, as soon as the subscriptions have started.
    pub(super) async fn finish_loading(&self, services: &Services, loaded: &Arc<Loaded>) {
        let subscriptions =
            Vec::from_iter(loaded.queues.keys().filter_map(|it| services.registry.get(it)));
        let has_started = async {
            while subscriptions.iter().any(|it| is_starting(it)) {
                sleep(START_POLL_INTERVAL).await;
            }
        };
        let _ = timeout(START_TIMEOUT, has_started).await;
        self.signals.mark_used();
        self.loaded.send_replace(Some(Ok(loaded.clone())));
    }

    pub(super) fn fail_loading(&self, error: StoreError) {
        tracing::warn!(tenant = self.name, %error, "tenant not loaded");
        self.loaded.send_replace(Some(Err(error)));
    }

    /// Applies each change of the tenant's row before the tenant gets messages. Never returns.
    pub(super) async fn follow_store(&self, services: &Services, loaded: &Loaded) {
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

    async fn release_lease(&self, services: &Services, host: i64) {
        let stopped = self.stopped.lock().as_ref().map(|it| (it.why, it.release.clone()));
        let (Some((why, mut release)), true) = (stopped, self.is_leased()) else { return };
        self.set_leased(false);

        // What has kept its messages waiting may be gone. A failed load keeps its delay.
        let has_changed = why != Stop::Unneeded || release.configuration != circumstances(services);
        if has_changed && self.loaded.borrow().as_ref().is_none_or(Result::is_ok) {
            release.retry_after = Some(Duration::ZERO);
        }
        // After a failure, the lease runs out.
        let _ = services.store.signups.release(host, release).await;
    }

    /// Call this after [`Self::stop`]. Waits for the running calls, and ends this `host`'s lease.
    pub(super) async fn go_to_sleep(&self, services: &Services, host: i64) {
        let why = || self.stopped.lock().as_ref().map_or(Stop::Changed, |it| it.why);
        let subscriptions = self.stopped.lock().as_ref().map(|it| it.subscriptions.clone());
        let pumps = Vec::from_iter(subscriptions.iter().flatten().filter_map(|it| it.pump()));

        // A change mustn't make the tenant's other messages wait for its longest call.
        if why() != Stop::Unneeded {
            self.release_lease(services, host).await;
        }
        join_all(pumps.iter().map(|pump| pump.wait_until_finished())).await;
        self.release_lease(services, host).await;

        self.loaded().iter().flat_map(|it| it.active.handlers.values()).for_each(|it| it.unload());
        if why() == Stop::Erased {
            subscriptions
                .iter()
                .flatten()
                .for_each(|subscription| services.timeline.collect(subscription));
            services.erase_activity(&self.name);
        }
        // The sandbox forgets the tenant only when nothing refers to its handlers.
        self.loaded.send_if_modified(|loaded| loaded.take_if(|it| it.is_ok()).is_some());
        drop((self.stopped.lock().take(), subscriptions, pumps));
    }
}

/// Describes what can block all tenants' queues: the file, and the pauses of shared subscriptions.
/// When it changes, each tenant with blocked messages is woken once.
pub(super) fn circumstances(Services { registry, .. }: &Services) -> String {
    let file = registry.active();
    let shared =
        file.config.shared_subscriptions().map(|(subscription, _)| subscription.name.as_str());
    let paused = Vec::from_iter(shared.filter(|name| registry.is_paused(name)));
    format!("{} {}", registry.config_digest(), paused.join(" "))
}
