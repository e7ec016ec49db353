//! The work that the pumps and the plain loop do: the same queue, messages and handler.

use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Result, ensure};
use pumphouse_contract::ports::{BoxFuture, Call, Handler, Invocation, Source, Version};
use pumphouse_contract::{Fault, HeaderValue};
use pumphouse_embedded::EmbeddedQueues;
use pumphouse_pump::{CrashGuard, Deduplicate, DeduplicationKey, Subscription};
use pumphouse_store::Store;
use tokio::time::sleep;

use crate::measure::Sample;
use crate::message;
use crate::native::Native;
use crate::pump_run::PumpRun;
use crate::runtime::clock;

/// Its value is a random number of 128 bits, like a UUID.
pub(super) const KEY_HEADER: &str = "idempotency-key";

const QUEUE: &str = "bench";
const MARK_TTL: Duration = Duration::from_hours(24);

/// A filled queue in memory, and its handler.
pub(super) struct Job {
    broker: EmbeddedQueues,
    pub(super) handler: CountingHandler,
    pub(super) messages: usize,
}

impl Job {
    /// Every tenth message repeats the key of a random earlier one, which may still be in progress.
    pub(super) async fn new(messages: usize, handler_wait: Duration) -> Result<Self> {
        let broker = EmbeddedQueues::memory(clock());
        broker.create(QUEUE).await?;
        let sink = broker.sink(QUEUE)?;

        let mut keys = Vec::<u128>::with_capacity(messages);
        for number in 1..=messages {
            let earlier = (number % 10 == 0).then(|| rand::random_range(0..keys.len()));
            let key = earlier.and_then(|at| keys.get(at).copied()).unwrap_or_else(rand::random);
            keys.push(key);

            let mut outgoing = message::outgoing();
            let value = HeaderValue::from(format!("{key:032x}").as_str());
            outgoing.headers = [(KEY_HEADER, value)].into_iter().collect();
            sink.publish(outgoing).await?;
        }

        let handler = CountingHandler { wait: handler_wait, calls: Arc::default() };
        Ok(Self { broker, handler, messages })
    }

    pub(super) fn source(&self) -> Result<Arc<dyn Source>> {
        Ok(self.broker.source(QUEUE)?)
    }

    /// The number of different keys.
    pub(super) fn keys(&self) -> usize {
        self.messages - self.messages / 10
    }

    /// Runs one pump that deduplicates for each store. `concurrency` applies to each pump.
    pub(super) async fn deduplicate(&self, stores: &[Store], concurrency: usize) -> Result<Sample> {
        let for_each_store = |subscription: Subscription| {
            let host = |store| with_deduplication(subscription.clone(), store);
            stores.iter().map(host).collect()
        };

        let sample = self.pump_run(concurrency)?.run_as(for_each_store).await?;
        self.ensure_each_key_handled_once()?;
        Ok(sample)
    }

    pub(super) fn pump_run(&self, concurrency: usize) -> Result<PumpRun> {
        let (source, handler) = (self.source()?, Arc::new(self.handler.clone()));
        Ok(PumpRun { source, handler, clock: clock(), concurrency, messages: self.messages })
    }

    pub(super) fn ensure_each_key_handled_once(&self) -> Result<()> {
        let (calls, keys) = (self.handler.calls.load(Ordering::Relaxed), self.keys());
        ensure!(calls == keys, "the handler was called {calls} times for {keys} keys");
        Ok(())
    }
}

/// Adds the crash guard, which every subscription of a host has.
pub(super) fn with_crash_guard(mut subscription: Subscription, store: &Store) -> Subscription {
    for binding in &mut subscription.bindings {
        let (state, scope) = (store.keys.clone(), subscription.name.clone());
        binding.crash_guard =
            Some(CrashGuard { store: state, scope, suspect_lock: Arc::default() });
    }
    subscription
}

fn with_deduplication(mut subscription: Subscription, store: &Store) -> Subscription {
    for binding in &mut subscription.bindings {
        binding.deduplicate = Some(Deduplicate {
            store: store.keys.clone(),
            scope: subscription.name.clone(),
            key: DeduplicationKey::Header(KEY_HEADER.to_owned()),
            ttl: MARK_TTL,
        });
    }
    with_crash_guard(subscription, store)
}

/// Counts its calls, waits as if for another service, and then does what [`Native`] does.
#[derive(Clone)]
pub(super) struct CountingHandler {
    wait: Duration,
    calls: Arc<AtomicUsize>,
}

impl CountingHandler {
    pub(super) async fn count_and_wait(&self) {
        self.calls.fetch_add(1, Ordering::Relaxed);
        if !self.wait.is_zero() {
            sleep(self.wait).await;
        }
    }
}

impl Handler for CountingHandler {
    fn version(&self) -> Arc<dyn Version> {
        Arc::new(self.clone())
    }

    fn max_calls(&self) -> Option<usize> {
        None
    }
}

impl Version for CountingHandler {
    fn name(&self) -> &str {
        Native.name()
    }

    fn digest(&self) -> &str {
        Native.digest()
    }

    fn ready(&self) -> BoxFuture<'_, Result<Box<dyn Call>, Fault>> {
        let handler = self.clone();
        let call = |invocation: Invocation| async move {
            handler.count_and_wait().await;
            crate::native::call(&invocation)
        };
        Box::pin(ready(Ok(Box::new(call) as Box<dyn Call>)))
    }
}
