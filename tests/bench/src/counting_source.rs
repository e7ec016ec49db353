//! A source that counts its requests. Some brokers charge per request, so this shows the savings of
//! batches.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use pumphouse_contract::ports::{
    BoxFuture, Capabilities, ReceiveError, ReceiveRequest, SettleError, Settlement, Source,
};
use pumphouse_contract::{Delivery, Receipt};

pub(crate) struct CountingSource {
    inner: Arc<dyn Source>,
    receives: AtomicUsize,
    settlements: AtomicUsize,
    settled: AtomicUsize,
}

impl CountingSource {
    pub(crate) fn new(inner: Arc<dyn Source>) -> Arc<Self> {
        let [receives, settlements, settled] = [(); 3].map(|()| AtomicUsize::new(0));
        Arc::new(Self { inner, receives, settlements, settled })
    }

    /// The number of receives and settlement batches.
    pub(crate) fn requests(&self) -> usize {
        self.receives() + self.settlements()
    }

    /// The number of requests if the broker needs a request for each settled message.
    pub(crate) fn unbatched_requests(&self) -> usize {
        self.receives() + self.settled.load(Ordering::Relaxed)
    }

    fn receives(&self) -> usize {
        self.receives.load(Ordering::Relaxed)
    }

    /// The number of settlement batches. A streaming source makes no other requests.
    pub(crate) fn settlements(&self) -> usize {
        self.settlements.load(Ordering::Relaxed)
    }
}

impl Source for CountingSource {
    fn capabilities(&self) -> &Capabilities {
        self.inner.capabilities()
    }

    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        self.receives.fetch_add(1, Ordering::Relaxed);
        self.inner.receive(request)
    }

    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        self.inner.extend(receipt, lease)
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        self.settlements.fetch_add(1, Ordering::Relaxed);
        self.settled.fetch_add(batch.len(), Ordering::Relaxed);
        self.inner.settle(batch)
    }

    fn wait_until_lost<'a>(&'a self, receipt: &'a Receipt) -> BoxFuture<'a, ()> {
        self.inner.wait_until_lost(receipt)
    }

    fn interrupt(&self) {
        self.inner.interrupt();
    }

    fn buffered(&self) -> usize {
        self.inner.buffered()
    }

    fn duplicates(&self) -> u64 {
        self.inner.duplicates()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.inner.close()
    }
}
