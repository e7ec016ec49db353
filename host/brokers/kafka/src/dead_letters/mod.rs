//! Reads a topic with dead letters as if it were a queue.
//!
//! Kafka can't delete one record. So we *remove* a record by listing it in the metadata text of a
//! commit, which belongs to a dedicated consumer group. Later readers skip the listed records.
//!
//! Jobs remove the records that they redrive or discard. If the text has no room for another
//! record, the removal fails. The host's store then remembers that the dead letter is dealt with,
//! and a later job removes it.
//!
//! A reader commits for that group without joining it, because a lock in the store already keeps
//! jobs from running concurrently. A reader delivers each record once, so it needs no leases.

mod removed;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use pumphouse_broker_common::ErrorKind;
use pumphouse_contract::message_memory::MAX_RECEIVE_BYTES;
use pumphouse_contract::ports::{
    Action, BoxFuture, Capabilities, Ordering, ReceiveError, ReceiveRequest, SettleError,
    Settlement, Source,
};
use pumphouse_contract::{BrokerCount, Delivery, Lease, Receipt};
use rdkafka::Message as _;
use rdkafka::consumer::Consumer as _;
use rdkafka::error::KafkaError;
use tokio::time::sleep;

use self::removed::Removed;
use crate::client::error::{Code, Error, explain_waiting_batch, from_kafka};
use crate::client::{self, Client, Consumer, DropInBackground};
use crate::metadata::Commit;
use crate::settings::dead_letter_group;
use crate::source::{self, settle_error};
use crate::wire::Record;

/// How often the list of removed records is committed again. Kafka forgets the offsets of a group
/// without members, by default a week after their commit.
const RENEWAL_INTERVAL: Duration = Duration::from_hours(1);
/// The first renewal comes sooner, because a host may never run for a whole hour.
const FIRST_RENEWAL_DELAY: Duration = Duration::from_mins(1);
const POLL_TIME: Duration = Duration::from_millis(100);

const FULL: &str = "Kafka can't delete a record, and the list of removed dead letters is full; redrive or discard older ones first";

pub(crate) const CAPABILITIES: Capabilities =
    Capabilities { count_advances: false, ordering: Ordering::None, ..source::CAPABILITIES };

/// Returns each partition's number, its removed records and its end offset. Blocks.
fn load(client: &Client, topic: &str) -> Result<Vec<(i32, Removed, i64)>, Error> {
    let progress = client.inspector()?.progress(&dead_letter_group(topic), topic)?;
    let partitions = progress.into_iter().map(|(number, offsets, commit)| {
        let saved = Removed::new(commit.as_ref(), offsets.start);
        // If the list reaches past the partition's end, the partition was truncated. It will use
        // those offsets again for other dead letters, so start with an empty list.
        let removed =
            if saved.end() > offsets.end { Removed::new(None, offsets.start) } else { saved };
        (number, removed, offsets.end)
    });
    Ok(partitions.collect())
}

/// The number of dead letters that aren't removed. Blocks.
pub(crate) fn depth(client: &Client, topic: &str) -> Result<u64, Error> {
    Ok(load(client, topic)?.iter().map(|(_, removed, end)| removed.count_remaining(*end)).sum())
}

/// Repeats the commits until the task is aborted, so that removed dead letters don't come back.
///
/// A renewal may overwrite the commit that a job has just made. The store still knows the job's
/// removals, and the next job repeats them.
pub(crate) async fn renew_regularly(client: Arc<Client>, topic: String) {
    sleep(FIRST_RENEWAL_DELAY).await;
    loop {
        let name = topic.clone();
        if let Err(Error { text: error, .. }) = client.run(move |it| renew(it, &name)).await {
            tracing::warn!(topic, error, "list of removed dead letters not renewed");
        }
        sleep(RENEWAL_INTERVAL).await;
    }
}

fn renew(client: &Client, topic: &str) -> Result<(), Error> {
    let (inspector, group) = (client.inspector()?, dead_letter_group(topic));
    let partitions = inspector.partitions(topic)?;
    let commits = Vec::from_iter(inspector.commits(&group, topic, &partitions)?);
    if commits.is_empty() { Ok(()) } else { commit(&client.consumer(&group)?, topic, &commits) }
}

