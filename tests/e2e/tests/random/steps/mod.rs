//! The steps that a run of the random test can take. Each round has one of the operator's commands,
//! and maybe a concurrent fault. Each step has a name, a weight, a function, and the effects that
//! it may have on messages.

mod cluster;
pub(crate) mod component;
mod dead_letters;
mod delays;
mod deploying;
mod faults;
mod health;
mod operating;
mod workers;

use std::collections::BTreeMap;
use std::thread;

use rand::rngs::StdRng;

pub(crate) use self::dead_letters::export;
use crate::common::{RECOVERY_TIMEOUT, happens_within};
use crate::features::{DedupKey, Features, RetryLimit};
use crate::journal::Effect::{
    self, FailsWorker, Interrupts, Isolates, LosesStore, Releases, Renames,
};
use crate::journal::Promise;
use crate::run::Run;

pub(crate) const FAULTS: &[Step] = &[
    Step::new("kill", 6, faults::kill, &[Interrupts]),
    Step::new("stop", 3, faults::stop, &[Interrupts]),
    Step::new("replace-machine", 4, faults::replace_machine, &[Interrupts])
        .only_if(|it| has_network(it) && it.shares_store),
    Step::new("lose-disk", 2, faults::replace_machine, &[Interrupts, LosesStore])
        .only_if(|it| has_network(it) && !it.shares_store && !it.takes_uploads && !it.has_defaults),
    Step::new("freeze", 2, faults::freeze, &[Interrupts]),
    Step::new("long-freeze", 1, faults::long_freeze, &[Interrupts, Isolates])
        .only_if(|it| it.hosts > 1),
    Step::new("kill-worker", 4, workers::kill, &[FailsWorker]).only_if(|it| it.has_workers),
    Step::new("freeze-worker", 2, workers::freeze, &[]).only_if(|it| it.has_workers),
    Step::new("long-freeze-worker", 2, workers::long_freeze, &[FailsWorker])
        .only_if(|it| it.has_workers),
    Step::new("crash-database", 3, faults::crash_database, &[Interrupts, Isolates])
        .only_if(Features::needs_postgres),
    Step::new("lose-commit-answers", 3, faults::lose_commit_answers, &[Interrupts])
        .only_if(Features::has_database),
    Step::new("broker-outage", 2, faults::broker_outage, &[Interrupts]).only_if(has_network),
    Step::new("crash-broker", 4, faults::crash_broker, &[Interrupts])
        .only_if(|it| it.broker.can_crash),
    Step::new("kill-leader", 20, cluster::kill_leader, &[Interrupts]).only_if(is_rabbitmq_cluster),
    Step::new("restart-nodes", 10, cluster::restart_nodes, &[Interrupts])
        .only_if(is_rabbitmq_cluster),
    Step::new("alarm", 4, faults::alarm, &[Interrupts]).only_if(|it| it.is_on("rabbitmq")),
    Step::new("lose-answers", 2, faults::lose_answers, &[Interrupts]).only_if(has_network),
    Step::new("destination-outage", 4, faults::destination_outage, &[Interrupts])
        .only_if(|it| has_network(it) && it.publishes),
    Step::new("refuse-events", 3, faults::refuse_events, &[Interrupts]).only_if(can_refuse_events),
];

pub(crate) const COMMANDS: &[Step] = &[
    Step::new("test-messages", 2, operating::send_test_messages, &[])
        .only_if(|it| !it.has_defaults),
    Step::new("erase-tenant", 2, operating::erase_tenant, &[Releases, Releases]).alone_if(|_| true),
    Step::new("reset-tenant", 2, workers::reset_tenant, &[FailsWorker])
        .only_if(|it| it.has_workers)
        .alone_if(|_| true),
    Step::new("reload", 6, operating::reload, &[Releases]),
    Step::new("reload-during-slow-call", 1, operating::reload_during_slow_call, &[Releases])
        .alone_if(|_| true),
    Step::new("rename", 3, operating::rename, &[Releases, Renames])
        .only_if(|it| !it.takes_uploads)
        .alone_if(|_| true),
    Step::new("pause", 3, operating::pause, &[Releases]),
    Step::new("rotate-secret", 2, operating::rotate_secret, &[Releases]),
    Step::new("rotate-role", 3, operating::rotate_role, &[Interrupts])
        .only_if(Features::has_database),
    Step::new("reuse-keys", 5, operating::reuse_keys, &[])
        .only_if(|it| it.key == DedupKey::Header && it.has_short_ttl)
        .alone_if(|_| true),
    Step::new("empty-store", 1, operating::empty_store, &[Interrupts, Isolates, LosesStore])
        .only_if(|it| it.shares_store && !it.has_defaults)
        .alone_if(|_| true),
    Step::new("redrive", 5, dead_letters::redrive, &[]).alone_if(has_long_job_leases),
    Step::new("correct", 2, dead_letters::correct, &[]).alone_if(has_long_job_leases),
    Step::new("discard", 3, dead_letters::discard, &[]).alone_if(has_long_job_leases),
    Step::new("replace-file", 2, deploying::replace_file, &[]).only_if(|it| !it.takes_uploads),
    Step::new("deploy", 4, deploying::deploy, &[]).only_if(|it| it.takes_uploads),
    Step::new("rollback", 4, deploying::roll_back, &[]).only_if(|it| it.takes_uploads),
    Step::new("fill-history", 1, deploying::fill_history, &[]).only_if(|it| it.takes_uploads),
    Step::new("canary", 4, deploying::canary, &[]).only_if(|it| it.takes_uploads),
    Step::new("refused-canary", 3, deploying::refused_canary, &[Interrupts])
        .only_if(|it| it.takes_uploads && can_refuse_events(it))
        .alone_if(|_| true),
    Step::new("kill-during-deploy", 2, deploying::kill_during_deploy, &[Interrupts])
        .only_if(|it| it.takes_uploads)
        .alone_if(|_| true),
];

