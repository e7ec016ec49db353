//! Tests of receiving with `StreamingPull`, and their helpers. `Reader` uses a source as the host's
//! message loop does.

mod emulator;
mod limits;
mod overtaking;
mod scripted;
mod server;

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime};

use pumphouse_contract::ports::{Action, ReceiveError, SettleError, Settlement, Source};
use pumphouse_contract::{Clock, Delivery, Mono, Timestamp};
use pumphouse_pubsub::{Provision, Pubsub, PubsubSettings, SourceSpec, Timeouts};
use pumphouse_test_support::request;

pub(crate) const S: fn(u64) -> Duration = Duration::from_secs;

/// How many times an ack or a release is tried. Once isn't enough, because a server that has just
/// started may answer too late.
const TRIES: u32 = 3;

/// The system clock, which tests can advance.
pub(crate) struct TestClock {
    origin: Instant,
    ahead: Mutex<Duration>,
}

impl Default for TestClock {
    fn default() -> Self {
        Self { origin: Instant::now(), ahead: Mutex::default() }
    }
}

impl TestClock {
    pub(crate) fn advance(&self, by: Duration) {
        *self.ahead.lock().unwrap() += by;
    }

    pub(crate) fn now(&self) -> Mono {
        self.mono()
    }
}

impl Clock for TestClock {
    fn wall(&self) -> Timestamp {
        let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap();
        Timestamp(since.as_millis().try_into().unwrap())
    }

    fn mono(&self) -> Mono {
        Mono(self.origin.elapsed() + *self.ahead.lock().unwrap())
    }
}

pub(crate) struct Reader {
    pub(crate) source: Arc<dyn Source>,
    pub(crate) clock: Arc<TestClock>,
}

impl Reader {
    /// Opens a source that asks for a lease of 10 s. The stream adds 30 s for waiting in its
    /// buffer, so messages are leased for 40 s.
    pub(crate) async fn new(endpoint: &str, configure: impl FnOnce(&mut SourceSpec)) -> Self {
        let clock = Arc::new(TestClock::default());
        let mut spec = SourceSpec::new("sub", Provision::Assume);
        spec.lease = S(10);
        configure(&mut spec);
        let settings = PubsubSettings {
            project: Some("project".to_owned()),
            endpoint: Some(endpoint.to_owned()),
            timeouts: Timeouts { poll_margin: S(3), settle: S(1), ..Timeouts::default() },
            ..PubsubSettings::default()
        };
        let source =
            Pubsub::connect(settings, clock.clone()).await.unwrap().source(spec).await.unwrap();
        Self { source, clock }
    }

    pub(crate) async fn receive_with(
        &self,
        max: usize,
        wait: Duration,
        lease: Duration,
    ) -> Result<Vec<Delivery>, ReceiveError> {
        self.source.receive(request(max, wait, lease)).await
    }

    pub(crate) async fn receive_for(
        &self,
        max: usize,
        wait: Duration,
    ) -> Result<Vec<Delivery>, ReceiveError> {
        self.receive_with(max, wait, S(10)).await
    }

    pub(crate) async fn receive(&self, max: usize) -> Result<Vec<Delivery>, ReceiveError> {
        self.receive_for(max, S(5)).await
    }

    /// Waits for the next message, and retries after errors as the host does.
    pub(crate) async fn receive_one(&self) -> Delivery {
        let end = Instant::now() + S(60);
        loop {
            assert!(Instant::now() < end, "no message arrived");
            match self.receive_for(1, S(1)).await {
                Ok(mut got) if !got.is_empty() => return got.remove(0),
                Ok(_) => {}
                Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
            }
        }
    }

    pub(crate) async fn settle(
        &self,
        batch: Vec<(&Delivery, Action)>,
    ) -> Vec<Result<(), SettleError>> {
        let settlement = |(delivery, action): (&Delivery, Action)| Settlement {
            receipt: delivery.receipt.clone(),
            action,
        };
        self.source.settle(batch.into_iter().map(settlement).collect()).await
    }

    async fn settle_all(&self, deliveries: Vec<Delivery>, action: Action) {
        let mut results = self.settle(deliveries.iter().map(|one| (one, action)).collect()).await;
        for _ in 1..TRIES {
            let failed = results.iter().filter_map(|response| response.as_ref().err());
            let again: Vec<_> = failed.map(|error| error.settlement.clone()).collect();
            if again.is_empty() {
                return;
            }
            results = self.source.settle(again).await;
        }
        assert!(results.iter().all(Result::is_ok), "{results:?}");
    }

    pub(crate) async fn ack(&self, deliveries: Vec<Delivery>) {
        self.settle_all(deliveries, Action::Remove).await;
    }

    pub(crate) async fn release(&self, deliveries: Vec<Delivery>, after: Duration) {
        self.settle_all(deliveries, Action::Release(after)).await;
    }
}

pub(crate) fn text(delivery: &Delivery) -> String {
    String::from_utf8_lossy(&delivery.message.body).into_owned()
}

pub(crate) fn texts(deliveries: &[Delivery]) -> Vec<String> {
    deliveries.iter().map(text).collect()
}
