//! Lets the host and a plain consumer take turns at handling the same messages. Each side must
//! publish one event for each distinct message, and this module checks that.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::stream::{self, StreamExt, TryStreamExt};
use tokio::time::timeout;

use super::host::RunningHost;
use super::plain::{PlainConsumer, PlainHandler};
use super::queue::{Keyed, Queue, Received, Route};
use crate::children;
use crate::measure::{CPU, RATE, ROUND_TIMEOUT, Sample, Series};
use crate::options::Options;
use crate::report::Row;
use crate::turns::turns;

/// The messages of a turn with `--quick`, which CI runs without optimization.
const QUICK_MESSAGES: usize = 50;
/// Number of batches that are sent concurrently to fill a queue.
const SENDERS: usize = 8;

pub(super) struct Comparison<Q, H> {
    pub(super) name: String,
    /// The delay that a proxy adds to each of the server's replies.
    pub(super) delay: Duration,
    /// The label for the server's row, such as `database`. `None` if there is no separate server.
    pub(super) server: Option<&'static str>,
    pub(super) host: RunningHost<Q>,
    pub(super) plain: Arc<PlainConsumer<Q, H>>,
}

/// The samples of one side, which is the host or the plain consumer.
#[derive(Default)]
struct Costs {
    consumer: Series,
    /// The same samples, but with the server's processor time instead of the consumer's.
    server: Series,
}

impl<Q: Queue, H: PlainHandler> Comparison<Q, H> {
    /// Runs all rounds, and stops the host. `new_messages` returns the input of a turn.
    pub(super) async fn run(
        self,
        options: &Options,
        mut new_messages: impl FnMut() -> Vec<Keyed>,
    ) -> Result<Vec<Row>> {
        let (mut ours, mut plain, mut messages) = (Costs::default(), Costs::default(), Vec::new());

        for (number, turn) in turns(options).enumerate() {
            // Both turns of a round get the same messages.
            if number % 2 == 0 {
                messages = new_messages();
            }

            let result = timeout(ROUND_TIMEOUT, self.run_turn(turn.is_host(), &messages)).await;
            let context = || format!("{}, turn {turn}", self.name);
            let (consumer, server) = result.with_context(context)?.with_context(context)?;

            if turn.is_measured() {
                let costs = if turn.is_host() { &mut ours } else { &mut plain };
                costs.consumer.add(consumer);
                costs.server.add(server);
            }
        }

        self.host.stop().await?;
        Ok(self.rows(&ours, &plain))
    }

    /// Returns the samples of the consumer and of the server.
    async fn run_turn(&self, is_host: bool, messages: &[Keyed]) -> Result<(Sample, Sample)> {
        let Route { input, output } = if is_host { &self.host.route } else { &self.plain.route };
        let batches = stream::iter(messages.chunks(Q::MAX_BATCH));
        let sent = batches.map(|batch| input.publish(batch.to_vec())).buffer_unordered(SENDERS);
        sent.try_collect::<()>().await?;

        let before = server_times();
        let sample = if is_host {
            self.host.consume(messages.len()).await?
        } else {
            self.plain.consume(messages.len()).await?
        };
        let used = |(thread, now): (i32, f64)| now - before.get(&thread).unwrap_or(&0.0);
        let server_cpu = server_times().into_iter().map(used).sum::<f64>() / messages.len() as f64;

        check_events(output, messages).await?;
        Ok((sample, Sample { cpu: server_cpu, ..sample }))
    }

    fn rows(&self, ours: &Costs, plain: &Costs) -> Vec<Row> {
        let (name, pair) = (&self.name, (&ours.consumer, &plain.consumer));
        let rate = |name| Row::versus(name, "/s", pair, RATE);
        if !self.delay.is_zero() {
            // Report no processor time, because the delaying proxy runs in this process and would
            // count.
            return vec![rate(format!("{name}, with network delay: messages"))];
        }

        let cpu = Row::versus(format!("{name}: CPU"), "µs", pair, CPU);
        let mut rows = vec![rate(format!("{name}: messages")), cpu];
        if let Some(server) = self.server {
            let pair = (&ours.server, &plain.server);
            rows.push(Row::versus(format!("{name}: {server} CPU"), "µs", pair, CPU));
        }
        rows
    }
}

pub(super) fn turn_size(options: &Options, messages: usize) -> usize {
    options.choose(messages, QUICK_MESSAGES)
}

fn server_times() -> HashMap<i32, f64> {
    children::server_threads().filter_map(|id| Some((id, children::processor_time(id)?))).collect()
}

/// Reads the events from `output`, and checks them. Each distinct message must have exactly one
/// event with the same body, and no two events may share a key.
async fn check_events<Q: Queue>(output: &Q, messages: &[Keyed]) -> Result<()> {
    let mut missing: HashSet<&str> = messages.iter().map(|message| &*message.body).collect();
    let mut keys = HashSet::new();

    while !missing.is_empty() {
        let (events, receipts) = output.receive(Q::MAX_BATCH).await?;
        ensure!(!events.is_empty(), "{} events are missing", missing.len());
        output.ack(receipts).await?;

        for Received { message: Keyed { key, body }, .. } in events {
            ensure!(missing.remove(&*body), "an event is wrong or repeated: {body}");
            ensure!(keys.insert(key), "two events have the same key");
        }
    }
    Ok(())
}
