//! Checks the limits, grants and usage of several tenants in one process.

use std::fs;
use std::time::{Duration, Instant};

use pumphouse_e2e::script::done;
use pumphouse_e2e::{Host, Line, Log, Output, TIMEOUT, TestEnv, get, guest, run_within};
use serde_json::{Value, json};

use crate::support::common::header;

pumphouse_e2e::tests! {
    a_handler_waits_until_its_component_fits_its_limits,
    secrets_are_never_shown,
    removing_a_grant_affects_the_next_call,
    c_18_a_tenant_receives_no_faster_than_its_rate,
    check_prints_limits_and_grants,
    invoke_takes_grants_from_the_command_line,
    // Runs alone.
    [usage_is_reported_for_each_tenant],
}

/// Enough time to compile components at low priority.
const COMPILE_TIMEOUT: Duration = Duration::from_secs(180);

/// The tenants and subscriptions of `examples/tenants.toml`, with the components that the tests
/// build, and so few deliveries that a test can use them up.
fn example() -> String {
    let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples/tenants.toml");
    let text = fs::read_to_string(path).unwrap();
    let tenants = text.find("[tenants.").unwrap();
    text[tenants..]
        .replace("../guests/target/wasm32-wasip2/release", "{guests}")
        .replace("max_deliveries = 30", "max_deliveries = 3")
}

fn api(env: &TestEnv, path: &str) -> Value {
    let response = get(&format!("{}{path}", env.admin())).unwrap();
    assert_eq!(response.status, 200, "{path}: {}", response.text);
    response.json()
}

fn usage_of(log: &Log, tenant: &str) -> Vec<Line> {
    let lines = log.with_message("tenant usage").into_iter();
    lines.filter(|line| line.field("tenant") == tenant).collect()
}

fn sum_of(lines: &[Line], field: &str) -> u64 {
    lines.iter().map(|line| line.number(field).unwrap()).sum()
}

/// One tenant's handler loops endlessly. The other tenant's messages are all handled and the admin
/// API answers. The API, the metrics and the log show the usage of each tenant.
fn usage_is_reported_for_each_tenant() {
    let text = example()
        .replace("{guests}/greeter.wasm", "{guests}/hostile.wasm")
        .replace("max_deliveries = 3", "max_deliveries = 2")
        // Give the well-behaved tenant more time, so that it misses no deadline on a busy machine.
        .replace("deadline = \"2s\"", "deadline = \"20s\"");
    let env = TestEnv::with_host("log.level = \"debug\"", &text);
    let host = env.start();
    env.publish_all("greetings", &[], &vec![json!("loop"); 12]);
    host.wait_until(TIMEOUT, "running loops", || {
        host.status_of("subscriptions", "greetings")["in_flight"].as_u64() > Some(0)
    });
    let order = json!({ "id": "A-1", "quantity": 2 });
    env.publish_all("orders", &[], &vec![order; 100]);
    let acks = |host: &Host| {
        let labels = [("subscription", "orders"), ("outcome", "ack")];
        host.metrics().sum("pumphouse_deliveries_total", &labels)
    };
    host.wait_until(TIMEOUT, "every order", || {
        api(&env, "/v1/tenants");
        acks(&host) == 100.0
    });
    host.wait_until(TIMEOUT, "an empty queue", || env.peek("orders").is_empty());
    assert_eq!(env.peek("orders-dead-letter").len(), 0);
    host.wait_until(TIMEOUT, "every loop aborted", || {
        env.peek("greetings-dead-letter").len() == 12
    });

    let tenant = |name: &str| api(&env, &format!("/v1/tenants/{name}"));
    let (acme, globex) = (tenant("acme"), tenant("globex"));
    assert_eq!((&acme["usage"]["acks"], &acme["usage"]["faults"]), (&json!(100), &json!({})));
    assert_eq!(acme["limits"]["weight"], "300");
    // Every call of the looping handler must end in a fault. That fault is `starved` if the
    // deadline passed while the call waited for a processor.
    let faults = globex["usage"]["faults"].as_object().unwrap();
    let total: u64 = faults.values().filter_map(Value::as_u64).sum();
    assert_eq!(total, globex["usage"]["calls"].as_u64().unwrap(), "{globex:#}");
    assert!(
        faults.keys().all(|kind| ["cpu", "deadline", "starved"].contains(&kind.as_str())),
        "{globex:#}"
    );
    assert!(globex["usage"]["cpu_seconds"].as_f64() > Some(0.5), "{globex:#}");
    let handlers = api(&env, "/v1/handlers?tenant=globex");
    let greeter = &handlers["handlers"][0];
    assert_eq!(greeter["grants"], json!(["logging", "settings.greeting"]));
    assert_eq!(
        (&greeter["limits"]["cpu"], &greeter["usage"]["acks"]),
        (&json!("200ms"), &json!(0))
    );

    let metrics = host.metrics();
    let calls = |tenant, handler, outcome| {
        let labels = [("tenant", tenant), ("handler", handler), ("outcome", outcome)];
        metrics.sum("pumphouse_handler_calls_total", &labels)
    };
    assert_eq!(calls("acme", "acme/orders", "ack"), 100.0);
    assert_eq!(calls("globex", "globex/greeter", "fault"), total as f64);
    let cpu = metrics.sum("pumphouse_handler_cpu_seconds_total", &[("tenant", "globex")]);
    assert!(cpu > 0.5, "{cpu}");

    let output = env.command("tenants", &[]).ok();
    assert!(output.stdout.contains("acme") && output.stdout.contains("globex"), "{output:#?}");
    let output = env.command("tenants", &["--json", "--tenant", "acme"]).ok();
    let listed: Value = serde_json::from_str(&output.stdout).unwrap();
    assert_eq!(listed["handlers"][0]["usage"]["acks"], 100);

    let log = host.log.clone();
    assert_eq!(host.stop(), 0);
    assert_eq!(sum_of(&usage_of(&log, "acme"), "messages"), 100);
    let lines = usage_of(&log, "globex");
    assert_eq!(sum_of(&lines, "faults"), total);
    assert!(sum_of(&lines, "cpu_ms") > 400, "{lines:#?}");
    assert!(lines.iter().all(|line| line.field("level") == "INFO"), "{lines:#?}");
    for field in ["memory_peak", "host_calls", "bytes_in", "bytes_out", "log_dropped", "waited_ms"]
    {
        assert!(lines[0].number(field).is_some(), "{field}: {:?}", lines[0]);
    }
    assert!(!log.with_message("handler usage").is_empty(), "at debug level, also for each handler");
}

