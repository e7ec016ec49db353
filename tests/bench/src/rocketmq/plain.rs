//! A good consumer as a developer would write it by hand with RocketMQ's client. Several loops pop
//! a batch, handle its messages concurrently, and acknowledge them with concurrent requests.
//!
//! A client handle allows only one request at a time, so each request in progress uses its own
//! handle.

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use cheetah_string::CheetahString;
use futures_util::future::{join_all, try_join_all};
use parking_lot::{Mutex, MutexGuard};
use pumphouse_contract::Outcome;
use pumphouse_rocketmq::Kind;
use rocketmq_client_rust::{
    ClientConfig, ClientInstanceHandle, ClientRuntime, ClientRuntimeConfig, TelemetryHandle,
};
use rocketmq_model::common::message::message_ext::MessageExt;
use rocketmq_protocol::protocol::header::ack_message_request_header::AckMessageRequestHeader;
use rocketmq_protocol::protocol::header::pop_message_request_header::PopMessageRequestHeader;
use rocketmq_runtime::{RuntimeConfig, RuntimeOwner, ShutdownDeadline};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::{LEASE, Scenario};
use crate::measure::{ROUND_TIMEOUT, Sample, Stopwatch};

/// How long a pop waits for messages.
const WAIT: Duration = Duration::from_secs(1);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(3);
/// The number of the client's threads, the same as in the host.
const THREADS: usize = 2;
/// Separates this client from the host's client in the same process.
const DOMAIN: u64 = 2;

/// The client and its unused handles.
#[derive(Clone)]
pub(super) struct Client(Arc<Inner>);

struct Inner {
    owner: Mutex<Option<RuntimeOwner>>,
    runtime: Arc<ClientRuntime>,
    config: ClientConfig,
    idle: Mutex<Vec<Arc<ClientInstanceHandle>>>,
}

impl Client {
    pub(super) async fn connect(namesrv: &str) -> Result<Self> {
        let threads = RuntimeConfig {
            worker_threads: THREADS,
            thread_name: "plain".to_owned(),
            ..RuntimeConfig::default()
        };
        let owner = RuntimeOwner::plan(threads)?.build()?;
        let context = owner.root_context().component("plain");
        let settings = ClientRuntimeConfig::default();
        let runtime = ClientRuntime::try_new(context, settings, TelemetryHandle::noop())?;
        let config = ClientConfig::builder()
            .namesrv_addr(namesrv.to_owned())
            .instance_name(format!("plain-{}", std::process::id()))
            .enable_vip_channel(false)
            .enable_trace(false)
            .build()?;
        let owner = Mutex::new(Some(owner));
        let this = Self(Arc::new(Inner { owner, runtime, config, idle: Mutex::default() }));
        this.handle()?.start().await?;
        Ok(this)
    }

    /// Returns a handle for one request. Dropping it makes it available again.
    fn handle(&self) -> Result<Handle> {
        let idle = self.idle().pop();
        let handle = match idle {
            Some(handle) => handle,
            None => {
                let Inner { runtime, config, .. } = &*self.0;
                let new =
                    ClientInstanceHandle::get_or_create(runtime, DOMAIN, config.clone(), None);
                Arc::new(new?)
            }
        };
        Ok(Handle { handle, client: self.clone() })
    }

    fn idle(&self) -> MutexGuard<'_, Vec<Arc<ClientInstanceHandle>>> {
        self.0.idle.lock()
    }

    pub(super) async fn close(&self) {
        let deadline = ShutdownDeadline::after(CLOSE_TIMEOUT);
        let idle = std::mem::take(&mut *self.idle());
        for handle in idle {
            handle.shutdown_owned().await;
        }
        self.0.runtime.shutdown_until(deadline).await;
        let owner = self.0.owner.lock().take();
        if let Some(owner) = owner {
            let _ = owner.shutdown_background();
        }
    }
}

struct Handle {
    handle: Arc<ClientInstanceHandle>,
    client: Client,
}

impl Deref for Handle {
    type Target = ClientInstanceHandle;

    fn deref(&self) -> &Self::Target {
        &self.handle
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.client.idle().push(self.handle.clone());
    }
}

pub(super) struct Work {
    pub(super) scenario: Scenario,
    pub(super) topic: String,
    pub(super) group: String,
    pub(super) messages: usize,
}