/// The first round of some runs. Hosts know each other's messages only if they share a store.
pub(crate) const CHECK_HEALTH: Step = Step::new("health", 0, health::fail_and_recover, &[])
    .only_if(|it| (it.is_on("embedded") || it.is_on("pgmq")) && (it.hosts == 1 || it.shares_store));

/// An early round of some runs. In a later one, the hosts could still be recovering from a fault.
pub(crate) const RESTART_HOSTS: Step =
    Step::new("restart-hosts", 0, delays::restart_hosts, &[Interrupts])
        .only_if(|it| it.retry_limit != RetryLimit::Deliveries(1));

/// Each of these is an additional round of some runs. It comes before the rounds with faults.
pub(crate) const EXTRAS: &[Step] = &[
    Step::new("lose-group", 0, faults::lose_group, &[Releases]).only_if(Features::starts_at_latest),
    Step::new("outlast-retention", 0, delays::outlast_retention, &[])
        .only_if(|it| it.is_on("sqs") && it.has_existing_queues),
];

/// An additional round of some runs.
pub(crate) const RENAME_SUBSCRIPTION: Step =
    Step::new("rename-subscription", 0, operating::rename_subscription, &[Releases, Releases]);

/// An additional round of some runs. Messages are released at both reloads, and at the quota.
pub(crate) const USE_UP_QUOTA: Step =
    Step::new("use-up-quota", 0, operating::use_up_quota, &[Releases, Releases, Releases]);

/// Runs `pumphouse check --connect` in addition to the other steps of one round.
pub(crate) const REHEARSE: Step = Step::new("rehearse", 0, operating::rehearse, &[]);

/// The last step of every run, when the sources are empty.
pub(crate) const FINISH: Step = Step::new("finish", 0, finish, &[]);

pub(crate) struct Step {
    pub(crate) name: &'static str,
    /// How often it is chosen, relative to the others in its list.
    pub(crate) weight: u32,
    pub(crate) run: fn(&Run<'_>, &mut StdRng),
    /// An effect is listed as often as it can meet one message, such as once for each reload.
    pub(crate) effects: &'static [Effect],
    pub(crate) applies: fn(&Features) -> bool,
    /// Whether its round has no additional fault.
    pub(crate) runs_alone: fn(&Features) -> bool,
}

impl Step {
    const fn new(
        name: &'static str,
        weight: u32,
        run: fn(&Run<'_>, &mut StdRng),
        effects: &'static [Effect],
    ) -> Self {
        Self { name, weight, run, effects, applies: |_| true, runs_alone: |_| false }
    }

    const fn only_if(self, applies: fn(&Features) -> bool) -> Self {
        Self { applies, ..self }
    }

    const fn alone_if(self, runs_alone: fn(&Features) -> bool) -> Self {
        Self { runs_alone, ..self }
    }
}

fn has_network(features: &Features) -> bool {
    !features.is_on("embedded")
}

fn is_rabbitmq_cluster(features: &Features) -> bool {
    features.is_on("rabbitmq") && features.has_three_servers
}

fn can_refuse_events(features: &Features) -> bool {
    features.is_on("sqs") && features.publishes
}

/// Whether a redrive or discard leases its dead letters for long. If a fault interrupted such a
/// job, the next job would have to wait five minutes.
fn has_long_job_leases(features: &Features) -> bool {
    features.is_on("rocketmq")
}

/// What the operator remembers from one step to the next.
#[derive(Default)]
pub(crate) struct OperatorState {
    secret_rotations: usize,
    role_rotations: usize,
    /// The versions that were built so far, by digest.
    versions: BTreeMap<String, u32>,
    /// The number and the handler of each dead letter that was seen, by its id.
    dead_letters: BTreeMap<String, (usize, Option<String>)>,
}

/// Starts the hosts, and gives them their handlers.
pub(crate) fn set_up(run: &Run<'_>) {
    operating::write_secret(run);
    operating::write_database_urls(run);
    deploying::write_files(run);
    run.write_configuration();
    let _ = run.machines[0].command(&["check"], "").ok();

    thread::scope(|scope| {
        for machine in &run.machines {
            scope.spawn(|| machine.start());
        }
    });
    if run.features.shares_store {
        run.databases().record_key_history();
    }
    deploying::upload_all(run);
    wait_until_working(run);
}

fn finish(run: &Run<'_>, random: &mut StdRng) {
    wait_until_working(run);
    dead_letters::redrive_the_rest(run, random);
    deploying::check_stored_versions(run);
    record_usage(run);
    run.journal.lock().is_complete = true;
}

/// Reads how many calls of the neighbour's tenant the stores have counted.
fn record_usage(run: &Run<'_>) {
    let stores = if run.features.shares_store { 1 } else { run.machines.len() };
    let calls = run.machines.iter().take(stores).map(|machine| {
        let usage = machine.get("/v1/usage?tenant=globex&since=2020-01-01");
        usage["tenants"][0]["calls"].as_u64().unwrap_or_default() as usize
    });
    run.journal.lock().metered_calls = calls.sum();
}

fn wait_until_working(run: &Run<'_>) {
    for machine in &run.machines {
        if !happens_within(RECOVERY_TIMEOUT, || machine.is_working()) {
            let status = machine.get("/status?local=true").to_string();
            run.report(Promise::Deploying, "a host doesn't work", status);
        }
    }
}
