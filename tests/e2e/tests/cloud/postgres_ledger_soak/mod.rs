//! A soak test of the ledger example, on three hosts that share SQS queues and PostgreSQL.
//!
//! A tenth of the messages are duplicates, and triggers cause errors, deadlocks and dead letters.
//! Meanwhile the test redrives, kills and freezes hosts, crashes the database, and loses the answers
//! to commits. In the end, each transfer must be applied once, and have one event identity.
#![expect(clippy::print_stdout, reason = "the figures are a result")]

mod audit;
mod counts;
mod events;
mod ledger;
mod operator;
mod transfer;

use std::thread::sleep;
use std::time::{Duration, Instant};

use pumphouse_e2e::soak::{ROUNDS_VARIABLE, first_seed, variable};
use pumphouse_e2e::{Signal, wait_until};
use pumphouse_test_brokers::{Postgres, unique};
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use serde_json::json;

use crate::cluster::{Hosts, KEY_HEADER, Sender, Setup};
use crate::common::{RECOVERY_TIMEOUT, block_on};
use crate::sqs::{SERVER, depth};
use counts::Counts;
use events::Events;
use ledger::Ledger;
use operator::Operator;
use transfer::Transfer;

pumphouse_e2e::tests! {
    each_transfer_counts_once_despite_duplicates_faults_redrives_and_kills,
}

const HOSTS: usize = 3;
const SUBSCRIPTION: &str = "transfers";

/// What happens in each round.
struct Plan {
    /// Nine of ten are new transfers.
    messages: usize,
    faults: &'static [(Fault, usize)],
    /// Otherwise, the faults come in the order above, and redrives only after them. That saves time:
    /// a killed host's messages come back after 13 seconds, and its dead letters after a minute.
    mixes_faults: bool,
}

const SHORT: Plan = Plan {
    messages: 600,
    faults: &[
        (Fault::KillInTransaction, 1),
        (Fault::KillAfterCommit, 1),
        (Fault::DatabaseCrash, 1),
        (Fault::Freeze { max_seconds: 1 }, 1),
        (Fault::LostCommitAnswer, 1),
    ],
    mixes_faults: false,
};

const FULL: Plan = Plan {
    messages: 11_120,
    faults: &[
        (Fault::KillInTransaction, 7),
        (Fault::KillAfterCommit, 3),
        (Fault::DatabaseCrash, 2),
        // Leases end after 13 seconds, and the server ends idle transactions after 16.
        (Fault::Freeze { max_seconds: 20 }, 1),
        (Fault::LostCommitAnswer, 2),
    ],
    mixes_faults: true,
};

#[derive(Clone, Copy)]
enum Fault {
    KillInTransaction,
    /// The host has committed a transfer, and hasn't published its event.
    KillAfterCommit,
    DatabaseCrash,
    Freeze {
        max_seconds: u64,
    },
    LostCommitAnswer,
}

struct Soak {
    plan: &'static Plan,
    random: StdRng,
    server: Postgres,
    ledger: Ledger,
    sender: Sender,
    events: Events,
    dead_letter_queue: String,
    hosts: Hosts,
    operator: Operator,
    counts: Counts,
}

fn each_transfer_counts_once_despite_duplicates_faults_redrives_and_kills() {
    let (plan, rounds) = variable(ROUNDS_VARIABLE).map_or((&SHORT, 1), |rounds| (&FULL, rounds));
    let (seed, began) = (first_seed(), Instant::now());
    println!("soak: repeat the faults with `cargo xtask soak --only ledger --seed {seed}`");

    let mut soak = Soak::start(plan, seed);
    for round in 0..rounds {
        soak.run_round(round);
        println!("soak: round {} of {rounds} ended after {:.0?}", round + 1, began.elapsed());
    }
    if plan.mixes_faults {
        soak.counts.add("dead letters redriven between faults", soak.operator.redriven);
        soak.counts.add("redrive commands that failed", soak.operator.failed_commands);
    }

    soak.wait_for_random_faults();
    soak.redrive_until_empty();
    soak.check();
    println!("soak: passed after {:.0?}", began.elapsed());
}

impl Soak {
    fn start(plan: &'static Plan, seed: u32) -> Self {
        let server = block_on(Postgres::start()).unwrap();
        let store_url = block_on(server.create_database()).unwrap();
        let ledger = Ledger::create(&server);

        let sender = Sender::new(|number| json!(Transfer::new(number)));
        let (events, dead_letter_queue) = (Events::new(), unique("dead"));
        let hosts = Hosts::start(Setup {
            hosts: HOSTS,
            config: configuration(&sender.queue, &dead_letter_queue, &events),
            urls: vec![("STORE", store_url), ("LEDGER_URL", ledger.handler_url())],
            keeps_compile_cache: true,
        });

        Self {
            plan,
            random: StdRng::seed_from_u64(seed.into()),
            server,
            ledger,
            sender,
            events,
            dead_letter_queue,
            hosts,
            operator: Operator::default(),
            counts: Counts::default(),
        }
    }

    fn run_round(&mut self, round: usize) {
        let mut faults: Vec<Fault> =
            self.plan.faults.iter().flat_map(|(fault, times)| vec![*fault; *times]).collect();
        if self.plan.mixes_faults {
            faults.shuffle(&mut self.random);
        }

        // Messages come before each fault, and after the last.
        let (messages, shares) = (self.plan.messages, faults.len() + 1);
        for (share, fault) in (1..).zip(faults) {
            let [victim, other] = [(); 2].map(|()| self.random.random_range(0..HOSTS));
            self.events.receive();
            if self.plan.mixes_faults && !self.operator.is_busy() {
                self.begin_redrive(other);
            }

            self.hosts.get(victim).wait_ready();
            self.sender.send_until(round * messages + share * messages / shares);
            self.cause(fault, victim);
        }
        self.sender.send_until((round + 1) * messages);
    }