/// Handles and acknowledges all messages. Returns the cost per message.
pub(super) async fn consume(client: &Client, work: Work) -> Result<Sample> {
    let Work { scenario, topic, group, messages } = work;
    let watch = Stopwatch::start();
    let consumer = Arc::new(Consumer {
        broker: Broker::look_up(client, &topic).await?,
        client: client.clone(),
        scenario,
        topic: topic.into(),
        group: group.into(),
        slots: Arc::new(Semaphore::new(scenario.concurrency)),
        remaining: AtomicUsize::new(messages),
        pops: AtomicUsize::new(0),
        finished: CancellationToken::new(),
    });
    let mut pollers = JoinSet::new();
    for _ in 0..scenario.pollers {
        pollers.spawn(consumer.clone().poll());
    }
    let result = async {
        tokio::select! {
            () = consumer.finished.cancelled() => Ok(()),
            Some(result) = pollers.join_next() => result?,
        }
    };
    timeout(ROUND_TIMEOUT, result).await.context("the plain consumer timed out")??;
    let sample = watch.stop(messages);
    // Wait for the last pops, which find nothing. They would disturb the next turn.
    while let Some(result) = pollers.join_next().await {
        result??;
    }
    Ok(sample)
}

struct Broker {
    name: CheetahString,
    address: CheetahString,
}

impl Broker {
    async fn look_up(client: &Client, topic: &str) -> Result<Self> {
        let route = client.handle()?.topic_route(topic, millis(REQUEST_TIMEOUT)).await?;
        let route = route.context("the topic has no route")?;
        let broker = route.broker_datas.first().context("the topic has no broker")?;
        let address = broker.broker_addrs().get(&0).context("the broker has no address")?;
        Ok(Self { name: broker.broker_name().clone(), address: address.clone() })
    }
}

struct Consumer {
    client: Client,
    broker: Broker,
    scenario: Scenario,
    topic: CheetahString,
    group: CheetahString,
    /// Limits the messages in progress.
    slots: Arc<Semaphore>,
    remaining: AtomicUsize,
    pops: AtomicUsize,
    finished: CancellationToken,
}

impl Consumer {
    /// Pops the next batch while the last one is being acknowledged.
    async fn poll(self: Arc<Self>) -> Result<()> {
        let mut acknowledging = JoinSet::new();
        while !self.finished.is_cancelled() {
            let permits =
                self.slots.clone().acquire_many_owned(u32::try_from(self.scenario.batch)?);
            let permits = permits.await?;
            let messages = self.pop().await?;
            if !messages.is_empty() {
                acknowledging.spawn(self.clone().handle(messages, permits));
            }
            while let Some(result) = acknowledging.try_join_next() {
                result??;
            }
        }
        Ok(())
    }

    async fn handle(
        self: Arc<Self>,
        messages: Vec<MessageExt>,
        permits: OwnedSemaphorePermit,
    ) -> Result<()> {
        let outcomes = join_all(messages.iter().map(handle)).await;
        ensure!(outcomes.iter().all(|outcome| *outcome == Outcome::Ack), "not acknowledged");
        try_join_all(messages.iter().map(|message| self.acknowledge(message))).await?;
        drop(permits);
        let count = messages.len();
        if self.remaining.fetch_sub(count, Ordering::AcqRel) == count {
            self.finished.cancel();
        }
        Ok(())
    }

    async fn pop(&self) -> Result<Vec<MessageExt>> {
        let is_ordered = self.scenario.kind == Kind::Fifo;
        let number = self.pops.fetch_add(1, Ordering::Relaxed);
        let request = PopMessageRequestHeader {
            consumer_group: self.group.clone(),
            topic: self.topic.clone(),
            queue_id: -1,
            max_msg_nums: u32::try_from(self.scenario.batch)?,
            invisible_time: millis(LEASE),
            poll_time: millis(WAIT),
            born_time: u64::try_from(SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis())?,
            init_mode: 0,
            exp_type: Some(CheetahString::from_static_str("TAG")),
            exp: Some(CheetahString::from_static_str("*")),
            order: Some(is_ordered),
            attempt_id: is_ordered.then(|| format!("plain-{number}").into()),
            topic_request_header: None,
        };
        let Broker { name, address } = &self.broker;
        let handle = self.client.handle()?;
        let popped = handle.pop_message(name, address, request, millis(REQUEST_TIMEOUT)).await?;
        Ok(popped.msg_found_list.unwrap_or_default())
    }

    async fn acknowledge(&self, message: &MessageExt) -> Result<()> {
        let receipt = message.properties().get("POP_CK").context("a message without a receipt")?;
        let request = AckMessageRequestHeader {
            consumer_group: self.group.clone(),
            topic: self.topic.clone(),
            queue_id: message.queue_id(),
            extra_info: receipt.clone(),
            offset: message.queue_offset(),
            lite_topic: None,
            topic_request_header: None,
        };
        let address = &self.broker.address;
        let handle = self.client.handle()?;
        let response = handle.ack_message(address, request, millis(REQUEST_TIMEOUT)).await?;
        ensure!(response.status().to_i32() == 0, "not acknowledged");
        Ok(())
    }
}

/// Copies the message for a fair comparison, because the host copies it into the sandbox too.
async fn handle(message: &MessageExt) -> Outcome {
    let body = message.body().map(|body| body.to_vec());
    std::hint::black_box((message.msg_id().clone(), message.properties().clone(), body));
    Outcome::Ack
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
