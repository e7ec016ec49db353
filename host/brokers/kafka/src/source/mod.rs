//! Receives from a topic, as a member of a consumer group.
//!
//! The source keeps each partition's unfinished records in a window, and leases them as a queue
//! would. Each commit stores a checkpoint of the window, from which another host can continue. A
//! receive, an ack or a release returns only when Kafka has stored the new checkpoint.
//!
//! Read `checkpoint.rs` and `window.rs` first, which do no I/O. `member/` and `load.rs` talk to
//! Kafka, and `state.rs` connects them with this file.

mod checkpoint;
mod copies;
mod load;
mod member;
mod membership;
mod memory;
mod read_ahead;
mod state;
mod window;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_broker_common::ErrorKind;
use pumphouse_contract::ports::{
    Action, BoxFuture, Capabilities, Counter, Ordering, ReceiveError, ReceiveRequest, SettleError,
    Settlement, Source,
};
use pumphouse_contract::{BrokerCount, Delivery, Lease, Mono, Receipt};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use self::checkpoint::{Checkpoint, MAX_DELAY};
pub(crate) use self::load::old_records_problem;
use self::membership::Membership;
pub(crate) use self::membership::Memberships;
use self::state::{LeasedBatch, PendingCommit, ReceiptData, Shared, State, recent_loss};
use crate::client::Client;
use crate::client::error::Error;
use crate::settings::{SYSTEM, SourceSpec, Start};
use crate::start::{Beginning, LOST_GROUP, Offsets};

/// How long a receive or a settlement waits for Kafka. This is shorter than the timeouts of our
/// caller, the pump. A receive raises its records' delivery counts, and lowers them again if it
/// fails. If the pump cancelled it first, the counts would stay too high.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(4_500);

pub(crate) const CAPABILITIES: Capabilities = Capabilities {
    system: SYSTEM,
    receive_batch: 64,
    settle_batch: 256,
    max_wait: Duration::from_secs(20),
    max_delay: MAX_DELAY,
    delay_counts_from_receive: false,
    max_lease: Duration::MAX,
    extends_lease: true,
    // A count can be too high, because a host may die after committing it but before the call.
    counter: Counter::Approximate,
    count_advances: true,
    ordering: Ordering::Key,
    batch_may_share_key: false,
};

/// The number of records that a group hasn't settled. Blocks.
pub(crate) fn depth(client: &Client, spec: &SourceSpec) -> Result<u64, Error> {
    let progress = client.inspector()?.progress(&spec.group, &spec.topic)?;
    if spec.start == Start::Latest && progress.iter().all(|(_, _, commit)| commit.is_none()) {
        return Ok(0);
    }

    let depths = progress.iter().map(|(_, offsets, commit)| {
        let checkpoint = commit.as_ref().map_or(Checkpoint::at(0), Checkpoint::from_commit);
        checkpoint.depth(offsets.start, offsets.end)
    });
    Ok(depths.fold(0, u64::saturating_add))
}

pub(crate) struct GroupSource {
    client: Arc<Client>,
    spec: SourceSpec,
    start_offsets: Option<Offsets>,
    /// When the source found its group without offsets, and the text for `status`.
    lost_group: Option<(Mono, String)>,
    memberships: Arc<Memberships>,
    /// Our membership in the consumer group. It is `None` until the first receive, because a member
    /// that doesn't receive would keep its partitions from other hosts. After a reload, the new
    /// source takes over the old source's membership immediately.
    membership: Mutex<Option<Arc<Membership>>>,
    is_paused: watch::Sender<bool>,
}

impl GroupSource {
    pub(crate) fn new(
        client: Arc<Client>,
        spec: SourceSpec,
        memberships: Arc<Memberships>,
    ) -> Self {
        Self {
            membership: Mutex::new(memberships.get(&spec)),
            client,
            spec,
            start_offsets: None,
            lost_group: None,
            memberships,
            is_paused: watch::Sender::new(false),
        }
    }

    pub(crate) fn begin_at(&mut self, Beginning { offsets, is_group_lost }: Beginning) {
        self.start_offsets = Some(offsets);
        self.lost_group = is_group_lost.then(|| {
            (self.client.clock.mono(), format!("the {LOST_GROUP}, so records may repeat"))
        });
    }

    fn shared(&self) -> Option<Arc<Shared>> {
        self.membership.lock().as_ref().map(|membership| membership.shared.clone())
    }

    fn with_state<T>(&self, work: impl FnOnce(&mut State) -> T) -> Option<T> {
        Some(work(&mut self.shared()?.state.lock()))
    }

    /// Starts the membership if there is none, and returns its shared state. `None` if the source
    /// is paused or closed before it has joined.
    fn join(&self) -> Result<Option<Arc<Shared>>, Error> {
        let mut membership = self.membership.lock();
        if membership.is_none() && !*self.is_paused.borrow() {
            *membership = Some(self.memberships.get_or_start(
                &self.client,
                &self.spec,
                self.start_offsets.clone(),
            )?);
        }
        Ok(membership.as_ref().map(|membership| membership.shared.clone()))
    }

