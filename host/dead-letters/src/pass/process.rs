//! Redrives or discards the dead letters that a pass has selected, and removes them.
//!
//! The index records a dead letter as resolved before its removal.

use std::collections::HashMap;

use futures_util::future::join_all;
use pumphouse_contract::DeadLetterResult;
use pumphouse_store::dead_letters::{Entry, EntryState, Operation};

use super::Pass;
use super::reader::{Reader, RemovalError};
use crate::context::JobResult;
use crate::job::{EntryResult, Unresolved};

const LEFTOVER: &str = "after an earlier redrive or discard";

/// A dead letter that only needs to be removed.
struct ReadyToRemove {
    entry: Entry,
    resolution: EntryResult,
}

impl Pass<'_> {
    /// Redrives or discards dead letters in rounds. `reader` is `None` for a job with `--missing`,
    /// which works on the index's copies and receives nothing.
    pub(super) async fn process(
        &mut self,
        mut reader: Option<&mut Reader<'_>>,
        mut queue: &[Entry],
    ) -> JobResult {
        while !queue.is_empty() {
            // A redrive gives way if another job waits for the destination, because its rate limit
            // or its handlers can make it slow. Discards and dry runs are quick, so they don't.
            let may_be_slow = self.redriver.is_some() && !self.job.request.dry_run;
            if may_be_slow && self.lock.is_turn_over().await? {
                self.is_turn_over = true;
                break;
            }

            let max_calls = |entry: &Entry| self.redriver.as_ref()?.max_calls(entry);
            let max = self.checklist.round_size(queue, max_calls);
            let max = self.reserve_round(queue.get(..max).unwrap_or_default()).await?;
            let Some(count) = self.job.wait_for_round(max).await else { break };
            let round = queue.split_off(..count).unwrap_or_default();

            let attempts = round.iter().map(|entry| self.resolve(reader.as_deref(), entry));
            let attempts = join_all(attempts).await;

            let mut resolved = Vec::new();
            for (entry, attempt) in round.iter().zip(attempts) {
                match attempt {
                    Ok(plan) if self.job.request.dry_run => self.finish(entry, plan),
                    Ok(resolution) => {
                        resolved.push(ReadyToRemove { entry: entry.clone(), resolution })
                    }
                    Err(why) => self.finish(entry, why.into()),
                }
            }
            self.remove(reader.as_deref_mut(), resolved).await?;
        }
        Ok(())
    }

    /// Reserves memory for the messages of a round. Returns how many of `entries` fit together.
    async fn reserve_round(&self, entries: &[Entry]) -> JobResult<usize> {
        // Only a redrive reads the messages. A single message is always allowed, whatever its size.
        if self.redriver.is_none() || entries.len() == 1 {
            return Ok(entries.len());
        }

        let ids = entries.iter().map(|entry| entry.id.clone()).collect();
        Ok(self.memory.reserve(self.context.index.message_sizes(ids).await?))
    }

    /// Resolves one dead letter, but doesn't remove it. The error says why it must stay.
    async fn resolve(
        &self,
        reader: Option<&Reader<'_>>,
        entry: &Entry,
    ) -> Result<EntryResult, Unresolved> {
        if let Some(first) = self.checklist.failed_predecessor(entry) {
            let why = format!("{first} has the same ordering key and must succeed first");
            return Err(Unresolved::Failed(why));
        }

        self.job.wait_for_rate().await;
        // If the dead letter's lease has ended, another host may have received it.
        if reader.is_some_and(|reader| reader.has_lost(&entry.id)) {
            return Err(Unresolved::failed(
                "its lease ended before the job reached it; repeat the command",
            ));
        }
        // In a shared destination, a discard must not remove another tenant's dead letter because
        // of forged metadata. For a redrive, the `Redriver` checks that.
        if self.is_discard() && entry.state != EntryState::Resolved {
            let filter = &self.job.request.filter;
            self.owners.check_selection(filter, entry).await.map_err(Unresolved::failed)?;
        }

        self.job.log_step(entry, "started");
        let resolution = match (&self.redriver, entry.state) {
            (Some(redriver), EntryState::Waiting | EntryState::Missing) => {
                redriver.redrive(entry, &self.owners).await?
            }
            // A discard, or a leftover: only the removal remains.
            _ => {
                self.lock.confirm().await.map_err(Unresolved::failed)?;
                if !self.job.request.dry_run {
                    self.context.remove_unsent(entry).await.map_err(Unresolved::failed)?;
                }
                self.describe_removal(entry)
            }
        };

        if !self.job.request.dry_run && !self.is_discard_of_missing() {
            // Ignore an error: the message is already handled, so its removal must go ahead.
            // `remove` writes the state again.
            let _ = self.set_state(vec![entry.id.clone()], EntryState::Resolved).await;
        }
        Ok(resolution)
    }

    /// Whether the job is `discard --missing`, which only deletes entries of the index. They belong
    /// to dead letters that an earlier job didn't find in the destination. Such a job must not set
    /// them to `Resolved`, because the broker may deliver one of the messages after all. The next
    /// job would then remove it as a leftover, although the operator has only asked to delete its
    /// entry.
    fn is_discard_of_missing(&self) -> bool {
        self.checklist.is_index_only() && self.is_discard()
    }

    /// The result of a dead letter that is removed without a redrive. The operator sees the detail
    /// after the result, as in "discarded from the index".
    fn describe_removal(&self, entry: &Entry) -> EntryResult {
        let name = &self.destination.name;
        let place = match entry.state {
            EntryState::Missing => "the index".to_owned(),
            _ if self.destination.keeps_removed_messages => {
                format!("{name}, which erases it only when its retention ends")
            }
            _ => name.clone(),
        };
        let place = if entry.is_committed {
            format!("{place}, with the messages that its committed call hasn't published")
        } else {
            place
        };

        match entry.state {
            _ if self.job.request.dry_run => {
                EntryResult::new(DeadLetterResult::Planned, format!("to remove it from {place}"))
            }
            EntryState::Waiting | EntryState::Missing => {
                EntryResult::new(DeadLetterResult::Discarded, format!("from {place}"))
            }
            EntryState::Resolved | EntryState::Removed => {
                EntryResult::new(DeadLetterResult::Removed, LEFTOVER)
            }
        }
    }

    pub(super) async fn remove_leftovers(
        &mut self,
        reader: &mut Reader<'_>,
        entries: Vec<Entry>,
    ) -> JobResult {
        if entries.is_empty() {
            return Ok(());
        }

        let resolved = entries.into_iter().map(|entry| ReadyToRemove {
            entry,
            resolution: EntryResult::new(DeadLetterResult::Removed, LEFTOVER),
        });
        self.remove(Some(reader), resolved.collect()).await
    }

    /// Removes dead letters from the destination, records that in the index, and finishes them.
    async fn remove(
        &mut self,
        reader: Option<&mut Reader<'_>>,
        resolved: Vec<ReadyToRemove>,
    ) -> JobResult {
        if let Err(error) = self.lock.confirm().await {
            for ReadyToRemove { entry, resolution } in resolved {
                self.finish(&entry, not_removed(&resolution, &RemovalError::NotAttempted));
            }
            return Err(error);
        }

        let ids: Vec<_> = resolved.iter().map(|resolved| resolved.entry.id.clone()).collect();
        let errors = match reader {
            Some(reader) => reader.remove(ids).await,
            None => HashMap::new(),
        };

        let (mut leftovers, mut removed) = (Vec::new(), Vec::new());
        for ReadyToRemove { entry, resolution } in resolved {
            if let Some(error) = errors.get(&entry.id) {
                self.finish(&entry, not_removed(&resolution, error));
                leftovers.push(entry.id);
            } else {
                self.checklist.add_removed(&entry);
                self.has_removed_some = true;
                self.finish(&entry, resolution);
                removed.push(entry.id);
            }
        }

        if self.is_discard_of_missing() {
            return Ok(self.context.index.forget(self.lock.key_lock(), removed).await?);
        }
        self.set_state(leftovers, EntryState::Resolved).await?;
        self.set_state(removed, EntryState::Removed).await
    }

    fn is_discard(&self) -> bool {
        matches!(self.job.request.operation, Operation::Discard)
    }
}

/// The result of a dead letter that was redriven or discarded, but whose removal failed.
fn not_removed(EntryResult { result, detail }: &EntryResult, error: &RemovalError) -> EntryResult {
    let result = result.label();
    let detail = format!("{result} {detail}, but {error}; don't redrive it, discard it later");
    EntryResult::new(DeadLetterResult::NotRemoved, detail)
}
