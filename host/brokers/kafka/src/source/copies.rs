//! Recognizes partitions that were copied from another cluster, with their offsets and commits.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use rdkafka::Message as _;
use rdkafka::consumer::Consumer as _;
use rdkafka::error::KafkaError;

use super::checkpoint::Fingerprint;
use crate::client::error::{Code, Error, from_kafka};
use crate::client::{self, Client, DropInBackground, partition_list};
use crate::settings::SourceSpec;
use crate::wire::Record;

const TIMEOUT: Duration = Duration::from_secs(4);
const POLL_TIME: Duration = Duration::from_millis(100);
/// After these errors, the client can't unpack the record's batch, so waiting is useless.
const UNREADABLE: [Code; 2] = [Code::BadCompression, Code::MessageSizeTooLarge];

/// Returns the partitions that are copies. For each partition, `expected` identifies the last
/// record that its commit knows from the old cluster. The partition is a copy if it has the same
/// record at the same offset. Blocks.
pub(super) fn find(
    client: &Client,
    SourceSpec { topic, group, .. }: &SourceSpec,
    mut expected: BTreeMap<i32, Fingerprint>,
) -> Result<BTreeSet<i32>, Error> {
    let mut copies = BTreeSet::new();
    if expected.is_empty() {
        return Ok(copies);
    }
    let consumer =
        client.reader(group, topic, expected.iter().map(|(number, it)| (*number, it.offset)))?;

    let mut last_progress = Instant::now();
    while !expected.is_empty() {
        let (number, found) = match client::poll(&consumer, POLL_TIME) {
            Some(Ok(record)) => (record.partition(), Some(Fingerprint::of(&Record::read(&record)))),
            Some(Err(KafkaError::PartitionEOF(number))) => (number, None),
            _ if last_progress.elapsed() < TIMEOUT => continue,
            _ if UNREADABLE.iter().any(|code| consumer.context().has_cause(*code)) => break,
            _ => return Err(consumer.context().with_cause(Error::timed_out(TIMEOUT))),
        };
        if expected.remove(&number).is_some_and(|it| Some(it) == found) {
            copies.insert(number);
        }
        consumer.pause(&partition_list(topic, [number])).map_err(from_kafka)?;
        last_progress = Instant::now();
    }
    drop(DropInBackground::new(consumer));
    Ok(copies)
}
