//! A soak test of one subscription with three handlers, on two hosts that share an SQS queue and a
//! store in PostgreSQL.
//!
//! The second handler defers, traps and rejects at random, and the test kills hosts. In the end,
//! each handler must have handled or rejected each message (C-20). Nothing is deduplicated, so a
//! kill can repeat a call. The test counts those, and fails if the kills can't explain their number.
#![expect(clippy::print_stdout, reason = "the figures are a result")]

mod evidence;
mod script;

use std::time::Instant;

use pumphouse_e2e::soak::{ROUNDS_VARIABLE, first_seed, variable};
use pumphouse_e2e::wait_until;
use pumphouse_test_brokers::{Postgres, unique};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::cluster::{Hosts, Sender, Setup};
use crate::common::{RECOVERY_TIMEOUT, block_on};
use crate::sqs::{SERVER, depth, take_all};
use evidence::{Evidence, has_half_done_message};

pumphouse_e2e::tests! {
    c_20_each_of_three_handlers_finishes_each_message_despite_failures_and_kills,
}

const HOSTS: usize = 2;
const SUBSCRIPTION: &str = "orders";
const CONCURRENCY: usize = 32;
/// The messages of one host: those in calls, and about as many that it is settling.
const MAX_IN_FLIGHT: usize = 2 * CONCURRENCY;

const FIRST: &str = "acme/billing";
/// The only handler that follows the message's script. The others acknowledge every message.
const FAILING: &str = "acme/shipping";
const LAST: &str = "acme/statistics";

/// What happens in each round.
struct Plan {
    messages: usize,
    kills: usize,
}

const SHORT: Plan = Plan { messages: 600, kills: 2 };
const FULL: Plan = Plan { messages: 10_000, kills: 5 };

struct Soak {
    plan: &'static Plan,
    random: StdRng,
    sender: Sender,
    dead_letter_queue: String,
    hosts: Hosts,
    evidence: Evidence,
    kills: usize,
}

fn c_20_each_of_three_handlers_finishes_each_message_despite_failures_and_kills() {
    let (plan, rounds) = variable(ROUNDS_VARIABLE).map_or((&SHORT, 1), |rounds| (&FULL, rounds));
    let (seed, began) = (first_seed(), Instant::now());
    println!("soak: repeat the kills with `cargo xtask soak --only bindings --seed {seed}`");

    let database = block_on(Postgres::start()).unwrap();
    let mut soak = Soak::start(plan, seed, &database);
    for round in 0..rounds {
        soak.run_round(round);
        println!("soak: round {} of {rounds} ended after {:.0?}", round + 1, began.elapsed());
    }

    soak.finish();
    println!("soak: passed after {:.0?}", began.elapsed());
}

impl Soak {
    fn start(plan: &'static Plan, seed: u32, database: &Postgres) -> Self {
        let (sender, dead_letter_queue) = (Sender::new(script::body), unique("dead"));
        let hosts = Hosts::start(Setup {
            hosts: HOSTS,
            config: configuration(&sender.queue, &dead_letter_queue),
            urls: vec![("STORE", block_on(database.create_database()).unwrap())],
            keeps_compile_cache: true,
        });

        Self {
            plan,
            random: StdRng::seed_from_u64(seed.into()),
            sender,
            dead_letter_queue,
            hosts,
            evidence: Evidence::default(),
            kills: 0,
        }
    }

    /// Messages come before each kill, and after the last.
    fn run_round(&mut self, round: usize) {
        let Plan { messages, kills } = *self.plan;
        for share in 1..=kills {
            let host = self.random.random_range(0..HOSTS);
            self.hosts.get(host).wait_ready();
            self.sender.send_until(round * messages + share * messages / (kills + 1));
            self.kill_between_handlers(host);
        }
        self.sender.send_until((round + 1) * messages);
    }

    fn kill_between_handlers(&mut self, host: usize) {
        self.hosts.freeze_when(host, &mut self.sender, "a half-done message", |host, _| {
            has_half_done_message(&host.log.lines())
        });

        let (_, lines) = self.hosts.replace(host);
        self.evidence.add_log(&lines);
        self.kills += 1;
    }

    /// Waits for the remaining messages, prints the figures, and checks the evidence.
    fn finish(mut self) {
        wait_until(RECOVERY_TIMEOUT, "an empty queue", || depth(&self.sender.queue) == 0);
        for (_, lines) in self.hosts.stop() {
            self.evidence.add_log(&lines);
        }
        self.evidence.add_dead_letters(&take_all(&self.dead_letter_queue));

        println!("soak: {HOSTS} hosts, {} messages, {} kills", self.sender.messages(), self.kills);
        self.evidence.print(&self.sender);
        self.evidence.assert_each_is_finished(&self.sender);
        // The host saves a handler's state before it calls the next, so a kill repeats at most one
        // call for each message.
        self.evidence.assert_repeats_within(self.kills * MAX_IN_FLIGHT);
    }
}

fn configuration(queue: &str, dead_letter_queue: &str) -> String {
    let endpoint = SERVER.endpoint();
    format!(
        r#"
[sqs]
region = "us-east-1"
endpoint = "{endpoint}"
provision = "create"

[tenants.acme]
# The messages of a killed host come back ten seconds after the sum of the three deadlines.
# The test needs every line that the handlers log.
limits = {{ memory = "16MiB", deadline = "1s", concurrency = {CONCURRENCY}, log_rate = "1GiB" }}
handlers.billing = {{ component = "{{guests}}/version_one.wasm", reuse_instances = true }}
handlers.shipping = {{ component = "{{guests}}/conformance.wasm", reuse_instances = true }}
handlers.statistics = {{ component = "{{guests}}/version_one.wasm", reuse_instances = true }}

[subscriptions.{SUBSCRIPTION}]
handlers = [{{ handler = "{FIRST}" }}, {{ handler = "{FAILING}" }}, {{ handler = "{LAST}" }}]
source.sqs.queue = "{queue}"
concurrency = {CONCURRENCY}
retry = {{ backoff = "1s", max_backoff = "1s" }}
dead_letter.sqs.queue = "{dead_letter_queue}"
"#
    )
}
