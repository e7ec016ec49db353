//! Measures how many messages the embedded broker can deliver to an empty handler.

use std::path::Path;

use anyhow::Result;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use pumphouse_contract::Outgoing;
use pumphouse_embedded::EmbeddedQueues;
use pumphouse_runtime::{Brokers, EmbeddedBroker};

use crate::host::{self, HostSpec};
use crate::measure::{CPU, RATE, Series};
use crate::message;
use crate::options::Options;
use crate::report::{Row, figure};
use crate::runtime::{self, clock};
use crate::turns::ROUNDS;

const QUEUE: &str = "bench";
const MESSAGES: usize = 30_000;
/// Number of concurrent publishes, which share commits.
const PUBLISHERS: usize = 256;
const CONCURRENCY: usize = 256;

pub(crate) fn run(options: &Options) -> Result<Vec<Row>> {
    runtime::block_on(measure(options))
}

async fn measure(options: &Options) -> Result<Vec<Row>> {
    let (folder, messages) = (host::create_folder()?, options.scaled(MESSAGES));
    let on_disk = EmbeddedQueues::open(&folder.path().join("broker"), clock()).await?;

    let mut rows = Vec::new();
    for (name, broker) in [("in memory", EmbeddedQueues::memory(clock())), ("on disk", on_disk)] {
        let mut series = Series::default();
        for _ in 0..options.scaled(ROUNDS) {
            fill(&broker, messages, message::outgoing).await?;
            series.add(host_spec(folder.path(), &broker, CONCURRENCY).consume(messages).await?);
        }
        broker.close().await;
        rows.push(Row::new(
            name,
            [figure(series.median(RATE), ""), figure(series.median(CPU), "µs")],
        ));
    }
    Ok(rows)
}

pub(crate) async fn fill(
    broker: &EmbeddedQueues,
    messages: usize,
    new_message: fn() -> Outgoing,
) -> Result<()> {
    broker.create(QUEUE).await?;
    let sink = broker.sink(QUEUE)?;
    let published = stream::iter(0..messages).map(|_| sink.publish(new_message()));
    published.buffer_unordered(PUBLISHERS).try_for_each(|_| async { Ok(()) }).await?;
    Ok(())
}

/// A host that reads the queue of [`fill`].
pub(crate) fn host_spec<'a>(
    folder: &'a Path,
    broker: &EmbeddedQueues,
    concurrency: usize,
) -> HostSpec<'a> {
    HostSpec {
        folder,
        brokers: Brokers::new().with(EmbeddedBroker::sharing(broker.clone())),
        source: format!("{{ embedded.queue = '{QUEUE}' }}"),
        concurrency,
        settings: String::new(),
    }
}
