//! One pass of a job over one destination. This file does the I/O, and [`PassState`] decides.
//!
//! Brokers can't look up a message. So a pass receives all of them, and at the end releases those
//! that it hasn't removed. A selected dead letter is redriven, marked as resolved in the index, and
//! removed, in this order (D-1). After a crash, it is still in the destination. The next pass
//! removes it if it has the mark, and otherwise redrives it again.
//!
//! A pass stops if it has lost its lease on the destination. The index refuses its writes. Brokers
//! and handlers can't, so the pass confirms the lease before each call, publish and removal. If its
//! host freezes just then, the step is late. A late call or publish is only a duplicate, and a late
//! removal is of a dead letter that is already redriven or discarded.

mod coverage;
mod idle;
mod reader;
mod state;

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use futures_util::future::join_all;
use pumphouse_contract::DeadLetterResult;
use pumphouse_store::dead_letters::{DeadLetter, DeadLetterReport, Entry, EntryState, Stored};
use tokio::time::{Instant, timeout};

use self::idle::IdleTimer;
use self::reader::{Reader, RemovalError};
use self::state::{InitialDepth, PassState, Received};
use crate::catalog::DestinationInfo;
use crate::context::{Context, JobResult};
use crate::job::{Job, Resolution};
use crate::lease::DestinationLease;
use crate::owner::OwnerCheck;
use crate::redrive::Redriver;
use crate::selection::Selection;

/// For opening a destination, and for counting its messages.
const BROKER_TIMEOUT: Duration = Duration::from_secs(60);
const RECEIVE_WAIT: Duration = Duration::from_secs(1);

const NOT_FOUND: &str = "not in its destination: the broker has dropped it, or another host or \
    program has removed or leased it; the index keeps a copy, which --missing selects";

/// Runs a pass over the destination, and a new one each time the job has let another job go first.
/// If the broker or the index fails, each dead letter without a result is reported as failed.
pub(crate) async fn run(
    context: &Context,
    job: &Job,
    selection: &Selection<'_>,
    destination: &DestinationInfo,
) {
    let name = &destination.name;
    let mut previous = None;

    while let Some(lease) = wait_for_destination(context, job, name).await {
        let mut pass = Pass::new(context, job, selection, destination, &lease);
        if let Some((failures, remaining)) = previous.take() {
            pass.state.set_failures(failures);
            // The new pass selects the remaining dead letters again, so don't count them twice.
            job.progress.remove_selected(remaining);
        }

        if let Err(error) = pass.run().await {
            job.progress.add_error(format!("{name}: {error}"));
            for entry in pass.state.remaining() {
                pass.finish(&entry, Resolution::new(DeadLetterResult::Failed, error.to_string()));
            }
            return;
        }
        if !pass.is_turn_over {
            return;
        }

        let remaining = pass.state.remaining().len();
        previous = Some((pass.state.into_failures(), remaining));
    }
}

/// Returns `None` if the job stops first, or if the store fails.
async fn wait_for_destination<'a>(
    context: &'a Context,
    job: &Job,
    name: &str,
) -> Option<DestinationLease<'a>> {
    job.progress.set_waiting_for(Some(format!("another job that reads {name}")));
    let lease = DestinationLease::acquire(&*context.state, name);
    let lease = job.progress.stopping.run_until_cancelled(lease).await;
    job.progress.set_waiting_for(None);

    lease?.map_err(|error| job.progress.add_error(format!("{name}: {error}"))).ok()
}

struct Pass<'a> {
    context: &'a Context,
    job: &'a Job,
    selection: &'a Selection<'a>,
    destination: &'a DestinationInfo,
    lease: &'a DestinationLease<'a>,
    owners: OwnerCheck<'a>,
    /// `None` unless the job redrives.
    redriver: Option<Redriver<'a>>,
    state: PassState<'a>,
    /// Whether the pass ends early, because another job waits for the destination.
    is_turn_over: bool,
}

/// A dead letter that only needs to be removed.
struct Resolved {
    entry: Entry,
    resolution: Resolution,
}

impl<'a> Pass<'a> {
    fn new(
        context: &'a Context,
        job: &'a Job,
        selection: &'a Selection,
        destination: &'a DestinationInfo,
        lease: &'a DestinationLease<'a>,
    ) -> Self {
        let mut ordered_subscriptions = HashSet::new();
        for name in &destination.subscriptions {
            if context.catalog.target(name).is_some_and(|target| target.is_ordered) {
                ordered_subscriptions.insert(name.clone());
            }
        }

        Self {
            context,
            job,
            selection,
            destination,
            lease,
            owners: OwnerCheck::new(context, destination),
            redriver: Redriver::new(context, &job.request, destination, lease),
            state: PassState::new(selection, ordered_subscriptions, destination.reports_depth),
            is_turn_over: false,
        }
    }

