//! One pass of a job over one destination.
//!
//! A job *selects* the dead letters that it must redrive or discard. Brokers can't look up a
//! message, so a pass receives until it has them all. It keeps each message leased, so that the
//! next receive returns others. The index tells the pass what to expect.
//!
//! ```text
//! lock the destination, and load its entries from the index
//! until nothing new arrives:
//!     receive a batch, and add it to the index
//!     process the selected dead letters
//! report what should have arrived but hasn't
//! process the selected dead letters that had to wait
//! release the messages that are still leased
//! ```
//!
//! A selected dead letter is redriven (a discard skips that), recorded in the index as `Resolved`,
//! and then removed (D-1). A pass does that in *rounds*: the dead letters of one round are resolved
//! concurrently, and then removed together. A crash loses nothing, because the index tells the next
//! pass what to do:
//!
//! | state in the index | meaning                                    | the pass…                      |
//! |--------------------|--------------------------------------------|--------------------------------|
//! | `Waiting`          | It hasn't been redriven or discarded.      | processes it, if selected      |
//! | `Resolved`         | A *leftover*: only its removal is missing. | removes it                     |
//! | `Removed`          | It is resolved, and should be gone.        | removes it again if it arrives |
//! | `Missing`          | An earlier pass didn't find it.            | doesn't wait for it            |
//!
//! A redrive uses the index's copy of the message, or a copy in memory if the index is full. So a
//! job can also redrive a dead letter that the index has, but that doesn't arrive:
//!
//! - A *blocked* dead letter waits at the broker, behind a leased one with the same ordering key.
//! - A job with `--missing` is *index-only*. It processes `Missing` entries, and receives nothing.
//!
//! A dead letter is *overdue* if the index has it and nothing blocks it, but it doesn't arrive.
//!
//! A frozen host can lose its lock to another job. The index then refuses the pass's writes.
//! Brokers and handlers can't check the lock, so the pass confirms it before it calls a handler,
//! publishes or removes. If the host freezes just after the confirmation, no message is lost: a
//! late call or publish only causes a duplicate, and a late removal removes what is already
//! resolved.
//!
//! This file and `process` do the I/O. [`Checklist`] decides, and [`Reader`] has the leases.

mod checklist;
mod coverage;
mod gap;
mod idle;
mod memory;
mod process;
mod reader;

use std::collections::HashSet;
use std::time::Duration;

use pumphouse_contract::DeadLetterResult;
use pumphouse_store::dead_letters::{DeadLetter, DeadLetterReport, Entry, EntryState, Stored};
use tokio::time::{Instant, sleep, timeout};

use self::checklist::{Checklist, Received};
use self::gap::{Gap, InitialDepth};
use self::idle::IdleTimer;
use self::memory::PassMemory;
use self::reader::Reader;
use crate::catalog::DestinationInfo;
use crate::context::{Context, JobResult};
use crate::job::{EntryResult, Job};
use crate::lock::DestinationLock;
use crate::owner::OwnerCheck;
use crate::redrive::Redriver;
use crate::selection::Selection;

/// The time limit for opening a destination, and for counting its messages.
const BROKER_TIMEOUT: Duration = Duration::from_secs(60);
const RECEIVE_WAIT: Duration = Duration::from_secs(1);

const NOT_FOUND: &str = "not in its destination: the broker has dropped it, or another host or \
    program has removed or leased it; the index keeps a copy, which --missing selects";

