//! Steps of the random test in which the tenants deploy, roll back and try canaries. After each
//! step, the test must know which version is active. If a failed command leaves that unclear, the
//! tenant deploys again.

use std::collections::BTreeSet;
use std::{fs, thread};

use jiff::Timestamp;
use pumphouse_e2e::{Output, digest, run_within};
use pumphouse_test_brokers::unique;
use rand::RngExt;
use rand::rngs::StdRng;
use serde_json::Value;

use super::component;
use crate::common::{RECOVERY_TIMEOUT, happens_within, one_of, sleep_ms, write_atomically};
use crate::journal::{Effect, HandlerChange, Period, Promise};
use crate::machine::Machine;
use crate::protocol::{FIRST_BROKEN_VERSION, setting_of};
use crate::run::Run;

const CANARY: [&str; 8] =
    ["--canary", "50%", "--min-time", "4s", "--min-messages", "5", "--timeout", "10s"];

/// The padding of a large component. It takes several chunks in the store, and its upload takes
/// long enough to be interrupted.
const LARGE_BYTES: usize = 4 << 20;

/// A host allows 30 deployments in a minute.
const DEPLOY_INTERVAL_MS: u64 = 2_000;

/// The documented limits of a handler's history: how many entries and how many components it keeps.
const MAX_ENTRIES: usize = 50;
const MAX_COMPONENTS: usize = 10;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Good,
    /// A version that differs from others only in its bundled files, not in its code.
    SameCode,
    /// A version that a host must compile, because its random number is unlikely to be in the cache
    /// that all runs share.
    Uncompiled,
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
        let serial = versions.len() + 1;
        let (number, padding) = match kind {
            Kind::Good => (serial as u32, 0),
            Kind::SameCode => (0, serial * 1024),
            Kind::Uncompiled => (rand::random_range(2_000..FIRST_BROKEN_VERSION), 0),
            Kind::Large => (serial as u32, LARGE_BYTES),
            Kind::Broken => (FIRST_BROKEN_VERSION, serial * 1024),
        };

        let file = run.machines[0].env.path(&format!("version-{serial}.wasm"));
        fs::write(&file, component::build(number, padding)).unwrap();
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
    /// `None` stands for the operator's token.
    token: Option<&'a str>,
}

impl<'a> Tenant<'a> {
    fn choose(run: &'a Run<'a>, random: &mut StdRng) -> Self {
        Self {
            run,
            machine: run.any_machine(random),
            handler: one_of(random, run.features.handlers),
            token: None,
        }
    }

    fn command(&self, arguments: &[&str], input: &str) -> Output {
        let name = self.run.name_of(self.handler);
        let mut command = self.machine.env.pumphouse(arguments);
        if let Some(token) = self.token {
            command.env("PUMPHOUSE_URL", self.machine.env.admin()).env("PUMPHOUSE_TOKEN", token);
        }
        run_within(RECOVERY_TIMEOUT, command.args(["--handler", &name]), input)
    }

    /// Runs a command that should activate this version, and records the result.
    ///
    /// Each version of the handler expects a setting that no other version uses. For a `deploy`,
    /// this function first sets that setting, and afterwards removes those of all other versions.
    /// So a rollback works only if it restores the old version's setting.
    fn change(&self, version: &Version, arguments: &[&str]) -> Output {
        let (is_upload, setting) = (arguments[0] == "deploy", setting_of(version.number));
        if is_upload {
            // Use `--force` and retry, because this host may still be compiling the version of an
            // interrupted deployment.
            self.retry_until_success(|| {
                self.command(&["settings", "set", &setting, "", "--force"], "")
            });
        }

        let began = Timestamp::now();
        let output = self.command(arguments, "");
        self.record(Some(version.number), began, output.code == 0);

        for machine in self.run.machines.iter().filter(|_| output.code == 0) {
            let status = machine.status_of("handlers", &self.run.name_of(self.handler));
            // A host that has just restarted may have no version yet.
            if status["digest"].as_str().is_some_and(|it| !it.is_empty() && it != version.digest) {
                self.run.suspect(
                    Effect::Isolates,
                    began,
                    "a command succeeded before all hosts ran its version",
                    status.to_string(),
                );
            }
        }

        if is_upload && output.code == 0 {
            self.unset_all_but(&setting);
        }
        output
    }

    /// Removes all settings except `kept`. Ignores failures, which a fault may cause, because the
    /// next upload tries again.
    fn unset_all_but(&self, kept: &str) {
        let history = self.history();
        for name in history["settings"].as_object().unwrap().keys().filter(|name| *name != kept) {
            let _ = self.command(&["settings", "unset", name], "");
        }
    }

    fn record(&self, version: Option<u32>, began: Timestamp, is_confirmed: bool) {
        let (handler, period) = (self.handler, Period::since(began));
        let change = HandlerChange { handler, version, period, is_confirmed };
        self.run.journal.lock().versions.push(change);
    }

    /// Repeats the command until it succeeds.
    fn deploy(&self, version: &Version) {
        self.retry_until_success(|| self.change(version, &["deploy", &version.file]));
    }

    fn deploy_new(&self) -> Version {
        let version = Version::build(self.run, Kind::Good);
        self.deploy(&version);
        version
    }

