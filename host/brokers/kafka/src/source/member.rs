//! The thread that is a member of the consumer group. It reads records, commits, and rebalances.
//!
//! One thread does all three, so a commit can't overlap a change of the assignment. That matters,
//! because Kafka accepts any member's commit for any partition. The thread never waits for a
//! handler, so neither a slow call nor a pause makes it leave the group.
//!
//! A confirmed commit proves that we were a member when we sent it. The group keeps us for a
//! session after our last heartbeat, and the host relies on two thirds of a session.
//!
//! After any lasting error, a new client joins and continues from the last commit.

use std::collections::BTreeMap;
use std::sync::mpsc::Receiver;
use std::time::Duration;

use pumphouse_broker_common::ErrorKind;
use pumphouse_contract::Mono;
use rdkafka::consumer::Consumer as _;
use rdkafka::error::KafkaError;
use rdkafka::message::BorrowedMessage;
use rdkafka::{Message as _, Offset};

use super::checkpoint::Checkpoint;
use super::load::{self, LoadedPartitions, Loss};
use super::state::{OwnedPartition, Shared};
use super::window::{Now, Window};
use crate::client::error::{Code, Error, from_kafka};
use crate::client::{self, Client, Consumer, Rebalance, ffi, partition_list};
use crate::metadata::{TopicId, are_different_topics};
use crate::settings::{GroupProtocol, SourceSpec, Start};
use crate::wire::Record;

/// How long calls may continue after the group has asked for their partition. Meanwhile, the client
/// fetches no records, not even for the partitions that stay.
const DRAIN_TIMEOUT: Duration = Duration::from_mins(1);
/// The thread looks at its deadlines this often.
const TICK: Duration = Duration::from_millis(100);
/// A commit that is due waits for at most this many records.
const MAX_POLL_BATCH: usize = 500;
/// A seek discards prefetched records, so shorter gaps are read and ignored instead.
const MIN_SEEK_DISTANCE: i64 = 10_000;
const SEEK_TIMEOUT: Duration = Duration::from_secs(1);
const COMMIT_RETRY_DELAY: Duration = Duration::from_millis(50);
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// After an error that needs an operator.
const LONG_RETRY_DELAY: Duration = Duration::from_secs(5);

const SESSION_EXPIRED: &str = "the session has expired; joining the consumer group again";

/// Runs until the source is closed.
pub(super) fn run(client: &Client, spec: &SourceSpec, shared: &Shared, wakeups: &Receiver<()>) {
    let mut retry_at = Mono::default();
    while !shared.stopping.is_cancelled() {
        let now = client.clock.mono();
        if now < retry_at || shared.state.lock().is_unused(now) {
            let _ = wakeups.recv_timeout(TICK);
        } else if let Err(error) = run_session(client, spec, shared, wakeups) {
            let delay = if error.kind.is_retryable() { RETRY_DELAY } else { LONG_RETRY_DELAY };
            retry_at = client.clock.mono().plus(delay);
            shared.update(|state| state.member_error = Some(error));
        }
    }
}

/// Joins the group with a new client, works, and leaves the group.
fn run_session(
    client: &Client,
    spec: &SourceSpec,
    shared: &Shared,
    wakeups: &Receiver<()>,
) -> Result<(), Error> {
    let mut consumer = client.consumer(&spec.group)?;
    let sender = shared.wakeups.clone();
    consumer.set_nonempty_callback(move || _ = sender.try_send(()));
    consumer.subscribe(&[&spec.topic]).map_err(from_kafka)?;

    let mut member = Member {
        client,
        spec,
        shared,
        consumer: &consumer,
        topic_id: 0,
        leave_reason: None,
        renew_at: Mono::default(),
        retry_commit_at: Mono::default(),
        retry_rebalance_at: Mono::default(),
    };
    let result = member.work(wakeups).map_err(|error| member.with_cause(error));

    // The calls must end before the group can give their partitions to others, and closing may take
    // a while.
    shared.update(|state| {
        state.partitions.clear();
        state.unloaded.clear();
        state.is_member = false;
        state.member_error = result.clone().err();
    });
    consumer.context().decline_rebalances(&consumer);
    // Otherwise, a member without partitions wouldn't leave a classic group. All others would wait
    // for the end of its session.
    consumer.unsubscribe();
    result
}