/// Does a job's work in one destination.
///
/// That normally takes one pass. But jobs take turns: a slow redrive ends its pass if another job
/// waits for the destination, and continues with a new pass afterwards.
///
/// If the broker or the index fails, each dead letter without a result is reported as failed.
pub(crate) async fn run(
    context: &Context,
    job: &Job,
    selection: &Selection<'_>,
    destination: &DestinationInfo,
) {
    let name = &destination.name;
    let mut previous_turn = None;

    while let Some(lock) = lock_destination(context, job, name).await {
        let mut pass = Pass::new(context, job, selection, destination, &lock);
        if let Some((failures, remaining)) = previous_turn.take() {
            pass.checklist.set_failures(failures);
            // The new pass selects the remaining dead letters again, so don't count them twice.
            job.progress.remove_selected(remaining);
        }

        if let Err(error) = pass.run().await {
            job.progress.add_error(format!("{name}: {error}"));
            for entry in pass.checklist.remaining() {
                pass.finish(&entry, EntryResult::new(DeadLetterResult::Failed, error.to_string()));
            }
            return;
        }
        if !pass.is_turn_over {
            return;
        }

        let remaining = pass.checklist.remaining().len();
        previous_turn = Some((pass.checklist.into_failures(), remaining));
    }
}

/// Waits for the destination's lock. Returns `None` if the job stops first, or if the store fails.
async fn lock_destination<'a>(
    context: &'a Context,
    job: &Job,
    name: &str,
) -> Option<DestinationLock<'a>> {
    job.progress.set_waiting_for(Some(format!("another job that reads {name}")));
    let lock = DestinationLock::acquire(&*context.keys, name);
    let lock = job.progress.stopping.run_until_cancelled(lock).await;
    job.progress.set_waiting_for(None);

    lock?.map_err(|error| job.progress.add_error(format!("{name}: {error}"))).ok()
}

/// One job's read through one destination.
struct Pass<'a> {
    context: &'a Context,
    job: &'a Job,
    selection: &'a Selection<'a>,
    destination: &'a DestinationInfo,
    lock: &'a DestinationLock<'a>,
    /// Detects dead letters that may be another tenant's.
    owners: OwnerCheck<'a>,
    /// `None` unless the job redrives.
    redriver: Option<Redriver<'a>>,
    checklist: Checklist<'a>,
    memory: PassMemory,
    /// Whether the pass ends early, because another job waits for the destination.
    is_turn_over: bool,
    /// Whether the pass has left out entries or dead letters, because they don't fit into memory. A
    /// partial pass can't tell which dead letters are missing, nor which is the first of its
    /// ordering key.
    is_partial: bool,
    has_removed_some: bool,
}

