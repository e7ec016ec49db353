//! One run of the random test. It starts the hosts, takes the steps while messages flow, and waits
//! until the sources are empty.

use std::fs;
use std::path::PathBuf;
use std::sync::LazyLock;
use std::thread;

use jiff::Timestamp;
use parking_lot::Mutex;
use pumphouse_e2e::Cgroup;
use pumphouse_e2e::{Output, root};
use pumphouse_test_brokers::Google;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use crate::brokers::{Broker, Queue};
use crate::common::{RECOVERY_TIMEOUT, block_on, happens_within, sleep_ms};
use crate::config::{self, Revision};
use crate::customers::{self, Customers};
use crate::databases::Databases;
use crate::features::Features;
use crate::journal::{Effect, Journal, Period, Promise, StepRecord, Suspicion, Violation};
use crate::machine::Machine;
use crate::plan::Plan;
use crate::sender::{MAX_BATCH, Sender};
use crate::steps::{self, Step};

/// A round sends its orders in this many parts, one in each tick.
const TICKS: usize = 6;
const TICK_MS: u64 = 250;
/// The next round starts when at most this many orders are waiting. Large runs allow more: twice
/// the orders of one round.
const MAX_BACKLOG: usize = 300;

/// The memory limit of a host in runs with `short-memory`. It has room for about four calls that
/// fill their memory.
const SHORT_MEMORY_BYTES: u64 = 256 << 20;

/// The stand-in for Google's APIs, which all runs share. It ends with the process.
static GOOGLE: LazyLock<Google> = LazyLock::new(|| block_on(Google::start(&[])).unwrap());

pub(crate) struct Run<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) features: &'a Features,
    pub(crate) machines: Vec<Machine>,
    pub(crate) broker: Box<dyn Broker>,
    databases: Option<Databases>,
    pub(crate) sender: Mutex<Sender>,
    pub(crate) journal: Mutex<Journal>,
    pub(crate) revision: Mutex<Revision>,
    pub(crate) operator: Mutex<steps::OperatorState>,
    pub(crate) customers: Customers,
}

impl<'a> Run<'a> {
    pub(crate) fn new(plan: &'a Plan) -> Self {
        let features = &plan.features;
        let databases = features.needs_postgres().then(|| Databases::start(features));
        let store_url =
            databases.as_ref().filter(|_| features.shares_store).map(|it| &*it.store.url);

        let shutdown_seconds = [1, 2, 6][plan.seed as usize % 3];
        let machines = (0..features.hosts)
            .map(|it| Machine::new(it, store_url, shutdown_seconds, features.has_workers));
        let mut machines: Vec<Machine> = machines.collect();
        if features.has_service_accounts {
            machines.iter_mut().for_each(|machine| machine.env.set_vars(&GOOGLE.variables()));
        }
        if features.has_short_memory {
            machines.iter_mut().for_each(|it| it.cgroup = Some(Cgroup::create(SHORT_MEMORY_BYTES)));
        }
        if plan.has("reset-tenant") {
            machines.iter().for_each(|machine| machine.env.use_separate_compile_cache());
        }

        Self {
            plan,
            features,
            broker: (features.broker.connect)(features, &machines[0].env),
            machines,
            databases,
            sender: Mutex::new(Sender::new(plan.clone())),
            journal: Mutex::default(),
            revision: Mutex::default(),
            operator: Mutex::default(),
            customers: Customers::default(),
        }
    }

    /// Takes all steps of the plan, and leaves no host running.
    pub(crate) fn execute(&self) {
        let random = &mut self.plan.random_for("steps");
        if self.features.has_existing_queues {
            self.broker.create_queues(self.plan);
            self.send(self.plan.backlog());
        }
        steps::set_up(self);
        self.journal.lock().ready_at = Timestamp::now();

        let orders = (self.plan.messages - self.plan.backlog()).div_ceil(self.plan.rounds.len());
        let is_moving = customers::accompany(self, || {
            self.plan.rounds.iter().all(|steps| {
                self.run_round(steps, orders, random);
                self.wait_for_depth(Queue::Orders, MAX_BACKLOG.max(2 * orders))
            })
        });

        if is_moving && self.features.sources().all(|source| self.wait_for_depth(source, 0)) {
            self.take_step(&steps::FINISH, random);
            if self.features.has_customers {
                customers::finish(self);
            }
        }
        if self.features.uses_store_queue {
            let exported = steps::export(self);
            self.journal.lock().exported = exported;
        }
        // Kill the hosts, because a shutdown would wait for their long polls.
        self.machines.iter().for_each(Machine::kill);
    }

