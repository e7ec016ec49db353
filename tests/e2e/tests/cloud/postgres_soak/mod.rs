//! A soak test of three hosts that share an SQS queue and a store in PostgreSQL.
//!
//! A tenth of the messages are duplicates. While the hosts handle them, the test kills hosts and
//! replaces their disks, freezes hosts, and crashes the database. In the end, each key must be
//! handled, must have exactly one mark, and no lease after it. A key is handled twice if a fault
//! comes between its call and its mark; the test counts those.
#![expect(clippy::print_stdout, reason = "the figures are a result")]

mod evidence;
mod history;

use std::iter::repeat_n;
use std::thread::sleep;
use std::time::{Duration, Instant};

use pumphouse_e2e::script::done_after;
use pumphouse_e2e::soak::{ROUNDS_VARIABLE, first_seed, variable};
use pumphouse_e2e::{Signal, wait_until};
use pumphouse_test_brokers::Postgres;
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::{IteratorRandom, SliceRandom};

use crate::cluster::{Hosts, KEY_HEADER, Sender, Setup};
use crate::common::{RECOVERY_TIMEOUT, block_on};
use crate::sqs::{SERVER, depth};
use evidence::Evidence;
pub(crate) use evidence::running_calls;

pumphouse_e2e::tests! {
    three_hosts_mark_each_key_once_despite_kills_freezes_and_database_crashes,
}

const HOSTS: usize = 3;
const SUBSCRIPTION: &str = "orders";
/// Long enough that faults and duplicates meet running calls.
const CALL_MS: u64 = 100;

const SHORT_FREEZE: Duration = Duration::from_secs(1);
/// Longer than the lease of a key.
const LONG_FREEZE: Duration = Duration::from_secs(16);
/// How long the other hosts get to take over the keys of a frozen one.
const TAKEOVER_TIME: Duration = Duration::from_secs(1);

/// What happens in each round. The database crashes once, and one host is frozen briefly.
struct Plan {
    messages: usize,
    kills: usize,
    /// Whether another host is frozen past its leases meanwhile.
    has_long_freeze: bool,
    /// The messages of a killed host come back ten seconds after the handler's deadline.
    deadline: &'static str,
    keeps_compile_cache: bool,
}

const SHORT: Plan = Plan {
    messages: 1_000,
    kills: 3,
    has_long_freeze: false,
    deadline: "3s",
    keeps_compile_cache: true,
};

const FULL: Plan = Plan {
    messages: 10_000,
    kills: 10,
    has_long_freeze: true,
    // Calls must outlast a long freeze. Otherwise, they wouldn't try to commit afterwards.
    deadline: "30s",
    keeps_compile_cache: false,
};

#[derive(Clone, Copy)]
enum Fault {
    Kill,
    ShortFreeze,
    LongFreeze,
    DatabaseCrash,
}

/// How many faults there were.
#[derive(Default)]
struct Counts {
    kills: usize,
    short_freezes: usize,
    long_freezes: usize,
    database_crashes: usize,
}

/// The host in a long freeze.
struct Frozen {
    host: usize,
    since: Instant,
}

struct Soak {
    plan: &'static Plan,
    random: StdRng,
    database: Postgres,
    sender: Sender,
    hosts: Hosts,
    frozen: Option<Frozen>,
    evidence: Evidence,
    counts: Counts,
}

fn three_hosts_mark_each_key_once_despite_kills_freezes_and_database_crashes() {
    let (plan, rounds) = variable(ROUNDS_VARIABLE).map_or((&SHORT, 1), |rounds| (&FULL, rounds));
    let (seed, began) = (first_seed(), Instant::now());
    println!("soak: repeat the faults with `cargo xtask soak --only hosts --seed {seed}`");

    let database = block_on(Postgres::start()).unwrap();
    let url = block_on(database.create_database()).unwrap();
    let sender = Sender::new(|_| done_after(CALL_MS));
    let hosts = Hosts::start(Setup {
        hosts: HOSTS,
        config: configuration(&sender.queue, plan.deadline),
        urls: vec![("STORE", url.clone())],
        keeps_compile_cache: plan.keeps_compile_cache,
    });
    history::record(&url);

    let mut soak = Soak {
        plan,
        random: StdRng::seed_from_u64(seed.into()),
        database,
        sender,
        hosts,
        frozen: None,
        evidence: Evidence::default(),
        counts: Counts::default(),
    };
    for round in 0..rounds {
        soak.run_round(round);
        println!("soak: round {} of {rounds} ended after {:.0?}", round + 1, began.elapsed());
    }

    soak.finish(&url);
    println!("soak: passed after {:.0?}", began.elapsed());
}

