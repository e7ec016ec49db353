//! A tenant deploys and rolls back through random hosts, and checks each exit code.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::time::Instant;
use std::{fs, thread};

use jiff::Timestamp;
use pumphouse_e2e::{Output, digest, get_with_token, run, run_within, wait_until};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::Value;

use super::evidence::{Change, Evidence};
use super::kill::{Kill, Moment};
use super::machine::Machine;
use super::{Cluster, HANDLER, component};
use crate::common::RECOVERY_TIMEOUT;

const ROLLBACK_PROBABILITY: f64 = 0.4;
/// New code must be compiled, which takes most of the test's processor time.
const NEW_CODE_PROBABILITY: f64 = 0.25;
/// Ends a run in which commands keep failing, or kills keep missing their moment.
const MAX_EXTRA_COMMANDS: usize = 100;

pub(super) struct Tenant<'a> {
    cluster: &'a Cluster,
    token: String,
    random: StdRng,
    /// The kills that are still to come, the next one last.
    kills: Vec<Kill>,
    /// The number of each version's code, by digest.
    codes: HashMap<String, usize>,
    evidence: Evidence,
}

/// The arguments of a command, and the digest that it must activate.
type Request = (Vec<String>, String);

impl<'a> Tenant<'a> {
    pub(super) fn new(cluster: &'a Cluster, name: &str, index: usize, seed: u32) -> Self {
        let arguments = ["tokens", "create", &format!("{name}/ci"), "--role", "deploy"];
        let output = run(&mut cluster.machines[0].env.pumphouse(&arguments), "").ok();

        let plan = &cluster.plan;
        let mut random = StdRng::seed_from_u64(u64::from(seed) + index as u64);
        let numbers = index * plan.kills..(index + 1) * plan.kills;
        let mut kills: Vec<_> =
            numbers.map(|number| Kill::new(number, plan.last_kill, &mut random)).collect();
        kills.sort_by_key(|kill| Reverse(kill.after));

        Self {
            cluster,
            token: output.stdout.trim().to_owned(),
            random,
            kills,
            codes: HashMap::new(),
            evidence: Evidence { handler: format!("{name}/{HANDLER}"), ..Evidence::default() },
        }
    }

    /// The last command exits with 0, so the tenant knows which version must run in the end.
    pub(super) fn run(mut self) -> Evidence {
        let wanted = self.cluster.plan.changes;
        while self.evidence.confirmed() < wanted || !self.kills.is_empty() || self.has_failed() {
            let (handler, commands) = (&self.evidence.handler, self.evidence.changes.len());
            assert!(commands < wanted + MAX_EXTRA_COMMANDS, "{handler}: {:?}", self.kills);
            self.change();
        }
        self.evidence
    }

    /// Whether the last command has failed. It may still have changed the version.
    fn has_failed(&self) -> bool {
        self.evidence.changes.last().is_some_and(|change| change.confirmed_at.is_none())
    }

    fn change(&mut self) {
        let kill = self.kills.last().copied().filter(|it| it.after <= self.evidence.confirmed());
        let moment = kill.map_or(Moment::Random, |kill| kill.moment);
        let machine = match kill {
            Some(kill) if moment == Moment::Upload => &self.cluster.machines[kill.victim],
            _ => self.cluster.machines.choose(&mut self.random).unwrap(),
        };

        let is_rollback = moment == Moment::Random && self.random.random_bool(ROLLBACK_PROBABILITY);
        let rollback = if is_rollback { self.choose_rollback(machine) } else { None };
        let (arguments, digest) = rollback.unwrap_or_else(|| self.build_version(machine, moment));

        wait_until(RECOVERY_TIMEOUT, "a host", || machine.is_ready_since(Instant::now()));
        let began_at = Timestamp::now();
        let (confirmed_at, killed) = thread::scope(|scope| {
            let command = scope.spawn(|| self.run_command(machine, &arguments, &digest));
            let handler = &self.evidence.handler;
            let killed =
                kill.and_then(|kill| kill.attempt(self.cluster, handler, || command.is_finished()));
            (command.join().unwrap(), killed)
        });

        self.kills.pop_if(|_| killed.is_some_and(|killed| killed.moment == moment));
        self.evidence.kills.extend(killed);
        self.evidence.changes.push(Change {
            is_rollback: arguments[0] == "rollback",
            code: self.codes[&digest],
            digest,
            began_at,
            confirmed_at,
        });
    }

