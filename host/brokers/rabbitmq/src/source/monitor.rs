//! Follows a queue's settings while the host receives from it, because a policy can change at any
//! time.

use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_broker_common::{ErrorKind, Provision};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

use crate::amqp::Error;
use crate::client::Client;
use crate::limit::{self, Limit};
use crate::management::{self, Lifetime, Queue};
use crate::policy::{self, Policy};
use crate::provision;
use crate::settings::{Kind, Purpose, SourceSpec};

/// The longest delay of a deferred message. RabbitMQ takes back a message that stays unsettled for
/// longer than its consumer timeout, 30 minutes by default. The delay gets half of that time,
/// because the handler's call counts towards the timeout too.
pub(super) const MAX_DELAY: Duration = Duration::from_mins(15);
/// The shortest time between two reads of the policy. A consumer may read the policy each time it
/// returns messages, so many retries could otherwise overload the management API.
const MIN_READ_INTERVAL: Duration = Duration::from_millis(200);
/// How long a consumer waits for the policy before it returns messages anyway.
const MAX_REFRESH_TIME: Duration = Duration::from_secs(5);
/// How much longer a consumer waits for the policy once it is stopping. The wait is short, so that
/// the consumer still has time to return its messages.
const MAX_REFRESH_TIME_AT_STOP: Duration = Duration::from_secs(1);

/// The rules that a consumer must follow because of its queue's settings.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Constraints {
    /// Whether the host has read the queue's settings. It can't, for example, if it starts while
    /// RabbitMQ has a memory or disk alarm. The other fields then assume RabbitMQ's defaults.
    pub(super) knows_settings: bool,
    pub(super) kind: Kind,
    pub(super) limit: Limit,
    /// Whether a delivery limit, even one that a policy sets later, would drop messages. True for a
    /// quorum queue without a known dead-letter queue.
    pub(super) drops_at_limit: bool,
    /// How long the host may keep a deferred message.
    pub(super) max_delay: Duration,
    pub(super) republishes: bool,
    /// Whether each retry is a copy. That gives a classic queue a count. It also keeps `message-ttl`
    /// from deleting a message when it returns, which we can't foresee without the time of its
    /// arrival.
    pub(super) copies_retries: bool,
    /// The same, for a message whose sender has set an expiration.
    pub(super) copies_expiring_retries: bool,
    /// Whether a paused consumer must disconnect. With `x-single-active-consumer`, RabbitMQ
    /// delivers to no other consumer while the active one is connected.
    pub(super) leaves_on_pause: bool,
    /// Why the source must not receive from the queue, for example because it could lose messages.
    pub(super) refusal: Option<Error>,
}

impl Constraints {
    pub(super) fn new(known: Option<&Queue>, spec: &SourceSpec) -> Self {
        let assumed = Queue { kind: spec.kind, ..Queue::default() };
        let queue = known.unwrap_or(&assumed);
        // RabbitMQ would delete such a queue if our consumer disconnected.
        let needs_consumer = matches!(queue.lifetime, Lifetime::AutoDelete | Lifetime::Expiring);
        let for_count = queue.kind == Kind::Classic && spec.republish;
        let for_expiry = queue.dead_letter_route.is_none()
            && spec.purpose != Purpose::DeadLetters
            && !queue.drops_oldest;
        let problem = known.and_then(|queue| limit::check_queue(queue, spec).err());
        Self {
            knows_settings: known.is_some(),
            kind: queue.kind,
            limit: Limit::of(queue, spec),
            drops_at_limit: queue.kind == Kind::Quorum && limit::moves_to(queue, spec).is_none(),
            max_delay: queue.consumer_timeout.map_or(MAX_DELAY, |it| MAX_DELAY.min(it / 2)),
            republishes: known.is_some_and(|queue| limit::republishes(queue, spec)),
            copies_retries: for_count || (for_expiry && queue.ttl.is_some()),
            copies_expiring_retries: for_count || for_expiry,
            leaves_on_pause: queue.has_single_consumer && !needs_consumer,
            refusal: problem.map(|problem| Error::new(ErrorKind::Refused, problem.to_string())),
        }
    }

    pub(super) fn check(&self) -> Result<(), Error> {
        match &self.refusal {
            Some(error) => Err(error.clone()),
            None => Ok(()),
        }
    }

    /// Whether the monitor may still learn other constraints. A queue's arguments never change. So
    /// once they are known, only the policy can change, and we see it only through
    /// `management_port`.
    pub(super) fn can_change(&self, client: &Client) -> bool {
        !self.knows_settings || client.settings.management_port.is_some()
    }
}

/// Keeps a source's constraints up to date with its queue's settings and policy.
pub(super) struct Monitor {
    constraints: watch::Sender<Constraints>,
    provision: Provision,
    policy: Mutex<Policy>,
    /// The earliest time to read the policy again. Locked during a read, so that an older answer
    /// doesn't replace a newer one.
    next_read: tokio::sync::Mutex<Instant>,
    /// Why the policy may be out of date.
    problem: Mutex<Option<String>>,
}