impl Soak {
    fn run_round(&mut self, round: usize) {
        let mut faults = vec![Fault::ShortFreeze, Fault::DatabaseCrash];
        faults.extend(repeat_n(Fault::Kill, self.plan.kills));
        faults.shuffle(&mut self.random);
        if self.plan.has_long_freeze {
            faults.insert(0, Fault::LongFreeze);
        }

        // Messages come before each fault, and after the last.
        let (messages, shares) = (self.plan.messages, faults.len() + 1);
        for (share, fault) in (1..).zip(faults) {
            if self.frozen.as_ref().is_some_and(|frozen| frozen.since.elapsed() > LONG_FREEZE) {
                self.end_long_freeze();
            }

            let host = self.any_running_host();
            self.hosts.get(host).wait_ready();
            self.sender.send_until(round * messages + share * messages / shares);
            self.cause(fault, host);
        }

        self.end_long_freeze();
        self.sender.send_until((round + 1) * messages);
    }

    fn any_running_host(&mut self) -> usize {
        let frozen = self.frozen.as_ref().map(|frozen| frozen.host);
        (0..HOSTS).filter(|host| Some(*host) != frozen).choose(&mut self.random).unwrap()
    }

    fn cause(&mut self, fault: Fault, host: usize) {
        self.hosts.freeze_when(host, &mut self.sender, "a freeze during calls", |host, _| {
            !running_calls(&host.log.lines()).is_empty()
        });

        match fault {
            Fault::Kill => {
                let (name, lines) = self.hosts.replace(host);
                self.evidence.add_log(&name, &lines, &self.sender);
                self.counts.kills += 1;
            }
            Fault::ShortFreeze => {
                sleep(SHORT_FREEZE);
                self.hosts.get(host).signal(Signal::CONT);
                self.counts.short_freezes += 1;
            }
            Fault::LongFreeze => {
                self.frozen = Some(Frozen { host, since: Instant::now() });
                self.counts.long_freezes += 1;
            }
            Fault::DatabaseCrash => {
                self.hosts.get(host).signal(Signal::CONT);
                block_on(self.database.restart()).unwrap();
                self.counts.database_crashes += 1;
            }
        }
    }

    /// Lets other hosts handle half of the frozen host's keys, and then wakes it. It finishes its
    /// calls and tries to commit with leases that it has lost.
    fn end_long_freeze(&mut self) {
        let Some(Frozen { host, since }) = self.frozen.take() else { return };
        sleep(LONG_FREEZE.saturating_sub(since.elapsed()));
        for other in (0..HOSTS).filter(|other| *other != host) {
            self.hosts.get(other).wait_ready();
        }

        let host = self.hosts.get(host);
        for id in running_calls(&host.log.lines()).iter().step_by(2) {
            self.sender.send_with_duplicate(self.sender.key_of(id));
        }
        self.sender.wait_until_received();
        sleep(TAKEOVER_TIME);

        host.signal(Signal::CONT);
    }

    /// Waits for the remaining messages, prints the figures, and checks the evidence.
    fn finish(mut self, url: &str) {
        wait_until(RECOVERY_TIMEOUT, "an empty queue", || depth(&self.sender.queue) == 0);
        for (name, lines) in self.hosts.stop() {
            self.evidence.add_log(&name, &lines, &self.sender);
        }
        self.evidence.add_history(history::read(url, self.sender.keys()));

        let Counts { kills, short_freezes, long_freezes, database_crashes } = self.counts;
        let (messages, keys) = (self.sender.messages(), self.sender.keys());
        let figures = self.evidence.figures();
        println!(
            "soak: {HOSTS} hosts, {messages} messages, {keys} keys, {} duplicates\n\
             soak: {kills} kills, {short_freezes} short freezes, {long_freezes} freezes past the \
             lease, {database_crashes} database crashes\n\
             {figures}",
            messages - keys,
        );

        self.evidence.check();
        if self.plan.has_long_freeze {
            assert!(figures.contended > 0, "no duplicates reached two hosts at the same time");
            assert!(figures.finished_late > 0, "no frozen host finished a call for a marked key");
        }
    }
}

fn configuration(queue: &str, deadline: &str) -> String {
    let endpoint = SERVER.endpoint();
    format!(
        r#"
[sqs]
region = "us-east-1"
endpoint = "{endpoint}"
provision = "create"

[tenants.acme]
# The test needs every line that the handler logs.
limits = {{ memory = "16MiB", deadline = "{deadline}", concurrency = 48, log_rate = "1GiB" }}
handlers.work.component = "{{guests}}/conformance.wasm"

[subscriptions.{SUBSCRIPTION}]
handler = "acme/work"
source.sqs.queue = "{queue}"
concurrency = 48
deduplicate = {{ key = "header:{KEY_HEADER}" }}
"#
    )
}