    fn run_round(&self, steps: &[&'static Step], orders: usize, random: &mut StdRng) {
        thread::scope(|scope| {
            let running = Vec::from_iter(steps.iter().map(|step| {
                let mut random = StdRng::seed_from_u64(random.random());
                scope.spawn(move || {
                    sleep_ms(random.random_range(0..TICKS as u64 * TICK_MS / 2));
                    self.take_step(step, &mut random);
                })
            }));

            // Some messages keep coming until the steps have ended.
            let mut ticks = 0;
            while ticks < TICKS || running.iter().any(|step| !step.is_finished()) {
                self.send(if ticks < TICKS { orders.div_ceil(TICKS) } else { 1 });
                sleep_ms(TICK_MS);
                ticks += 1;
            }
        });
    }

    fn send(&self, orders: usize) {
        let mut sender = self.sender.lock();
        for source in self.features.other_sources() {
            sender.send_good(&*self.broker, source, 0);
        }
        for sent in (0..orders).step_by(MAX_BATCH) {
            // The embedded broker is away while its host restarts.
            let is_sent = happens_within(RECOVERY_TIMEOUT, || {
                sender.send_orders(&*self.broker, MAX_BATCH.min(orders - sent)) > 0
            });
            assert!(is_sent, "the broker takes no messages");
        }
    }

    fn take_step(&self, step: &Step, random: &mut StdRng) {
        let began = Timestamp::now();
        (step.run)(self, random);
        let Step { name, effects, .. } = *step;
        self.journal.lock().steps.push(StepRecord { name, effects, period: Period::since(began) });
    }

    /// Waits until at most `max` messages are left in the source. If their number stops falling,
    /// records a violation and returns false.
    pub(crate) fn wait_for_depth(&self, source: Queue, max: usize) -> bool {
        let mut depth = self.broker.depth(source);
        while depth > max {
            let before = depth;
            happens_within(RECOVERY_TIMEOUT, || {
                depth = self.broker.depth(source);
                depth <= max
            });

            if depth >= before {
                let status = self.machines[0].status_of("subscriptions", source.name());
                let detail = format!("{depth} in {status}");
                self.report(Promise::Retries, "messages stay in their source", detail);
                return false;
            }
        }
        true
    }

    pub(crate) fn write_configuration(&self) {
        let revision = *self.revision.lock();
        for (number, machine) in self.machines.iter().enumerate() {
            machine.env.configure(&config::text(self.plan, &*self.broker, revision, number));
        }
    }

    pub(crate) fn any_machine(&self, random: &mut StdRng) -> &Machine {
        self.machines.choose(random).unwrap()
    }

    pub(crate) fn databases(&self) -> &Databases {
        self.databases.as_ref().expect("a run with PostgreSQL")
    }

    /// The handlers of all sources.
    pub(crate) fn all_handlers(&self) -> Vec<&'static str> {
        [self.features.handlers, &[Queue::Sibling.name(), Queue::Neighbour.name()]].concat()
    }

    pub(crate) fn name_of(&self, handler: &str) -> String {
        self.revision.lock().name_of(handler)
    }

    /// Runs a command that may fail only because of a fault. Returns whether it has succeeded.
    pub(crate) fn expect_success(&self, command: impl FnOnce() -> Output) -> bool {
        let began = Timestamp::now();
        let output = command();
        if output.code != 0 {
            self.suspect(
                Effect::Interrupts,
                began,
                "a command failed without a fault",
                format!("{output:?}"),
            );
        }
        output.code == 0
    }

    /// Records a result that fails the run, unless a step with the effect `excuse` ran around that
    /// time.
    pub(crate) fn suspect(
        &self,
        excuse: Effect,
        since: Timestamp,
        what: &'static str,
        detail: String,
    ) {
        let period = Period::since(since);
        self.journal.lock().suspicions.push(Suspicion { excuse, period, what, detail });
    }

    pub(crate) fn report(&self, promise: Promise, what: &'static str, detail: String) {
        self.journal.lock().violations.push(Violation { promise, what, detail, subject: None });
    }

    /// Keeps the report, the logs and the last configuration of a failed run. Returns their folder.
    pub(crate) fn save_logs(&self, report: &str) -> PathBuf {
        let folder = root().join(format!("target/random/{}", self.plan.seed));
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join("report.txt"), report).unwrap();
        fs::copy(self.machines[0].env.config(), folder.join("pumphouse.toml")).unwrap();
        for (number, machine) in self.machines.iter().enumerate() {
            let text: String = machine.env.logs().iter().map(|log| log.text()).collect();
            fs::write(folder.join(format!("host-{number}.log")), text).unwrap();
        }
        folder
    }
}
