//! The host behind the listener in these tests.

use std::collections::BTreeMap;
use std::future::pending;
use std::sync::Mutex;
use std::time::Duration;

use pumphouse_admin::{
    Author, AwakeGuard, DeploymentResult, Deployments, HostReport, Hosts, PlanTenants, Published,
    Readiness, RemovalResult, Reports, RollbackResult, SignupResult, TenantLifecycle,
    TestMessageError, TestMessages, TimelineChart, TimelinePort, Upload, ValueChange, ValueInfo,
    ValueKind, ValueResult, ValuesPort,
};
use pumphouse_contract::activity::DeliveryPage;
use pumphouse_contract::canary::CanaryPlan;
use pumphouse_contract::isolation::{Isolation, IsolationStatus, WorkerStatus};
use pumphouse_contract::metering::Metered;
use pumphouse_contract::ports::{
    Actor, BoxFuture, Deliveries, EffectiveConcurrency, EffectiveHandler, EffectiveLimits,
    EffectiveTenant, HandlerStatus, Handlers, SubscriptionStatus, Subscriptions, TenantStatus,
    Tenants, UnreadQueue,
};
use pumphouse_contract::store::StoreResult;
use pumphouse_contract::{CallReport, Fault, FaultKind, HandlerUsage, Outgoing, Usage};
use pumphouse_store::dead_letters::{
    DeadLetter, DeadLetters, Filter, JobRequest, JobStatus, Owner, Page, Summary,
};
use pumphouse_store::logs::{Logs, StoredLine};
use pumphouse_store::signups::{Signup, SignupChange, SignupQuery};
use pumphouse_store::tokens::{Token, Tokens};
use pumphouse_store::usage::{DailyUsage, UsageBatch, UsageQuery};
use pumphouse_store::versions::{History, HistoryEntry};

/// A host whose state the test sets. The methods that these tests don't need never return.
#[derive(Default)]
pub(crate) struct FakeHost {
    pub(crate) token: Mutex<Option<Token>>,
    /// The number of tenants. They are named `t0000`, `t0001` and so on, and have three handlers
    /// each.
    pub(crate) tenants: usize,
    /// The status of the workers. Every tenant reports the same.
    pub(crate) workers: WorkerStatus,
    /// `None` if the confinement is complete.
    pub(crate) isolation: Option<IsolationStatus>,
    pub(crate) subscriptions: Mutex<Vec<SubscriptionStatus>>,
    pub(crate) rejected: Mutex<Option<String>>,
    pub(crate) not_ready: Mutex<Option<Readiness>>,
}

impl FakeHost {
    pub(crate) fn report(&self, name: &str, configuration_digest: &str) -> HostReport {
        let mut report = HostReport::new(name, "1.2.3", configuration_digest, self, self, None);
        if let Some(orders) = report.subscriptions.get_mut("orders") {
            orders.messages_per_second = 0.1;
        }
        report
    }
}

impl Hosts for FakeHost {
    fn reports(&self, _: bool) -> BoxFuture<'_, Reports> {
        Box::pin(async { Reports::of_single_host(self.report("a", "old")) })
    }
}

impl Subscriptions for FakeHost {
    fn list(&self) -> Vec<SubscriptionStatus> {
        self.subscriptions.lock().unwrap().clone()
    }

    fn rejected_configuration(&self) -> Option<String> {
        self.rejected.lock().unwrap().clone()
    }

    fn depths<'a>(&'a self, _: Option<&'a str>) -> BoxFuture<'a, BTreeMap<String, u64>> {
        Box::pin(async { [("orders".to_owned(), 12)].into() })
    }

    fn is_paused_by_operator(&self, _: &str) -> bool {
        false
    }

    fn set_paused<'a>(&'a self, _: &'a str, _: bool, _: Actor) -> StoreResult<'a, bool> {
        Box::pin(async { Ok(true) })
    }

    fn unread_queues(&self) -> Vec<UnreadQueue> {
        vec![UnreadQueue { name: "old".into(), messages: 3, is_destination: false }]
    }
}

/// `chart` is a stub. The end-to-end tests cover it.
impl TimelinePort for FakeHost {
    fn last_depths(&self, _: Option<&str>) -> BTreeMap<String, u64> {
        [("orders".to_owned(), 9)].into()
    }

    fn chart<'a>(
        &'a self,
        _: Option<&'a str>,
        _: Vec<SubscriptionStatus>,
    ) -> StoreResult<'a, TimelineChart> {
        Box::pin(pending())
    }
}

impl Deliveries for FakeHost {
    fn read(&self, _: Option<&str>, _: Option<u64>) -> DeliveryPage {
        DeliveryPage::default()
    }
}

/// A stub. The end-to-end tests cover dead letters.
impl DeadLetters for FakeHost {
    fn owner(&self, tenant: &str) -> Owner {
        Owner { tenant: tenant.to_owned(), destinations: Vec::new() }
    }

