//! Compares the pump on SQS with a plain consumer that uses the SDK, on the same server.

mod plain;
mod server;

use std::sync::Arc;

use anyhow::Result;
use pumphouse_sqs::{Provision, SourceSpec, Sqs};

pub(crate) use self::server::Server;
use crate::cores::Cores;
use crate::counting_source::CountingSource;
use crate::measure::{CPU, RATE, Sample, Series};
use crate::native::Native;
use crate::options::Options;
use crate::pump_run::PumpRun;
use crate::report::{Line, Target};
use crate::runtime::{self, clock};

const ROUNDS: usize = 20;
const MESSAGES: usize = 10_000;
/// Number of concurrent receives on both sides.
const POLLERS: usize = 8;
/// Maximum number of messages per receive.
const BATCH: usize = 10;

pub(crate) fn run(options: &Options) -> Result<Vec<Line>> {
    let cores = Cores::split();
    runtime::block_on(measure(options, cores.as_ref()))
}

async fn measure(options: &Options, cores: Option<&Cores>) -> Result<Vec<Line>> {
    let server = Server::start().await?;
    cores.inspect(|cores| cores.move_servers());
    let sqs = Sqs::connect(server.settings(), clock()).await?;
    let client = server.client();
    let messages = options.scaled(MESSAGES);
    let [mut plain, mut pumped] = [(); 2].map(|()| Series::default());
    let (rounds, mut requests) = (options.scaled(ROUNDS), 0);
    for round in 0..rounds {
        let queue = server.create_filled(&format!("plain-{round}"), messages).await?;
        plain.add(plain::consume(&client, &queue, messages).await?);
        let queue = server.create_filled(&format!("pumped-{round}"), messages).await?;
        let (sample, round_requests) = pump(&sqs, &queue, messages).await?;
        pumped.add(sample);
        requests += round_requests;
    }
    let pair = (&pumped, &plain);
    Ok(vec![
        Line::versus("sqs, native: messages vs plain", "/s", pair, RATE)
            .target(Target::RatioAtLeast(0.95)),
        Line::versus("sqs, native: CPU per message vs plain", "µs", pair, CPU)
            .target(Target::RatioAtMost(1.3)),
        Line::per_message("sqs, native: requests per message", requests, rounds * messages),
    ])
}

/// Returns the cost per message and the total number of requests.
async fn pump(sqs: &Sqs, queue: &str, messages: usize) -> Result<(Sample, usize)> {
    let source = sqs.source(SourceSpec::new(queue, Provision::Validate)).await?;
    let counter = CountingSource::new(source);
    let (source, handler) = (counter.clone(), Arc::new(Native));
    let concurrency = POLLERS * BATCH;
    let pump_run = PumpRun { source, handler, clock: clock(), concurrency, messages };
    Ok((pump_run.run().await?, counter.requests()))
}
