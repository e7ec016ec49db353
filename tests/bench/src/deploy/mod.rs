//! Measures how much deployments delay messages, on three hosts with SQS and PostgreSQL.

mod compile;
mod hosts;
mod stream;
mod tenant;
mod timed_source;

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};

use self::hosts::Hosts;
use self::stream::Stream;
use self::tenant::Tenant;
use crate::guests;
use crate::measure::percentile;
use crate::options::Options;
use crate::report::{Row, figure};
use crate::runtime;
use crate::sqs::Server;

const QUEUE: &str = "deploy";
const HANDLER: &str = "bench/deploy";
const MESSAGES_PER_SECOND: usize = 200;
/// No round begins after this time.
const DURATION: Duration = Duration::from_secs(40);
/// With `--quick`, the measurement without deployments ends after this time.
const QUICK_QUIET_TIME: Duration = Duration::from_secs(1);
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// The results of all rounds. `busy` and `quiet` have each message's time from publishing to
/// acknowledgement, with and without deployments. `changes` counts the deployments and rollbacks,
/// and `changing` is the time that they took.
#[derive(Default)]
struct Measurements {
    busy: Vec<Duration>,
    quiet: Vec<Duration>,
    changes: usize,
    changing: Duration,
}

pub(crate) fn run(options: &Options) -> Result<Vec<Row>> {
    // Run this measurement first. The hosts below aren't stopped properly, and could disturb it.
    let compiling = compile::run(options)?;

    // Both components acknowledge every message. `conformance.wasm` has the size of a typical
    // handler in Rust.
    let component = if options.quick {
        guests::component(guests::EMPTY)?
    } else {
        guests::component("conformance.wasm")?
    };

    let runtime = runtime::build()?;
    let server = runtime.block_on(Server::start())?;
    let queue_url = runtime.block_on(server.create_filled(QUEUE, 0))?;
    let rate = options.scaled(MESSAGES_PER_SECOND);
    let stream = Stream::new(runtime.handle().clone(), server.client(), queue_url, rate);

    let hosts = runtime.block_on(Hosts::start(&server, stream.timer()))?;
    let measured = measure(&stream, Tenant::new(hosts.apis(), component), options);

    // A graceful stop would wait for the hosts' long polls.
    runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
    let mut rows = measured?.rows();
    rows.push(compiling);
    Ok(rows)
}

fn measure(stream: &Stream, mut tenant: Tenant, options: &Options) -> Result<Measurements> {
    tenant.deploy()?;
    let mut measured = Measurements::default();
    if options.quick {
        measured.add_round(stream, &mut tenant, options)?;
        return Ok(measured);
    }

    // The first round only warms up the servers.
    Measurements::default().add_round(stream, &mut tenant, options)?;
    let start = Instant::now();
    while start.elapsed() < DURATION {
        measured.add_round(stream, &mut tenant, options)?;
    }
    Ok(measured)
}

/// Deploys this many times, and then rolls back once. Returns the total number of changes.
fn deploy_and_roll_back(tenant: &mut Tenant, deployments: usize) -> Result<usize> {
    for _ in 0..deployments {
        tenant.deploy()?;
    }
    tenant.roll_back()?;
    Ok(deployments + 1)
}

impl Measurements {
    /// Measures with deployments, and then equally long without, so that other load affects both
    /// alike.
    fn add_round(&mut self, stream: &Stream, tenant: &mut Tenant, options: &Options) -> Result<()> {
        let deployments = options.choose(2, 1);
        let start = Instant::now();
        self.changes += thread::scope(|scope| {
            let changes = scope.spawn(|| deploy_and_roll_back(tenant, deployments));
            self.busy.extend(stream.publish_until(|| changes.is_finished())?);
            changes.join().map_err(|_| anyhow!("the deployments panicked"))?
        })?;
        let took = start.elapsed();
        self.changing += took;

        let quiet_time = if options.quick { QUICK_QUIET_TIME } else { took };
        let start = Instant::now();
        self.quiet.extend(stream.publish_until(|| start.elapsed() >= quiet_time)?);
        Ok(())
    }

    fn rows(mut self) -> Vec<Row> {
        let mut compare = |name: &str, rank| {
            let (busy, quiet) =
                (percentile(&mut self.busy, rank), percentile(&mut self.quiet, rank));
            Row::pair(&format!("publish to acknowledgement: {name}"), "ms", busy / 1e3, quiet / 1e3)
        };
        let millis_each = self.changing.as_secs_f64() * 1e3 / self.changes as f64;

        vec![
            compare("median", 0.5),
            compare("99th percentile", 0.99),
            compare("maximum", 1.0),
            Row::new(
                "time until all hosts run a version, mean",
                [figure(millis_each, "ms"), String::new(), String::new()],
            ),
        ]
    }
}
