//! Checks how much a tenant may store, and what remains of its data when it is reset, removed or
//! erased.

use std::collections::BTreeSet;

use pumphouse_e2e::script::{done, hang_once, reject};
use pumphouse_e2e::{
    Host, Output, Signal, TIMEOUT, TestEnv, get, get_with_token, guest, run, workers_of,
};

use crate::support::common::work;
use crate::tenants::tokens::create_token;

pumphouse_e2e::tests! {
    the_tokens_of_a_removed_tenant_never_work_again,
    a_later_tenant_gets_nothing_of_an_erased_one,
    a_later_tenant_gets_no_pause_message_or_mark_of_an_erased_one,
    dead_letters_in_the_store_suspend_a_removed_tenant_until_they_are_erased,
    a_tenant_that_returns_waits_until_it_is_restored,
    a_handler_that_returns_waits_for_a_deployment_or_a_rollback,
    on_linux_a_reset_replaces_the_worker_and_the_compiled_code,
    an_upload_beyond_the_quota_is_refused,
}

const HANDLER: &str = "acme/work";

fn config(tenants: &[&str]) -> String {
    let section = |name: &&str| {
        format!(
            "[tenants.{name}.handlers.work]
            [subscriptions.{name}]
            handler = '{name}/work'
            source.embedded.queue = '{name}'
            dead_letter.embedded.queue = '{name}-dead'"
        )
    };
    Vec::from_iter(tenants.iter().map(section)).join("\n")
}

fn start(env: &TestEnv) -> Host {
    let host = env.spawn();
    host.wait_until(TIMEOUT, "the start", || host.readiness() == 200);
    host
}

pub(crate) fn reload(env: &TestEnv, host: &Host, text: &str) {
    let reloads = || host.log.text().matches("configuration reloaded").count();
    let before = reloads();
    env.configure(text);
    host.signal(Signal::HUP);
    host.wait_until(TIMEOUT, "the reload", || reloads() > before);
}

fn deploy(env: &TestEnv, name: &str) -> Output {
    env.for_handler(HANDLER, &["deploy", guest(name).to_str().unwrap()])
}

fn the_tokens_of_a_removed_tenant_never_work_again() {
    let tenants = ["kept", "restarted", "reloaded"];
    let env = TestEnv::new(&config(&tenants));
    let host = start(&env);
    let tokens = tenants.map(|name| create_token(&env, &format!("{name}/ci"), "deploy"));
    let status = |token: &String| get_with_token(&(env.admin() + "/status"), token).unwrap().status;

    env.configure("[tenants.kept");
    host.signal(Signal::HUP);
    host.wait_for_line("configuration rejected");
    assert_eq!(tokens.each_ref().map(status), [200, 200, 200]);

    reload(&env, &host, &config(&tenants[..2]));
    assert_eq!(tokens.each_ref().map(status), [200, 200, 401]);
    reload(&env, &host, &config(&tenants));
    host.kill();

    env.configure(&config(&["kept", "reloaded"]));
    let host = start(&env);
    reload(&env, &host, &config(&tenants));
    assert_eq!(tokens.each_ref().map(status), [200, 401, 401]);
}

fn a_later_tenant_gets_nothing_of_an_erased_one() {
    let (with, without) = (config(&["acme", "beta"]), config(&["beta"]));
    let env = TestEnv::new(&with);
    env.use_separate_compile_cache();
    let cached = || std::fs::read_dir(env.path("state/cache")).unwrap().count();
    let host = start(&env);
    let erase = || run(&mut env.pumphouse(&["tenants", "erase", "acme"]), "");
    let has_data = || {
        [
            ("handlers/acme/work/versions", "operator"),
            ("handlers/acme/work/settings", "REGION"),
            ("handlers/acme/work/logs", "level"),
            ("dead-letters", HANDLER),
        ]
        .map(|(path, text)| get(&format!("{}/v1/{path}", env.admin())).unwrap().text.contains(text))
    };

    let _ = env.for_handler(HANDLER, &["settings", "set", "REGION", "eu"]).ok();
    let _ = deploy(&env, "conformance").ok();
    env.publish("acme", &reject());
    host.wait_until(TIMEOUT, "the data", || has_data() == [true; 4]);
    assert!(erase().stderr.contains("still has the tenant"));

    // Remove the tenant from the configuration, as if by mistake. Restoring it must bring all its
    // data back.
    reload(&env, &host, &without);
    host.wait_for_line("tenant suspended");
    assert!(!env.path("state/components/acme").exists());
    reload(&env, &host, &with);
    let _ = run(&mut env.pumphouse(&["tenants", "restore", "acme"]), "").ok();
    assert_eq!(has_data(), [true; 4]);
    host.wait_until(TIMEOUT, "the version", || {
        env.path("state/components/acme/work/last-run").exists()
    });

    reload(&env, &host, &without);
    assert_ne!(cached(), 0);
    let _ = erase().ok();
    assert_eq!(cached(), 0);
    assert!(erase().stderr.contains("no data"));
    reload(&env, &host, &with);
    assert_eq!(has_data(), [false; 4]);
    let _ = deploy(&env, "version_one").ok();
    assert!(env.for_handler(HANDLER, &["rollback"]).stderr.contains("no earlier version"));
}