/// The component needs more memory than its limit allows: first at the start, and later after a
/// reload. Each time the error must name the limit, and messages must wait.
fn a_handler_waits_until_its_component_fits_its_limits() {
    let fitting = example();
    let refused = fitting.replace("\"16MiB\"\ncpu = \"200ms\"", "\"1MiB\"\ncpu = \"200ms\"");
    let env = TestEnv::new(&refused);
    let mut host = env.spawn();
    let is_refused = || {
        let status = get(&format!("{}/status", env.admin())).map(|response| response.text);
        let problem = status.unwrap_or_default();
        ["globex/greeter", "limits.memory"].iter().all(|part| problem.contains(part))
    };
    host.wait_until(COMPILE_TIMEOUT, "an error that names the limit", is_refused);
    env.configure(&fitting);
    host.wait_ready();
    env.configure(&refused);
    host.wait_until(TIMEOUT, "the lowered limit", is_refused);
    let id = env.publish("greetings", &json!("all"));
    assert_eq!(env.peek("greetings")[0]["delivery_count"], 0);
    env.configure(&fitting);
    host.wait_until(TIMEOUT, "a greeting", || {
        host.log.ids_with_text("Good morning, all!").contains(&id)
    });
    assert_eq!(host.stop(), 0);
}

/// The handler reveals its secret in its log, its settings, an error, a panic, an exit and a
/// rejection. Logs, dead letters, metrics, the API and `check` must not show the value.
fn secrets_are_never_shown() {
    const SECRET: &str = "e2e-s3cr3t-7f3a91c0";
    let mut env = TestEnv::with_host(
        "log.level = \"debug\"",
        r#"
[tenants.acme.handlers.work]
component = "{guests}/secrets.wasm"

[tenants.acme.handlers.work.grants]
logging = true
settings = { url = { env = "ACME_TOKEN" } }
secrets = { token = { env = "ACME_TOKEN" } }

[subscriptions.work]
source = { embedded.queue = "work" }
handler = "acme/work"
max_deliveries = 1
dead_letter = { embedded.queue = "dead" }
"#,
    );
    env.set_var("ACME_TOKEN", SECRET);
    let host = env.start();
    let commands = [
        "log", "context", "setting", "print", "long", "panic", "exit", "reject", "length", "other",
        "error", "unknown",
    ];
    let bodies: Vec<Value> = commands.iter().map(|command| json!(command)).collect();
    env.publish_all("work", &[], &bodies);
    host.wait_until(TIMEOUT, "all handled", || {
        api(&env, "/v1/tenants/acme")["usage"]["calls"].as_u64() >= Some(commands.len() as u64)
            && env.peek("work").is_empty()
    });
    let copies = env.peek("dead");
    // The handler did receive the secret, because it reports the right length.
    assert!(
        copies.iter().any(|copy| header(copy, "rejectionMessage") == SECRET.len().to_string()),
        "{copies:#?}"
    );
    let error = "failed with [secret token] (testing/secrets/src/lib.rs:";
    assert!(
        copies.iter().any(|copy| header(copy, "rejectionMessage").contains(error)),
        "{copies:#?}"
    );
    let outputs = [
        host.log.text(),
        host.metrics().0,
        host.status().to_string(),
        api(&env, "/v1/tenants").to_string(),
        api(&env, "/v1/handlers/acme/work").to_string(),
        env.command("check", &["--verbose"]).ok().stdout,
        env.command("check", &["--json"]).ok().stdout,
        env.command("tenants", &["--json"]).ok().stdout,
        json!(copies).to_string(),
    ];
    for (index, text) in outputs.iter().enumerate() {
        assert!(!text.contains(SECRET), "output {index}:\n{text}");
    }
    assert!(outputs[4].contains("secrets.token") && outputs[5].contains("secrets.token"));
    assert_eq!(host.stop(), 0);
}