    /// Keeps the idle member from leaving its group until `wait` and a session timeout have passed.
    fn postpone_leaving(&self, state: &mut State, wait: Duration) {
        if !*self.is_paused.borrow() {
            let time = wait + self.client.settings.session_timeout;
            state.leave_at = Some(self.client.clock.mono().plus(time));
        }
    }

    async fn try_receive(&self, request: ReceiveRequest) -> Result<Vec<Delivery>, Error> {
        let wait_end = Instant::now() + request.wait;
        let deadline = wait_end + REQUEST_TIMEOUT;
        let Some(shared) = self.join()? else { return Ok(Vec::new()) };
        let mut is_paused = self.is_paused.subscribe();
        self.postpone_leaving(&mut shared.state.lock(), request.wait);

        loop {
            let changed = shared.changed.notified(); // before the test, so that none is missed
            let lease = Lease::from(self.client.clock.mono(), request.lease);
            let taken = shared.state.lock().take(request.max, lease.received, lease.until);
            if !taken.is_empty() {
                return deliver(&shared, taken, lease, deadline).await;
            }

            let (is_member, next_available) = {
                let state = shared.state.lock();
                if let Some(error) = state.error() {
                    return Err(error);
                }
                (state.is_member, state.next_available())
            };
            // Don't return an empty result before the member has joined. The host reports that it
            // is ready after its first receive, and a sender may then publish. With
            // `start = "latest"`, we would skip that sender's records if we joined only afterwards.
            let end = if is_member { wait_end } else { deadline };
            if Instant::now() >= end {
                if !is_member {
                    return Err(Error::unavailable("still joining the consumer group"));
                }
                return Ok(Vec::new());
            }

            let due = next_available
                .map(|at| Instant::now() + at.since(lease.received).min(request.wait));
            tokio::select! {
                biased;
                _ = is_paused.wait_for(|is_paused| *is_paused) => return Ok(Vec::new()),
                () = changed => {}
                () = sleep_until(due.map_or(end, |due| due.min(end))) => {}
            }
        }
    }
}

/// Waits for the commits that store the records' raised delivery counts. Returns the records whose
/// commit is confirmed by `deadline`, and puts the others back into their windows.
async fn deliver(
    shared: &Shared,
    taken: Vec<LeasedBatch>,
    lease: Lease,
    deadline: Instant,
) -> Result<Vec<Delivery>, Error> {
    shared.wake_member();

    let (mut deliveries, mut failure) = (Vec::new(), None);
    for LeasedBatch { records, commit } in taken {
        if let Err(error) = confirm(shared, commit, deadline).await {
            shared.update(|state| {
                for (data, ..) in records {
                    if let Some(partition) = state.partition_of(data) {
                        partition.window.put_back(data.delivery);
                        // Kafka may still store the commit with the raised count, so commit the
                        // lower count again.
                        partition.mark_changed();
                    }
                }
            });
            if failure.is_none() && error.kind != ErrorKind::Gone {
                failure = Some(error);
            }
            continue;
        }

        deliveries.extend(records.into_iter().map(|(data, count, record)| {
            let count = BrokerCount::Approximate(count);
            record.into_delivery(count, lease, data.to_receipt())
        }));
    }
    match failure {
        Some(error) if deliveries.is_empty() => Err(error),
        _ => Ok(deliveries),
    }
}

async fn confirm(shared: &Shared, commit: PendingCommit, deadline: Instant) -> Result<(), Error> {
    match timeout_at(deadline, commit.wait()).await {
        Ok(true) => Ok(()),
        Ok(false) => Err(revoked_error()),
        Err(_) => {
            let silence = || Error::unavailable("a commit wasn't confirmed in time");
            Err(shared.state.lock().error().unwrap_or_else(silence))
        }
    }
}

/// Applies an ack or a release to the window, and returns the commit to wait for. The change stays
/// in effect even if that commit fails, and the next commit includes it.
fn begin_settling(
    state: &mut State,
    settlement: &Settlement,
    now: Mono,
) -> Result<PendingCommit, Error> {
    let data = ReceiptData::from_receipt(&settlement.receipt).ok_or_else(revoked_error)?;
    let partition = state.partition_of(data).ok_or_else(revoked_error)?;
    if partition.window.is_superseded(data.delivery) {
        return Err(Error::new(ErrorKind::Gone, "its lease has ended, and it was delivered again"));
    }

    match settlement.action {
        Action::Remove => partition.window.remove(data.delivery),
        Action::Release(delay) => partition.window.release(data.delivery, now.plus(delay)),
    }
    Ok(partition.mark_changed())
}