    async fn run(&mut self) -> JobResult {
        let (context, name) = (self.context, &self.destination.name);
        self.load_index().await?;
        if self.state.is_index_only() {
            return self.process(None, &self.state.remaining()).await;
        }

        let depth = self.read_initial_depth().await;
        let source = timeout(BROKER_TIMEOUT, context.catalog.open_reader(name)).await;
        let source = source.map_err(|_| "its broker did not answer in time")??;
        let reader = Reader::new(context, name, source);
        self.state.set_ordered(reader.is_ordered());

        // If an earlier pass on any host didn't release its messages, they return only when their
        // leases end.
        let old_lease = if self.set_leased(true).await? { reader.lease() } else { Duration::ZERO };
        let old_leases_end = Instant::now() + old_lease;

        let result = tokio::select! {
            result = self.read_all(&reader, depth, old_lease) => result,
            never = reader.keep_leases() => match never {},
        };

        // A pass that needed only some dead letters hasn't waited for the others.
        let has_waited_for_all = self.job.request.filter.selects_all() && !self.must_stop();
        let are_old_leases_over = has_waited_for_all || Instant::now() >= old_leases_end;
        if reader.close().await && result.is_ok() && are_old_leases_over {
            self.set_leased(false).await?;
        }
        result
    }

    fn must_stop(&self) -> bool {
        self.is_turn_over || self.job.progress.stopping.is_cancelled()
    }

    /// Records whether a pass may hold messages of the destination. Returns the previous value.
    async fn set_leased(&self, is_leased: bool) -> JobResult<bool> {
        let name = self.destination.name.clone();
        Ok(self.context.index.set_leased(self.lease.key_lease(), name, is_leased).await?)
    }

    async fn load_index(&mut self) -> JobResult {
        let (context, name) = (self.context, &self.destination.name);
        let add = |entry: Entry| {
            if self.state.add_indexed(entry) {
                self.job.progress.add_selected(1);
            }
        };
        Ok(context.for_each_entry(Some(name), add).await?)
    }

    async fn read_initial_depth(&self) -> InitialDepth {
        match self.read_depth().await {
            Some(messages) => InitialDepth::Counted { messages, at: self.context.clock.wall() },
            None if self.destination.reports_depth => InitialDepth::Unanswered,
            None => InitialDepth::Unsupported,
        }
    }

    async fn read_depth(&self) -> Option<u64> {
        let depth = self.context.catalog.depth(&self.destination.name);
        timeout(BROKER_TIMEOUT, depth).await.unwrap_or(None)
    }

    /// The main loop: receives and processes messages, and then deals with the rest.
    async fn read_all(
        &mut self,
        reader: &Reader<'_>,
        depth: InitialDepth,
        old_lease: Duration,
    ) -> JobResult {
        let max_silence = self.destination.max_silence;
        let mut timer = IdleTimer::new(Instant::now(), max_silence, old_lease);

        while self.state.has_pending() || !self.job.has_closed_all_ids() {
            if self.must_stop() {
                return Ok(());
            }

            let letters = reader.receive(RECEIVE_WAIT.min(max_silence)).await?;
            if letters.is_empty() && max_silence.is_zero() {
                break;
            }

            let received = self.add_to_index(letters).await?;
            let batch = self.state.add_received(received);
            self.job.progress.add_read(batch.read);
            self.job.progress.add_selected(batch.selected);

            self.remove_leftovers(reader, batch.leftovers).await?;
            self.process(Some(reader), &batch.ready).await?;

            if batch.is_progress || self.is_turn_over {
                timer.reset(Instant::now());
            } else if self.has_waited_enough(&timer) {
                break;
            }
        }
        self.job.progress.set_waiting_for(None);

        self.finish_missing().await?;
        self.report_gap(depth).await;
        self.process(Some(reader), &self.state.remaining()).await
    }

