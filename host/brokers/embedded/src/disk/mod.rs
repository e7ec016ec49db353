//! The operations of the durable broker.
//!
//! Each operation has two parts: one writes to the database, and one updates the queue after the
//! commit. The writer thread runs both, so queues change in commit order, and an operation
//! completes even if its caller stops waiting.

mod codec;
mod database;
mod erase;
mod lock;
mod writer;
mod writer_thread;

use std::collections::HashMap;
use std::fs::{DirBuilder, File};
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::sync::Arc;

use pumphouse_contract::copy::is_dead_letter;
use pumphouse_contract::ordering_key::abbreviate;
use pumphouse_contract::ports::{Action, ReceiveRequest, Settlement};
use pumphouse_contract::{Clock, Lease};
use rusqlite::OptionalExtension;

use crate::error::{BrokerError, StorageError};
use crate::limits::MAX_PEEK_BYTES;
use crate::queue::index::{Entry, Index, PeekedMessage, TakenMessage};
use crate::queue::settle::{self, SettleResult};
use crate::queue::{NewMessage, Queue, QueueMap};
use crate::quota::{Admission, Quota, QuotaGuard};
use database::{Database, Insertion};
use writer::Writer;
use writer_thread::Insert;

pub(crate) struct Disk {
    pub(crate) writer: Writer,
    clock: Arc<dyn Clock>,
}

impl Disk {
    /// Fails if this program would misread the database in `directory`. Blocks.
    pub(crate) fn check_file(directory: &Path) -> Result<(), BrokerError> {
        let path = directory.join(database::FILE);
        database::SCHEMA
            .check_file(&path)
            .map_err(|mismatch| BrokerError::Schema { path, mismatch })
    }

    /// Opens the database in `directory` and loads its queues. Blocks.
    pub(crate) fn open(
        directory: &Path,
        clock: Arc<dyn Clock>,
        quota: &Arc<Quota>,
    ) -> Result<(Self, QueueMap), BrokerError> {
        let unusable = |source| BrokerError::Directory { directory: directory.to_owned(), source };
        create_directory(directory).map_err(unusable)?;
        let lock = lock::lock_directory(directory)?;
        let database = Database::open(directory)?;
        let queues = load_queues(&database, clock.as_ref(), quota).map_err(|source| {
            BrokerError::Open { path: database.files.path().to_owned(), source }
        })?;
        let writer = Writer::start(database, lock, Arc::clone(&clock)).map_err(unusable)?;
        tracing::info!(folder = %directory.display(), "embedded broker started");
        Ok((Self { writer, clock }, queues))
    }

    pub(crate) async fn create_queue(
        &self,
        queues: QueueMap,
        name: &str,
    ) -> Result<(), StorageError> {
        let insert = Insert { bytes: 0, queue_bytes: 0, admission: Admission::New };
        let committed = self.writer.reserve_insert(insert).await?.commit(
            name.to_owned(),
            |name, transaction| transaction.create_queue(name),
            move |name, id| id.map(|id| drop(queues.add(&name, id))),
        );
        committed.await
    }

    pub(crate) async fn publish(
        &self,
        queue: Arc<Queue>,
        new: NewMessage,
        mut quota: QuotaGuard,
    ) -> Result<String, StorageError> {
        let queue_id = queue.id;
        let delayed_until = new.delay.map(|delay| self.clock.mono().plus(delay));
        let insert =
            Insert { bytes: new.size, queue_bytes: quota.queue_bytes(), admission: new.admission };
        let turn = queue.wait_for_turn(new.size).await;
        let committed = self.writer.reserve_insert(insert).await?.commit(
            new,
            move |new, transaction| transaction.publish(queue_id, new),
            move |new, insertion| {
                drop(turn);
                match insertion? {
                    Insertion::DuplicateOf(id) => Ok(id),
                    Insertion::New(sequence) => {
                        let id = new.message.id.clone();
                        let fits_in_memory = quota.try_cache();
                        let mut entry = Entry::new(new.message, new.published_at, quota);
                        if !fits_in_memory {
                            entry.message = None;
                        }
                        queue.update(|index| match delayed_until {
                            Some(until) => index.push_scheduled(sequence, entry, until),
                            None => index.push(sequence, entry, None),
                        });
                        Ok(id)
                    }
                }
            },
        );
        committed.await
    }

    pub(crate) async fn take(
        &self,
        queue: &Arc<Queue>,
        request: ReceiveRequest,
    ) -> Result<Vec<TakenMessage>, StorageError> {
        // Check this even if the queue is empty, so that the subscription notices a failed broker.
        if let Some(failure) = self.writer.failure() {
            return Err(failure.clone());
        }

        let has_ready = queue.update(|index| {
            index.expire_timers(self.clock.mono());
            index.has_ready()
        });
        if !has_ready {
            return Ok(Vec::new());
        }

        let permit = self.writer.reserve().await?;
        let lease = Lease::from(self.clock.mono(), request.lease);
        let wall = self.clock.wall();
        let batch = queue.update(|index| index.take(request.max, lease, wall));
        if batch.is_empty() {
            return Ok(batch);
        }

        let queue = Arc::clone(queue);
        let committed = permit.commit(
            batch,
            |batch, transaction| {
                for taken in batch {
                    transaction.count_delivery(
                        taken.sequence,
                        taken.count,
                        taken.first_received_at,
                    )?;
                    if taken.message.is_none() {
                        let stored = transaction.fetch(taken.sequence)?;
                        taken.message = Some(stored.message);
                        taken.undecodable = stored.undecodable;
                    }
                }
                Ok(())
            },
            move |batch, result| {
                queue.update(|index| match result {
                    Ok(()) => index.confirm_take(&batch),
                    Err(_) => index.cancel_take(&batch),
                });
                result.map(|()| batch)
            },
        );
        committed.await
    }