fn a_later_tenant_gets_no_pause_message_or_mark_of_an_erased_one() {
    let subscription = |name: &str, tenant: &str| {
        format!(
            "\n[subscriptions.{name}]
            handler = '{tenant}/work'
            source.embedded.queue = '{name}'
            paused = true"
        )
    };
    let (beta, gamma) = (config(&["beta"]), config(&["gamma"]));
    let acme =
        config(&["acme"]) + "\ndeduplicate.key = 'header:key'" + &subscription("held", "acme");
    let given_away = ["to-beta", "to-gamma"];
    let env =
        TestEnv::new(&(acme.clone() + &given_away.map(|it| subscription(it, "acme")).concat()));
    let host = start(&env);
    let erase = |tenant| run(&mut env.pumphouse(&["tenants", "erase", tenant]), "");
    let handle_key = |done_so_far| {
        let _ = deploy(&env, "conformance").ok();
        env.publish_with("acme", &["--header", "key=k"], &done());
        host.wait_until(TIMEOUT, "the call", || env.done_ids().len() > done_so_far);
    };

    handle_key(0);
    env.publish_with("acme", &["--header", "key=other"], &reject());
    host.wait_until(TIMEOUT, "the dead letter", || env.peek("acme-dead").len() == 1);
    for name in ["acme", "held", "to-beta", "to-gamma"] {
        let _ = run(&mut env.pumphouse(&["pause", name]), "").ok();
        env.publish_with(name, &["--header", "key=waiting"], &done());
    }

    // `beta` still has one of the queues at the erasure. `gamma` has left, but isn't erased.
    reload(&env, &host, &(gamma + &subscription("to-gamma", "gamma")));
    let beta = beta + &subscription("to-beta", "beta");
    reload(&env, &host, &beta);
    let _ = erase("acme").ok();
    let queues = ["acme", "acme-dead", "held", "to-beta", "to-gamma"];
    assert_eq!(queues.map(|it| env.peek(it).len()), [0, 0, 0, 1, 1]);
    assert_eq!(host.wait_for_line("queue of erased tenant kept").field("also_used_by"), "beta");
    assert!(given_away.iter().all(|it| env.path("state/paused").join(it).exists()));

    let _ = erase("gamma").ok();
    assert!(env.peek("to-gamma").is_empty());

    reload(&env, &host, &format!("{beta}\n{acme}"));
    handle_key(1);
    host.wait_until(TIMEOUT, "the file's pause", || {
        host.status_of("subscriptions", "held")["condition"] == "paused"
    });
}

fn dead_letters_in_the_store_suspend_a_removed_tenant_until_they_are_erased() {
    let env = TestEnv::new(&work(""));
    let host = env.start();
    env.publish("work", &reject());
    host.wait_for_metric("pumphouse_dead_letter_depth", &[("subscription", "work")], 1);

    reload(&env, &host, &config(&["beta"]));
    host.wait_for_line("tenant suspended");
    let _ = run(&mut env.pumphouse(&["tenants", "erase", "acme"]), "").ok();

    reload(&env, &host, &config(&["acme"]).replace("dead_letter.", "invalid_message."));
    assert_eq!(env.dead_letters(&["export", "--all"]).ok().stdout, "");
}

