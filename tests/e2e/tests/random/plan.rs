//! The plan of one run of the random test, which follows from its seed: the features, and the steps
//! of each round.

use std::collections::BTreeSet;
use std::fmt;

use rand::rngs::StdRng;
use rand::seq::{IndexedMutRandom, IndexedRandom};
use rand::{RngExt, SeedableRng};
use sha2::{Digest, Sha256};

use crate::brokers::BrokerKind;
use crate::features::Features;
use crate::journal::Effect;
use crate::steps::{
    CHECK_HEALTH, COMMANDS, EXTRAS, FAULTS, REHEARSE, RENAME_SUBSCRIPTION, RESTART_HOSTS, Step,
    USE_UP_QUOTA,
};

/// The brokers whose adapters have a source for the customers.
const CUSTOMER_BROKERS: [&str; 5] = ["embedded", "kafka", "pgmq", "redis", "sqs"];

const MIN_ROUNDS: usize = 6;
const MAX_MESSAGES_OF_A_ROUND: usize = 1_000;

#[derive(Clone)]
pub(crate) struct Plan {
    pub(crate) seed: u64,
    /// The minimum number of orders.
    pub(crate) messages: usize,
    pub(crate) features: Features,
    /// The steps of one round run concurrently.
    pub(crate) rounds: Vec<Vec<&'static Step>>,
}

impl Plan {
    pub(crate) fn new(seed: u64, broker: Option<&'static BrokerKind>, messages: usize) -> Self {
        let random = &mut StdRng::seed_from_u64(seed);
        let features = Features::choose(seed, broker, random);
        // A fault can explain a repeat or a delay, so runs with few faults are judged more strictly.
        let fault_probability = *[0.0, 0.3, 0.7, 1.0].choose(random).unwrap();

        let choose = |steps: &'static [Step], random: &mut StdRng| {
            let weight = |step: &Step| if (step.applies)(&features) { step.weight } else { 0 };
            steps.choose_weighted(random, weight).unwrap()
        };
        let rounds = (0..MIN_ROUNDS.max(messages / MAX_MESSAGES_OF_A_ROUND)).map(|_| {
            let (command, fault) = (choose(COMMANDS, random), choose(FAULTS, random));
            let has_fault =
                random.random_bool(fault_probability) && !(command.runs_alone)(&features);
            if has_fault { vec![command, fault] } else { vec![command] }
        });
        let mut rounds: Vec<_> = rounds.collect();

        // Add new random choices at the end. An earlier draw would shift all later ones, and so
        // change what each known seed means.
        //
        // A handler that deletes its message can't use the event for SNS, because only the event
        // for SQS has a receipt handle.
        let has_sns_trigger = !features.deletes && random.random_bool(0.4);
        let has_existing_queues = random.random_bool(0.4) && !features.is_on("embedded");
        let restarts_hosts = random.random_bool(0.25) && (RESTART_HOSTS.applies)(&features);
        let round = rounds.choose_mut(random).unwrap();
        if !(round[0].runs_alone)(&features) {
            round.push(&REHEARSE);
        }
        if restarts_hosts {
            rounds.insert(0, vec![&RESTART_HOSTS]);
        }
        if (CHECK_HEALTH.applies)(&features) && messages <= MAX_MESSAGES_OF_A_ROUND {
            rounds.insert(0, vec![&CHECK_HEALTH]);
        }
        let has_socket = random.random_bool(0.5);
        let reads_cloud_event = random.random_bool(0.5) && !has_sns_trigger;
        let has_service_accounts = random.random_bool(0.5) && features.is_on("pubsub");

