//! Compares a host that deduplicates with a plain loop, and with three hosts.

use std::slice;
use std::time::Duration;

use anyhow::Result;
use pumphouse_store::Store;

use super::HIGH_CONCURRENCY;
use super::job::Job;
use super::plain::{self, Loops};
use super::server::Server;
use crate::measure::{CPU, RATE, Sample, Series};
use crate::options::Options;
use crate::report::{Line, Target};

const ROUNDS: usize = 20;
/// Messages per round if the handler returns immediately. The processors are then the limit.
const MESSAGES: usize = 20_000;
const HANDLER_WAIT: Duration = Duration::from_millis(20);
const MESSAGES_WITH_WAIT: usize = 5_000;
/// Number of marks in both tables before the first round.
const OLD_MARKS: usize = 100_000;
/// Replaces the numbers of messages and marks with `--quick`. It fills the highest concurrency.
const QUICK_MESSAGES: usize = 300;
const MIN_RATIO_TO_LOOP: f64 = 0.9;

const HOST_ROUNDS: usize = 5;
const MESSAGES_PER_HOST: usize = 1_500;
const HOST_CONCURRENCY: usize = 50;
const MIN_RATIO_TO_ONE_HOST: f64 = 2.7;

/// One loop has the largest batches, and several loops overlap their waits. The best number depends
/// on the machine, so the baseline is the fastest of these.
const LOOP_COUNTS: [usize; 3] = [1, 2, 4];

pub(super) async fn compare_on_separate_cores(
    server: &Server,
    options: &Options,
) -> Result<Vec<Line>> {
    let store = prepare_tables(server, options).await?;

    let mut lines = Vec::new();
    for (wait, messages) in [(Duration::ZERO, MESSAGES), (HANDLER_WAIT, MESSAGES_WITH_WAIT)] {
        let rounds = run_rounds(server, &store, options, wait, messages).await?;
        lines.extend(rounds.to_lines(&format!("calls of {} ms", wait.as_millis())));
    }
    Ok(lines)
}

/// The host and the database compete for the same cores.
pub(super) async fn compare_on_shared_cores(
    server: &Server,
    options: &Options,
) -> Result<[Line; 3]> {
    let store = prepare_tables(server, options).await?;
    let rounds = run_rounds(server, &store, options, Duration::ZERO, MESSAGES).await?;
    Ok(rounds.to_lines("shared cores"))
}

async fn prepare_tables(server: &Server, options: &Options) -> Result<Store> {
    let store = server.open_store().await?;
    add_marks(server, options.choose(OLD_MARKS, QUICK_MESSAGES)).await?;
    plain::create_table(server).await?;
    Ok(store)
}

async fn run_rounds(
    server: &Server,
    store: &Store,
    options: &Options,
    wait: Duration,
    messages: usize,
) -> Result<Rounds> {
    let messages = options.choose(messages, QUICK_MESSAGES);
    let mut baselines = Vec::new();
    for count in LOOP_COUNTS {
        baselines.push((Loops::connect(server, count, HIGH_CONCURRENCY).await?, Series::default()));
    }

    let mut pumped = Series::default();
    for _ in 0..options.choose(ROUNDS, 1) {
        let job = Job::new(messages, wait).await?;
        let pump = job.deduplicate(slice::from_ref(store), HIGH_CONCURRENCY);
        pumped.add(with_database_cpu(server, messages, pump).await?);

        for (loops, series) in &mut baselines {
            let job = Job::new(messages, wait).await?;
            series.add(with_database_cpu(server, messages, loops.consume(&job)).await?);
        }

        // The baselines share a table, which must not outgrow the store's.
        add_marks(server, job.keys() * (LOOP_COUNTS.len() - 1)).await?;
    }

    Ok(Rounds { pumped, plain: baselines.into_iter().map(|(_, series)| series).collect() })
}

struct Rounds {
    pumped: Series,
    /// In the order of [`LOOP_COUNTS`].
    plain: Vec<Series>,
}

impl Rounds {
    fn to_lines(&self, case: &str) -> [Line; 3] {
        let none = Series::default();
        let fastest = self.plain.iter().max_by(|a, b| a.median(RATE).total_cmp(&b.median(RATE)));
        let fastest = (&self.pumped, fastest.unwrap_or(&none));
        let single = (&self.pumped, self.plain.first().unwrap_or(&none));

        let name = format!("deduplication vs fastest loops, {case}");
        [
            Line::versus(format!("{name}: messages"), "/s", fastest, RATE)
                .target(Target::RatioAtLeast(MIN_RATIO_TO_LOOP)),
            Line::versus(format!("{name}: database CPU"), "µs", fastest, CPU),
            Line::versus(
                format!("deduplication vs single loop, {case}: messages"),
                "/s",
                single,
                RATE,
            ),
        ]
    }
}

pub(super) async fn compare_hosts(server: &Server, options: &Options) -> Result<Vec<Line>> {
    let stores =
        [server.open_store().await?, server.open_store().await?, server.open_store().await?];
    let messages = options.choose(MESSAGES_PER_HOST, HOST_CONCURRENCY);

    let mut lines = Vec::new();
    for wait in [100, 20].map(Duration::from_millis) {
        let [mut one, mut three] = [(); 2].map(|()| Series::default());
        for _ in 0..options.scaled(HOST_ROUNDS) {
            for (hosts, series) in [(&stores[..1], &mut one), (&stores[..], &mut three)] {
                let job = Job::new(messages * hosts.len(), wait).await?;
                series.add(job.deduplicate(hosts, HOST_CONCURRENCY).await?);
            }
        }

        let name = format!("three hosts vs one, calls of {} ms: messages", wait.as_millis());
        let line = Line::versus(name, "/s", (&three, &one), RATE);
        lines.push(line.target(Target::RatioAtLeast(MIN_RATIO_TO_ONE_HOST)));
    }
    Ok(lines)
}

async fn add_marks(server: &Server, count: usize) -> Result<()> {
    let sql = format!(
        "INSERT INTO pumphouse.keys
         SELECT uuid_send(gen_random_uuid()), NULL, clock_timestamp() + interval '1 day'
         FROM generate_series(1, {count})"
    );
    server.execute(&sql).await
}

/// Runs a round. The sample has the database's processor time instead of ours.
async fn with_database_cpu(
    server: &Server,
    messages: usize,
    round: impl Future<Output = Result<Sample>>,
) -> Result<Sample> {
    let before = server.counters().await?;
    let wall = round.await?.wall;
    Ok(Sample { wall, cpu: server.work_since(&before, messages).await?.cpu })
}
