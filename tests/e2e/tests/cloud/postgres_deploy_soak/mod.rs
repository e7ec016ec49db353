//! A soak test of deployments on three hosts that share SQS queues and a store in PostgreSQL.
//!
//! Several tenants deploy and roll back without a pause, while their messages flow. The test kills
//! hosts, also during uploads and compilations, and wipes half of their disks. No message may be
//! lost, every exit code 0 must be true, and all hosts must end on the store's active versions.
#![expect(clippy::print_stdout, reason = "the figures are a result")]

mod component;
mod evidence;
mod kill;
mod machine;
mod tenant;

use std::thread;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use pumphouse_e2e::script::done_after;
use pumphouse_e2e::soak::{first_seed, variable};
use pumphouse_e2e::wait_until;
use pumphouse_test_brokers::{Postgres, unique};
use serde_json::json;

use crate::common::{RECOVERY_TIMEOUT, block_on};
use crate::sqs::{self, SERVER};
use evidence::Evidence;
use machine::Machine;
use tenant::Tenant;

pumphouse_e2e::tests! {
    three_hosts_follow_deployments_and_rollbacks_despite_kills,
}

/// Selects the full form, with this many changes. `cargo xtask soak --only deployments` sets it.
const CHANGES_VARIABLE: &str = "PUMPHOUSE_SOAK_CHANGES";

const HOSTS: usize = 3;
/// Each tenant has one handler with this name.
const HANDLER: &str = "work";
const MESSAGE_INTERVAL: Duration = Duration::from_millis(100);
/// Long enough that kills and new versions meet running calls.
const CALL_MS: u64 = 300;

/// The numbers of changes and kills are for each tenant.
struct Plan {
    tenants: usize,
    /// Deployments and rollbacks that exit with 0.
    changes: usize,
    kills: usize,
    /// No kill is due after more changes than this.
    last_kill: usize,
    /// Whether the test deletes a killed host's heartbeat. Otherwise, commands wait ten seconds for
    /// that host.
    deletes_heartbeats: bool,
}

/// The kills come early, because the messages of a killed host come back after 13 seconds.
const SHORT: Plan =
    Plan { tenants: 3, changes: 5, kills: 1, last_kill: 1, deletes_heartbeats: true };

impl Plan {
    fn full(total_changes: usize) -> Self {
        let tenants = 5;
        let changes = total_changes.div_ceil(tenants);
        let kills = changes.div_ceil(12);
        Self { tenants, changes, kills, last_kill: changes, deletes_heartbeats: false }
    }
}

/// What the tenants share.
struct Cluster {
    plan: Plan,
    database_url: String,
    machines: [Machine; HOSTS],
}

fn three_hosts_follow_deployments_and_rollbacks_despite_kills() {
    let plan = variable(CHANGES_VARIABLE).map_or(SHORT, Plan::full);
    let (seed, began) = (first_seed(), Instant::now());
    println!("soak: repeat the choices with `cargo xtask soak --only deployments --seed {seed}`");

    let database = block_on(Postgres::start()).unwrap();
    let database_url = block_on(database.create_database()).unwrap();
    let names: Vec<String> = (0..plan.tenants).map(|_| unique("tenant")).collect();
    for name in &names {
        sqs::call(name, "CreateQueue", json!({ "QueueName": name }));
    }

    let config = configuration(&names);
    let machines = std::array::from_fn(|_| Machine::start(&config, &database_url));
    let cluster = Cluster { plan, database_url, machines };

    let evidence: Vec<Evidence> = thread::scope(|scope| {
        let tenants = names.iter().enumerate().map(|(index, name)| {
            let tenant = Tenant::new(&cluster, name, index, seed);
            scope.spawn(move || run_with_messages(tenant, name))
        });
        let tenants: Vec<_> = tenants.collect();
        tenants.into_iter().map(|tenant| tenant.join().unwrap()).collect()
    });

    evidence::check(&cluster, &evidence);
    println!("soak: passed after {:.0?}", began.elapsed());
}

/// Sends messages until the tenant has made its changes, and waits until none is left.
fn run_with_messages(tenant: Tenant<'_>, queue: &str) -> Evidence {
    thread::scope(|scope| {
        let changes = scope.spawn(|| tenant.run());
        let mut messages = Vec::new();
        while !changes.is_finished() {
            let sent_at = Timestamp::now();
            messages.push((sqs::send(queue, "", &done_after(CALL_MS)), sent_at));
            thread::sleep(MESSAGE_INTERVAL);
        }

        let evidence = changes.join().unwrap();
        wait_until(RECOVERY_TIMEOUT, "an empty queue", || sqs::depth(queue) == 0);
        Evidence { messages: messages.into_iter().collect(), ..evidence }
    })
}

/// Each tenant has a subscription and a queue with its own name.
fn configuration(tenants: &[String]) -> String {
    let endpoint = SERVER.endpoint();
    let mut text = format!("[sqs]\nregion = \"us-east-1\"\nendpoint = \"{endpoint}\"\n");
    for tenant in tenants {
        text += &format!(
            r#"
[tenants.{tenant}]
# The test needs every line that the handler logs.
limits = {{ memory = "16MiB", deadline = "3s", log_rate = "1GiB" }}
handlers.{HANDLER} = {{}}

[subscriptions.{tenant}]
handler = "{tenant}/{HANDLER}"
source.sqs.queue = "{tenant}"
concurrency = 8
"#
        );
    }
    text
}
