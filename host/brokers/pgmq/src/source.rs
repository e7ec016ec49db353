//! Receives the messages of a queue, and settles them: removes them, or releases them for another
//! delivery.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use pumphouse_broker_common::{ErrorKind, extend_by_release};
use pumphouse_contract::ports::{
    Action, BoxFuture, Capabilities, Counter, Ordering, ReceiveError, ReceiveRequest, SettleError,
    Settlement, Source,
};
use pumphouse_contract::{BrokerCount, Clock, Delivery, Lease, Message, Receipt, Timestamp};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use tokio_postgres::Row;
use tokio_postgres::types::Type;

use crate::pool::{CallError, column};
use crate::queue::Queue;
use crate::rows::{Content, MAX_BATCH, RowReader};
use crate::wire::MAX_DELAY;

pub(crate) const SYSTEM: &str = "pgmq";

/// The pause between two empty polls doubles from the minimum to the maximum.
const MIN_PAUSE: Duration = Duration::from_millis(10);
const MAX_PAUSE: Duration = Duration::from_millis(250);
/// The pause in a quiet queue is at least this part of the time since its last message, up to
/// `MAX_QUIET_PAUSE`. So it exceeds `MAX_PAUSE` after 15 seconds, and stops growing after two minutes.
const QUIET_DIVISOR: u32 = 60;
const MAX_QUIET_PAUSE: Duration = Duration::from_secs(2);

/// The order in which a source delivers messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// Like `ByKey`, but the source uses the cheaper statement of `Unordered`, and needs no index,
    /// until a message has an ordering key. This is the default.
    ByKeyOnceSeen,
    /// A deferred message doesn't hold back any other.
    Unordered,
    /// Messages with the same ordering key are delivered one at a time, in order.
    ByKey,
}

impl Order {
    pub(crate) const fn capabilities(self) -> Capabilities {
        Capabilities {
            system: SYSTEM,
            receive_batch: MAX_BATCH,
            settle_batch: MAX_BATCH,
            max_wait: Duration::from_secs(20),
            max_delay: MAX_DELAY,
            delay_counts_from_receive: false,
            max_lease: MAX_DELAY,
            extends_lease: true,
            // The count rises even if the server's response never reaches the host.
            counter: Counter::Approximate,
            count_advances: true,
            ordering: if matches!(self, Self::Unordered) { Ordering::None } else { Ordering::Key },
            batch_may_share_key: false,
        }
    }
}

/// The flags that end a long poll. Each change wakes the receives that are waiting between two
/// polls.
#[derive(Default, Clone, Copy)]
struct State {
    is_interrupted: bool,
    is_paused: bool,
}

pub(crate) struct PgmqSource {
    queue: Queue,
    rows: RowReader,
    clock: Arc<dyn Clock>,
    state: watch::Sender<State>,
    /// When a poll last found a message, or when the source was opened.
    last_found: Mutex<Instant>,
}

impl PgmqSource {
    pub(crate) fn new(queue: Queue, rows: RowReader, clock: Arc<dyn Clock>) -> Self {
        Self {
            queue,
            rows,
            clock,
            state: watch::Sender::default(),
            last_found: Mutex::new(Instant::now()),
        }
    }

    async fn long_poll(&self, request: ReceiveRequest) -> Result<Vec<Delivery>, CallError> {
        let deadline = Instant::now() + request.wait.min(self.capabilities().max_wait);
        let mut changes = self.state.subscribe();
        let mut pause = MIN_PAUSE;

        loop {
            let state = *changes.borrow_and_update();
            if state.is_paused {
                return Ok(Vec::new());
            }

            let started = Instant::now();
            let deliveries = self.poll(request).await?;
            if !deliveries.is_empty() {
                *self.last_found.lock() = started;
            }
            let left = deadline.saturating_duration_since(Instant::now());
            if !deliveries.is_empty() || left.is_zero() || state.is_interrupted {
                return Ok(deliveries);
            }

            // Pause at least as long as the poll took, so that slow polls don't keep the server
            // busy all the time.
            let quiet_pause = quiet_pause(self.last_found.lock().elapsed());
            let wait = pause.max(quiet_pause).max(started.elapsed());
            let _ = timeout(wait.min(left), changes.changed()).await;
            if self.state.borrow().is_interrupted {
                return Ok(Vec::new());
            }
            pause = MAX_PAUSE.min(pause * 2);
        }
    }

    async fn poll(&self, request: ReceiveRequest) -> Result<Vec<Delivery>, CallError> {
        // Start our lease before the request, so that it ends before the server's. The host then
        // never relies on a lease that has ended at the server.
        let lease = Lease::from(self.clock.mono(), request.lease);
        let rows = self.rows.receive(&self.queue, request).await?;
        rows.into_iter().map(|(row, content)| Self::to_delivery(&row, content, lease)).collect()
    }

