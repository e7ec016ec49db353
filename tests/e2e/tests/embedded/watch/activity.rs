//! Checks the message rates that a single host reports, and its counts for each minute of the last
//! hour.

use pumphouse_e2e::script::{done, reject};
use pumphouse_e2e::{Host, TIMEOUT, TestEnv, digest, get, get_with_token, guest};
use serde_json::{Value, json};

use crate::support::common::work;
use crate::tenants::tokens::create_token;

pumphouse_e2e::tests! {
    the_last_hour_counts_each_message_and_deployment_once,
    a_subscription_leaves_its_last_hour_with_its_old_tenant,
    the_command_shows_more_subscriptions_than_one_request_may_name,
}

fn last_hour(env: &TestEnv, token: &str) -> Value {
    let url = env.admin() + "/v1/activity?subscriptions=work,unknown";
    get_with_token(&url, token).unwrap().json()
}

fn sum(minutes: &Value) -> u64 {
    minutes.as_array().unwrap().iter().map(|count| count.as_u64().unwrap()).sum()
}

fn wait_for_versions(env: &TestEnv, host: &Host, guests: &[&str]) {
    let expected = Vec::from_iter(guests.iter().map(|it| digest(&guest(it))[..12].to_owned()));
    host.wait_until(TIMEOUT, "the deployments", || {
        let hour = last_hour(env, &env.token());
        let marks = hour["subscriptions"]["work"]["deployments"].as_array().unwrap();
        marks.iter().map(|mark| &mark["version"]).eq(&expected)
    });
}

fn handle(env: &TestEnv, host: &Host, message: &Value, (outcome, count): (&str, u64)) {
    env.publish("work", message);
    host.wait_until(TIMEOUT, outcome, || host.status_of("subscriptions", "work")[outcome] == count);
}

fn the_last_hour_counts_each_message_and_deployment_once() {
    let config = |keys| work(keys).replace("{guests}/conformance", "{here}/work");
    let env = TestEnv::new(&config(""));
    env.deploy("work.wasm", &guest("conformance"));
    let host = env.start();
    wait_for_versions(&env, &host, &["conformance"]);
    handle(&env, &host, &reject(), ("rejected", 1));
    let mut deferred = 0;
    host.wait_until(TIMEOUT, "a rate", || {
        deferred += 1;
        handle(&env, &host, &json!({ "do": "defer", "ms": 600_000 }), ("deferred", deferred));
        host.status_of("subscriptions", "work")["messages_per_second"].as_f64() > Some(0.0)
    });

    handle(&env, &host, &done(), ("handled", 1));
    env.configure(&config("concurrency = 3"));
    host.wait_for_line("configuration reloaded");
    handle(&env, &host, &done(), ("handled", 2));
    assert_eq!(host.stop(), 0);

    let host = env.start();
    handle(&env, &host, &done(), ("handled", 1));
    env.deploy("work.wasm", &guest("version_one"));
    wait_for_versions(&env, &host, &["conformance", "version_one"]);

    let hour = last_hour(&env, &env.token());
    let series = &hour["subscriptions"]["work"];
    assert_eq!(hour["subscriptions"], json!({ "work": hour["total"] }));
    let sums = ["handled", "deferred", "failed", "rejected"].map(|outcome| sum(&series[outcome]));
    assert_eq!(sums, [3, deferred, 0, 1]);
    assert_eq!([&series["waiting"][0], &series["waiting"][59]], [&Value::Null, &json!(deferred)]);
    assert_eq!(host.status_of("subscriptions", "work")["waiting"], deferred);

    let text = env.command("status", &["--last-hour"]).ok().stdout;
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(words.contains(&format!("work 3 {deferred} 0 1 ▁▁▁")) && words.contains('█'), "{text}");
    assert!(words.ends_with(&format!("acme/work {:.12}", digest(&guest("version_one")))), "{text}");
}

fn a_subscription_leaves_its_last_hour_with_its_old_tenant() {
    let config = work("") + "[tenants.beta.handlers.work]\ncomponent = '{guests}/conformance.wasm'";
    let env = TestEnv::new(&config);
    let host = env.start();
    let [acme, beta] = ["acme/reader", "beta/reader"].map(|name| create_token(&env, name, "read"));
    handle(&env, &host, &reject(), ("rejected", 1));

    env.configure(&config.replace("handler = \"acme/work\"", "handler = \"beta/work\""));
    host.wait_for_line("configuration reloaded");
    handle(&env, &host, &done(), ("handled", 1));

    let counts = |series: &Value| ["handled", "rejected"].map(|outcome| sum(&series[outcome]));
    let [acme, beta, all] = [acme, beta, env.token()].map(|token| last_hour(&env, &token));
    assert_eq!([&acme, &beta, &all].map(|hour| counts(&hour["total"])), [[0, 1], [1, 0], [1, 1]]);
    assert_eq!(acme["subscriptions"], json!({}));
    assert_eq!(counts(&beta["subscriptions"]["work"]), [1, 0]);
    assert!(!beta.to_string().contains("acme"), "{beta}");
}

fn the_command_shows_more_subscriptions_than_one_request_may_name() {
    let names = Vec::from_iter((0..100).map(|number| format!("s{number}")));
    let subscription = |name| {
        format!("[subscriptions.{name}]\nhandler = 'acme/work'\nsource.embedded.queue = '{name}'\n")
    };
    let others: String = names.iter().map(subscription).collect();
    let env = TestEnv::new(&format!("[embedded]\nmode = 'memory'\n{}{others}", work("")));
    let _host = env.start();

    let refused =
        get(&format!("{}/v1/activity?subscriptions=work,{}", env.admin(), names.join(",")));
    assert_eq!(refused.unwrap().status, 400);

    let output = env.command("status", &["--last-hour", "--json"]).ok().stdout;
    let hour: Value = serde_json::from_str(&output).unwrap();
    assert_eq!(hour["subscriptions"].as_object().unwrap().len(), 101);
}
