//! A soak test with an operator, for any broker and any number of hosts.
//!
//! Two tenants get a steady stream of messages, and `acme` often rejects one. Meanwhile an operator
//! saves and discards, redrives, pauses, reloads and rotates a secret. In the end every message
//! must be handled, in a queue or in a saved file, and `globex` must never have stood still.
#![expect(clippy::print_stdout, reason = "the seed repeats a run")]

mod evidence;
mod operator;
mod sender;

use std::fs;
use std::path::Path;
use std::str::FromStr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::{Host, TestEnv, wait_until};
use evidence::Evidence;
use operator::Operator;

/// How many minutes a soak takes. `cargo xtask soak` sets it.
pub const MINUTES_VARIABLE: &str = "PUMPHOUSE_SOAK_MINUTES";
/// Selects the full form of a soak that has rounds, and their number. `cargo xtask soak` sets it.
pub const ROUNDS_VARIABLE: &str = "PUMPHOUSE_SOAK_ROUNDS";
/// In a short run, the operator does everything once.
const SHORT_RUN_MINUTES: f64 = 0.0;
/// Much longer than the remaining messages need, even on a busy machine.
const MAX_DRAIN: Duration = Duration::from_secs(180);

/// The subscriptions of `acme` that reject messages. Each subscription's queue has the same name.
const ORDERS: &str = "orders";
/// The only subscription whose messages have ordering keys.
pub const ORDERED: &str = "ordered";
/// The subscription of `acme` that shows the length of its secret.
const SECRET: &str = "secret";
/// The subscription of `globex`, which does nothing wrong.
const NEIGHBOUR: &str = "neighbour";
const WITH_DEAD_LETTERS: [&str; 3] = [ORDERS, ORDERED, NEIGHBOUR];

/// The broker of a soak test. The test reaches it directly.
pub trait Queues: Sync {
    /// The broker's section of the configuration.
    fn section(&self) -> String;

    /// A queue in the configuration, such as `embedded.queue = "orders"`.
    fn endpoint(&self, queue: &str) -> String;

    /// Sends a message.
    fn send(&self, queue: &str, key: Option<&str>, body: &str);

    /// Whether a queue has no messages, not even leased or delayed ones.
    fn is_empty(&self, queue: &str) -> bool;

    /// The bodies of a subscription's dead letters. May remove them.
    fn dead_letters(&self, subscription: &str) -> Vec<String>;
}

/// Runs the test, with one host in each environment.
pub fn run(queues: &dyn Queues, envs: &[TestEnv]) {
    let seed = first_seed();
    println!("soak: repeat the operator's choices with `cargo xtask soak --seed {seed}`");
    let hosts: Vec<Host> = envs.iter().map(|env| start(queues, env)).collect();
    let mut operator = Operator::new(queues, envs, &hosts, seed);

    let end = end(SHORT_RUN_MINUTES);
    let is_over = AtomicBool::new(false);
    let messages = thread::scope(|scope| {
        let sender = scope.spawn(|| sender::send_until(queues, end, &is_over));
        let stop_sender = SetOnDrop(&is_over);
        operator.work_until(end);
        drop(stop_sender);
        sender.join().expect("the sender")
    });

    for queue in WITH_DEAD_LETTERS {
        wait_until(MAX_DRAIN, &format!("{queue} is empty"), || queues.is_empty(queue));
    }

    let mut evidence = Evidence::default();
    for queue in WITH_DEAD_LETTERS {
        evidence.add_queued(&queues.dead_letters(queue));
    }
    for file in &operator.saved_files {
        evidence.add_saved(&saved_bodies(file));
    }
    println!("soak: {operator}");
    for host in hosts {
        // A shutdown would wait for long polls.
        evidence.add_log(&host.kill());
    }
    println!("soak: {}", evidence.check(&messages));
}

/// The bodies in a file that `discard --save` wrote.
#[must_use]
pub fn saved_bodies(file: &Path) -> Vec<String> {
    let body = |line: &str| {
        let message: Value = serde_json::from_str(line).expect("a saved message");
        message["body"].as_str().expect("a saved body").to_owned()
    };
    fs::read_to_string(file).expect("a saved file").lines().map(body).collect()
}

/// When a soak ends. `minutes` applies unless `cargo xtask soak` says otherwise.
#[must_use]
pub fn end(minutes: f64) -> Instant {
    Instant::now() + Duration::from_secs_f64(variable(MINUTES_VARIABLE).unwrap_or(minutes) * 60.0)
}

/// The seed that `cargo xtask soak` was given, or a random one.
#[must_use]
pub fn first_seed() -> u32 {
    variable("PUMPHOUSE_SOAK_SEED").unwrap_or_else(rand::random)
}

/// The number in an environment variable, if it is set.
#[must_use]
pub fn variable<T: FromStr>(name: &str) -> Option<T> {
    let text = std::env::var(name).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{name} is not a valid number: {text}")))
}

fn start(queues: &dyn Queues, env: &TestEnv) -> Host {
    operator::write_secret(env, 0);
    env.configure(&configuration(queues, 0));
    env.start()
}

/// The name of a subscription's dead-letter queue.
#[must_use]
pub fn dead_letters_of(subscription: &str) -> String {
    format!("dead-{subscription}")
}

/// Each reload changes the subscriptions of both tenants.
fn configuration(queues: &dyn Queues, reloads: usize) -> String {
    let mut text = queues.section();
    for tenant in ["acme", "globex"] {
        // The test needs every line that a handler logs.
        text += &format!(
            "[tenants.{tenant}]\nlimits = {{ memory = \"16MiB\", deadline = \"45s\", log_rate = \"1GiB\" }}\n\
             handlers.work.component = \"{{guests}}/conformance.wasm\"\n\n"
        );
    }
    text += "[tenants.acme.handlers.secret]\ncomponent = \"{guests}/secrets.wasm\"\n\
             grants.secrets.token = { file = \"{here}/secret\" }\n\n";
    text += &format!(
        "[subscriptions.{SECRET}]\nhandler = \"acme/secret\"\nsource.{}\n\n",
        queues.endpoint(SECRET)
    );

    for name in WITH_DEAD_LETTERS {
        let tenant = if name == NEIGHBOUR { "globex" } else { "acme" };
        text += &format!(
            "[subscriptions.{name}]\nhandler = \"{tenant}/work\"\nsource.{}\ndead_letter.{}\n\
             concurrency = {}\nmax_deliveries = 10\nretry = {{ backoff = \"0s\" }}\n\n",
            queues.endpoint(name),
            queues.endpoint(&dead_letters_of(name)),
            6 + reloads % 2,
        );
    }
    text
}

/// Stops the sender even if the operator panics.
struct SetOnDrop<'a>(&'a AtomicBool);

impl Drop for SetOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
