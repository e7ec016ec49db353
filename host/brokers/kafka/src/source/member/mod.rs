//! The thread that is a member of the consumer group. It reads records, commits, and rebalances.
//!
//! Kafka accepts a member's commit even for a partition that has moved to another member. One
//! thread does all three tasks, so that no partition can move away while we commit for it. The
//! thread never waits for a handler, so neither a slow call nor a pause makes it leave the group.
//!
//! A confirmed commit proves that we were a member when we sent it. The group keeps a member for
//! `session_timeout` after its last heartbeat. To be safe, the host assumes that it owns its
//! partitions for only two thirds of that time after a commit: 30 s by default. It commits
//! regularly to extend that time.
//!
//! After an error that a retry can't fix, the thread joins again with a new client, and continues
//! from the last commit.

mod read;
mod rebalance;
mod second_reader;

use std::sync::Arc;
use std::sync::mpsc::Receiver;
use std::time::Duration;

use pumphouse_broker_common::ErrorKind;
use pumphouse_contract::Mono;
use rdkafka::consumer::Consumer as _;

use super::checkpoint::Checkpoint;
use super::state::Shared;
use super::window::Now;
use crate::client::error::{Code, Error, from_kafka, is_newer_commit};
use crate::client::{self, Client, Consumer};
use crate::metadata::{TopicId, are_different_topics};
use crate::settings::{GroupProtocol, SourceSpec};

/// The thread looks at its deadlines this often.
const TICK: Duration = Duration::from_millis(100);
const COMMIT_RETRY_DELAY: Duration = Duration::from_millis(50);
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The delay before joining again after an error that an operator must fix.
const LONG_RETRY_DELAY: Duration = Duration::from_secs(5);

const SESSION_EXPIRED: &str = "the session has expired; joining the consumer group again";

/// Runs until the source is closed.
pub(super) fn run(client: &Client, spec: &SourceSpec, shared: &Shared, wakeups: &Receiver<()>) {
    let mut retry_at = Mono::default();
    let mut has_seen_newer_commit = false;
    while !shared.stopping.is_cancelled() {
        let now = client.clock.mono();
        if now < retry_at || shared.state.lock().is_unused(now) {
            let _ = wakeups.recv_timeout(TICK);
            continue;
        }

        // This host can't read the commits of a newer Pumphouse. Once it has seen one, it checks
        // the commits before it joins. Each attempt to join would otherwise take partitions from
        // the newer hosts, only to fail again.
        let checked = if has_seen_newer_commit { check_commits(client, spec) } else { Ok(()) };
        if let Err(error) = checked.and_then(|()| run_session(client, spec, shared, wakeups)) {
            has_seen_newer_commit |= is_newer_commit(&error);
            let delay = if error.kind.is_retryable() { RETRY_DELAY } else { LONG_RETRY_DELAY };
            retry_at = client.clock.mono().plus(delay);
            shared.update(|state| state.member_error = Some(error));
        }
    }
}

/// Fails if a commit has a newer format. Doesn't join the group.
fn check_commits(client: &Client, spec: &SourceSpec) -> Result<(), Error> {
    let inspector = client.inspector()?;
    inspector.commits(&spec.group, &spec.topic, &inspector.partitions(&spec.topic)?)?;
    Ok(())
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
        cluster: None,
        second_reader: None,
        held_bytes: 0,
        leave_reason: None,
        renew_at: Mono::default(),
        retry_commit_at: Mono::default(),
        retry_rebalance_at: Mono::default(),
    };
    let result = member.work(wakeups).map_err(|error| member.with_cause(error));

    // Drop the partitions now, which aborts their calls. The calls must end before the group gives
    // the partitions to other hosts, and closing the client may take a while.
    shared.update(|state| {
        state.partitions.clear();
        state.memory.set(0);
        state.unloaded.clear();
        state.is_member = false;
        state.member_error = result.clone().err();
    });
    consumer.context().decline_rebalances(&consumer);
    // Without this, a member that has no partitions wouldn't leave a classic group. All other
    // members would wait for the end of its session.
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
    /// The hash of the cluster's id, which each commit stores as [`Checkpoint::cluster`].
    cluster: Option<u32>,
    /// During a long rebalance, reads the partitions that this host keeps. See `second_reader.rs`.
    second_reader: Option<Arc<Consumer>>,
    /// The size of the records in all windows. It is kept here, because adding it up for each new
    /// record would be slow.
    held_bytes: usize,
    /// If this is set, the member finishes its calls and leaves.
    leave_reason: Option<Error>,
    /// When to commit even if nothing has changed.
    renew_at: Mono,
    retry_commit_at: Mono,
    retry_rebalance_at: Mono,
}