/// After a reload removes the grant for a server, the handler's next request to that server fails.
/// The host doesn't restart.
fn removing_a_grant_affects_the_next_call() {
    let text = |grants: &str| {
        format!(
            r#"
[tenants.acme.handlers.work]
component = "{{guests}}/http.wasm"
grants.http = [{grants}]

[subscriptions.work]
source = {{ embedded.queue = "work" }}
handler = "acme/work"
max_deliveries = 1
dead_letter = {{ embedded.queue = "dead" }}
"#
        )
    };
    let env = TestEnv::new(&text(""));
    // The admin API of another host serves as a web server.
    let other = TestEnv::new("");
    let _server = other.start();
    let rule = |port| format!("{{ host = \"http://127.0.0.1:{port}\", private = true }}");
    let (server, own) = (rule(other.port()), rule(env.port()));
    env.configure(&text(&format!("{server}, {own}, {{ host = \"example.com\" }}")));
    let host = env.start();
    let send_request = |port: u16, times: usize| {
        let request = json!({ "authority": format!("127.0.0.1:{port}"), "path": "/healthz" });
        env.publish("work", &json!({ "requests": [request] }));
        host.wait_until(TIMEOUT, "an answer", || env.peek("dead").len() == times);
        let copies = env.peek("dead");
        header(&copies[times - 1], "rejectionMessage").to_owned()
    };
    // A handler can't reach its own host's admin API, even with a grant for that address.
    let response = send_request(env.port(), 1);
    assert!(response.contains("Prohibited") && !response.contains("alive"), "{response}");
    let response = send_request(other.port(), 2);
    assert!(response.contains("200") && response.contains("alive"), "{response}");
    env.configure(&text("{ host = \"example.com\" }"));
    host.wait_until(TIMEOUT, "the reload", || {
        !host.log.with_message("configuration reloaded").is_empty()
    });
    let response = send_request(other.port(), 3);
    assert!(response.contains("error") && !response.contains("alive"), "{response}");
    assert_eq!(
        api(&env, "/v1/handlers/acme/work")["grants"],
        json!(["logging", "http GET, HEAD https://example.com"])
    );
    assert_eq!(host.stop(), 0);
}

