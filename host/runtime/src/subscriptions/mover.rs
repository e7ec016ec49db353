//! The handler of a shared subscription. It moves each message to the backlog of the tenant that the
//! message names (M-1 to M-3).

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_config::{Config, Route, Subscription};
use pumphouse_contract::header_names as names;
use pumphouse_contract::names::{MAX_NAME_BYTES, is_name};
use pumphouse_contract::ports::{BoxFuture, Call, Handler, Invocation, Ordering, Version};
use pumphouse_contract::routing::Unmatched;
use pumphouse_contract::settings::BacklogLimit;
use pumphouse_contract::text::shorten;
use pumphouse_contract::{
    CallReport, Fault, FaultKind, Message, Outcome, Reason, Rejection, Timestamp,
};
use pumphouse_store::backlogs::{Backlogs, Push, PushResult};
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;

/// The limits of one transaction.
const MAX_MESSAGES: usize = 256;
const MAX_BYTES: usize = 8 << 20;
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Reports the tenants whose backlogs have got messages.
pub(crate) type OnMoved = Arc<dyn Fn(&[&str]) + Send + Sync>;

#[derive(Clone)]
pub(super) struct Mover(Arc<Shared>);

struct Shared {
    name: String,
    route: Route,
    unmatched: Unmatched,
    /// The subscription's `concurrency` limits its length.
    requests: mpsc::UnboundedSender<Request>,
    /// The store's error, while it fails.
    problem: Arc<Mutex<Option<String>>>,
}

struct Request {
    tenant: String,
    message: Arc<Message>,
    reply: oneshot::Sender<PushResult>,
}

/// Writes the messages that have arrived during the previous transaction.
struct Writer {
    store: Arc<dyn Backlogs>,
    queue: String,
    is_ordered: bool,
    plans: Arc<BTreeMap<String, Option<BacklogLimit>>>,
    on_moved: OnMoved,
    problem: Arc<Mutex<Option<String>>>,
}

impl Mover {
    /// `queue` is the name of the subscription's queue in each backlog.
    pub(super) fn start(
        config: &Config,
        (subscription, route): (&Subscription, &Route),
        queue: String,
        store: Arc<dyn Backlogs>,
        on_moved: OnMoved,
    ) -> Self {
        let ((requests, receiver), problem) = (mpsc::unbounded_channel(), Arc::default());
        let writer = Writer {
            store,
            queue,
            is_ordered: subscription.source.capabilities.ordering == Ordering::Key,
            plans: Arc::new(config.backlog_limits(&route.handler)),
            on_moved,
            problem: Arc::clone(&problem),
        };
        tokio::spawn(writer.run(receiver));

        let (name, unmatched) = (subscription.handler_name(), subscription.unmatched);
        Self(Arc::new(Shared { name, route: route.clone(), unmatched, requests, problem }))
    }
}

impl Shared {
    async fn move_message(&self, message: Arc<Message>) -> Result<Outcome, Fault> {
        let tenant = match self.tenant_of(&message) {
            Ok(tenant) => tenant.to_owned(),
            Err(problem) => return Ok(self.leave_unmatched(problem)),
        };

        let (message, (reply, result)) = (with_first_time(message), oneshot::channel());
        let _ = self.requests.send(Request { tenant: tenant.clone(), message, reply });
        let stopped = |_| Fault::new(FaultKind::Host, "the host is stopping");
        let handler = &self.route.handler;
        let problem = match result.await.map_err(stopped)? {
            PushResult::Added => return Ok(Outcome::Ack),
            PushResult::Full => {
                let description = format!(
                    "{}; redrive the message when it has caught up",
                    overflow_cause(&tenant)
                );
                return Ok(Outcome::Reject(Rejection {
                    reason: Reason::DeliveryError,
                    description,
                }));
            }
            PushResult::UnknownTenant => {
                format!("no tenant {tenant} is on a plan; add it with `pumphouse tenants add`")
            }
            PushResult::ForErasedTenant => {
                format!("it was published for an earlier tenant {tenant}, which was erased")
            }
            PushResult::NotInPlan => {
                format!("the plan of tenant {tenant} has no handler {handler}")
            }
        };
        Ok(self.leave_unmatched(problem))
    }

