//! Records a handler's calls without changing them.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use pumphouse_contract::ports::{self, Batch, BatchCall, BoxFuture, Handler, Version};
use pumphouse_contract::{Fault, Outcome};

/// A finished call. A call for a batch is recorded once for each of its messages.
#[derive(Debug, Clone)]
pub(crate) struct Call {
    /// The id of the message.
    pub(crate) id: String,
    /// The delivery count that the handler received.
    pub(crate) count: u32,
    pub(crate) took: Duration,
    pub(crate) result: Result<Outcome, Fault>,
}

/// The calls of one handler, in the order in which they ended.
#[derive(Debug, Default)]
pub(crate) struct Calls(Mutex<Vec<Call>>);

impl Calls {
    pub(crate) fn for_message(&self, id: &str) -> Vec<Call> {
        self.lock().iter().filter(|call| call.id == id).cloned().collect()
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Call>> {
        self.0.lock()
    }
}

/// A handler that records its calls.
pub(crate) struct RecordingHandler {
    pub(crate) inner: Arc<dyn Handler>,
    pub(crate) calls: Arc<Calls>,
}

impl Handler for RecordingHandler {
    fn version(&self) -> Arc<dyn Version> {
        Arc::new(RecordingVersion { inner: self.inner.version(), calls: self.calls.clone() })
    }

    fn max_calls(&self) -> Option<usize> {
        self.inner.max_calls()
    }
}

struct RecordingVersion {
    inner: Arc<dyn Version>,
    calls: Arc<Calls>,
}

impl Version for RecordingVersion {
    fn name(&self) -> &str {
        self.inner.name()
    }

    fn digest(&self) -> &str {
        self.inner.digest()
    }

    fn ready(&self) -> BoxFuture<'_, Result<Box<dyn ports::Call>, Fault>> {
        let calls = self.calls.clone();
        Box::pin(async move {
            let inner = self.inner.ready().await?;
            let call = move |batch: Batch| async move {
                let messages =
                    Vec::from_iter(batch.iter().map(|it| (it.message.id.clone(), it.count.0)));
                let start = Instant::now();
                let report = inner.run_batch(batch).await;

                let (took, parts) = (start.elapsed(), report.clone().split(messages.len()));
                for ((id, count), part) in messages.into_iter().zip(parts) {
                    calls.lock().push(Call { id, count, took, result: part.result });
                }
                report
            };
            Ok(Box::new(BatchCall(call)) as Box<dyn ports::Call>)
        })
    }
}