    fn build_version(&mut self, machine: &Machine, moment: Moment) -> Request {
        let is_new = moment == Moment::Compilation || self.random.random_bool(NEW_CODE_PROBABILITY);
        let code = self.codes.values().max().map_or(0, |latest| latest + usize::from(is_new));
        let bytes = component::build(code, self.codes.len(), moment == Moment::Upload);

        let file = machine.env.path(&format!("{}.wasm", self.evidence.handler.replace('/', "-")));
        fs::write(&file, bytes).unwrap();

        let digest = digest(&file);
        self.codes.insert(digest.clone(), code);
        (vec!["deploy".to_owned(), file.display().to_string()], digest)
    }

    /// `None` if the history has only the active version.
    fn choose_rollback(&mut self, machine: &Machine) -> Option<Request> {
        let history = self.read_history(machine);
        let entries = history["entries"].as_array().unwrap().iter();
        let others: Vec<_> =
            entries.filter(|entry| entry["digest"] != history["desired"]["active"]).collect();

        // After a failure, the history may be about to change, and the default with it.
        let (entry, arguments) = if !self.has_failed() && self.random.random_bool(0.5) {
            (others.last()?, vec!["rollback".to_owned()])
        } else {
            let entry = others.choose(&mut self.random)?;
            (entry, vec!["rollback".to_owned(), entry["number"].to_string()])
        };
        Some((arguments, entry["digest"].as_str().unwrap().to_owned()))
    }

    fn read_history(&self, machine: &Machine) -> Value {
        let url = format!("{}/v1/handlers/{}/versions", machine.env.admin(), self.evidence.handler);
        let mut history = None;
        wait_until(RECOVERY_TIMEOUT, "the history", || {
            history = get_with_token(&url, &self.token).filter(|response| response.status == 200);
            history.is_some()
        });
        history.unwrap().json()
    }

    /// Returns the time of its end if it exits with 0.
    fn run_command(
        &self,
        machine: &Machine,
        arguments: &[String],
        digest: &str,
    ) -> Option<Timestamp> {
        let mut command = machine.env.pumphouse(arguments);
        command.args(["--handler", HANDLER]);
        command.env("PUMPHOUSE_URL", machine.env.admin()).env("PUMPHOUSE_TOKEN", &self.token);

        let began = Instant::now();
        let output = run_within(RECOVERY_TIMEOUT, &mut command, "");
        let ended_at = Timestamp::now();

        if output.code == 0 {
            self.check_success(digest, began, &output);
            Some(ended_at)
        } else {
            self.check_failure(machine, began, &output);
            None
        }
    }

    /// Every host runs the version. Only a host that was killed meanwhile may have none yet.
    fn check_success(&self, digest: &str, began: Instant, output: &Output) {
        for machine in &self.cluster.machines {
            let status = machine.status_of(&self.evidence.handler);
            let running = status["digest"].as_str().unwrap_or_default();
            assert!(
                running == digest || (running.is_empty() && !machine.is_ready_since(began)),
                "exit code 0, but {} doesn't run {digest}: {status}\n{output:#?}",
                machine.env.admin(),
            );
        }
    }

    /// The death of another host is no reason to fail.
    fn check_failure(&self, machine: &Machine, began: Instant, output: &Output) {
        let was_killed = !machine.is_ready_since(began);
        // On a busy machine, requests to the database can time out or finish late.
        let was_store_slow = output.stderr.contains("state store")
            || (self.has_failed() && output.stderr.contains("finished first"));
        assert!(output.code == 1 && (was_killed || was_store_slow), "{output:#?}");
    }
}