    fn retry_until_success(&self, command: impl Fn() -> Output) {
        let has_succeeded = happens_within(RECOVERY_TIMEOUT, || {
            let has_succeeded = self.run.expect_success(&command);
            sleep_ms(if has_succeeded { 0 } else { DEPLOY_INTERVAL_MS });
            has_succeeded
        });
        assert!(has_succeeded, "{:?}", self.run.journal.lock().suspicions.last());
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

    /// Runs `rollback` although the bad version has already been rolled back, as somebody in a
    /// hurry might. That must change nothing.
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
        let began = Timestamp::now();
        let output = self.change(version, &[&["deploy", &version.file], &CANARY[..]].concat());
        let has_failed = output.stderr.contains("the canary was rolled back");

        if is_bad && output.code == 0 {
            self.run.report(Promise::Deploying, "a failing canary was promoted", output.stdout);
            self.deploy_new();
        } else if has_failed {
            if !is_bad && !output.stderr.contains("deadline") {
                self.run.suspect(
                    Effect::Interrupts,
                    began,
                    "a good canary was rolled back",
                    output.stderr,
                );
            }
            self.roll_back_again();
        } else if output.code != 0 {
            // The command has ended without a verdict, for example because the canary got too few
            // messages behind a backlog. Deploy a new version to end the canary. If the verdict
            // comes during that deployment, the host refuses it as a conflict, so try again.
            let next = Version::build(self.run, Kind::Good);
            if self.change(&next, &["deploy", &next.file]).code != 0 {
                self.deploy(&next);
            }
        }
    }
}

pub(super) fn write_files(run: &Run<'_>) {
    for machine in &run.machines {
        for handler in run.all_handlers() {
            fs::write(machine.env.path(&format!("{handler}.wasm")), component::build(0, 0))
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
            let tenant = Tenant { run, machine: &run.machines[0], handler, token: None };
            scope.spawn(move || {
                tenant.retry_until_success(|| {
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
    let bad = tenant.deploy_new();

    let arguments: &[&str] =
        if random.random_bool(0.6) { &["rollback"] } else { &["rollback", &good.digest] };
    let mut has_succeeded = run.expect_success(|| tenant.change(&good, arguments));
    if has_succeeded && random.random_bool(0.3) {
        // Somebody tries the bad version again, and regrets it.
        let activate = ["rollback", &bad.digest, "--force"];
        has_succeeded = run.expect_success(|| tenant.change(&bad, &activate))
            && run.expect_success(|| tenant.change(&good, arguments));
    }
    if has_succeeded {
        tenant.roll_back_again();
    } else {
        tenant.deploy_new();
    }
}

/// Deploys more versions than a handler's history keeps. Then rolls back to the oldest that is
/// left, with a tenant's token that another host may have created.
pub(super) fn fill_history(run: &Run<'_>, random: &mut StdRng) {
    let tenant = Tenant::choose(run, random);
    let mut versions = Vec::new();
    for _ in 0..=MAX_COMPONENTS {
        versions.push(Version::build(run, Kind::SameCode));
        tenant.deploy(versions.last().unwrap());
        sleep_ms(DEPLOY_INTERVAL_MS);
    }

    let name = format!("acme/{}", unique("ci"));
    let token =
        run.any_machine(random).command(&["tokens", "create", &name, "--role", "deploy"], "");
    let tenant = Tenant { token: Some(token.stdout.trim()), ..tenant };
    let oldest = tenant.history()["entries"][0].take();
    let version =
        versions.iter().find(|it| oldest["digest"] == *it.digest).expect("a recent version");
    if !run.expect_success(|| tenant.change(version, &["rollback", &oldest["number"].to_string()]))
    {
        Tenant { token: None, ..tenant }.deploy_new();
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
    let tenant = Tenant::choose(run, random);
    let (name, kind) =
        (run.name_of(tenant.handler), one_of(random, &[Kind::Uncompiled, Kind::Large]));
    let version = Version::build(run, kind);
    let victim = if kind == Kind::Large { tenant.machine } else { run.any_machine(random) };

    let partial_sizes = 1 << 20..LARGE_BYTES as u64;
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
            // Sometimes the machine also loses its state folder, and with it the compiled code.
            fs::remove_dir_all(victim.env.path("state")).unwrap();
        }
        victim.start();
        command.join().unwrap()
    });

    if output.code != 0 {
        // The deployment may fail if its own host was killed, or if a request to the store timed
        // out on a busy machine. The death of another host must not make it fail.
        if !std::ptr::eq(victim, tenant.machine) && !output.stderr.contains("store") {
            let what = "the death of another host made a deployment fail";
            run.report(Promise::Deploying, what, output.stderr);
        }
        tenant.deploy_new();
    }
}

/// Checks that every host runs the last confirmed version, and has no other file, not even a part
/// of an upload. Also checks that the store keeps only the components that are still in the
/// handler's history.
pub(super) fn check_stored_versions(run: &Run<'_>) {
    for handler in run.all_handlers().into_iter().filter(|_| run.features.takes_uploads) {
        let history = Tenant { run, machine: &run.machines[0], handler, token: None }.history();
        let (name, active) = (run.name_of(handler), history["desired"]["active"].as_str().unwrap());

        let is_confirmed =
            |change: &&HandlerChange| change.handler == handler && change.is_confirmed;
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