fn revoked_error() -> Error {
    Error::new(ErrorKind::Gone, "this host no longer has its partition")
}

pub(crate) fn settle_error(settlement: Settlement, error: Error) -> SettleError {
    SettleError { settlement, failure: error.kind.settle_failure(), text: error.text }
}

impl Source for GroupSource {
    fn capabilities(&self) -> &Capabilities {
        &CAPABILITIES
    }

    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        Box::pin(async move {
            let result = self.try_receive(request).await;
            result.map_err(|error| error.into_receive_error(&self.spec.topic))
        })
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        Box::pin(async move {
            let Some(shared) = self.shared() else {
                return batch
                    .into_iter()
                    .map(|it| Err(settle_error(it, revoked_error())))
                    .collect();
            };
            let (now, deadline) = (self.client.clock.mono(), Instant::now() + REQUEST_TIMEOUT);

            let mut commits = Vec::new();
            shared.update(|state| {
                commits.extend(batch.iter().map(|it| begin_settling(state, it, now)))
            });
            shared.wake_member();

            let mut results = Vec::new();
            for (settlement, commit) in batch.into_iter().zip(commits) {
                let result = async { confirm(&shared, commit?, deadline).await }.await;
                results.push(result.map_err(|error| settle_error(settlement, error)));
            }
            results
        })
    }

    fn can_undo_count(&self) -> bool {
        true
    }

    fn undo_count(&self, receipt: &Receipt) {
        let Some(data) = ReceiptData::from_receipt(receipt) else { return };
        self.with_state(|state| {
            if let Some(partition) = state.partition_of(data) {
                partition.window.undo_count(data.delivery);
            }
        });
    }

    /// Needs no request, because leases exist only in the window. The member's regular commits keep
    /// the partition ours.
    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        let until = self.client.clock.mono().plus(lease);
        let extend = |state: &mut State| {
            let data = ReceiptData::from_receipt(&receipt)?;
            state.partition_of(data)?.window.extend(data.delivery, until).then_some(())
        };

        let result = self.with_state(extend).flatten().ok_or_else(|| {
            let extension = Settlement { receipt, action: Action::Release(lease) };
            settle_error(extension, Error::new(ErrorKind::Gone, "its lease has ended"))
        });
        Box::pin(std::future::ready(result))
    }

    /// Returns when this host can no longer be sure that it owns the delivery's partition.
    ///
    /// This reads the clock itself, instead of relying on the member's thread. After a freeze of
    /// the host, that thread may not have noticed yet that its partitions are gone, and our call
    /// could still run while the new owner handles later records of the same key.
    fn wait_until_lost<'a>(&'a self, receipt: &'a Receipt) -> BoxFuture<'a, ()> {
        let ownership = move |state: &mut State| {
            let time_left = state.owned_until.since(self.client.clock.mono());
            let partition = state.partition_of(ReceiptData::from_receipt(receipt)?)?;
            (!time_left.is_zero()).then(|| (partition.revoked.clone(), time_left))
        };
        Box::pin(async move {
            while let Some((revoked, time_left)) = self.with_state(ownership).flatten() {
                revoked.run_until_cancelled(sleep(time_left)).await;
            }
        })
    }

    fn interrupt(&self) {
        self.is_paused.send_replace(true);
    }

    /// During a pause, the member stays in its group and keeps its windows.
    fn set_paused(&self, is_paused: bool) {
        self.is_paused.send_replace(is_paused);
        self.with_state(|state| {
            // A host that has left must not take partitions back, only to pause them.
            if !state.is_unused(self.client.clock.mono()) {
                state.leave_at = None;
            }
            self.postpone_leaving(state, Duration::ZERO);
        });
    }

    fn buffered(&self) -> usize {
        let count =
            |state: &mut State| state.partitions.values().map(|it| it.window.backlog()).sum();
        self.with_state(count).unwrap_or(0)
    }

    fn lost(&self) -> u64 {
        self.with_state(|state| state.lost_records).unwrap_or(0)
    }

    fn problem(&self) -> Option<String> {
        self.with_state(|state| state.problem(self.client.clock.mono()))?
    }

    fn notice(&self) -> Option<String> {
        let now = self.client.clock.mono();
        let lost_records = self.with_state(|state| recent_loss(state.last_loss.as_ref(), now));
        lost_records.flatten().or_else(|| recent_loss(self.lost_group.as_ref(), now))
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            self.interrupt();
            // If this source was paused, `leave_at` is `None`, and the member would never leave.
            // Set it again, because a new source that shares the membership may never receive.
            let leave_at = self.client.clock.mono().plus(self.client.settings.session_timeout);
            self.with_state(|state| _ = state.leave_at.get_or_insert(leave_at));

            let membership = self.membership.lock().take();
            if let Some(last) = membership.and_then(Arc::into_inner) {
                last.leave().await;
            }
        })
    }
}