    pub(crate) async fn settle(
        &self,
        queue: &Arc<Queue>,
        batch: &[Settlement],
        run_id: u32,
    ) -> Result<Vec<SettleResult>, StorageError> {
        let permit = self.writer.reserve().await?;
        let now = self.clock.mono();
        let wall = self.clock.wall();
        let results = queue.update(|index| settle::begin(index, batch, run_id, now));
        if results.iter().all(Result::is_err) {
            return Ok(results);
        }

        let removes_dead_letter = queue.read(|index| {
            let mut valid = results.iter().flatten();
            valid.any(|&(sequence, action)| {
                action == Action::Remove && index.is_dead_letter(sequence)
            })
        });

        let queue = Arc::clone(queue);
        let committed = permit.commit(
            results,
            move |results, transaction| {
                if removes_dead_letter {
                    transaction.request_erasing();
                }
                results.iter().flatten().try_for_each(|&(sequence, action)| match action {
                    Action::Remove => transaction.remove(sequence),
                    Action::Release(delay) => transaction.release(sequence, wall, delay),
                })
            },
            move |mut results, stored| {
                queue.update(|index| match stored {
                    Ok(()) => settle::confirm(index, &results, now),
                    Err(error) => settle::cancel(index, &mut results, &error),
                });
                Ok(results)
            },
        );
        committed.await
    }

    pub(crate) async fn purge(&self, queue: Arc<Queue>) -> Result<usize, StorageError> {
        let permit = self.writer.reserve().await?;
        if !queue.update(Index::begin_purge) {
            return Err(StorageError::QueueInUse);
        }

        let committed = permit.commit(
            queue,
            |queue, transaction| {
                transaction.request_erasing();
                transaction.purge(queue.id)
            },
            |queue, result| {
                let result = result.map(|()| queue.update(Index::purge));
                result.inspect_err(|_| queue.update(Index::cancel_purge))
            },
        );
        committed.await
    }

    /// Reads the messages that aren't in memory. This needs the writer thread, which has the only
    /// connection.
    pub(crate) async fn fetch(
        &self,
        batch: Vec<PeekedMessage>,
    ) -> Result<Vec<PeekedMessage>, StorageError> {
        let fetched = self.writer.reserve().await?.commit(
            batch,
            |batch, transaction| {
                let mut bytes = 0;
                for peeked in batch {
                    if peeked.message.is_none() && bytes < MAX_PEEK_BYTES {
                        let row = transaction.fetch(peeked.sequence).optional()?;
                        peeked.message = row.map(|stored| stored.message);
                    }
                    bytes += peeked.message.as_ref().map_or(0, |message| message.footprint());
                }
                Ok(())
            },
            |batch, result| result.map(|()| batch),
        );
        fetched.await
    }
}

/// Creates the directory with access for this user only, and syncs its parent so that it survives a
/// crash.
fn create_directory(directory: &Path) -> std::io::Result<()> {
    if directory.is_dir() {
        return Ok(());
    }
    DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    File::open(directory.join(".."))?.sync_all()
}

fn load_queues(
    database: &Database,
    clock: &dyn Clock,
    quota: &Arc<Quota>,
) -> rusqlite::Result<QueueMap> {
    let queues = QueueMap::default();
    let by_id: HashMap<i64, Arc<Queue>> =
        database.queues()?.into_iter().map(|(id, name)| (id, queues.add(&name, id))).collect();

    // Messages with the same ordering key share one copy of it.
    let mut keys: HashMap<Arc<str>, Arc<str>> = HashMap::new();
    let now = clock.mono();
    database.for_each_message(clock.wall(), |row| {
        let Some(queue) = by_id.get(&row.queue) else { return };
        let origin = queues.origin_of(&row.headers);
        let usage = &origin.as_ref().unwrap_or(queue).usage;
        let key = row.key.map(|key| Arc::from(abbreviate(&key)));
        let entry = Entry {
            key: key.map(|key| Arc::clone(keys.entry(key).or_insert_with_key(Arc::clone))),
            published_at: row.published_at,
            count: row.count,
            first_received_at: row.first_received_at,
            message: None,
            is_dead_letter: is_dead_letter(&row.headers),
            quota: quota.count(usage, row.size, &row.headers),
        };
        let delayed_until = row.remaining_delay.map(|delay| now.plus(delay));
        queue.update(|index| match delayed_until {
            Some(until) if row.count == 0 => index.push_scheduled(row.sequence, entry, until),
            _ => index.push(row.sequence, entry, delayed_until),
        });
    })?;
    Ok(queues)
}
