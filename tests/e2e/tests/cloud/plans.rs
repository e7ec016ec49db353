//! Feeds tenants on plans from a shared subscription on real brokers, and on several hosts.

use pumphouse_e2e::script::{done, done_after, reject, reject_until_redriven, sequence};
use pumphouse_e2e::{Host, Output, TIMEOUT, TestEnv, get, guest, run};
use pumphouse_test_brokers::Postgres;
use serde_json::{Value, json};

use crate::common::{Broker, RECOVERY_TIMEOUT, block_on, new_env};
use crate::kafka::Kafka;

pumphouse_e2e::tests! {
    m_4_the_tenants_of_a_killed_host_go_on_elsewhere_on_postgres: kafka,
}

/// A plan, and a shared subscription on the broker's last kind of source.
fn config<B: Broker>(broker: &B, handler: &str) -> String {
    let keys = broker.subscription_keys(B::SOURCES.last().unwrap());
    format!(
        "{}
        [plans.free]
        limits.deadline = '5s'
        handlers.work = {{ {handler} }}
        [subscriptions.events]
        tenant = 'header:customer'
        handler = 'work'
        {keys}",
        broker.section()
    )
}

fn pumphouse(env: &TestEnv, arguments: &[&str]) -> Output {
    run(&mut env.pumphouse(arguments), "").ok()
}

/// All messages have one key, so a tenant that held up the source would stop the others.
fn send(env: &TestEnv, tenant: &str, body: &Value) -> String {
    env.publish_with("events", &["--header", &format!("customer={tenant}"), "--key", "k"], body)
}

fn read(env: &TestEnv, path: &str) -> Value {
    get(&(env.admin() + path)).unwrap().json()
}

/// Runs on every broker (M-1 to M-3).
pub(crate) fn a_shared_source_feeds_each_tenant_separately<B: Broker>() {
    let broker = B::new();
    let env = new_env("", &config(&broker, "component = '{guests}/conformance.wasm'"));
    let host = env.start();
    for tenant in ["ann", "bob"] {
        let _ = pumphouse(&env, &["tenants", "add", tenant, "--plan", "free"]);
    }
    let _ = env.command("pause", &["events@bob"]).ok();

    let bobs = [send(&env, "bob", &sequence(&[json!({ "do": "defer" }), done()]))];
    send(&env, "nobody", &done());
    send(&env, "ann", &reject());
    host.wait_until_done(RECOVERY_TIMEOUT, &[send(&env, "ann", &done())]);
    host.wait_until(TIMEOUT, "a dead letter of the operator, and one of Ann", || {
        let entries = read(&env, "/v1/dead-letters")["entries"].as_array().unwrap().clone();
        let mut names = Vec::from_iter(entries.iter().map(|it| it["subscription"].to_string()));
        names.sort();
        names == ["\"events\"", "\"events@ann\""]
    });

    let _ = env.command("resume", &["events@bob"]).ok();
    host.wait_until_done(TIMEOUT, &bobs);
    assert_eq!(env.delivery_counts(&bobs[0]), [0, 1]);
    assert_eq!(host.stop(), 0);
}

fn m_4_the_tenants_of_a_killed_host_go_on_elsewhere_on_postgres() {
    let (broker, postgres) = (Kafka::new(), block_on(Postgres::start()).unwrap());
    let url = block_on(postgres.create_database()).unwrap();
    let envs = [(); 3].map(|()| {
        let mut env = new_env("store.env = 'DATABASE_URL'", &config(&broker, ""));
        env.set_var("DATABASE_URL", &url);
        env
    });
    let mut hosts = envs.each_ref().map(|env| Some(env.start()));
    let done_on = |id: &String| envs.iter().position(|env| env.done_ids().contains(id));
    let wait_until_done = |host: &Host, id: &String| {
        host.wait_for(RECOVERY_TIMEOUT, &format!("message {id}"), || done_on(id))
    };

    let file = guest("conformance");
    for tenant in ["ann", "bob"] {
        let _ = pumphouse(&envs[0], &["tenants", "add", tenant, "--plan", "free"]);
        let _ = envs[1]
            .for_handler(&format!("{tenant}/work"), &["deploy", file.to_str().unwrap()])
            .ok();
    }
    let token = pumphouse(&envs[2], &["tokens", "create", "bob/ci", "--role", "operate"]).stdout;
    let as_bob = |env: &TestEnv, arguments: &[&str]| {
        let mut command = env.pumphouse(arguments);
        run(command.env("PUMPHOUSE_URL", env.admin()).env("PUMPHOUSE_TOKEN", token.trim()), "")
    };

    let first = hosts[0].as_ref().unwrap();
    send(&envs[0], "bob", &reject_until_redriven(&done()));
    first.wait_until(RECOVERY_TIMEOUT, "Bob's dead letter", || {
        read(&envs[0], "/v1/dead-letters/summary")["total"] == 1
    });
    let _ = as_bob(&envs[0], &["pause", "events@bob"]).ok();
    let waiting = send(&envs[0], "bob", &done());

    // Kill the host that runs Ann, during a call.
    let interrupted = send(&envs[0], "ann", &sequence(&[done_after(4_000), done()]));
    let killed = first.wait_for(RECOVERY_TIMEOUT, "Ann's call", || {
        envs.iter().position(|env| !env.delivery_counts(&interrupted).is_empty())
    });
    hosts[killed].take().unwrap().kill();
    let (living, other) = ((killed + 1) % 3, (killed + 2) % 3);
    let (env, host) = (&envs[living], hosts[living].as_ref().unwrap());
    let next = send(env, "ann", &done());
    assert_ne!(wait_until_done(host, &next), killed);
    assert!(done_on(&interrupted).is_some() && done_on(&waiting).is_none());

    let _ = as_bob(&envs[other], &["resume", "events@bob"]).ok();
    let _ = as_bob(env, &["dead-letters", "redrive", "--handler", "bob/work"]).ok();
    wait_until_done(host, &waiting);
    host.wait_until(TIMEOUT, "both tenants' usage", || {
        read(env, "/v1/usage?since=2020-01-01")["tenants"].as_array().unwrap().len() == 2
    });

    let _ = pumphouse(env, &["tenants", "erase", "bob"]);
    assert_eq!(as_bob(&envs[other], &["status"]).code, 1);
    let tenants = read(&envs[other], "/v1/tenants")["tenants"].clone();
    assert_eq!((tenants.as_array().unwrap().len(), &tenants[0]["name"]), (1, &json!("ann")));
}