fn a_tenant_that_returns_waits_until_it_is_restored() {
    let env = TestEnv::new(&config(&["acme"]));
    let host = start(&env);
    let command = |arguments: &[&str]| run(&mut env.pumphouse(arguments), "");
    let _ = deploy(&env, "conformance").ok();
    reload(&env, &host, &config(&["beta"]));
    reload(&env, &host, &config(&["acme"]));
    env.publish("acme", &done());
    host.kill();

    let host = start(&env);
    let advice = "pumphouse tenants restore acme";
    assert!(command(&["status"]).stdout.contains(advice));
    assert!(command(&["tokens", "create", "acme/ci", "--role", "read"]).stderr.contains(advice));
    assert!(deploy(&env, "version_one").stderr.contains(advice));
    assert_eq!(env.peek("acme").len(), 1);

    let _ = command(&["tenants", "restore", "acme"]).ok();
    host.wait_until(TIMEOUT, "the call", || env.done_ids().len() == 1);
}

fn a_handler_that_returns_waits_for_a_deployment_or_a_rollback() {
    let with = config(&["acme"]);
    let without = with.replace("work", "other");
    let env = TestEnv::new(&with);
    let is_undeployed = |host: &Host| host.status_of("handlers", HANDLER)["digest"] == "";
    let host = start(&env);
    let _ = deploy(&env, "conformance").ok();

    reload(&env, &host, &without);
    host.wait_for_line("version of removed handler deactivated");
    reload(&env, &host, &with);
    env.publish("acme", &done());
    assert!(is_undeployed(&host));
    assert!(!env.for_handler(HANDLER, &["history"]).ok().stdout.contains("active"));
    let _ = env.for_handler(HANDLER, &["rollback"]).ok();
    host.wait_until(TIMEOUT, "the call", || env.done_ids().len() == 1);

    // The same must hold if the file changes while no host runs.
    host.kill();
    env.configure(&without);
    start(&env).kill();
    env.configure(&with);
    let host = start(&env);
    assert!(is_undeployed(&host));
    let _ = deploy(&env, "version_one").ok();
    assert!(!is_undeployed(&host));
}

fn on_linux_a_reset_replaces_the_worker_and_the_compiled_code() {
    // Use a long deadline, so that the hanging call still runs when the test resets the tenant.
    let env = TestEnv::new(&work("retry.backoff = \"0s\"").replace("\"2s\"", "\"2m\""));
    env.use_separate_compile_cache();
    let cached = || -> BTreeSet<_> {
        std::fs::read_dir(env.path("state/cache")).unwrap().map(|it| it.unwrap().path()).collect()
    };
    let reset = |tenant: &str| run(&mut env.pumphouse(&["tenants", "reset", tenant]), "");

    let host = env.start();
    let _ = env.for_handler(HANDLER, &["settings", "set", "REGION", "eu"]).ok();
    let ids = env.publish_all("work", &[], &[hang_once()]);
    host.wait_for_calls(&ids);
    let (old_workers, old_files) = (workers_of(host.id(), "acme"), cached());
    assert!(!old_workers.is_empty() && !old_files.is_empty());

    assert!(reset("nobody").stderr.contains("unknown tenant"));
    assert!(reset("acme").ok().stdout.contains("acme is reset"));
    assert!(cached().is_disjoint(&old_files));
    assert_eq!(host.wait_for_line("reset of tenant started").field("tenant"), "acme");

    host.wait_until_done(TIMEOUT, &ids);
    host.wait_until(TIMEOUT, "a new worker and new code", || {
        let workers = workers_of(host.id(), "acme");
        matches!(workers.as_slice(), [it] if !old_workers.contains(it)) && !cached().is_empty()
    });
    let settings = get(&format!("{}/v1/handlers/{HANDLER}/settings", env.admin())).unwrap();
    assert!(settings.text.contains("REGION"));
}

fn an_upload_beyond_the_quota_is_refused() {
    let limited =
        |bytes| format!("{}\n[tenants.acme.limits]\nstorage = '{bytes}B'", config(&["acme"]));
    let size = |name| guest(name).metadata().unwrap().len();
    let larger = size("version_one").max(size("version_two"));
    let env = TestEnv::new(&limited(larger));
    let host = start(&env);

    let _ = deploy(&env, "version_one").ok();
    let refused = deploy(&env, "version_two");
    assert!(refused.stderr.contains("limits.storage"), "{refused:?}");

    // Two versions fit into a quota of 1.75 times the larger file, because the first version counts
    // only with the compressed size in which it is stored.
    reload(&env, &host, &limited(larger * 7 / 4));
    let _ = deploy(&env, "version_two").ok();
}