    /// Keeps matching messages in memory if the index has no room for them.
    async fn add_to_index(&mut self, letters: Vec<DeadLetter>) -> JobResult<Vec<Received>> {
        let Context { index, overflow, .. } = self.context;
        let tenant = self.context.tenant_of(self.destination);
        let entries = index.add(self.lease.key_lease(), tenant.as_deref(), letters.clone()).await?;
        let stored = index.stored(entries.iter().map(|entry| entry.id.clone()).collect()).await?;

        let mut received = Vec::new();
        for ((letter, entry), stored) in letters.into_iter().zip(entries).zip(stored) {
            let has_ordering_key = letter.message.ordering_key.is_some();
            let is_wanted =
                entry.state == EntryState::Waiting && self.job.request.filter.matches(&entry);

            if is_wanted && stored != Stored::Message {
                overflow
                    .lock()
                    .insert(&self.job.progress.id, DeadLetter { entry: entry.clone(), ..letter });
            }
            if is_wanted && stored == Stored::Nothing {
                self.state.add_unindexed();
            }
            received.push(Received { entry, has_ordering_key });
        }
        Ok(received)
    }

    fn has_waited_enough(&self, timer: &IdleTimer) -> bool {
        let now = Instant::now();
        if !timer.is_idle(now) {
            return false;
        }

        let (missing, wait) = (self.state.missing().len(), timer.wait_for_missing(now));
        self.job.progress.set_waiting_for(Some(format!(
            "{missing} dead letters that may still be leased, for up to {} s",
            wait.as_secs()
        )));
        missing == 0 || wait.is_zero()
    }

    async fn finish_missing(&mut self) -> JobResult {
        let (mut not_found, mut removed) = (Vec::new(), Vec::new());
        for entry in self.state.missing() {
            if entry.state == EntryState::Waiting {
                self.finish(&entry, Resolution::new(DeadLetterResult::NotFound, NOT_FOUND));
                not_found.push(entry.id);
            } else {
                self.finish(
                    &entry,
                    Resolution::new(DeadLetterResult::Removed, "by an earlier job"),
                );
                removed.push(entry.id);
            }
        }

        self.set_state(not_found, EntryState::Missing).await?;
        self.set_state(removed, EntryState::Removed).await
    }

    async fn report_gap(&self, depth: InitialDepth) {
        let recount = if self.state.needs_recount(depth) { self.read_depth().await } else { None };

        if let Some(gap) = self.state.gap(depth, recount) {
            let name = &self.destination.name;
            self.job.progress.add_error(format!("{name} may have more dead letters: {gap}"));
        }
    }

    /// Redrives or discards dead letters, several at a time. Without a reader, they are only in the
    /// index.
    async fn process(&mut self, reader: Option<&Reader<'_>>, mut queue: &[Entry]) -> JobResult {
        while !queue.is_empty() {
            // Only a redrive can be slower than the broker: it has a rate, and waits for handlers.
            let may_be_slow = self.redriver.is_some() && !self.job.request.dry_run;
            if may_be_slow && self.lease.is_turn_over().await? {
                self.is_turn_over = true;
                break;
            }

            let max_calls = |entry: &Entry| self.redriver.as_ref()?.max_calls(entry);
            let max = self.state.count_concurrent(queue, max_calls);
            let Some(count) = self.job.wait_to_begin(max).await else { break };
            let begun = queue.split_off(..count).unwrap_or_default();

            let attempts = join_all(begun.iter().map(|entry| self.resolve(reader, entry))).await;

            let mut resolved = Vec::new();
            for (entry, attempt) in begun.iter().zip(attempts) {
                match attempt {
                    Ok(plan) if self.job.request.dry_run => self.finish(entry, plan),
                    Ok(resolution) => resolved.push(Resolved { entry: entry.clone(), resolution }),
                    Err(why) => self.finish(entry, why),
                }
            }
            self.remove(reader, resolved).await?;
        }
        Ok(())
    }

    /// Does everything that comes before a dead letter's removal. The error says why it must stay.
    async fn resolve(
        &self,
        reader: Option<&Reader<'_>>,
        entry: &Entry,
    ) -> Result<Resolution, Resolution> {
        if let Some(first) = self.state.failed_predecessor(entry) {
            return Err(format!("{first} has the same ordering key and must succeed first").into());
        }

        self.job.wait_for_rate().await;
        // Another host may have received it meanwhile.
        if reader.is_some_and(|reader| reader.has_lost(&entry.id)) {
            return Err("its lease ended before its turn; repeat the command".into());
        }
        if self.redriver.is_none() && entry.state != EntryState::Resolved {
            self.owners.check_selection(&self.job.request.filter, entry).await?;
        }

        self.job.log_step(entry, "started");
        let resolution = match (&self.redriver, entry.state) {
            (Some(redriver), EntryState::Waiting | EntryState::Missing) => {
                redriver.redrive(entry, &self.owners).await?
            }
            _ => {
                self.lease.confirm().await.map_err(|error| error.to_string())?;
                self.describe_removal(entry)
            }
        };

        if !self.job.request.dry_run && !self.discards_copies() {
            // The message is handled, so a failure here must not prevent its removal. `remove`
            // writes the state again.
            let _ = self.set_state(vec![entry.id.clone()], EntryState::Resolved).await;
        }
        Ok(resolution)
    }