/// The rate applies to both subscriptions of the tenant together, and other tenants aren't
/// affected. Messages beyond the rate must stay in their queues, instead of waiting in the host
/// (rule C-18).
fn c_18_a_tenant_receives_no_faster_than_its_rate() {
    let handler = |tenant: &str, limits: &str| {
        format!(
            "[tenants.{tenant}.limits]\nmemory = \"16MiB\"\n{limits}\n[tenants.{tenant}.handlers.work]\ncomponent = \"{{guests}}/conformance.wasm\"\ngrants.logging = true\n"
        )
    };
    let subscription = |name: &str, tenant: &str| {
        format!(
            "[subscriptions.{name}]\nsource = {{ embedded.queue = \"{name}\" }}\nhandler = \"{tenant}/work\"\n"
        )
    };
    let text = handler("slow", "messages_rate = 20")
        + &handler("quick", "")
        + &subscription("one", "slow")
        + &subscription("two", "slow")
        + &subscription("three", "quick");
    let env = TestEnv::new(&text);
    let host = env.start();
    let quick = env.publish_all("three", &[], &vec![done(); 100]);
    host.wait_until_done(TIMEOUT, &quick);
    let start = Instant::now();
    let mut slow = env.publish_all("one", &[], &vec![done(); 60]);
    slow.extend(env.publish_all("two", &[], &vec![done(); 60]));
    host.sample_until(TIMEOUT, "the slow tenant's messages", || {
        let done = host.log.done_ids();
        slow.iter().all(|id| done.contains(id))
    });
    let elapsed = start.elapsed();
    // At 20 per second, 120 messages take about six seconds.
    assert!(elapsed > Duration::from_secs(5), "{elapsed:?}");
    let metrics = host.metrics();
    assert_eq!(metrics.sum("pumphouse_released_total", &[]), 0.0);
    assert!(env.calls().iter().all(|call| call.count == 0));
    assert_eq!(api(&env, "/v1/tenants/slow")["limits"]["messages_rate"], "20/s");
    assert_eq!(host.stop(), 0);
}

/// `check` prints the limits and grants of every tenant and handler, as text and as JSON.
fn check_prints_limits_and_grants() {
    let env = TestEnv::new(&example());
    let output = env.command("check", &["--verbose"]).ok();
    for printed in [
        "tenant acme",
        "limits.weight",
        "handler globex/greeter",
        "settings.greeting",
        "0 errors, 0 warnings",
    ] {
        assert!(output.stdout.contains(printed), "{printed} in {}", output.stdout);
    }
    assert!(!output.stdout.contains("Good morning"), "a value: {}", output.stdout);
    let output = env.command("check", &["--json"]).ok();
    let printed: Value = serde_json::from_str(&output.stdout).unwrap();
    assert_eq!(printed["tenants"][0]["limits"]["messages_rate"], "500/s");
    assert_eq!(printed["handlers"][1]["grants"], json!(["logging", "settings.greeting"]));
}

fn invoke_takes_grants_from_the_command_line() {
    const SECRET: &str = "e2e-s3cr3t-0b5d";
    let mut env = TestEnv::new(&example());
    env.set_var("ACME_TOKEN", SECRET);
    let invoke = |name: &str, body: &Value, extra: &[&str]| -> Output {
        let message = env.path("message.json");
        fs::write(&message, json!({ "body": body.to_string() }).to_string()).unwrap();
        let component = guest(name);
        let mut command =
            env.pumphouse(&["invoke".as_ref(), component.as_os_str(), message.as_os_str()]);
        run_within(COMPILE_TIMEOUT, command.args(extra).arg("--json"), "")
    };
    let http = json!({ "requests": [{ "authority": "127.0.0.1:9", "path": "/" }] });
    let output = invoke("http", &http, &["--http", "http://127.0.0.1:9"]).ok();
    assert!(output.stdout.contains("DestinationIpProhibited"), "{output:#?}");
    let output = invoke("http", &http, &["--http", "http://127.0.0.1:9", "--http-private"]).ok();
    assert!(output.stdout.contains("ConnectionRefused"), "{output:#?}");
    let config = "[tenants.a.handlers.b]\ncomponent = 'b.wasm'\ngrants.http = [{ host = 'http://127.0.0.1:9', private = true }]";
    fs::write(env.path("grants.toml"), config).unwrap();
    let output = invoke("http", &http, &["--config", "grants.toml"]).ok();
    assert!(output.stdout.contains("ConnectionRefused"), "{output:#?}");
    assert!(
        fs::read_dir(env.path("user-cache/pumphouse")).unwrap().count() > 0,
        "nothing is cached"
    );
    let output = invoke("http", &http, &[]);
    assert!(output.stderr.contains("grants.http"), "{output:#?}");
    assert!(!output.stderr.contains("handler loaded"), "{output:#?}");
    // The body has JSON's quotes around it, so the guest doesn't recognise it as a command. The
    // guest's answer repeats the body, but must not contain the secret.
    let granted = ["--setting", "url=x", "--secret", "token=env:ACME_TOKEN"];
    let output = invoke("secrets", &json!("length"), &granted).ok();
    assert!(output.stdout.contains("unknown") && !output.stdout.contains(SECRET), "{output:#?}");
    let output = invoke("secrets", &json!("length"), &["--secret", &format!("token={SECRET}")]);
    assert!(
        !format!("{output:?}").contains(SECRET) && output.stderr.contains("env:VARIABLE"),
        "{output:#?}"
    );
}