struct Member<'a> {
    client: &'a Client,
    spec: &'a SourceSpec,
    shared: &'a Shared,
    consumer: &'a Consumer,
    /// The topic's id when this member joined.
    topic_id: TopicId,
    /// If this is set, the member finishes its calls and leaves.
    leave_reason: Option<Error>,
    /// When to commit even if nothing has changed.
    renew_at: Mono,
    retry_commit_at: Mono,
    retry_rebalance_at: Mono,
}

impl Member<'_> {
    /// Returns when the partitions are no longer needed, or with the reason why it can't keep them.
    fn work(&mut self, wakeups: &Receiver<()>) -> Result<(), Error> {
        loop {
            // The last commit must include everything that was settled before the stop.
            let is_stopping = self.shared.stopping.is_cancelled();
            let has_more = self.read()?;
            self.check_topic_id();
            self.commit()?;
            if is_stopping {
                return Ok(());
            }
            if self.give_up_if_unused() {
                let SourceSpec { topic, group, .. } = self.spec;
                tracing::info!(topic, group, "consumer group left until the next receive");
                return Ok(());
            }

            if let Some(error) = &self.leave_reason {
                if self.drain(|_| true) {
                    return Err(error.clone());
                }
            } else {
                self.rebalance()?;
                self.resume()?;
            }
            if !has_more {
                let _ = wakeups.recv_timeout(TICK);
            }
        }
    }

    /// The client would continue at its old offsets in a topic that is created again. Our commits
    /// have the old id, so the next owner starts at the beginning and reports the loss.
    fn check_topic_id(&mut self) {
        let state = self.shared.state.lock();
        let has_changed = state.is_member
            && state.topic_id.is_some_and(|id| are_different_topics(id, self.topic_id));
        drop(state);

        if has_changed && self.leave_reason.is_none() {
            self.renew_at = Mono::default();
            self.start_leaving(Error::unavailable("the topic was created again"));
        }
    }

    /// Drops the partitions under the same lock, so that no receive takes a record in between.
    fn give_up_if_unused(&self) -> bool {
        let mut state = self.shared.state.lock();
        let is_unused = state.is_unused(self.client.clock.mono());
        if is_unused {
            state.partitions.clear();
        }
        is_unused
    }

    fn now(&self) -> Now {
        Now { mono: self.client.clock.mono(), wall: self.client.clock.wall() }
    }

    fn with_cause(&self, error: Error) -> Error {
        let mut error = match client::fatal_error(self.consumer.client()) {
            Some(fatal) => fatal,
            None => self.consumer.context().with_cause(error),
        };
        match error.status {
            _ if error.kind == ErrorKind::Gone => return Error::unavailable(SESSION_EXPIRED),
            Some(Code::UnsupportedVersion | Code::UnsupportedFeature)
                if self.client.settings.group_protocol == GroupProtocol::Consumer =>
            {
                error.text += "; for a server before Kafka 4, set `group_protocol = \"classic\"`";
            }
            Some(Code::OffsetMetadataTooLarge) => {
                error.text += "; set the servers' offset.metadata.max.bytes to 4096 or more";
            }
            _ => {}
        }
        error
    }

    /// Moves fetched records into their windows. Returns whether there may be more.
    fn read(&mut self) -> Result<bool, Error> {
        let (now, mut events) = (self.now(), 0);
        while events < MAX_POLL_BATCH {
            match self.consumer.poll(Duration::ZERO) {
                None => break,
                Some(Ok(record)) => self.insert(&record, now)?,
                Some(Err(KafkaError::PartitionEOF(partition))) => self.reach_end(partition),
                Some(Err(error)) => self.handle_error(from_kafka(error))?,
            }
            events += 1;
        }

        if events > 0 {
            self.shared.changed.notify_waiters();
        }
        Ok(events == MAX_POLL_BATCH)
    }

    fn insert(&mut self, record: &BorrowedMessage<'_>, now: Now) -> Result<(), Error> {
        let (number, record) = (record.partition(), Record::read(record));
        self.leave_if_unloaded(number);

        let mut state = self.shared.state.lock();
        let max_bytes = state.max_window_bytes();
        let Some(partition) = active(&mut state.partitions, number) else { return Ok(()) };

        if partition.window.is_replacement(&record) {
            let loss = Loss::of_replaced_records(&partition.window.checkpoint(now), number);
            drop(state);
            // If this fails, we join again, and notice the truncation again.
            self.read_from_beginning(number, loss).unwrap_or_else(|it| self.start_leaving(it));
            return Ok(());
        }

        let position_without_skip = partition.window.position().max(record.offset);
        partition.window.insert(record, now);
        let (position, is_full) =
            (partition.window.position(), partition.window.is_full(max_bytes));
        if is_full {
            partition.fetch_paused_at = Some(now.mono);
        }
        drop(state);

        let topic = &self.spec.topic;
        if position - position_without_skip >= MIN_SEEK_DISTANCE {
            // If this fails, the window ignores the records in between.
            let _ = self.consumer.seek(topic, number, Offset::Offset(position), SEEK_TIMEOUT);
        }
        if is_full {
            self.consumer.pause(&partition_list(topic, [number])).map_err(from_kafka)?;
        }
        Ok(())
    }

    /// Reads a truncated partition again, because Kafka doesn't say where its new records begin.
    fn read_from_beginning(&self, number: i32, loss: Loss) -> Result<(), Error> {
        let topic = &self.spec.topic;
        let start = self.client.inspector()?.offsets(topic, number)?.start;
        let seek = self.consumer.seek(topic, number, Offset::Offset(start), SEEK_TIMEOUT);
        seek.map_err(from_kafka)?;

        let window = Window::new(Checkpoint::at(start), start);
        self.shared.update(|state| {
            state.partitions.insert(number, OwnedPartition::new(window));
            loss.report(self.spec, state, self.client.clock.mono());
        });
        Ok(())
    }

    /// The client has heard from this partition, so it has a leader.
    fn leave_if_unloaded(&mut self, number: i32) {
        if self.shared.state.lock().unloaded.contains(&number) {
            let text = format!("partition {number} has a leader again; joining again to read it");
            self.start_leaving(Error::unavailable(text));
        }
    }

    fn reach_end(&mut self, number: i32) {
        self.leave_if_unloaded(number);
        let end = client::position(self.consumer, &self.spec.topic, number).unwrap_or(0);
        if let Some(partition) = active(&mut self.shared.state.lock().partitions, number)
            && partition.window.reach_end(end)
        {
            partition.mark_changed();
        }
    }

    fn resume(&self) -> Result<(), Error> {
        let (now, mut state) = (self.client.clock.mono(), self.shared.state.lock());
        let (max_bytes, mut numbers) = (state.max_window_bytes(), Vec::new());
        for (number, partition) in &mut state.partitions {
            if let Some(paused_at) = partition.fetch_paused_at
                && partition.window.needs_records(max_bytes, now.since(paused_at))
            {
                partition.fetch_paused_at = None;
                numbers.push(*number);
            }
        }
        drop(state);

        if numbers.is_empty() {
            return Ok(());
        }
        self.consumer.resume(&partition_list(&self.spec.topic, numbers)).map_err(from_kafka)
    }

    fn handle_error(&mut self, error: Error) -> Result<(), Error> {
        let cause = self.consumer.context().with_cause(error.clone()).text;
        let must_leave = match error.status {
            Some(Code::Fatal) => return Err(error),
            _ if error.kind == ErrorKind::Gone => return Err(error),
            // The error doesn't name the partition. Joining again finds it, and reports a loss.
            Some(Code::AutoOffsetReset | Code::LogTruncation) => true,
            // Any sender can cause this. The client stays at that batch, so only its partition waits.
            Some(Code::BadCompression | Code::BadMessage) if cause.contains("Decompression") => {
                self.report_unreadable_batch(&cause);
                false
            }
            // The client would skip these records, which would look like a gap between offsets.
            Some(Code::BadMessage | Code::InvalidMessage | Code::NotImplemented) => true,
            // The client recovers from an outage itself.
            _ => !error.kind.is_retryable(),
        };

        if must_leave {
            self.start_leaving(error);
        }
        Ok(())
    }

    fn start_leaving(&mut self, reason: Error) {
        self.leave_reason.get_or_insert(reason);
        self.drain(|_| true);
    }

    fn report_unreadable_batch(&self, cause: &str) {
        let problem = format!(
            "a partition waits at a batch that is damaged, or too large to decompress ({cause}); to skip it, reset the group's offset"
        );
        self.shared.state.lock().unreadable_batch = Some((self.client.clock.mono(), problem));
    }

    /// Commits the windows that have changed, or all if the lease needs a renewal.
    fn commit(&mut self) -> Result<(), Error> {
        self.check_membership()?;
        let now = self.now();
        if now.mono < self.retry_commit_at {
            return Ok(());
        }

        let (is_renewal, mut commits, mut versions) =
            (now.mono >= self.renew_at, Vec::new(), Vec::new());
        for (number, partition) in &self.shared.state.lock().partitions {
            if is_renewal || partition.needs_commit() {
                commits.push((*number, partition.window.checkpoint(now).to_commit(self.topic_id)));
                versions.push((*number, partition.version()));
            }
        }
        if commits.is_empty() {
            return Ok(());
        }

        let result = client::commit(self.consumer, &self.spec.topic, &commits);
        self.check_membership()?;
        if let Err(error) = result {
            self.retry_commit_at = self.client.clock.mono().plus(COMMIT_RETRY_DELAY);
            return self.ignore_if_retryable(error);
        }

        let lease = self.client.settings.session_timeout * 2 / 3;
        if is_renewal {
            self.renew_at = now.mono.plus(lease / 3);
        }
        let mut state = self.shared.state.lock();
        (state.owned_until, state.member_error) = (now.mono.plus(lease), None);
        for (number, version) in versions {
            state.partitions.get(&number).inspect(|partition| partition.confirm(version));
        }
        Ok(())
    }

    /// An empty group accepts a commit from a client that isn't a member, so success isn't enough.
    fn check_membership(&self) -> Result<(), Error> {
        if self.consumer.assignment_lost() {
            Err(Error::unavailable(SESSION_EXPIRED))
        } else {
            Ok(())
        }
    }

    /// Succeeds if the same request may work later, with this client.
    fn ignore_if_retryable(&self, error: Error) -> Result<(), Error> {
        use Code::{IllegalGeneration, RebalanceInProgress, StaleMemberEpoch};
        match error.status {
            Some(RebalanceInProgress | IllegalGeneration | StaleMemberEpoch) => {}
            _ if error.kind.is_retryable() => {
                let error = self.consumer.context().with_cause(error);
                self.shared.update(|state| state.member_error = Some(error));
            }
            _ => return Err(error),
        }
        Ok(())
    }

    fn rebalance(&mut self) -> Result<(), Error> {
        if self.client.clock.mono() < self.retry_rebalance_at {
            return Ok(());
        }

        let is_member = self.shared.state.lock().is_member;
        let failure = match self.consumer.context().pending_rebalance() {
            _ if !is_member => self.finish_joining().err(),
            Some(Rebalance::Assign(numbers)) => {
                match load::partitions(self.client, self.spec, self.topic_id, &numbers) {
                    Ok(windows) => return self.assign(&numbers, windows),
                    Err(error) => Some(error),
                }
            }
            Some(Rebalance::Revoke(numbers)) if self.drain(|it| numbers.contains(it)) => {
                return self.revoke(numbers);
            }
            Some(Rebalance::Revoke(_)) | None => None,
        };

        let Some(error) = failure else { return Ok(()) };
        self.retry_rebalance_at = self.client.clock.mono().plus(RETRY_DELAY);
        self.ignore_if_retryable(error)
    }

    fn finish_joining(&mut self) -> Result<(), Error> {
        if !ffi::has_joined(self.consumer.client().native_client()) {
            return Ok(());
        }
        self.topic_id = self.client.inspector()?.topic_id(&self.spec.topic)?;

        // Later, missing offsets mean that the topic was created again, and all its records are new.
        if !self.shared.state.lock().has_ever_joined && self.spec.start == Start::Latest {
            load::start_at_end(self.client, self.spec, self.topic_id, self.consumer)?;
        }

        self.shared.update(|state| {
            (state.is_member, state.has_ever_joined) = (true, true);
            (state.member_error, state.topic_id) = (None, Some(self.topic_id));
        });
        self.shared.wake_member();
        Ok(())
    }

    /// Stops delivering from some partitions. Returns whether all of them may be given up now.
    fn drain(&self, is_chosen: impl Fn(&i32) -> bool) -> bool {
        let (now, mut are_drained) = (self.client.clock.mono(), true);
        for (number, partition) in &mut self.shared.state.lock().partitions {
            if is_chosen(number) {
                partition.drain_deadline.get_or_insert(now.plus(DRAIN_TIMEOUT));
                are_drained &= partition.is_drained(now);
            }
        }
        are_drained
    }

    fn revoke(&self, numbers: Vec<i32>) -> Result<(), Error> {
        let mut state = self.shared.state.lock();
        state.partitions.retain(|number, _| !numbers.contains(number));
        state.unloaded.retain(|number| !numbers.contains(number));
        // The client doesn't report a session that ends during a rebalance.
        if !state.partitions.is_empty() && state.owned_until <= self.client.clock.mono() {
            return Err(Error::unavailable(SESSION_EXPIRED));
        }
        drop(state);

        tracing::info!(topic = self.spec.topic, group = self.spec.group, partitions = ?numbers, "partitions revoked");
        let list = partition_list(&self.spec.topic, numbers);
        // A pause would still be in effect if the partition came back.
        self.consumer.resume(&list).map_err(from_kafka)?;
        self.consumer.context().end_rebalance();
        self.consumer.incremental_unassign(&list).map_err(from_kafka)
    }

    fn assign(&self, numbers: &[i32], windows: LoadedPartitions) -> Result<(), Error> {
        let SourceSpec { topic, group, .. } = self.spec;
        let positions = windows.iter().map(|(number, (window, _))| (*number, window.position()));
        let mut positions = client::position_list(topic, positions)?;
        // The client reports the end or a new record of such a partition when it has a leader again.
        let unloaded = Vec::from_iter(numbers.iter().filter(|it| !windows.contains_key(it)));
        for number in &unloaded {
            positions.add_partition_offset(topic, **number, Offset::End).map_err(from_kafka)?;
        }
        self.consumer.context().end_rebalance();
        self.consumer.incremental_assign(&positions).map_err(from_kafka)?;

        if !windows.is_empty() {
            tracing::info!(topic, group, partitions = ?windows.keys(), "partitions assigned");
        }
        let now = self.client.clock.mono();
        self.shared.update(|state| {
            state.unloaded.extend(unloaded);
            for (number, (window, loss)) in windows {
                state.partitions.insert(number, OwnedPartition::new(window));
                if let Some(loss) = loss {
                    loss.report(self.spec, state, now);
                }
            }
        });
        // Nothing else would wake the thread for the first commit of an empty partition.
        self.shared.wake_member();
        Ok(())
    }
}

/// A partition that is being given up takes no records, because its next owner reads them.
fn active(
    partitions: &mut BTreeMap<i32, OwnedPartition>,
    number: i32,
) -> Option<&mut OwnedPartition> {
    partitions.get_mut(&number).filter(|partition| partition.drain_deadline.is_none())
}
