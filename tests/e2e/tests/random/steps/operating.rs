//! Steps of the random test in which the operator changes the configuration, secrets and state of
//! running hosts.

use std::thread::sleep;

use jiff::Timestamp;
use pumphouse_e2e::{Signal, TIMEOUT, run_within};
use pumphouse_test_brokers::unique;
use rand::rngs::StdRng;

use super::{deploying, wait_until_working};
use crate::brokers::Queue;
use crate::common::{RECOVERY_TIMEOUT, happens_within, sleep_ms, write_atomically};
use crate::config::TEMPORARY_TENANT;
use crate::features::SHORT_TTL;
use crate::journal::{Period, Promise};
use crate::machine::Machine;
use crate::run::Run;

/// The duration of the slow call. It is longer than the checker lets the neighbour's messages wait,
/// so the run fails if a reload waits for this call.
const SLOW_CALL_MS: u64 = 15_000;
/// The length of the first secret. Each rotation adds a letter.
const SECRET_LENGTH: usize = 16;

/// A tenant publishes test messages through a host's admin API. With a shared store, another host
/// may have created the tenant's token.
pub(super) fn send_test_messages(run: &Run<'_>, random: &mut StdRng) {
    let machine = run.any_machine(random);
    let issuer = if run.features.shares_store { run.any_machine(random) } else { machine };
    // On Pub/Sub, the test has its own subscription of the topic, to count messages. A host refuses
    // a tenant's test messages if the topic has another reader. Use the operator's token there.
    let token = match run.features.is_on("pubsub") {
        true => Some(machine.env.token()),
        false => create_tenant_token(run, issuer),
    };
    let Some(token) = token else { return };

    for _ in 0..3 {
        let message = run.sender.lock().add_unconfirmed(Queue::Sibling);
        let mut command = machine.env.pumphouse(&["publish", "sibling", "--body", &message.text()]);
        command.env("PUMPHOUSE_URL", machine.env.admin()).env("PUMPHOUSE_TOKEN", &token);
        let is_confirmed = run.expect_success(|| run_within(RECOVERY_TIMEOUT, &mut command, ""));
        run.sender.lock().messages[message.body.number].is_confirmed = is_confirmed;
    }
}

fn create_tenant_token(run: &Run<'_>, issuer: &Machine) -> Option<String> {
    let name = format!("acme/{}", unique("laptop"));
    let mut token = String::new();
    let has_token = run.expect_success(|| {
        let output = issuer.command(&["tokens", "create", &name, "--role", "deploy"], "");
        output.stdout.trim().clone_into(&mut token);
        output
    });
    has_token.then_some(token)
}

/// Runs `check --connect`. It must disturb no running host, and must never report an outage as an
/// error in the configuration.
pub(super) fn rehearse(run: &Run<'_>, random: &mut StdRng) {
    const CONFIGURATION_ERROR: i32 = 78;
    run.expect_success(|| {
        let output = run.any_machine(random).command(&["check", "--connect"], "");
        // The step `empty-store` drops the store's database for a moment, which rightly counts as
        // an error in the configuration.
        let lacks_store = run.plan.has("empty-store") && output.stdout.contains("host.store: data");
        if output.code == CONFIGURATION_ERROR && !lacks_store {
            run.report(
                Promise::Deploying,
                "a rehearsal refused valid queues",
                format!("{output:?}"),
            );
        }
        output
    });
}

/// Changes the limits of both tenants.
pub(super) fn reload(run: &Run<'_>, _: &mut StdRng) {
    // A host that restarts meanwhile reads the new file instead of reloading it.
    let loads = |machine: &Machine| {
        (machine.env.logs().len(), machine.log().matches("\"configuration reloaded\"").count())
    };
    let before: Vec<_> = run.machines.iter().map(|it| (loads(it), it.is_running())).collect();

    run.revision.lock().number += 1;
    run.write_configuration();
    run.machines.iter().for_each(|machine| machine.signal(Signal::HUP));

    for (machine, (before, was_running)) in run.machines.iter().zip(before) {
        if was_running && !happens_within(TIMEOUT, || loads(machine) != before) {
            run.report(Promise::Deploying, "a host didn't reload", machine.env.admin());
        }
    }
}

/// Reloads while a slow call runs. The checker notices if the call is aborted, or if the neighbour
/// waits for it.
pub(super) fn reload_during_slow_call(run: &Run<'_>, random: &mut StdRng) {
    run.sender.lock().send_good(&*run.broker, Queue::Sibling, SLOW_CALL_MS);
    sleep_ms(1_000);
    reload(run, random);
    sleep_ms(SLOW_CALL_MS);
}

pub(super) fn rename(run: &Run<'_>, random: &mut StdRng) {
    run.revision.lock().renames += 1;
    reload(run, random);
    wait_until_working(run);
}

/// Renames the subscription of the orders for a while. No excuse covers this, so its marks, its
/// handlers' states and its dead letters must follow it.
pub(super) fn rename_subscription(run: &Run<'_>, random: &mut StdRng) {
    for has_renamed_orders in [true, false] {
        run.revision.lock().has_renamed_orders = has_renamed_orders;
        reload(run, random);
        wait_until_working(run);
        sleep_ms(1_500);
    }
}