impl<'a> Pass<'a> {
    fn new(
        context: &'a Context,
        job: &'a Job,
        selection: &'a Selection,
        destination: &'a DestinationInfo,
        lock: &'a DestinationLock<'a>,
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
            lock,
            owners: OwnerCheck::new(context, destination),
            redriver: Redriver::new(context, &job.request, destination, lock),
            checklist: Checklist::new(selection, ordered_subscriptions, destination.reports_depth),
            memory: PassMemory::new(context, destination),
            is_turn_over: false,
            is_partial: false,
            has_removed_some: false,
        }
    }

    async fn run(&mut self) -> JobResult {
        self.load_index().await?;
        if self.checklist.is_index_only() {
            let mut entries = self.checklist.remaining();
            if self.is_partial {
                // An earlier dead letter with the same ordering key may be among those left out.
                entries.retain(|entry| !self.checklist.needs_order(entry));
            }
            self.process(None, &entries).await?;
            if self.is_partial {
                self.add_gap(Gap::TooMany { has_removed_some: self.has_removed_some });
            }
            return Ok(());
        }

        let depth = self.read_initial_depth().await;
        let mut reader = self.open_reader().await?;
        self.checklist.set_ordered(reader.is_ordered());

        // A pass that crashes leaves *old leases*, which hide messages until they end. To warn the
        // next pass, each pass sets a flag in the index, and clears it only if it leaves no message
        // hidden.
        let has_old_leases = self.swap_leased_flag(true).await?;
        let old_lease = if has_old_leases { reader.lease_length() } else { Duration::ZERO };
        let mut timer = IdleTimer::new(Instant::now(), self.destination.max_silence, old_lease);

        let result = self.read_all(&mut reader, &mut timer, depth).await;

        // Clear the flag if this pass has succeeded, has released its own messages, and no old
        // lease can be left. Old leases are over once their time has passed. They also count as
        // over after a complete pass without a filter, because that pass has waited for every dead
        // letter in the index, including the hidden ones.
        let has_waited_for_all =
            self.job.request.filter.selects_all() && !self.must_stop() && !self.is_partial;
        let are_old_leases_over = has_waited_for_all || timer.are_old_leases_over(Instant::now());
        let are_own_leases_over = reader.release_all().await;
        if result.is_ok() && are_old_leases_over && are_own_leases_over {
            self.swap_leased_flag(false).await?;
        }
        result
    }

    /// The main loop. `depth` is the broker's count of the messages before the first receive.
    async fn read_all(
        &mut self,
        reader: &mut Reader<'_>,
        timer: &mut IdleTimer,
        depth: InitialDepth,
    ) -> JobResult {
        let max_silence = self.destination.max_silence;

        while self.checklist.has_pending() || self.job.may_select_more() {
            if self.must_stop() {
                return Ok(());
            }

            self.memory.set_bookkeeping(self.checklist.bytes() + self.job.progress.result_bytes());
            if !self.memory.has_room_to_receive() {
                self.is_partial = true;
                break;
            }

            let letters = reader.receive(RECEIVE_WAIT.min(max_silence), &self.memory).await?;
            if letters.is_empty() && max_silence.is_zero() {
                // On this broker, an empty receive proves that no message is available. Keep trying
                // only if expected dead letters may still be hidden by old leases.
                if self.checklist.overdue().is_empty() || timer.are_old_leases_over(Instant::now())
                {
                    break;
                }
                sleep(RECEIVE_WAIT).await;
            }

            let received = self.add_to_index(letters).await?;
            let batch = self.checklist.add_received(received);
            self.job.progress.add_read(batch.read);
            self.job.progress.add_selected(batch.selected);

            self.remove_leftovers(reader, batch.leftovers).await?;
            self.process(Some(reader), &batch.ready).await?;
            if self.is_turn_over {
                return Ok(());
            }

            if batch.is_progress {
                timer.reset(Instant::now());
                self.job.progress.set_waiting_for(None);
            } else if self.has_waited_enough(timer) {
                break;
            }
        }
        self.job.progress.set_waiting_for(None);

        if self.is_partial {
            if self.checklist.has_pending() || self.job.may_select_more() {
                self.add_gap(Gap::TooMany { has_removed_some: self.has_removed_some });
            }
            return Ok(());
        }

        self.finish_overdue().await?;
        self.report_gap(depth).await;
        // Process the rest: dead letters that are blocked, and those that must be redriven in order
        // although their broker delivers them in any order.
        self.process(Some(reader), &self.checklist.remaining()).await
    }

    async fn open_reader(&self) -> JobResult<Reader<'a>> {
        let name = &self.destination.name;
        let source = timeout(BROKER_TIMEOUT, self.context.catalog.open_reader(name)).await;
        let source = source.map_err(|_| "its broker did not answer in time")??;
        Ok(Reader::new(self.context, name, self.selection.started_at, source))
    }

    fn must_stop(&self) -> bool {
        self.is_turn_over || self.job.progress.stopping.is_cancelled()
    }

    /// Records whether a pass may have leased messages of the destination. Returns the previous value.
    async fn swap_leased_flag(&self, is_leased: bool) -> JobResult<bool> {
        let name = self.destination.name.clone();
        Ok(self.context.index.set_leased(self.lock.key_lock(), name, is_leased).await?)
    }

    async fn load_index(&mut self) -> JobResult {
        let (context, name) = (self.context, &self.destination.name);
        let add = |entry: Entry| {
            self.memory.set_bookkeeping(self.checklist.bytes());
            self.is_partial |= !self.memory.has_room_for_index();
            if !self.is_partial && self.checklist.add_indexed(entry) {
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

    /// Adds received dead letters to the index, and learns what earlier jobs have done with them.
    ///
    /// A redrive or an export reads the message from the index. If the index has no room for a
    /// message that matches the filter, `overflow` keeps the message in memory.
    async fn add_to_index(&mut self, letters: Vec<DeadLetter>) -> JobResult<Vec<Received>> {
        let Context { index, overflow, .. } = self.context;
        let tenant = self.context.tenant_of(self.destination);
        let entries = index.add(self.lock.key_lock(), tenant.as_deref(), letters.clone()).await?;
        let stored = index.stored(entries.iter().map(|entry| entry.id.clone()).collect()).await?;

        let mut received = Vec::new();
        for ((letter, entry), stored) in letters.into_iter().zip(entries).zip(stored) {
            let has_ordering_key = letter.message.ordering_key.is_some();
            let is_wanted = entry.state == EntryState::Waiting
                && self.selection.check_received(&entry, &letter.message);

            if is_wanted && stored != Stored::Message {
                overflow
                    .lock()
                    .insert(&self.job.progress.id, DeadLetter { entry: entry.clone(), ..letter });
            }
            if is_wanted && stored == Stored::Nothing {
                self.checklist.set_index_full();
            }
            received.push(Received { entry, has_ordering_key });
        }
        Ok(received)
    }

    /// Whether to stop receiving. Shows the operator how long the pass will wait for overdue dead
    /// letters.
    fn has_waited_enough(&self, timer: &IdleTimer) -> bool {
        let now = Instant::now();
        if !timer.is_idle(now) {
            return false;
        }

        let (overdue, wait) = (self.checklist.overdue().len(), timer.wait_for_overdue(now));
        self.job.progress.set_waiting_for(Some(format!(
            "{overdue} dead letters that may still be leased, for up to {} s",
            wait.as_secs()
        )));
        overdue == 0 || wait.is_zero()
    }

    /// Gives up on the overdue dead letters. A waiting one is recorded as `Missing`. A resolved one
    /// is recorded as `Removed`, because an earlier job must have removed it without updating the
    /// index.
    async fn finish_overdue(&mut self) -> JobResult {
        let (mut not_found, mut removed) = (Vec::new(), Vec::new());
        for entry in self.checklist.overdue() {
            if entry.state == EntryState::Waiting {
                self.finish(&entry, EntryResult::new(DeadLetterResult::NotFound, NOT_FOUND));
                not_found.push(entry.id);
            } else {
                self.finish(
                    &entry,
                    EntryResult::new(DeadLetterResult::Removed, "by an earlier job"),
                );
                removed.push(entry.id);
            }
        }

        self.set_state(not_found, EntryState::Missing).await?;
        self.set_state(removed, EntryState::Removed).await
    }

    /// Adds an error to the job's result if the destination may have dead letters that the pass has
    /// overlooked. The pass continues.
    async fn report_gap(&self, depth: InitialDepth) {
        let recount =
            if self.checklist.needs_recount(depth) { self.read_depth().await } else { None };

        if let Some(gap) = self.checklist.gap(depth, recount) {
            self.add_gap(gap);
        }
    }

    fn add_gap(&self, gap: Gap) {
        let name = &self.destination.name;
        self.job.progress.add_error(format!("{name} may have more dead letters: {gap}"));
    }

    async fn set_state(&self, ids: Vec<String>, state: EntryState) -> JobResult {
        if !ids.is_empty() {
            self.context.index.set_state(self.lock.key_lock(), ids, state).await?;
        }
        Ok(())
    }

    /// Ends the work on a dead letter. Reports its result if the job selects it.
    fn finish(&mut self, entry: &Entry, EntryResult { result, detail }: EntryResult) {
        self.context.overflow.lock().remove(&entry.id);
        let is_selected = self.checklist.finish(entry, result);
        if !is_selected {
            return;
        }

        self.job.log_step(entry, result.label());
        for id in self.selection.names_of(entry) {
            self.job.finish_id(id);
        }
        self.job.progress.add_result(DeadLetterReport { id: entry.id.clone(), result, detail });

        if let Some(redriver) = &self.redriver {
            redriver.count(entry, result);
        }
    }
}