    fn summary(&self, _: Filter) -> StoreResult<'_, Summary> {
        Box::pin(pending())
    }

    fn list(&self, _: Filter, _: Option<String>, _: usize) -> StoreResult<'_, Page> {
        Box::pin(pending())
    }

    fn get(&self, _: String) -> StoreResult<'_, Option<DeadLetter>> {
        Box::pin(pending())
    }

    fn get_first(&self, _: Vec<String>, _: usize) -> StoreResult<'_, Vec<Option<DeadLetter>>> {
        Box::pin(pending())
    }

    fn start(&self, _: JobRequest) -> StoreResult<'_, Option<String>> {
        Box::pin(async { Ok(None) })
    }

    fn running_jobs(&self) -> StoreResult<'_, Vec<JobStatus>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    fn wait<'a>(&'a self, _: &'a str, _: usize, _: Duration) -> StoreResult<'a, Option<JobStatus>> {
        Box::pin(pending())
    }

    fn cancel<'a>(&'a self, _: &'a str) -> StoreResult<'a, bool> {
        Box::pin(async { Ok(false) })
    }
}

impl FakeHost {
    fn names(&self) -> impl Iterator<Item = String> {
        (0..self.tenants).map(|n| format!("t{n:04}"))
    }
}

fn usage() -> Usage {
    let mut usage = Usage {
        calls: 7,
        acks: 7,
        duration: Duration::from_secs(4),
        duration_peak: Duration::from_millis(2_500),
        cpu: Duration::from_millis(1_500),
        memory_peak: 1 << 20,
        host_calls: 9,
        bytes_in: 100,
        bytes_out: 10,
        log_dropped: 3,
        ..Usage::default()
    };
    for kind in [FaultKind::Memory, FaultKind::Memory, FaultKind::Trap] {
        usage.add(&CallReport::fault(Fault::new(kind, "")).into());
    }
    usage
}

impl Handlers for FakeHost {
    fn list(&self) -> Vec<HandlerStatus> {
        let handlers =
            self.names().flat_map(|tenant| ["a", "b", "c"].map(|h| format!("{tenant}/{h}")));
        handlers
            .map(|name| HandlerStatus {
                compiling: None,
                problem: name.ends_with('b').then(|| "not a component".to_owned()),
                name,
                digest: "0123abcd".into(),
                component: "orders.wasm".into(),
            })
            .collect()
    }
}

impl Tenants for FakeHost {
    fn list(&self) -> Vec<TenantStatus> {
        let handler = |name: String| HandlerUsage { name, usage: usage() };
        self.names()
            .map(|name| TenantStatus {
                handlers: ["a", "b", "c"].map(|h| handler(format!("{name}/{h}"))).to_vec(),
                name,
                usage: usage(),
                weight: 100,
                running: 1,
                waiting: 2,
                throttled: true,
                workers: self.workers.clone(),
            })
            .collect()
    }

    fn isolation(&self) -> IsolationStatus {
        let complete = IsolationStatus { isolation: Isolation::Process, missing: Vec::new() };
        self.isolation.clone().unwrap_or(complete)
    }
}

impl EffectiveLimits for FakeHost {
    fn concurrency(&self, _: Option<&str>) -> BTreeMap<String, EffectiveConcurrency> {
        let limited_by = Some("host.max_instances".to_owned());
        let concurrency = EffectiveConcurrency { max_messages: 8, is_fixed: false, limited_by };
        [("orders".to_owned(), concurrency)].into()
    }

    fn tenant(&self, name: &str) -> Option<EffectiveTenant> {
        let limits = vec![("messages_rate", "10 a second".to_owned())];
        Some(EffectiveTenant { name: name.into(), handlers: 3, limits })
    }

    fn handler(&self, name: &str) -> Option<EffectiveHandler> {
        (!name.ends_with('c')).then(|| EffectiveHandler {
            name: name.into(),
            component: "orders.wasm".into(),
            instances: "a fresh one for each message",
            limits: vec![("memory", "16MiB".to_owned())],
            grants: vec!["logging".into(), "secrets.token".into()],
        })
    }
}

/// `find` returns the test's token once, if there is one. After that it never returns, like a store
/// that doesn't answer.
impl Tokens for FakeHost {
    fn list(&self) -> StoreResult<'_, Vec<Token>> {
        Box::pin(pending())
    }

    fn list_of(&self, _: String) -> StoreResult<'_, Vec<Token>> {
        Box::pin(pending())
    }

    fn tenants_without_plan(&self) -> StoreResult<'_, Vec<String>> {
        Box::pin(pending())
    }

    fn find(&self, _: Vec<Vec<u8>>) -> StoreResult<'_, Vec<Token>> {
        let Some(token) = self.token.lock().unwrap().take() else { return Box::pin(pending()) };
        Box::pin(async { Ok(vec![token]) })
    }

    fn add<'a>(&'a self, _: &'a Token) -> StoreResult<'a, bool> {
        Box::pin(pending())
    }

    fn remove<'a>(&'a self, _: &'a str) -> StoreResult<'a, bool> {
        Box::pin(pending())
    }
}