/// Commits for the dedicated group, after renewing the OAuth token. A consumer asks for a new token
/// only when it is polled, and nothing polls this one during a long redrive.
fn commit(consumer: &Consumer, topic: &str, commits: &[(i32, Commit)]) -> Result<(), Error> {
    consumer.context().renew_token(consumer.client().native_client())?;
    client::commit(consumer, topic, commits)
}

pub(crate) struct DeadLetterReader {
    client: Arc<Client>,
    topic: String,
    cursor: Arc<Mutex<Cursor>>,
    /// Holds a clone of `cursor`. It is declared after `cursor`, so it is dropped later, and the
    /// consumer closes on a background thread.
    _drop_in_background: DropInBackground,
}

/// A reader's consumer and its position in each partition. All methods block.
struct Cursor {
    consumer: Consumer,
    topic: String,
    partitions: BTreeMap<i32, PartitionCursor>,
    /// The error that has stopped the reading. Every later read returns it.
    failure: Option<Error>,
}

struct PartitionCursor {
    removed: Removed,
    /// The offset to read next.
    position: i64,
    is_at_end: bool,
    needs_commit: bool,
}

impl PartitionCursor {
    /// Moves the position to `offset`, and counts the skipped offsets as removed. They have no
    /// record, for example because they are the markers of transactions. Otherwise they would count
    /// as waiting dead letters forever.
    fn skip_to(&mut self, offset: i64) {
        if offset > self.position {
            self.needs_commit |= self.removed.try_insert(self.position..offset);
            self.position = offset;
        }
    }
}

impl DeadLetterReader {
    pub(crate) async fn open(client: Arc<Client>, topic: String) -> Result<Self, Error> {
        let name = topic.clone();
        let cursor = Arc::new(Mutex::new(client.run(|it| Cursor::open(it, name)).await?));
        Ok(Self {
            client,
            topic,
            _drop_in_background: DropInBackground::new(cursor.clone()),
            cursor,
        })
    }
}

impl Cursor {
    fn open(client: &Client, topic: String) -> Result<Self, Error> {
        let mut partitions = BTreeMap::new();
        for (number, removed, _) in load(client, &topic)? {
            let position = removed.offset();
            partitions.insert(
                number,
                PartitionCursor { removed, position, is_at_end: false, needs_commit: false },
            );
        }

        let positions = partitions.iter().map(|(number, partition)| (*number, partition.position));
        let consumer = client.reader(&dead_letter_group(&topic), &topic, positions)?;
        Ok(Self { consumer, topic, partitions, failure: None })
    }

    /// Returns up to `max` records that aren't removed, each with its partition. Returns none only
    /// if every partition was read to its end, and `wait` has passed. Fails if no partition makes
    /// progress for `timeout`.
    fn read(
        &mut self,
        max: usize,
        wait: Duration,
        timeout: Duration,
    ) -> Result<Vec<(i32, Record)>, Error> {
        if let Some(error) = &self.failure {
            return Err(error.clone());
        }
        let (start, mut records) = (Instant::now(), Vec::new());
        let mut last_progress = start;

        let bytes = |records: &[(i32, Record)]| records.iter().map(|it| it.1.size()).sum::<usize>();
        while records.len() < max && bytes(&records) < MAX_RECEIVE_BYTES {
            let is_at_end = self.partitions.values().all(|partition| partition.is_at_end);
            let is_done = !records.is_empty() || (is_at_end && start.elapsed() >= wait);
            if self.poll(if is_done { Duration::ZERO } else { POLL_TIME }, &mut records)? {
                last_progress = Instant::now();
            } else if is_done {
                break;
            } else if !is_at_end && last_progress.elapsed() > timeout {
                return Err(self.consumer.context().with_cause(Error::timed_out(timeout)));
            }
        }

        // Commit the offsets that `skip_to` has found empty. A job counts the dead letters again
        // after it has read them all, and that count must not include those offsets.
        if records.is_empty() {
            self.commit()?;
        }
        Ok(records)
    }

