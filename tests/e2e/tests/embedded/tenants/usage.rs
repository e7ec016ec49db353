//! Checks the usage that the store keeps, and monthly quotas.

use pumphouse_e2e::script::{done, publish, reject, reject_until_redriven};
use pumphouse_e2e::{Host, Output, TIMEOUT, TestEnv, get, run};
use serde_json::{Value, json};

use crate::tenants::data::reload;
use crate::tenants::tokens::{as_tenant, create_token};

pumphouse_e2e::tests! {
    usage_outlasts_the_host_and_has_only_what_was_sent_or_published,
    a_used_up_quota_outlasts_a_restart_and_stops_only_its_tenant,
    a_later_tenant_gets_neither_the_usage_nor_the_quota_of_an_erased_one,
    a_bad_period_or_name_is_refused,
}

fn tenant(name: &str, limits: &str) -> String {
    format!(
        "[tenants.{name}]
        limits = {{ {limits} }}
        handlers.work.component = '{{guests}}/conformance.wasm'
        handlers.work.grants.publish.next.embedded.queue = '{name}-next'
        [subscriptions.{name}]
        handler = '{name}/work'
        source.embedded.queue = '{name}'
        concurrency = 1
        "
    )
}

fn tenants(env: &TestEnv, arguments: &[&str]) -> Output {
    run(&mut env.pumphouse(&[&["tenants"], arguments].concat()), "")
}

/// `Null` if the tenant has no usage. Includes the last month, which may end during the test.
fn usage(env: &TestEnv, name: &str) -> Value {
    let output = tenants(env, &["usage", "--tenant", name, "--since", "2020-01-01", "--json"]).ok();
    serde_json::from_str::<Value>(&output.stdout).unwrap()["tenants"][0].clone()
}

fn wait_for_condition(host: &Host, subscription: &str, condition: &str) {
    let has_it = || host.status_of("subscriptions", subscription)["condition"] == condition;
    host.wait_until(TIMEOUT, condition, has_it);
}

fn usage_outlasts_the_host_and_has_only_what_was_sent_or_published() {
    // The admin API of another host serves as a web server.
    let other = TestEnv::new("");
    let (_server, authority) = (other.start(), format!("127.0.0.1:{}", other.port()));
    let env = TestEnv::new(&format!(
        "{}
        [tenants.beta.handlers.http]
        component = '{{guests}}/http.wasm'
        grants.http = [{{ host = 'http://{authority}', private = true }}]
        [subscriptions.beta]
        handler = 'beta/http'
        source.embedded.queue = 'beta'",
        tenant("acme", "")
    ));

    let host = env.start();
    let body = json!("12345");
    env.publish_all(
        "acme",
        &[],
        &[publish("next", &body, &reject()), publish("next", &body, &done())],
    );
    let requests = [&*authority, &authority, "denied.invalid"]
        .map(|authority| json!({ "authority": authority, "path": "/healthz" }));
    env.publish("beta", &json!({ "requests": requests }));
    host.wait_until_settled(TIMEOUT);
    assert_eq!(host.stop(), 0);

    let host = env.start();
    env.publish("acme", &done());
    host.wait_until(TIMEOUT, "the saved call", || usage(&env, "acme")["calls"] == 3);
    host.kill();

    let _host = env.start();
    let (acme, beta) = (usage(&env, "acme"), usage(&env, "beta"));
    let counts = |it: &Value| ["calls", "requests", "published_bytes"].map(|name| it[name].clone());
    assert_eq!(
        (counts(&acme), counts(&beta)),
        ([3, 0, 5].map(Value::from), [1, 2, 0].map(Value::from))
    );
    assert!(acme["sent_bytes"] == 0 && beta["sent_bytes"].as_u64() > Some(0), "{acme} {beta}");
    assert!(acme["cpu_seconds"].as_f64() > Some(0.0), "{acme}");

    let page = get(&(env.admin() + "/v1/usage?since=2020-01-01&limit=1")).unwrap().json();
    assert_eq!((page["tenants"].as_array().unwrap().len(), &page["next"]), (1, &json!("acme")));
    let token = create_token(&env, "beta/shop", "read");
    let own = as_tenant(&env, &token, &["tenants", "usage", "--since", "2020-01-01"]).ok().stdout;
    assert!(own.contains("beta") && !own.contains("acme"), "{own}");
}

fn a_used_up_quota_outlasts_a_restart_and_stops_only_its_tenant() {
    let config = |calls| tenant("acme", &format!("monthly.calls = {calls}")) + &tenant("beta", "");
    let env = TestEnv::new(&config(2));
    let host = env.start();
    let mut ids = env.publish_all("acme", &[], &[reject_until_redriven(&done()), done(), done()]);
    wait_for_condition(&host, "acme", "over-limit");
    assert_eq!(host.stop(), 0);

    let host = env.spawn();
    host.wait_until(TIMEOUT, "the start", || host.readiness() == 200);
    wait_for_condition(&host, "acme", "over-limit");
    let status = env.command("status", &[]).ok().stdout;
    assert!(status.contains("acme has reached its tenant's limits.monthly.calls"), "{status}");
    let redrive = env.dead_letters(&["redrive", "--all"]);
    assert!(redrive.code == 1 && redrive.stdout.contains("monthly limit"), "{redrive:#?}");
    host.wait_until_done(TIMEOUT, &[env.publish("beta", &done())]);
    assert_eq!((env.peek("acme").len(), &usage(&env, "acme")["calls"]), (1, &json!(2)));

    reload(&env, &host, &config(100));
    let waiting = ids.split_off(2);
    host.wait_until_done(TIMEOUT, &waiting);
    assert_eq!(env.delivery_counts(&waiting[0]), [0]);
}

fn a_later_tenant_gets_neither_the_usage_nor_the_quota_of_an_erased_one() {
    let without = tenant("beta", "");
    let with = tenant("acme", "monthly.calls = 2") + &without;
    let env = TestEnv::new(&with);
    env.use_separate_compile_cache();
    let host = env.start();
    env.publish_all("acme", &[], &[done(), done()]);
    host.wait_until(TIMEOUT, "the saved calls", || usage(&env, "acme")["calls"] == 2);

    reload(&env, &host, &without);
    assert_eq!(usage(&env, "acme")["calls"], 2, "a removed tenant can still be billed");
    let _ = tenants(&env, &["erase", "acme"]).ok();
    reload(&env, &host, &with);

    host.wait_until_done(TIMEOUT, &[env.publish("acme", &done())]);
    host.wait_until(TIMEOUT, "the new tenant's call", || usage(&env, "acme")["calls"] == 1);
    assert_eq!(get(&(env.admin() + "/v1/tenants/acme")).unwrap().json()["usage"]["calls"], 1);
}

fn a_bad_period_or_name_is_refused() {
    let env = TestEnv::new("");
    let _host = env.start();

    for (arguments, error) in [
        (&["--since", "2027-02-30"][..], "a day such as"),
        (&["--since", "2027-01-31T12:00:00Z"], "whole days"),
        (&["--since", "2027-01-31", "--until", "2027-01-31"], "the day after its last one"),
        (&["--tenant", "typo"], "unknown tenant"),
    ] {
        let output = tenants(&env, &[&["usage"], arguments].concat());
        assert!(output.code != 0 && output.stderr.contains(error), "{output:#?}");
    }
    for query in ["since=2027-01-01T12:00:00Z", "month=1", "tenant=%00"] {
        assert_eq!(
            get(&format!("{}/v1/usage?{query}", env.admin())).unwrap().status,
            400,
            "{query}"
        );
    }
}