/// A stub. The end-to-end tests cover settings and secrets.
impl ValuesPort for FakeHost {
    fn list<'a>(&'a self, _: &'a str, _: ValueKind) -> ValueResult<'a, Vec<ValueInfo>> {
        Box::pin(pending())
    }

    fn change(&self, _: ValueChange) -> ValueResult<'_, ()> {
        Box::pin(pending())
    }
}

/// A stub. The end-to-end tests cover logs.
impl Logs for FakeHost {
    fn append(&self, _: BTreeMap<String, Vec<String>>) -> StoreResult<'_, ()> {
        Box::pin(pending())
    }

    fn read(&self, _: String, _: u64) -> StoreResult<'_, Vec<StoredLine>> {
        Box::pin(pending())
    }

    fn erase_tenant(&self, _: String) -> StoreResult<'_, bool> {
        Box::pin(pending())
    }
}

impl DailyUsage for FakeHost {
    fn add(&self, _: UsageBatch) -> StoreResult<'_, ()> {
        Box::pin(pending())
    }

    fn sum(&self, _: UsageQuery) -> StoreResult<'_, Vec<(String, Metered)>> {
        Box::pin(pending())
    }

    fn erase_tenant(&self, _: String) -> StoreResult<'_, bool> {
        Box::pin(pending())
    }
}

/// A stub. The end-to-end tests cover resetting, restoring and erasing tenants.
impl TenantLifecycle for FakeHost {
    fn is_suspended(&self, _: &str) -> bool {
        false
    }

    fn restore<'a>(&'a self, _: &'a str, _: &'a str) -> RemovalResult<'a> {
        Box::pin(pending())
    }

    fn reset<'a>(&'a self, _: &'a str, _: &'a str) -> RemovalResult<'a> {
        Box::pin(pending())
    }

    fn erase<'a>(&'a self, _: &'a str, _: &'a str) -> RemovalResult<'a> {
        Box::pin(pending())
    }
}

/// A host without plans. The end-to-end tests cover them.
impl PlanTenants for FakeHost {
    fn wake<'a>(&'a self, _: &'a str, _: Actor) -> StoreResult<'a, Option<AwakeGuard>> {
        Box::pin(async { Ok(None) })
    }

    fn find<'a>(&'a self, _: &'a str) -> StoreResult<'a, Option<Signup>> {
        Box::pin(async { Ok(None) })
    }

    fn find_all(&self, _: Vec<String>) -> StoreResult<'_, Vec<Signup>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    fn list(&self, _: SignupQuery) -> StoreResult<'_, Vec<Signup>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    fn is_loaded(&self, _: &str) -> bool {
        false
    }

    fn limits(&self, _: &str) -> Option<EffectiveTenant> {
        None
    }

    fn sign_up<'a>(&'a self, _: &'a str, _: &'a str) -> SignupResult<'a, (Signup, bool)> {
        Box::pin(pending())
    }

    fn change<'a>(&'a self, _: &'a str, _: SignupChange) -> SignupResult<'a, Signup> {
        Box::pin(pending())
    }

    fn set_paused<'a>(&'a self, _: &'a str, _: bool, _: Actor) -> SignupResult<'a, bool> {
        Box::pin(pending())
    }

    fn erase(&self, _: Signup) -> SignupResult<'_, ()> {
        Box::pin(pending())
    }
}

impl TestMessages for FakeHost {
    fn publish<'a>(
        &'a self,
        _: Option<&'a str>,
        _: &'a str,
        _: Outgoing,
    ) -> BoxFuture<'a, Result<Published, TestMessageError>> {
        Box::pin(pending())
    }
}

/// A stub. The end-to-end tests cover deployments.
impl Deployments for FakeHost {
    fn history<'a>(&'a self, _: &'a str) -> DeploymentResult<'a, History> {
        Box::pin(pending())
    }

    fn deploy<'a>(
        &'a self,
        _: &'a str,
        _: Upload,
        _: Option<CanaryPlan>,
        _: bool,
        _: Author,
    ) -> DeploymentResult<'a, HistoryEntry> {
        Box::pin(pending())
    }

    fn roll_back<'a>(
        &'a self,
        _: &'a str,
        _: Option<&'a str>,
        _: Option<u64>,
        _: bool,
        _: Author,
    ) -> DeploymentResult<'a, RollbackResult> {
        Box::pin(pending())
    }
}