        // With little memory, large runs would be too slow. And without workers, the host can't
        // tell which tenant uses the memory.
        let has_short_memory =
            random.random_bool(0.25) && features.has_workers && messages <= MAX_MESSAGES_OF_A_ROUND;
        // The events for SNS and Google contain only one message, so they allow no batches.
        let has_batches = random.random_bool(0.7)
            && features.handlers.len() == 1
            && !features.has_defaults
            && !has_sns_trigger
            && !reads_cloud_event;
        // The proxy can refuse single events only in the protocol of SQS, so runs with such a step
        // don't publish to an SNS topic.
        let refuses_events = rounds.iter().flatten().any(|step| step.name.starts_with("refuse"));
        let publishes_to_topic = random.random_bool(0.6)
            && features.is_on("sqs")
            && features.publishes
            && !refuses_events;
        // Dead letters in the store are lost with it.
        let loses_store =
            rounds.iter().flatten().any(|step| step.effects.contains(&Effect::LosesStore));
        let has_one_store = features.hosts == 1 || features.shares_store;
        let uses_store_queue =
            (random.random_bool(0.3) && has_one_store && !loses_store) || features.has_defaults;
        let features = Features {
            uses_store_queue,
            publishes_to_topic,
            has_batches,
            has_socket,
            has_short_memory,
            has_sns_trigger,
            reads_cloud_event,
            has_service_accounts,
            has_existing_queues,
            ..features
        };

        if random.random_bool(0.3) {
            rounds.insert(random.random_range(1..=rounds.len()), vec![&RENAME_SUBSCRIPTION]);
        }
        let extras = EXTRAS.iter().filter(|it| (it.applies)(&features) && random.random_bool(0.6));
        rounds.splice(0..0, extras.map(|step| vec![step]));

        let has_own_commits =
            random.random_bool(0.5) && features.has_database() && !features.has_manual_transactions;
        // Such a trap would reject a whole batch, or roll back a good canary. And a handler that
        // deletes its message has another grant for HTTP.
        let charges =
            has_own_commits && !has_batches && !features.takes_uploads && !features.deletes;
        if random.random_bool(0.25) {
            rounds.insert(random.random_range(1..=rounds.len()), vec![&USE_UP_QUOTA]);
        }
        let features = Features { has_own_commits, charges, ..features };
        let mut plan = Self { seed, messages, rounds, features };

        // The customers and their backlogs are in the store, and their workers need memory.
        plan.features.has_customers = CUSTOMER_BROKERS.contains(&plan.features.broker.name)
            && has_one_store
            && !loses_store
            && !has_short_memory
            && plan.random_for("customers").random_bool(0.5);
        plan
    }

    /// Random numbers that depend only on the seed and their purpose.
    pub(crate) fn random_for(&self, purpose: &str) -> StdRng {
        StdRng::from_seed(Sha256::digest(format!("{} {purpose}", self.seed)).into())
    }

    /// Whether the run has all of these tags, which are separated by commas.
    pub(crate) fn has_all(&self, tags: &str) -> bool {
        tags.split_terminator(',').all(|tag| self.has(tag))
    }

    /// How many of the orders are waiting when the first host starts.
    pub(crate) fn backlog(&self) -> usize {
        if self.features.has_existing_queues { self.messages / 3 } else { 0 }
    }

    pub(crate) fn deadline_seconds(&self, handler: &str) -> u64 {
        // Deadlines are short, because a killed host's messages come back only after their lease,
        // which is the deadline plus ten seconds. Two steps need a long deadline.
        // `reload-during-slow-call` has a slow call. In `long-freeze`, a call must survive the
        // freeze, and then try to finish with a lease that it has lost.
        let has_slow_calls = match handler {
            "sibling" => self.has("reload-during-slow-call"),
            "billing" => self.has("long-freeze"),
            _ => false,
        };
        if has_slow_calls { 20 } else { 3 }
    }

    /// Whether the run has many messages. Such a run must be fast, so it gets no low limits and few
    /// messages that fail.
    pub(crate) fn is_large(&self) -> bool {
        self.messages > MAX_MESSAGES_OF_A_ROUND
    }

    /// Whether the run has a feature or a step with this name. `no-NAME` asks for the opposite.
    pub(crate) fn has(&self, tag: &str) -> bool {
        match tag.strip_prefix("no-") {
            Some(tag) => !self.has(tag),
            None => self.features.tags().iter().any(|it| it == tag) || self.steps().contains(tag),
        }
    }

    fn steps(&self) -> BTreeSet<&str> {
        self.rounds.iter().flatten().map(|step| step.name).collect()
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let steps = Vec::from_iter(self.steps()).join(" ");
        write!(f, "seed {}: {}; {steps}", self.seed, self.features.tags().join(" "))
    }
}