impl Monitor {
    pub(super) fn new(queue: Option<Queue>, spec: &SourceSpec, provision: Provision) -> Self {
        Self {
            constraints: watch::Sender::new(Constraints::new(queue.as_ref(), spec)),
            provision,
            policy: Mutex::new(queue.unwrap_or_default().policy),
            next_read: Instant::now().into(),
            problem: Mutex::default(),
        }
    }

    pub(super) fn constraints(&self) -> Constraints {
        self.constraints.borrow().clone()
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<Constraints> {
        self.constraints.subscribe()
    }

    pub(super) fn problem(&self) -> Option<String> {
        self.problem.lock().clone()
    }

    /// Reads the queue's settings again, because somebody may have deleted the queue and created it
    /// with other arguments.
    ///
    /// Reuses the last policy that we read, unless the constraints are unknown or forbid receiving.
    /// So an outage of the management plugin doesn't keep a consumer from reconnecting.
    pub(super) async fn refresh(&self, client: &Client, spec: &SourceSpec) -> Result<(), Error> {
        let old = self.constraints();
        // A memory or disk alarm blocks the request for the settings. Don't wait for its end,
        // because it may last until we have emptied the queue. If we already know the constraints,
        // keep them. Otherwise, check over HTTP that a subscription can safely start.
        let may_skip = old.knows_settings || spec.purpose != Purpose::DeadLetters;
        if may_skip && management::has_alarm(client).await? {
            if !old.knows_settings {
                provision::check_during_alarm(client, spec).await?;
            }
            return Ok(());
        }

        // A source that started during an alarm has skipped provisioning, so do that now. Only a
        // temporary error fails the refresh. The host's regular checks report the other errors.
        if !old.knows_settings
            && self.provision == Provision::Create
            && let Err(error) = Box::pin(provision::source(client, spec, self.provision)).await
            && error.is_retryable()
        {
            return Err(Error::unavailable(error.to_string()));
        }

        let queue = if old.knows_settings && old.refusal.is_none() {
            let policy = self.policy.lock().clone();
            management::get_queue_with(client, &spec.queue, &policy).await
        } else {
            management::get_queue(client, &spec.queue).await
        };
        let new = match queue {
            Ok(queue) => {
                self.policy.lock().clone_from(&queue.policy);
                Constraints::new(Some(&queue), spec)
            }
            Err(error) if error.kind == ErrorKind::Refused => {
                Constraints { refusal: Some(error), ..old }
            }
            Err(error) => return Err(error),
        };
        self.constraints.send_if_modified(|current| std::mem::replace(current, new) != *current);
        Ok(())
    }

    /// Reads the queue's policy and settings regularly, as long as the constraints can change.
    pub(super) async fn run(&self, client: &Client, spec: &SourceSpec) {
        while self.constraints().can_change(client) {
            sleep(client.settings.check_interval).await;
            self.read_policy(client, spec).await;
        }
    }

    /// Reads the policy just before the consumer returns messages to the queue. RabbitMQ applies
    /// the delivery limit when a message returns, so a limit that we haven't seen yet could drop
    /// it. If the management API is down or slow, we keep the last known limit, so that retries
    /// continue.
    pub(super) async fn refresh_limit(
        &self,
        client: &Client,
        spec: &SourceSpec,
        stopping: &CancellationToken,
    ) {
        let can_read = client.settings.management_port.is_some() && self.problem().is_none();
        if !can_read || !self.constraints().drops_at_limit {
            return;
        }

        let mut read = Box::pin(async {
            if timeout(MAX_REFRESH_TIME, self.read_policy(client, spec)).await.is_err() {
                // While `problem` is set, this function skips the read, so later returns don't wait
                // too. The next successful read in `run` clears `problem`.
                let problem = "can't read the policy through `management_port`: no answer in time";
                *self.problem.lock() = Some(problem.to_owned());
            }
        });
        if stopping.run_until_cancelled(&mut read).await.is_none() {
            let _ = timeout(MAX_REFRESH_TIME_AT_STOP, read).await;
        }
    }

    async fn read_policy(&self, client: &Client, spec: &SourceSpec) {
        let mut next_read = self.next_read.lock().await;
        sleep_until(*next_read).await;
        *next_read = Instant::now() + MIN_READ_INTERVAL;

        match policy::read(client, &spec.queue).await {
            Ok(policy) => {
                *self.policy.lock() = policy;
                *self.problem.lock() = None;
                // Ignore the error: if the server is down, the consumer's receive reports that.
                let _ = self.refresh(client, spec).await;
            }
            Err(error) => *self.problem.lock() = Some(error.text),
        }
    }
}
