//! The tenants deploy, roll back and try canaries. After each step, the test knows which version is
//! active: if a command leaves that open, the tenant deploys again.

use std::collections::BTreeSet;
use std::{fs, thread};

use jiff::Timestamp;
use pumphouse_e2e::{Output, digest};
use rand::RngExt;
use rand::rngs::StdRng;
use serde_json::Value;

use super::component::{self, PADDING_BYTES};
use crate::common::{RECOVERY_TIMEOUT, happens_within, one_of, sleep_ms, write_atomically};
use crate::journal::{Period, Promise, VersionChange};
use crate::machine::Machine;
use crate::protocol::FIRST_BROKEN_VERSION;
use crate::run::Run;

const CANARY: [&str; 8] =
    ["--canary", "50%", "--min-time", "4s", "--min-messages", "5", "--timeout", "10s"];

/// The documented limits of a history.
const MAX_ENTRIES: usize = 50;
const MAX_COMPONENTS: usize = 10;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Good,
    Large,
    Broken,
}

struct Version {
    number: u32,
    file: String,
    digest: String,
}

impl Version {
    fn build(run: &Run<'_>, kind: Kind) -> Self {
        let versions = &mut run.operator.lock().versions;
        let first = if kind == Kind::Broken { FIRST_BROKEN_VERSION } else { 1 };
        let number = first + versions.len() as u32;

        let file = run.machines[0].env.path(&format!("version-{number}.wasm"));
        fs::write(&file, component::build(number, kind == Kind::Large)).unwrap();
        let digest = digest(&file);
        versions.insert(digest.clone(), number);
        Self { number, file: file.display().to_string(), digest }
    }
}

/// Sends the commands for one handler to one host.
struct Tenant<'a> {
    run: &'a Run<'a>,
    machine: &'a Machine,
    handler: &'static str,
}

impl<'a> Tenant<'a> {
    fn choose(run: &'a Run<'a>, random: &mut StdRng) -> Self {
        Self {
            run,
            machine: run.any_machine(random),
            handler: one_of(random, run.features.handlers),
        }
    }

    fn command(&self, arguments: &[&str], input: &str) -> Output {
        let name = self.run.name_of(self.handler);
        self.machine.command(&[arguments, &["--handler", &name]].concat(), input)
    }

    /// Runs a command that should activate this version, and records the result.
    fn change(&self, version: &Version, arguments: &[&str]) -> Output {
        let began = Timestamp::now();
        let output = self.command(arguments, "");
        self.record(Some(version.number), began, output.code == 0);
        output
    }

    fn record(&self, version: Option<u32>, began: Timestamp, is_confirmed: bool) {
        let (handler, period) = (self.handler, Period::since(began));
        let change = VersionChange { handler, version, period, is_confirmed };
        self.run.journal.lock().versions.push(change);
    }

    /// Repeats the command until it succeeds.
    fn deploy(&self, version: &Version) {
        self.insist(|| self.change(version, &["deploy", &version.file]));
    }

    fn deploy_new(&self) -> Version {
        let version = Version::build(self.run, Kind::Good);
        self.deploy(&version);
        version
    }

    fn insist(&self, command: impl Fn() -> Output) {
        let has_succeeded = happens_within(RECOVERY_TIMEOUT, || {
            let has_succeeded = self.run.expect_success(&command);
            // A host allows 30 deployments in a minute.
            sleep_ms(if has_succeeded { 0 } else { 2_000 });
            has_succeeded
        });
        assert!(has_succeeded, "{:?}", self.run.journal.lock().failed_commands.last());
    }

    fn history(&self) -> Value {
        let path = format!("/v1/handlers/{}/versions", self.run.name_of(self.handler));
        let mut history = Value::Null;
        let has_answer = happens_within(RECOVERY_TIMEOUT, || {
            history = self.machine.get(&path);
            history["entries"].is_array()
        });
        assert!(has_answer, "{path}: {history}");
        history
    }

    /// Somebody in a hurry runs `rollback` after the bad version is gone. That must change nothing.
    fn roll_back_again(&self) {
        let (before, began) = (self.history(), Timestamp::now());
        let output = self.command(&["rollback"], "");
        if self.history()["desired"]["active"] != before["desired"]["active"] {
            let what = "a second rollback changed the version again";
            self.run.report(Promise::Deploying, what, output.stdout);
            self.record(None, began, false);
            self.deploy_new();
        }
    }

    fn try_canary(&self, version: &Version, is_bad: bool) {
        let output = self.change(version, &[&["deploy", &version.file], &CANARY[..]].concat());
        let has_failed = output.stderr.contains("the canary was rolled back");

        if is_bad && output.code == 0 {
            self.run.report(Promise::Deploying, "a failing canary was promoted", output.stdout);
            self.deploy_new();
        } else if has_failed {
            self.roll_back_again();
        } else if output.code != 0 {
            self.deploy_new();
        }
    }
}

pub(super) fn write_files(run: &Run<'_>) {
    for machine in &run.machines {
        for handler in run.all_handlers() {
            fs::write(machine.env.path(&format!("{handler}.wasm")), component::build(0, false))
                .unwrap();
        }
    }
}

pub(super) fn replace_file(run: &Run<'_>, random: &mut StdRng) {
    let (handler, version) =
        (one_of(random, run.features.handlers), Version::build(run, Kind::Good));
    for machine in &run.machines {
        write_atomically(
            &machine.env.path(&format!("{handler}.wasm")),
            fs::read(&version.file).unwrap(),
        );
    }

    for machine in &run.machines {
        let status = || machine.status_of("handlers", &run.name_of(handler));
        if !happens_within(RECOVERY_TIMEOUT, || status()["digest"] == *version.digest) {
            run.report(Promise::Deploying, "a new file didn't take over", status().to_string());
        }
    }
}