    /// Whether the job discards only the index's copies. It must leave no mark: if the broker
    /// delivers such a dead letter after all, the next job would remove it unsaved.
    fn discards_copies(&self) -> bool {
        self.state.is_index_only() && self.redriver.is_none()
    }

    /// The result of a dead letter that is removed without a redrive.
    fn describe_removal(&self, entry: &Entry) -> Resolution {
        let place = match entry.state {
            EntryState::Missing => "the index",
            _ => &self.destination.name,
        };

        match entry.state {
            _ if self.job.request.dry_run => {
                Resolution::new(DeadLetterResult::Planned, format!("to remove it from {place}"))
            }
            EntryState::Waiting | EntryState::Missing => {
                Resolution::new(DeadLetterResult::Discarded, format!("from {place}"))
            }
            EntryState::Resolved | EntryState::Removed => {
                Resolution::new(DeadLetterResult::Removed, "from the list earlier")
            }
        }
    }

    async fn remove_leftovers(&mut self, reader: &Reader<'_>, entries: Vec<Entry>) -> JobResult {
        if entries.is_empty() {
            return Ok(());
        }

        let resolved = entries.into_iter().map(|entry| {
            let detail = "after an earlier redrive or discard";
            Resolved { entry, resolution: Resolution::new(DeadLetterResult::Removed, detail) }
        });
        self.remove(Some(reader), resolved.collect()).await
    }

    /// Removes dead letters from the destination and from the index, and finishes them.
    async fn remove(&mut self, reader: Option<&Reader<'_>>, resolved: Vec<Resolved>) -> JobResult {
        if let Err(error) = self.lease.confirm().await {
            for Resolved { entry, resolution } in resolved {
                self.finish(&entry, not_removed(&resolution, &RemovalError::NotAttempted));
            }
            return Err(error);
        }

        let ids: Vec<_> = resolved.iter().map(|resolved| resolved.entry.id.clone()).collect();
        let errors = match reader {
            Some(reader) => reader.remove(&ids).await,
            None => HashMap::new(),
        };

        let (mut left, mut removed) = (Vec::new(), Vec::new());
        for Resolved { entry, resolution } in resolved {
            if let Some(error) = errors.get(&entry.id) {
                self.finish(&entry, not_removed(&resolution, error));
                left.push(entry.id);
            } else {
                self.state.add_removed(&entry);
                self.finish(&entry, resolution);
                removed.push(entry.id);
            }
        }

        if self.discards_copies() {
            return Ok(self.context.index.forget(self.lease.key_lease(), removed).await?);
        }
        self.set_state(left, EntryState::Resolved).await?;
        self.set_state(removed, EntryState::Removed).await
    }

    async fn set_state(&self, ids: Vec<String>, state: EntryState) -> JobResult {
        if !ids.is_empty() {
            self.context.index.set_state(self.lease.key_lease(), ids, state).await?;
        }
        Ok(())
    }

    /// Ends the work on a dead letter. Reports its result if the job selects it.
    fn finish(&mut self, entry: &Entry, Resolution { result, detail }: Resolution) {
        self.context.overflow.lock().remove(&entry.id);
        if !self.state.finish(entry, result) {
            return;
        }

        self.job.log_step(entry, result.label());
        for id in self.selection.names_of(entry) {
            self.job.close_id(id);
        }
        self.job.progress.add_result(DeadLetterReport { id: entry.id.clone(), result, detail });

        if let Some(redriver) = &self.redriver {
            redriver.count(entry, result);
        }
    }
}

/// The result of a dead letter that was redriven or discarded, but whose removal failed.
fn not_removed(Resolution { result, detail }: &Resolution, error: &RemovalError) -> Resolution {
    let result = result.label();
    let detail = format!("{result} {detail}, but {error}; don't redrive it, discard it later");
    Resolution::new(DeadLetterResult::NotRemoved, detail)
}