impl Member<'_> {
    /// Reads, commits and rebalances in a loop. Returns `Ok` if the source is closed or no longer
    /// used, and an error if this member can't keep its partitions.
    fn work(&mut self, wakeups: &Receiver<()>) -> Result<(), Error> {
        loop {
            // Read the flag before committing. The last commit must include everything that was
            // settled before the stop.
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

    /// Starts to leave the group if the topic was deleted and created again. The client would
    /// continue at its old offsets in the new topic. Our commits have the old topic's id, so the
    /// next owner sees that they don't apply. It starts at the beginning, and reports the loss.
    fn check_topic_id(&mut self) {
        let state = self.shared.state.lock();
        let has_changed = state.is_member
            && state.topic_id.is_some_and(|id| are_different_topics(id, self.topic_id));
        drop(state);

        if has_changed {
            self.cluster = None;
        }
        if has_changed && self.leave_reason.is_none() {
            self.renew_at = Mono::default();
            self.start_leaving(Error::unavailable("the topic was created again"));
        }
    }

    /// Drops the partitions and returns true if the host no longer receives. The check and the drop
    /// happen under one lock, so that no receive takes a record in between.
    fn give_up_if_unused(&self) -> bool {
        let mut state = self.shared.state.lock();
        let is_unused = state.is_unused(self.client.clock.mono());
        if is_unused {
            state.partitions.clear();
        }
        is_unused
    }

    fn with_cause(&self, error: Error) -> Error {
        let mut error = match client::fatal_error(self.consumer.client()) {
            Some(fatal) => fatal,
            None => self.consumer.context().with_cause(error),
        };
        match error.status {
            _ if error.kind == ErrorKind::Gone => return Error::unavailable(SESSION_EXPIRED),
            Some(Code::UnsupportedVersion | Code::UnsupportedFeature)
                if self.client.settings.group_protocol != Some(GroupProtocol::Classic) =>
            {
                error.text +=
                    "; if the new group protocol is off, set `group_protocol = \"classic\"`";
            }
            Some(Code::OffsetMetadataTooLarge) => {
                error.text += "; set the servers' offset.metadata.max.bytes to 4096 or more";
            }
            _ => {}
        }
        error
    }

    fn start_leaving(&mut self, reason: Error) {
        self.leave_reason.get_or_insert(reason);
        self.drain(|_| true);
    }

    /// Commits the windows that have changed. At `renew_at`, commits all windows, because only a
    /// confirmed commit proves that this host still owns its partitions.
    fn commit(&mut self) -> Result<(), Error> {
        self.check_membership()?;
        let now = Now::for_saving(&*self.client.clock);
        if now.mono < self.retry_commit_at {
            return Ok(());
        }

        let (is_renewal, mut commits, mut versions) =
            (now.mono >= self.renew_at, Vec::new(), Vec::new());
        for (number, partition) in &self.shared.state.lock().partitions {
            if is_renewal || partition.needs_commit() {
                let saved =
                    Checkpoint { cluster: self.cluster, ..partition.window.checkpoint(now) };
                commits.push((*number, saved.to_commit(self.topic_id)));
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

    /// Fails if the client knows that it has lost its partitions. A successful commit alone
    /// wouldn't show that, because an empty group accepts a commit from a client that isn't a
    /// member.
    fn check_membership(&self) -> Result<(), Error> {
        if self.consumer.assignment_lost() {
            Err(Error::unavailable(SESSION_EXPIRED))
        } else {
            Ok(())
        }
    }

    /// Returns `Ok` if the failed request may work later with this client, and otherwise the error.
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
}