    /// Polls once, and adds a record to `records` unless it is removed. Returns whether a partition
    /// has made progress.
    fn poll(&mut self, wait: Duration, records: &mut Vec<(i32, Record)>) -> Result<bool, Error> {
        match client::poll(&self.consumer, wait) {
            None => return Ok(false),
            Some(Ok(record)) => {
                let (number, offset) = (record.partition(), record.offset());
                let Some(partition) = self.partitions.get_mut(&number) else { return Ok(false) };
                partition.skip_to(offset);
                (partition.position, partition.is_at_end) = (offset + 1, false);
                if !partition.removed.contains(offset) {
                    records.push((number, Record::read(&record)));
                }
            }
            Some(Err(KafkaError::PartitionEOF(number))) => {
                let Some(partition) = self.partitions.get_mut(&number) else { return Ok(false) };
                partition
                    .skip_to(client::position(&self.consumer, &self.topic, number).unwrap_or(0));
                partition.is_at_end = true;
            }
            Some(Err(error)) => {
                let error = from_kafka(error);
                // Only a connection's error is harmless. After any other error, the client may skip
                // records, which `skip_to` would count as removed. So stop reading.
                return match error.status {
                    Some(Code::BrokerTransportFailure | Code::AllBrokersDown | Code::Resolve) => {
                        Ok(false)
                    }
                    _ => {
                        let mut error = self.consumer.context().with_cause(error);
                        error.text = explain_waiting_batch(&error).unwrap_or(error.text);
                        Err(self.failure.insert(error).clone())
                    }
                };
            }
        }
        Ok(true)
    }

    fn remove(&mut self, receipt: &Receipt) -> Result<(), Error> {
        let find = || {
            let text = receipt.as_text();
            let (number, offset) = text.split_once(':')?;
            Some((number.parse::<i32>().ok()?, offset.parse::<i64>().ok()?))
        };
        let found =
            find().and_then(|(number, offset)| Some((self.partitions.get_mut(&number)?, offset)));
        let (partition, offset) =
            found.ok_or_else(|| Error::new(ErrorKind::Gone, "unknown receipt"))?;

        if !partition.removed.try_insert(offset..offset + 1) {
            return Err(Error::new(ErrorKind::Refused, FULL));
        }
        partition.needs_commit = true;
        Ok(())
    }

    fn commit(&mut self) -> Result<(), Error> {
        let changed = self.partitions.iter().filter(|(_, partition)| partition.needs_commit);
        let commits = Vec::from_iter(changed.map(|(number, it)| (*number, it.removed.to_commit())));
        if !commits.is_empty() {
            commit(&self.consumer, &self.topic, &commits)?;
        }
        self.partitions.values_mut().for_each(|partition| partition.needs_commit = false);
        Ok(())
    }

    /// Removes the acknowledged records, and commits once for all of them. Giving a record back
    /// needs no work, because the next reader gets every record that isn't removed.
    fn settle(&mut self, batch: &[Settlement]) -> Vec<Result<(), Error>> {
        let remove =
            |it: &Settlement| (it.action == Action::Remove).then(|| self.remove(&it.receipt));
        let removals = Vec::from_iter(batch.iter().map(remove));
        let commit = if removals.iter().any(Option::is_some) { self.commit() } else { Ok(()) };
        removals
            .into_iter()
            .map(|removal| match removal {
                Some(Ok(_)) => commit.clone(),
                Some(Err(error)) => Err(error),
                None => Ok(()),
            })
            .collect()
    }
}

impl Source for DeadLetterReader {
    fn capabilities(&self) -> &Capabilities {
        &CAPABILITIES
    }

    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        Box::pin(async move {
            let (cursor, timeout) = (self.cursor.clone(), self.client.timeouts.poll_margin);
            let records = self
                .client
                .run(move |_| cursor.lock().read(request.max, request.wait, timeout))
                .await;
            let records = records.map_err(|error| error.into_receive_error(&self.topic))?;

            let lease = Lease::from(self.client.clock.mono(), request.lease);
            let deliveries = records.into_iter().map(|(partition, record)| {
                let receipt = format!("{partition}:{}", record.offset).into();
                record.into_delivery(BrokerCount::Unreported, lease, receipt)
            });
            Ok(deliveries.collect())
        })
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        Box::pin(async move {
            let (cursor, copy) = (self.cursor.clone(), batch.clone());
            let results = self.client.run(move |_| Ok(cursor.lock().settle(&copy))).await;
            let results = results.unwrap_or_else(|error| vec![Err(error); batch.len()]);

            let results = batch.into_iter().zip(results);
            results.map(|(it, result)| result.map_err(|error| settle_error(it, error))).collect()
        })
    }

    fn extend(&self, _: Receipt, _: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        Box::pin(std::future::ready(Ok(())))
    }
}