    fn to_delivery(row: &Row, content: Content, lease: Lease) -> Result<Delivery, CallError> {
        let (message, undecodable) = content;
        let (id, deliveries): (String, i32) = (column(row, "id")?, column(row, "read_ct")?);
        let published_at = to_timestamp(column(row, "enqueued_at")?);
        Ok(Delivery {
            receipt: format!("{id}/{deliveries}").into(),
            message: Arc::new(Message { id, published_at, ..message }),
            undecodable,
            moved_from: None,
            position: None,
            broker_count: broker_count(row)?,
            first_received_at: None,
            lambda_metadata: None,
            lease,
        })
    }

    /// Runs `remove.sql`, `release.sql` or `valid.sql`. Returns the receipts of the affected rows.
    async fn settle_with(
        &self,
        sql: &str,
        batch: &[&Settlement],
    ) -> Result<HashSet<Receipt>, CallError> {
        if batch.is_empty() {
            return Ok(HashSet::new());
        }

        let receipts = Vec::from_iter(batch.iter().map(|it| it.receipt.as_text()));
        let msg_ids = Vec::from_iter(receipts.iter().map(|receipt| msg_id_in(receipt)));
        let delays = Vec::from_iter(batch.iter().filter_map(|it| match it.action {
            Action::Remove => None,
            Action::Release(delay) => Some(delay.min(MAX_DELAY).as_secs_f64()),
        }));
        let parameters = [
            (&msg_ids as _, Type::INT8_ARRAY),
            (&receipts as _, Type::TEXT_ARRAY),
            (&delays as _, Type::FLOAT8_ARRAY),
        ];
        let rows = self.queue.query_prepared(sql, &parameters, self.queue.timeouts.settle).await?;

        // Wake the waiting receives, because the next message of a key may be available now.
        if self.rows.is_ordered() {
            self.state.send_modify(|_| {});
        }
        rows.iter().map(|row| column::<String>(row, "receipt").map(Receipt::from)).collect()
    }
}

impl Source for PgmqSource {
    fn capabilities(&self) -> &Capabilities {
        if self.rows.is_ordered() {
            &const { Order::ByKey.capabilities() }
        } else {
            &const { Order::Unordered.capabilities() }
        }
    }

    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        Box::pin(async move {
            self.long_poll(request).await.map_err(|it| it.into_receive_error(&self.queue.name))
        })
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        Box::pin(async move {
            let is_removal = |settlement: &Settlement| settlement.action == Action::Remove;
            let (removals, releases): (Vec<_>, Vec<_>) =
                batch.iter().partition(|it| is_removal(it));
            let (removed, released) = tokio::join!(
                self.settle_with(include_str!("sql/remove.sql"), &removals),
                self.settle_with(include_str!("sql/release.sql"), &releases),
            );

            let result_of = |it: &Settlement| if is_removal(it) { &removed } else { &released };

            // A statement can miss a row for two reasons: the receipt is out of date, or row-level
            // security or a trigger has skipped the row without an error. In the second case the
            // receipt is still valid, so check that.
            let missed = Vec::from_iter(batch.iter().filter(|it| {
                result_of(it).as_ref().is_ok_and(|receipts| !receipts.contains(&it.receipt))
            }));
            let skipped = self.settle_with(include_str!("sql/valid.sql"), &missed).await;

            let to_result = |settlement: Settlement| {
                let (kind, text) = match (result_of(&settlement), &skipped) {
                    (Ok(settled), _) if settled.contains(&settlement.receipt) => return Ok(()),
                    (Err(error), _) | (_, Err(error)) => (error.kind, error.text.as_str()),
                    (_, Ok(skipped)) if skipped.contains(&settlement.receipt) => {
                        (ErrorKind::Refused, "row-level security or a trigger skipped the row")
                    }
                    _ => (ErrorKind::Gone, "the message was removed or delivered again"),
                };
                Err(SettleError { settlement, failure: kind.settle_failure(), text: text.into() })
            };
            batch.into_iter().map(to_result).collect()
        })
    }

    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        Box::pin(extend_by_release(self, receipt, lease))
    }

    fn notice(&self) -> Option<String> {
        self.rows.problem()
    }

    fn interrupt(&self) {
        self.state.send_modify(|state| state.is_interrupted = true);
    }

    fn set_paused(&self, is_paused: bool) {
        self.state.send_modify(|state| state.is_paused = is_paused);
    }
}

fn quiet_pause(quiet_for: Duration) -> Duration {
    MAX_QUIET_PAUSE.min(quiet_for / QUIET_DIVISOR)
}

/// The `msg_id` in a receipt, which has the form `MSG_ID-TIME/READ_CT`.
fn msg_id_in(receipt: &str) -> Option<i64> {
    receipt.rsplit_once('-')?.0.parse().ok()
}

/// Reads the delivery count of a received row, without allocating (C-6).
///
/// # Errors
/// The row has no integer column `read_ct`.
pub fn broker_count(row: &Row) -> Result<BrokerCount, CallError> {
    Ok(BrokerCount::approximate(column::<i32>(row, "read_ct")?.into()))
}

fn to_timestamp(time: SystemTime) -> Option<Timestamp> {
    time.duration_since(SystemTime::UNIX_EPOCH).ok()?.as_millis().try_into().ok().map(Timestamp)
}