/// Gives each handler its secret, and then a version.
pub(super) fn upload_all(run: &Run<'_>) {
    if !run.features.takes_uploads {
        return;
    }

    let version = &Version::build(run, Kind::Good);
    thread::scope(|scope| {
        for handler in run.all_handlers() {
            let tenant = Tenant { run, machine: &run.machines[0], handler };
            scope.spawn(move || {
                tenant.insist(|| {
                    tenant.command(&["secrets", "set", "TENANT_SECRET"], "yyyyyyyyyyyy")
                });
                tenant.deploy(version);
            });
        }
    });
}

/// Both tenants deploy concurrently.
pub(super) fn deploy(run: &Run<'_>, random: &mut StdRng) {
    let neighbour = Tenant { handler: "neighbour", ..Tenant::choose(run, random) };
    thread::scope(|scope| {
        scope.spawn(|| neighbour.deploy_new());
        Tenant::choose(run, random).deploy_new();
    });
}

pub(super) fn roll_back(run: &Run<'_>, random: &mut StdRng) {
    let tenant = Tenant::choose(run, random);
    let good = tenant.deploy_new();
    tenant.deploy_new();

    let arguments: &[&str] =
        if random.random_bool(0.6) { &["rollback"] } else { &["rollback", &good.digest] };
    if run.expect_success(|| tenant.change(&good, arguments)) {
        tenant.roll_back_again();
    } else {
        tenant.deploy_new();
    }
}

pub(super) fn canary(run: &Run<'_>, random: &mut StdRng) {
    let kind = one_of(random, &[Kind::Good, Kind::Broken]);
    Tenant::choose(run, random).try_canary(&Version::build(run, kind), kind == Kind::Broken);
}

/// The canary's calls succeed, but the broker refuses their events.
pub(super) fn refused_canary(run: &Run<'_>, random: &mut StdRng) {
    let version = Version::build(run, Kind::Good);
    run.broker.refuse_events(format!("\"version\":{},", version.number));
    Tenant::choose(run, random).try_canary(&version, true);
    run.broker.repair();
}

/// Kills a host while it receives or compiles a version.
pub(super) fn kill_during_deploy(run: &Run<'_>, random: &mut StdRng) {
    let (tenant, victim) = (Tenant::choose(run, random), run.any_machine(random));
    let (name, kind) = (run.name_of(tenant.handler), one_of(random, &[Kind::Good, Kind::Large]));
    let version = Version::build(run, kind);

    let partial_sizes = 1 << 20..PADDING_BYTES as u64;
    let is_moment = || match kind {
        Kind::Large => {
            victim.component_files(&name).iter().any(|(_, size)| partial_sizes.contains(size))
        }
        _ => victim.status_of("handlers", &name)["compiling"].is_string(),
    };

    let output = thread::scope(|scope| {
        let command = scope.spawn(|| tenant.change(&version, &["deploy", &version.file]));
        while !command.is_finished() && !is_moment() {
            sleep_ms(10);
        }

        victim.kill();
        if run.features.shares_store && !run.features.is_on("embedded") && random.random_bool(0.5) {
            victim.env.wipe_state();
        }
        victim.start();
        command.join().unwrap()
    });

    if output.code != 0 {
        // On a busy machine, requests to the store can time out.
        if !std::ptr::eq(victim, tenant.machine) && !output.stderr.contains("state store") {
            let what = "the death of another host made a deployment fail";
            run.report(Promise::Deploying, what, output.stderr);
        }
        tenant.deploy_new();
    }
}

/// Every host runs the last confirmed version, and has no other file, not even a part of an upload.
/// The store keeps only the components of a short history.
pub(super) fn check_stored_versions(run: &Run<'_>) {
    for handler in run.all_handlers().into_iter().filter(|_| run.features.takes_uploads) {
        let history = Tenant { run, machine: &run.machines[0], handler }.history();
        let (name, active) = (run.name_of(handler), history["desired"]["active"].as_str().unwrap());

        let is_confirmed =
            |change: &&VersionChange| change.handler == handler && change.is_confirmed;
        let confirmed = run.journal.lock().versions.iter().rfind(is_confirmed).unwrap().version;
        if confirmed != Some(run.operator.lock().versions[active]) {
            run.report(Promise::Deploying, "the last deployment isn't active", history.to_string());
        }

        for machine in &run.machines {
            let is_tidy = happens_within(RECOVERY_TIMEOUT, || {
                let files = machine.component_files(&name).into_iter().map(|(file, _)| file);
                machine.status_of("handlers", &name)["digest"] == active
                    && files.eq([format!("{active}.wasm"), "last-run".to_owned()])
            });
            if !is_tidy {
                let files = format!("{:?}", machine.component_files(&name));
                run.report(
                    Promise::Deploying,
                    "a host has other versions than the active one",
                    files,
                );
            }
        }

        if !is_store_tidy(run, &name, history["entries"].as_array().unwrap()) {
            run.report(
                Promise::Deploying,
                "the store keeps the wrong versions",
                history.to_string(),
            );
        }
    }
}

fn is_store_tidy(run: &Run<'_>, handler: &str, entries: &[Value]) -> bool {
    let named =
        BTreeSet::from_iter(entries.iter().map(|it| it["digest"].as_str().unwrap().to_owned()));
    let query =
        format!("SELECT digest FROM pumphouse.component_chunks WHERE handler = '{handler}'");

    entries.len() <= MAX_ENTRIES
        && named.len() <= MAX_COMPONENTS
        && (!run.features.shares_store
            || BTreeSet::from_iter(run.databases().store.texts(&query)) == named)
}