    /// The tenant's name, or why the message has none.
    fn tenant_of<'a>(&self, message: &'a Message) -> Result<&'a str, String> {
        let header = &self.route.header;
        let all = message.headers.iter().filter(|(name, _)| name.eq_ignore_ascii_case(header));
        let mut values = all.map(|(_, value)| value.as_bytes());

        let first = values.next().ok_or_else(|| format!("it has no header {header}"))?;
        if values.any(|other| other != first) {
            return Err(format!("it has several different headers {header}"));
        }
        str::from_utf8(first).ok().filter(|name| is_name(name)).ok_or_else(|| {
            let value = shorten(&String::from_utf8_lossy(first), MAX_NAME_BYTES);
            format!("its header {header} is {value:?}, which no tenant can be called")
        })
    }

    fn leave_unmatched(&self, description: String) -> Outcome {
        match self.unmatched {
            Unmatched::Reject => {
                Outcome::Reject(Rejection { reason: Reason::Unacceptable, description })
            }
            Unmatched::Ack => Outcome::Ack,
        }
    }
}

/// The start of the error of a message that didn't fit into a tenant's backlog.
pub(crate) fn overflow_cause(tenant: &str) -> String {
    format!("tenant {tenant} has reached limits.backlog")
}

/// A redrive gives a message a new time, which would let it reach the successor of an erased tenant.
fn with_first_time(message: Arc<Message>) -> Arc<Message> {
    let first = message.headers.text(names::FIRST_PUBLISHED_AT).and_then(Timestamp::parse);
    match first.filter(|first| message.published_at.is_none_or(|time| *first < time)) {
        Some(first) => Arc::new(Message { published_at: Some(first), ..Message::clone(&message) }),
        None => message,
    }
}

impl Writer {
    /// Ends when the mover is dropped.
    async fn run(self, mut requests: mpsc::UnboundedReceiver<Request>) {
        while let Some(first) = requests.recv().await {
            let (mut bytes, mut batch) = (first.message.footprint(), vec![first]);
            while batch.len() < MAX_MESSAGES
                && bytes < MAX_BYTES
                && let Ok(next) = requests.try_recv()
            {
                bytes += next.message.footprint();
                batch.push(next);
            }
            self.write(batch).await;
        }
    }

    /// Retries for as long as a call waits. An outage then costs no message a delivery.
    async fn write(&self, mut batch: Vec<Request>) {
        loop {
            batch.retain(|request| !request.reply.is_closed());
            if batch.is_empty() {
                return *self.problem.lock() = None;
            }

            let push = Push {
                queue: self.queue.clone(),
                messages: batch.iter().map(|it| (it.tenant.clone(), it.message.clone())).collect(),
                is_ordered: self.is_ordered,
                plans: self.plans.clone(),
            };
            match self.store.push(push).await {
                Ok(results) => return self.answer(batch, results),
                Err(error) => {
                    let problem = format!("messages can't be added to the backlogs: {error}");
                    if self.problem.lock().replace(problem).is_none() {
                        tracing::warn!(%error, "messages not moved to their tenants; trying again");
                    }
                }
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    fn answer(&self, batch: Vec<Request>, results: Vec<PushResult>) {
        *self.problem.lock() = None;
        let added = batch.iter().zip(&results).filter(|(_, it)| **it == PushResult::Added);
        let mut tenants = Vec::from_iter(added.map(|(request, _)| request.tenant.as_str()));
        tenants.sort_unstable();
        tenants.dedup();
        (self.on_moved)(&tenants);

        for (request, result) in batch.into_iter().zip(results) {
            let _ = request.reply.send(result);
        }
    }
}

impl Handler for Mover {
    fn version(&self) -> Arc<dyn Version> {
        Arc::new(self.clone())
    }

    fn max_calls(&self) -> Option<usize> {
        None
    }

    fn wait_for_room(&self) -> BoxFuture<'_, Option<NonZeroUsize>> {
        Box::pin(async {
            while self.0.problem.lock().is_some() {
                sleep(RETRY_INTERVAL).await;
            }
            None
        })
    }
}

impl Version for Mover {
    fn name(&self) -> &str {
        &self.0.name
    }

    fn digest(&self) -> &'static str {
        "host"
    }

    fn start_problem(&self) -> Option<String> {
        self.0.problem.lock().clone()
    }

    fn ready(&self) -> BoxFuture<'_, Result<Box<dyn Call>, Fault>> {
        let shared = self.0.clone();
        let call = move |Invocation { message, .. }| async move {
            shared.move_message(message).await.map_or_else(CallReport::fault, CallReport::outcome)
        };
        Box::pin(async { Ok(Box::new(call) as Box<dyn Call>) })
    }
}