/// Lowers the quota of the orders' tenant until a host has stopped their subscription, and then
/// raises it again.
pub(super) fn use_up_quota(run: &Run<'_>, random: &mut StdRng) {
    run.revision.lock().has_tiny_quota = true;
    reload(run, random);
    let has_stopped =
        |it: &Machine| it.status_of("subscriptions", "orders")["condition"] == "over-limit";
    if !happens_within(RECOVERY_TIMEOUT, || run.machines.iter().any(has_stopped)) {
        run.report(Promise::Results, "a used-up quota stops nothing", String::new());
    }
    sleep_ms(1_500);

    run.revision.lock().has_tiny_quota = false;
    reload(run, random);
    wait_until_working(run);
}

/// Adds a third tenant with a setting, removes it, and erases it.
pub(super) fn erase_tenant(run: &Run<'_>, random: &mut StdRng) {
    let machine = run.any_machine(random);
    // The store may still be recovering from the previous round.
    let retry = |arguments: &[&str]| {
        let succeeds = || machine.command(arguments, "").code == 0;
        assert!(happens_within(RECOVERY_TIMEOUT, succeeds), "{:?}", machine.command(arguments, ""));
    };

    run.revision.lock().has_temporary_tenant = true;
    reload(run, random);
    retry(&["settings", "set", "REGION", "eu", "--handler", &format!("{TEMPORARY_TENANT}/idle")]);

    run.revision.lock().has_temporary_tenant = false;
    reload(run, random);
    retry(&["tenants", "erase", TEMPORARY_TENANT]);
}

pub(super) fn pause(run: &Run<'_>, random: &mut StdRng) {
    let machines = match run.features.shares_store {
        true => std::slice::from_ref(run.any_machine(random)),
        false => &run.machines,
    };
    let send = |command: &str| {
        machines.iter().all(|it| run.expect_success(|| it.command(&[command, "orders"], "")))
    };

    let is_paused = send("pause");
    let paused_at = Timestamp::now();
    sleep_ms(1_500);
    if is_paused {
        run.journal.lock().pauses.push(Period::since(paused_at));
    }
    assert!(happens_within(RECOVERY_TIMEOUT, || send("resume")), "can't resume");
}

/// Replaces the operator's secret. Waits until a handler has seen the new one on every host that
/// gets messages.
pub(super) fn rotate_secret(run: &Run<'_>, _: &mut StdRng) {
    run.operator.lock().secret_rotations += 1;
    let field = format!(r#"\"secret_length\":{},"#, write_secret(run));

    let idle_hosts = run.machines.len().saturating_sub(run.broker.max_busy_hosts());
    let mut waiting = Vec::from_iter(&run.machines);
    let has_arrived = happens_within(RECOVERY_TIMEOUT, || {
        waiting.retain(|machine| !machine.recent_log().contains(&field));
        waiting.len() <= idle_hosts
    });
    if !has_arrived {
        for machine in waiting {
            run.report(Promise::Deploying, "a rotated secret didn't arrive", machine.env.admin());
        }
    }
}

/// Writes the current secret on every machine, and returns its length. Handlers log only that
/// length, because the log would mask the value.
pub(super) fn write_secret(run: &Run<'_>) -> usize {
    let length = SECRET_LENGTH + run.operator.lock().secret_rotations;
    for machine in &run.machines {
        write_atomically(&machine.env.path("secret"), "z".repeat(length));
    }
    length
}

/// Switches each handler to its other database role, and locks the old role out.
pub(super) fn rotate_role(run: &Run<'_>, _: &mut StdRng) {
    let execute = |statements: &str| {
        let ledger = &run.databases().ledger;
        assert!(happens_within(RECOVERY_TIMEOUT, || ledger.try_execute(statements).is_ok()));
    };

    let old = run.operator.lock().role_rotations % 2;
    for handler in run.features.handlers_with_database {
        execute(&format!("ALTER ROLE {handler}_{} LOGIN", 1 - old));
    }
    run.operator.lock().role_rotations += 1;
    write_database_urls(run);

    for handler in run.features.handlers_with_database {
        execute(&format!("ALTER ROLE {handler}_{old} NOLOGIN"));
    }
    execute("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename <> 'postgres'");
}

pub(super) fn write_database_urls(run: &Run<'_>) {
    for handler in run.features.handlers_with_database {
        let url = run.databases().handler_url(handler, run.operator.lock().role_rotations);
        for machine in &run.machines {
            write_atomically(&machine.env.path(&format!("{handler}.url")), &url);
        }
    }
}

/// Waits until the host has forgotten all handled deduplication keys, and sends new orders with
/// some of those keys.
pub(super) fn reuse_keys(run: &Run<'_>, _: &mut StdRng) {
    let mut sender = run.sender.lock();
    if run.wait_for_depth(Queue::Orders, 0) {
        sleep(SHORT_TTL);
        sleep_ms(1_500);
        sender.reuse_keys(&*run.broker);
        run.wait_for_depth(Queue::Orders, 0);
    }
}

/// Replaces the store by an empty database. A little later, the tenants upload everything again.
pub(super) fn empty_store(run: &Run<'_>, _: &mut StdRng) {
    let databases = run.databases();
    let name = databases.store.url.rsplit('/').next().unwrap();
    databases.ledger.execute(&format!("DROP DATABASE \"{name}\" WITH (FORCE)"));
    databases.ledger.execute(&format!("CREATE DATABASE \"{name}\""));

    sleep_ms(6_000);
    deploying::upload_all(run);
}