    fn begin_redrive(&mut self, host: usize) {
        self.hosts.get(host).wait_ready();
        self.ledger.repair_below(self.sender.keys());
        self.operator.begin_redrive(self.hosts.env(host));
    }

    fn cause(&mut self, fault: Fault, host: usize) {
        match fault {
            Fault::KillInTransaction => {
                self.counts.add_metrics(&self.hosts.get(host).metrics());
                self.freeze_in_transaction(host);
                self.hosts.replace(host);
                self.counts.add("kills in a transaction", 1);
            }
            Fault::KillAfterCommit => {
                block_on(self.events.proxy.network().take_down());
                self.wait_until_publishing_fails(host);
                self.counts.add_metrics(&self.hosts.get(host).metrics());
                self.hosts.replace(host);
                block_on(self.events.proxy.network().restore());
                self.counts.add("kills between a commit and its event", 1);
            }
            Fault::DatabaseCrash => {
                self.freeze_in_transaction(host);
                self.server.crash();
                self.hosts.get(host).signal(Signal::CONT);
                block_on(self.server.restart()).unwrap();
                self.counts.add("database crashes", 1);
            }
            Fault::Freeze { max_seconds } => {
                self.freeze_in_transaction(host);
                sleep(Duration::from_secs(self.random.random_range(1..=max_seconds)));
                self.hosts.get(host).signal(Signal::CONT);
                self.counts.add("freezes in a transaction", 1);
            }
            Fault::LostCommitAnswer => {
                let lost = self.ledger.lose_commit_answers(|| self.sender.send_if_empty());
                self.counts.add("commits whose answer was lost", lost);
            }
        }
    }

    fn freeze_in_transaction(&mut self, host: usize) {
        self.hosts.freeze_when(host, &mut self.sender, "a freeze in a transaction", |_, name| {
            self.ledger.has_open_transaction(name)
        });
    }

    fn wait_until_publishing_fails(&mut self, host: usize) {
        let host = self.hosts.get(host);
        host.wait_until(RECOVERY_TIMEOUT, "an event that can't leave", || {
            self.sender.send_if_empty();
            let status = host.status_of("subscriptions", SUBSCRIPTION);
            status["problem"].as_str().is_some_and(|problem| problem.contains("can't publish"))
        });
    }

    /// A short run may have had no deadlock, rollback or dead letter yet.
    fn wait_for_random_faults(&mut self) {
        wait_until(RECOVERY_TIMEOUT, "the triggers' faults", || {
            self.sender.send_if_empty();
            self.current_counts().has_deadlocks_and_rollbacks()
                && (self.operator.redriven > 0 || depth(&self.dead_letter_queue) > 0)
        });
    }

    fn redrive_until_empty(&mut self) {
        self.operator.wait();
        wait_until(RECOVERY_TIMEOUT, "no transfers and no dead letters", || {
            // This comes first, because a transfer may still become a dead letter.
            let has_transfers = depth(&self.sender.queue) > 0;
            let has_dead_letters = depth(&self.dead_letter_queue) > 0;
            if has_dead_letters {
                self.begin_redrive(0);
                self.operator.wait();
            }
            !has_transfers && !has_dead_letters
        });
    }

    /// Includes the metrics of the hosts that still run.
    fn current_counts(&mut self) -> Counts {
        let mut counts = self.counts.clone();
        (0..HOSTS).for_each(|host| counts.add_metrics(&self.hosts.get(host).metrics()));
        counts
    }

    fn check(mut self) {
        let mut counts = self.current_counts();
        self.hosts.stop();
        self.events.receive();

        let (transfers, events) = (self.sender.keys(), &self.events.received);
        counts.add("duplicates sent", self.sender.messages() - transfers);
        counts.add("repeated events", events.len().saturating_sub(transfers));
        counts.add("dead letters redriven", self.operator.redriven);

        println!("soak: {HOSTS} hosts, {transfers} transfers");
        counts.print();
        audit::check(transfers, &self.ledger, events);
        counts.assert_none_is_zero();
    }
}

fn configuration(queue: &str, dead_letter_queue: &str, events: &Events) -> String {
    let (endpoint, proxy) = (SERVER.endpoint(), events.proxy.endpoint());
    let event_queue = &events.queue;
    format!(
        r#"
[sqs]
region = "us-east-1"
endpoint = "{endpoint}"
provision = "create"
connections.proxy = {{ region = "us-east-1", endpoint = "{proxy}", provision = "create" }}

[tenants.acme]
limits = {{ memory = "16MiB", deadline = "3s", concurrency = 32 }}

[tenants.acme.handlers.ledger]
component = "{{guests}}/ledger.wasm"
grants.database = {{ url = {{ env = "LEDGER_URL" }} }}
grants.publish.events.sqs = {{ connection = "proxy", queue = "{event_queue}" }}

[subscriptions.{SUBSCRIPTION}]
handler = "acme/ledger"
source.sqs.queue = "{queue}"
concurrency = 32
deduplicate = {{ key = "header:{KEY_HEADER}" }}
max_deliveries = 2
retry.backoff = "1s"
dead_letter.sqs.queue = "{dead_letter_queue}"
"#
    )
}
