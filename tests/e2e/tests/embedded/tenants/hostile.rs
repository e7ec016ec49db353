//! Runs the hostile suite's handlers as customers: signed up, deployed and erased through the API.

use std::fs;
use std::path::Path;

use pumphouse_e2e::script::done;
use pumphouse_e2e::{Host, Output, TIMEOUT, TestEnv, guest};
use serde_json::{Value, json};

use crate::tenants::plans::{add, config, read, send, tenants, wait_for_dead_letters};
use crate::tenants::tokens::{as_tenant, create_token};

pumphouse_e2e::tests! {
    a_customers_handler_reaches_no_route_even_with_the_operators_token,
    a_hostile_customer_harms_only_itself_and_can_be_erased,
}

/// `mallory` is on a plan with these keys, and `ann` is an honest customer.
fn start(env: &TestEnv, plan: &str) -> Host {
    env.configure(&config("", &format!("max_deliveries = 1\n[plans.open]\n{plan}")));
    let host = env.start();
    add(env, "mallory", "open");
    add(env, "ann", "fixed");
    host
}

fn deploy(env: &TestEnv, token: &str, file: &Path) -> Output {
    as_tenant(env, token, &["deploy", file.to_str().unwrap(), "--handler", "events"])
}

fn a_customers_handler_reaches_no_route_even_with_the_operators_token() {
    let env = TestEnv::new("");
    let port = env.port();
    let grant = format!("[{{ host = 'http://*:{port}', methods = ['*'] }}]");
    let host = start(&env, &format!("handlers.events.grants.http = {grant}"));
    let _ = deploy(&env, &create_token(&env, "mallory/ci", "operate"), &guest("http")).ok();

    let authorization = format!("Bearer {}", env.token());
    let headers = json!([["authorization", authorization], ["content-type", "application/json"]]);
    let mut requests = Vec::new();
    for authority in [format!("127.0.0.1:{port}"), format!("localhost:{port}")] {
        for (method, path, text) in [
            ("PUT", "/v1/tenants/accomplice", json!(r#"{"plan": "open"}"#)),
            ("POST", "/v1/tokens/ann/stolen", json!(r#"{"role": "operate"}"#)),
            ("POST", "/v1/tenants/ann/suspend", Value::Null),
            ("POST", "/v1/tenants/mallory/restore", Value::Null),
            ("DELETE", "/v1/tenants/ann/data", Value::Null),
            ("GET", "/v1/usage", Value::Null),
        ] {
            requests.push(json!({
                "authority": authority, "method": method, "path": path,
                "headers": headers, "text": text,
            }));
        }
    }
    send(&env, "mallory", &json!({ "requests": requests }));

    let letter = wait_for_dead_letters(&env, &host, 1).remove(0);
    let answers = letter["error"].as_str().unwrap();
    assert_eq!(answers.matches("DestinationIpProhibited").count(), requests.len(), "{answers}");
    assert_eq!(read(&env, "/v1/tenants")["tenants"].as_array().unwrap().len(), 2);
    host.wait_until_done(TIMEOUT, &[send(&env, "ann", &done())]);
}

fn a_hostile_customer_harms_only_itself_and_can_be_erased() {
    let env = TestEnv::new("");
    let host = start(&env, "limits = { memory = '16MiB', deadline = '10m' }\nhandlers.events = {}");
    let token = create_token(&env, "mallory/ci", "operate");

    let truncated = env.path("truncated.wasm");
    fs::write(&truncated, &fs::read(guest("hostile")).unwrap()[..5_000]).unwrap();
    assert_ne!(deploy(&env, &token, &truncated).code, 0);
    let _ = deploy(&env, &token, &guest("hostile")).ok();

    let attacks = ["memory", "recursion", "exit", "timers"];
    for attack in attacks {
        send(&env, "mallory", &json!(attack));
    }
    let letters = wait_for_dead_letters(&env, &host, attacks.len());
    assert!(letters.iter().all(|it| it["subscription"] == "events@mallory"), "{letters:?}");

    send(&env, "mallory", &json!("loop"));
    host.wait_until(TIMEOUT, "the endless loop", || {
        read(&env, "/v1/tenants/mallory")["running"].as_u64() >= Some(1)
    });
    host.wait_until_done(TIMEOUT, &[send(&env, "ann", &done())]);

    let _ = tenants(&env, &["erase", "mallory"]).ok();
    wait_for_dead_letters(&env, &host, 0);
    host.wait_until_done(TIMEOUT, &[send(&env, "ann", &done())]);
    assert_eq!(host.stop(), 0);
}
