//! Records the handler's calls and the subscription's events, so that a conformance case can check
//! them afterwards.

use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::{Mutex, MutexGuard};
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::ports::{
    self, Batch, BatchCall, BoxFuture, Event, Handler, Observer, Version,
};
use pumphouse_contract::{BatchReport, Fault, Message};

use crate::workers::Workers;

/// Chooses the test handler's command, given the number of earlier calls for the message.
pub(crate) type Script = fn(usize) -> serde_json::Value;

/// The record of one message in one call. A call with a batch has a record for each message.
#[derive(Debug, Clone)]
pub(crate) struct Call {
    /// The name that the sender gave the message.
    pub(crate) tag: String,
    /// The handler's full name.
    pub(crate) handler: String,
    /// The delivery count that the handler received.
    pub(crate) count: u32,
    pub(crate) message: Arc<Message>,
    /// The sorted tags of all messages of the call.
    pub(crate) batch: Vec<String>,
    pub(crate) started: Instant,
    /// When the call ended, and its result.
    pub(crate) ended: Option<(Instant, String)>,
}

impl Call {
    pub(crate) fn is_acknowledged(&self) -> bool {
        self.ended.as_ref().is_some_and(|(_, result)| result == "Ok(Ack)")
    }
}

/// The calls of one or more hosts, in the order in which they started.
#[derive(Debug, Default)]
pub(crate) struct Calls(Mutex<Vec<Call>>);

impl Calls {
    fn calls(&self) -> MutexGuard<'_, Vec<Call>> {
        self.0.lock()
    }

    pub(crate) fn all(&self) -> Vec<Call> {
        self.calls().clone()
    }

    pub(crate) fn len(&self) -> usize {
        self.calls().len()
    }

    pub(crate) fn for_tag(&self, tag: &str) -> Vec<Call> {
        self.calls().iter().filter(|call| call.tag == tag).cloned().collect()
    }

    /// The delivery counts of a message's calls, in order.
    pub(crate) fn counts(&self, tag: &str) -> Vec<u32> {
        self.calls().iter().filter(|call| call.tag == tag).map(|call| call.count).collect()
    }

    /// Finds a call whose delivery count has skipped a number: no call for the same message had the
    /// count just below it. This shows that a delivery was lost.
    pub(crate) fn find_high_count(&self, tag: &str) -> Option<Call> {
        let calls = self.for_tag(tag);
        let has_previous = |call: &Call| {
            calls.iter().any(|it| it.message.id == call.message.id && it.count + 1 == call.count)
        };
        calls.iter().find(|call| call.count > 0 && !has_previous(call)).cloned()
    }

    /// Adds an entry for each message, and returns their indexes.
    fn begin(&self, handler: &str, batch: &Batch) -> Range<usize> {
        let mut tags = Vec::from_iter(batch.iter().map(|it| tag(&it.message.body)));
        tags.sort();

        let mut calls = self.calls();
        calls.extend(batch.iter().map(|invocation| Call {
            tag: tag(&invocation.message.body),
            handler: handler.to_owned(),
            count: invocation.count.0,
            message: invocation.message.clone(),
            batch: tags.clone(),
            started: Instant::now(),
            ended: None,
        }));
        calls.len() - batch.size()..calls.len()
    }

    /// Replaces the message's body with the script's command. `begin` must already have recorded
    /// this call.
    fn apply(&self, script: Script, message: &mut Arc<Message>) {
        let calls = self.calls().iter().filter(|call| call.message.id == message.id).count();
        Arc::make_mut(message).body = script(calls - 1).to_string().into();
    }

    fn end(&self, indexes: Range<usize>, ended: BatchReport) {
        let reports = ended.split(indexes.len());
        for (call, report) in self.calls().iter_mut().skip(indexes.start).zip(reports) {
            call.ended = Some((Instant::now(), format!("{:?}", report.result)));
        }
    }
}

/// Returns the tag in a test message's body. Cases name their messages by these tags.
pub(crate) fn tag(body: &[u8]) -> String {
    let body: serde_json::Value = serde_json::from_slice(body).unwrap_or_default();
    body.get("tag").and_then(|tag| tag.as_str()).unwrap_or_default().to_owned()
}

/// A handler that records its calls and passes them to `inner`.
pub(crate) struct RecordingHandler {
    pub(crate) inner: Arc<dyn Handler>,
    pub(crate) calls: Arc<Calls>,
    pub(crate) script: Option<Script>,
    pub(crate) workers: Arc<Workers>,
}

impl Handler for RecordingHandler {
    fn version(&self) -> Arc<dyn Version> {
        Arc::new(RecordingVersion {
            inner: self.inner.version(),
            calls: self.calls.clone(),
            script: self.script,
            workers: self.workers.clone(),
        })
    }

    fn max_calls(&self) -> Option<usize> {
        self.inner.max_calls()
    }

    fn used_up_quota(&self) -> Option<&'static str> {
        self.inner.used_up_quota()
    }
}

struct RecordingVersion {
    inner: Arc<dyn Version>,
    calls: Arc<Calls>,
    script: Option<Script>,
    workers: Arc<Workers>,
}

impl Version for RecordingVersion {
    fn name(&self) -> &str {
        self.inner.name()
    }

    fn digest(&self) -> &str {
        self.inner.digest()
    }

    fn ready(&self) -> BoxFuture<'_, Result<Box<dyn ports::Call>, Fault>> {
        let (calls, name) = (self.calls.clone(), self.name().to_owned());
        let (script, workers) = (self.script, self.workers.clone());
        Box::pin(async move {
            let inner = self.inner.ready().await?;
            let call = move |mut batch: Batch| async move {
                let indexes = calls.begin(&name, &batch);
                if let Some(script) = script {
                    batch.iter_mut().for_each(|it| calls.apply(script, &mut it.message));
                }
                let ended = inner.run_batch(batch).await;
                workers.inspect(tenant_of(&name));
                calls.end(indexes, ended.clone());
                ended
            };
            Ok(Box::new(BatchCall(call)) as Box<dyn ports::Call>)
        })
    }
}

/// The subscription's events, each in its `Debug` format.
#[derive(Debug, Default)]
pub(crate) struct Events(Mutex<Vec<String>>);

impl Events {
    pub(crate) fn count(&self, prefix: &str) -> usize {
        let events = self.0.lock();
        events.iter().filter(|event| event.starts_with(prefix)).count()
    }
}

impl Observer for Events {
    fn record(&self, event: Event<'_>) {
        let mut events = self.0.lock();
        events.push(format!("{event:?}"));
    }
}
