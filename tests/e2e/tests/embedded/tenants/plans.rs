//! Checks tenants on plans, and the shared subscription that feeds them.

use pumphouse_e2e::script::{done, done_after, publish, reject_until_redriven, sequence};
use pumphouse_e2e::{Host, Output, Signal, TIMEOUT, TestEnv, get, guest, request, run};
use serde_json::{Value, json};

use crate::tenants::data::reload;
use crate::tenants::tokens::{as_tenant, create_token};

pumphouse_e2e::tests! {
    m_4_a_tenant_pauses_repairs_and_redrives_while_another_goes_on,
    m_1_messages_keep_their_order_through_a_crash_and_a_rename,
    m_2_a_message_without_a_tenant_is_the_operators_dead_letter,
    m_3_a_full_backlog_delays_no_other_tenant,
    m_5_a_tenant_publishes_only_in_its_own_name,
    a_later_tenant_gets_nothing_of_an_erased_one,
    a_suspended_tenant_has_no_calls_and_no_tokens_until_it_is_restored,
    the_list_begins_with_the_tenants_whose_messages_are_not_done,
    the_operator_reaches_the_dead_letters_of_a_sleeping_tenant,
    a_monthly_limit_holds_until_the_tenant_gets_a_larger_plan,
    the_pause_of_a_shared_subscription_stops_all_tenants_until_it_is_resumed,
    a_changed_plan_applies_while_a_long_call_runs,
    a_bad_sign_up_or_reload_is_refused,
    a_token_reaches_no_other_tenant_on_its_plan,
}

/// All tenants of the plan `fixed` run the same file, so that tests needn't deploy.
pub(crate) fn config(limits: &str, keys: &str) -> String {
    format!(
        "[plans.free.handlers.events]
        [plans.other.handlers.invoices]
        [plans.fixed]
        limits = {{ {limits} }}
        handlers.events.component = '{{guests}}/conformance.wasm'
        handlers.events.grants.publish.next.embedded.queue = 'next'
        [subscriptions.events]
        source.embedded.queue = 'events'
        tenant = 'header:customer'
        handler = 'events'
        {keys}
        "
    )
}

pub(crate) fn tenants(env: &TestEnv, arguments: &[&str]) -> Output {
    run(&mut env.pumphouse(&[&["tenants"], arguments].concat()), "")
}

pub(crate) fn add(env: &TestEnv, name: &str, plan: &str) {
    let _ = tenants(env, &["add", name, "--plan", plan]).ok();
}

fn deploy(env: &TestEnv, name: &str) {
    let file = guest("conformance");
    let _ = env.for_handler(&format!("{name}/events"), &["deploy", file.to_str().unwrap()]).ok();
}

pub(crate) fn send(env: &TestEnv, name: &str, body: &Value) -> String {
    env.publish_with("events", &["--header", &format!("customer={name}")], body)
}

pub(crate) fn read(env: &TestEnv, path: &str) -> Value {
    get(&(env.admin() + path)).unwrap().json()
}

fn wait_for_backlog(env: &TestEnv, host: &Host, name: &str, messages: usize) {
    let has_them = || read(env, &format!("/v1/tenants/{name}"))["backlog"] == messages;
    host.wait_until(TIMEOUT, &format!("{messages} messages wait for {name}"), has_them);
}

/// The condition is "waiting" while the tenant's handler is being loaded.
fn wait_until_paused(env: &TestEnv, host: &Host, name: &str) {
    let status = || read(env, &format!("/status?tenant={name}"));
    host.wait_until(TIMEOUT, "the pause", || status()["subscriptions"][0]["condition"] == "paused");
}

pub(crate) fn wait_for_dead_letters(env: &TestEnv, host: &Host, count: usize) -> Vec<Value> {
    host.wait_for(TIMEOUT, "the dead letters", || {
        let all = read(env, "/v1/dead-letters")["entries"].as_array().unwrap().clone();
        (all.len() == count).then_some(all)
    })
}

/// A redriven message has a new id, so this only counts.
fn wait_for_done(env: &TestEnv, host: &Host, count: usize) {
    host.wait_until(TIMEOUT, &format!("{count} are done"), || env.done_ids().len() == count);
}

fn calls(env: &TestEnv, name: &str) -> Value {
    read(env, &format!("/v1/usage?since=2020-01-01&tenant={name}"))["tenants"][0]["calls"].clone()
}

fn m_4_a_tenant_pauses_repairs_and_redrives_while_another_goes_on() {
    let env = TestEnv::new(&config("", ""));
    let host = env.start();
    add(&env, "ann", "free");
    add(&env, "bob", "free");
    let bob = create_token(&env, "bob/ci", "operate");

    let early = send(&env, "ann", &done());
    wait_for_backlog(&env, &host, "ann", 1);
    deploy(&env, "ann");
    let _ = as_tenant(
        &env,
        &bob,
        &["deploy", guest("conformance").to_str().unwrap(), "--handler", "events"],
    )
    .ok();
    host.wait_until_done(TIMEOUT, &[early]);

    send(&env, "bob", &reject_until_redriven(&done()));
    assert_eq!(wait_for_dead_letters(&env, &host, 1)[0]["subscription"], "events@bob");
    let _ = as_tenant(&env, &bob, &["pause", "events@bob"]).ok();
    let waiting = send(&env, "bob", &done());
    host.wait_until_done(TIMEOUT, &[send(&env, "ann", &done())]);
    assert_eq!(host.stop(), 0);

    let host = env.start();
    host.wait_until_done(TIMEOUT, &[send(&env, "ann", &done())]);
    let status = as_tenant(&env, &bob, &["status"]).ok().stdout;
    assert!(status.contains("events@bob") && status.contains("paused"), "{status}");
    assert!(!status.contains("ann") && !env.done_ids().contains(&waiting), "{status}");

    let _ = as_tenant(&env, &bob, &["resume", "events@bob"]).ok();
    let _ = as_tenant(&env, &bob, &["dead-letters", "redrive", "--handler", "bob/events"]).ok();
    wait_for_done(&env, &host, 5);
    host.wait_until(TIMEOUT, "the usage", || calls(&env, "ann") == 3 && calls(&env, "bob") == 3);

    let metrics = host.metrics();
    let outcomes = |name| metrics.sum("pumphouse_deliveries_total", &[("subscription", name)]);
    assert!(outcomes("events@*") >= 2.0 && outcomes("events@ann") == 0.0);
}

fn m_1_messages_keep_their_order_through_a_crash_and_a_rename() {
    let text = config("deadline = '2s'", "retry = { backoff = '50ms' }");
    let env = TestEnv::new(&text);
    let host = env.start();
    add(&env, "ann", "fixed");
    let _ = env.command("pause", &["events@ann"]).ok();

    let bodies = [sequence(&[json!({ "do": "defer" }), done()]), done_after(20), done()];
    let ids = env.publish_all("events", &["--header", "customer=ann", "--key", "k"], &bodies);
    wait_for_backlog(&env, &host, "ann", 3);
    host.wait_until(TIMEOUT, "the empty source", || env.peek("events").is_empty());
    host.kill();

    env.configure(&text.replace("subscriptions.events", "subscriptions.hooks"));
    let host = env.start();
    wait_until_paused(&env, &host, "ann");
    let _ = env.command("resume", &["hooks@ann"]).ok();
    host.wait_until_done(TIMEOUT, &ids);
    assert_eq!((env.done_ids(), env.delivery_counts(&ids[0])), (ids, vec![0, 1]));
}

fn m_2_a_message_without_a_tenant_is_the_operators_dead_letter() {
    let env = TestEnv::new(&config("", ""));
    let host = env.start();
    add(&env, "cy", "other");

    env.publish("events", &done());
    send(&env, "../cy", &done());
    send(&env, "cy", &done());
    let early = send(&env, "ann", &done());
    let letters = wait_for_dead_letters(&env, &host, 4);
    let errors = json!(letters.iter().map(|it| &it["error"]).collect::<Vec<_>>()).to_string();
    for expected in
        ["no header customer", "no tenant can be called", "no handler events", "tenants add"]
    {
        assert!(errors.contains(expected), "{expected}: {errors}");
    }

    add(&env, "ann", "fixed");
    let token = create_token(&env, "ann/ci", "operate");
    let own = request("GET", &(env.admin() + "/v1/dead-letters"), &token, &Value::Null);
    assert_eq!(own.json()["entries"], json!([]));
    let _ = env.dead_letters(&["redrive", &early]).ok();
    wait_for_done(&env, &host, 1);
}

fn m_3_a_full_backlog_delays_no_other_tenant() {
    let env = TestEnv::new(&config("backlog.messages = 3", ""));
    let host = env.start();
    add(&env, "ann", "fixed");
    add(&env, "bob", "fixed");
    let _ = env.command("pause", &["events@bob"]).ok();

    env.publish_all("events", &["--header", "customer=bob"], &vec![done(); 5]);
    host.wait_until_done(TIMEOUT, &[send(&env, "ann", &done())]);
    let letters = wait_for_dead_letters(&env, &host, 2);
    assert!(letters[0]["error"].as_str().unwrap().contains("limits.backlog"), "{letters:?}");

    let _ = env.command("resume", &["events@bob"]).ok();
    wait_for_backlog(&env, &host, "bob", 0);
    let _ = env.dead_letters(&["redrive", "--subscription", "events"]).ok();
    wait_for_done(&env, &host, 6);

    // An erasure also takes what didn't fit.
    let _ = env.command("pause", &["events@bob"]).ok();
    env.publish_all("events", &["--header", "customer=bob"], &vec![done(); 5]);
    host.wait_until(TIMEOUT, "the overflow", || {
        read(&env, "/v1/dead-letters/summary")["total"].as_u64() >= Some(2)
    });
    let _ = tenants(&env, &["erase", "bob"]).ok();
    wait_for_dead_letters(&env, &host, 0);
}

fn m_5_a_tenant_publishes_only_in_its_own_name() {
    let env = TestEnv::new(&config("", "max_deliveries = 1"));
    let host = env.start();
    add(&env, "ann", "fixed");

    let mut forged = publish("next", &json!("forged"), &done());
    forged["headers"] = json!({ "Customer": "bob" });
    send(&env, "ann", &forged);
    let letters = wait_for_dead_letters(&env, &host, 1);
    assert!(letters[0]["error"].as_str().unwrap().contains("names another tenant"), "{letters:?}");

    send(&env, "ann", &publish("next", &json!("own"), &done()));
    let published = host.wait_for(TIMEOUT, "the message", || env.peek("next").pop());
    assert_eq!(
        (env.peek("next").len(), &published["headers"]["customer"]),
        (1, &json!("ann")),
        "{published}"
    );
}

fn a_later_tenant_gets_nothing_of_an_erased_one() {
    let env = TestEnv::new(&config("", "deduplicate.key = 'header:order'"));
    let host = env.start();
    let send_order = |order: &str, body: &Value| {
        let order = format!("order={order}");
        env.publish_with("events", &["--header", "customer=bob", "--header", &order], body)
    };
    add(&env, "bob", "free");
    let old_token = create_token(&env, "bob/ci", "operate");
    deploy(&env, "bob");
    let _ = env.for_handler("bob/events", &["settings", "set", "COLOUR", "blue"]).ok();
    host.wait_until_done(TIMEOUT, &[send_order("1", &done())]);
    send_order("2", &reject_until_redriven(&done()));
    wait_for_dead_letters(&env, &host, 1);
    let running = send_order("3", &done_after(600_000));
    host.wait_for_calls(&[running]);
    let _ = as_tenant(&env, &old_token, &["pause", "events@bob"]).ok();
    let in_backlog = send_order("4", &done());
    wait_for_backlog(&env, &host, "bob", 2);
    let _ = env.command("pause", &["events"]).ok();
    let at_source = send_order("5", &done());

    let _ = tenants(&env, &["erase", "bob"]).ok();
    assert_eq!(read(&env, "/v1/tenants")["tenants"], json!([]));
    add(&env, "bob", "free");
    let _ = env.command("resume", &["events"]).ok();

    assert_ne!(as_tenant(&env, &old_token, &["status"]).code, 0);
    assert_eq!(wait_for_dead_letters(&env, &host, 1)[0]["message_id"], at_source);
    assert!(env.dead_letters(&["redrive", &at_source]).stdout.contains("which was erased"));
    let status = read(&env, "/status?tenant=bob&waiting=true")["subscriptions"][0].clone();
    assert_eq!(
        (&status["condition"], &status["waiting"]),
        (&json!("undeployed"), &json!(0)),
        "{status}"
    );
    assert_eq!(read(&env, "/v1/handlers/bob/events/logs")["lines"], json!([]));
    assert_eq!(calls(&env, "bob"), Value::Null);
    assert!(!read(&env, "/v1/handlers/bob/events/settings").to_string().contains("COLOUR"));
    let chart = read(&env, "/v1/activity?tenant=bob");
    let handled = chart["total"]["handled"].as_array().unwrap_or_else(|| panic!("{chart}"));
    assert!(handled.iter().all(|count| count.as_u64().unwrap_or(0) == 0), "{chart}");

    deploy(&env, "bob");
    host.wait_until_done(TIMEOUT, &[send_order("1", &done())]);
    assert!(!env.done_ids().contains(&in_backlog) && !env.done_ids().contains(&at_source));
}

fn a_suspended_tenant_has_no_calls_and_no_tokens_until_it_is_restored() {
    let env = TestEnv::new(&config("", ""));
    let host = env.start();
    add(&env, "ann", "fixed");
    add(&env, "bob", "fixed");
    let token = create_token(&env, "bob/ci", "read");
    host.wait_until_done(TIMEOUT, &[send(&env, "bob", &done())]);
    wait_for_backlog(&env, &host, "bob", 0);

    let _ = tenants(&env, &["suspend", "bob"]).ok();
    let waiting = send(&env, "bob", &done());
    host.wait_until_done(TIMEOUT, &[send(&env, "ann", &done())]);
    assert!(as_tenant(&env, &token, &["status"]).stderr.contains("bob is suspended"));
    let table = tenants(&env, &["--search", "bob"]).ok().stdout;
    let first = table.lines().nth(1).unwrap();
    assert!(first.starts_with("bob") && first.ends_with("suspended, 1 in its backlog"), "{table}");
    assert!(!tenants(&env, &["--search", "AN"]).ok().stdout.contains("bob"));

    let _ = tenants(&env, &["restore", "bob"]).ok();
    let _ = as_tenant(&env, &token, &["status"]).ok();
    host.wait_until_done(TIMEOUT, &[waiting]);
}

fn the_list_begins_with_the_tenants_whose_messages_are_not_done() {
    let env = TestEnv::new(&config("", ""));
    let host = env.start();
    for name in ["ann", "bob", "cy", "eve"] {
        add(&env, name, "fixed");
    }
    add(&env, "di", "free");
    let _ = tenants(&env, &["suspend", "bob"]).ok();
    let _ = env.command("pause", &["events@eve"]).ok();
    for name in ["ann", "bob", "di", "eve"] {
        send(&env, name, &done());
    }
    env.publish_all("events", &["--header", "customer=cy"], &vec![json!({ "do": "defer" }); 20]);

    let expected = json!([["cy", "failing"], ["di", "undeployed"], ["eve", "paused"]]);
    host.wait_until(TIMEOUT, "the conditions", || {
        let list = read(&env, "/v1/tenants?attention=true");
        let rows = list["tenants"].as_array().unwrap().iter();
        rows.map(|it| json!([it["name"], it["condition"]])).collect::<Value>() == expected
    });
    let table = tenants(&env, &[]).ok().stdout;
    let first = table.lines().nth(1).unwrap();
    assert!(first.starts_with("cy") && first.contains("failing, 20 in its backlog"), "{table}");
}

fn the_operator_reaches_the_dead_letters_of_a_sleeping_tenant() {
    let env = TestEnv::new(&config("", ""));
    let host = env.start();
    add(&env, "ann", "fixed");
    send(&env, "ann", &reject_until_redriven(&done()));
    wait_for_dead_letters(&env, &host, 1);
    wait_for_backlog(&env, &host, "ann", 0);
    assert_eq!(host.stop(), 0);

    let host = env.start();
    let summary = read(&env, "/v1/dead-letters/summary?handler=ann/events");
    assert_eq!((&summary["total"], &summary["destinations"][0]["missing"]), (&json!(1), &json!(0)));
    assert_eq!(host.status()["handlers"], json!([]));
    let _ = env.dead_letters(&["redrive", "--handler", "ann/events"]).ok();
    wait_for_done(&env, &host, 1);
}

fn a_monthly_limit_holds_until_the_tenant_gets_a_larger_plan() {
    let large = "[plans.large.handlers.events]\ncomponent = '{guests}/conformance.wasm'";
    let env = TestEnv::new(&config("monthly.calls = 1", &format!("concurrency = 1\n{large}")));
    let host = env.start();
    add(&env, "ann", "fixed");
    host.wait_until_done(TIMEOUT, &[send(&env, "ann", &done())]);
    assert_eq!(host.stop(), 0);

    let host = env.start();
    let waiting = send(&env, "ann", &done());
    host.wait_until(TIMEOUT, "the limit", || {
        host.status()["subscriptions"][1]["condition"] == "over-limit"
    });
    assert!(!env.done_ids().contains(&waiting));
    add(&env, "ann", "large");
    host.wait_until_done(TIMEOUT, &[waiting]);
}

fn the_pause_of_a_shared_subscription_stops_all_tenants_until_it_is_resumed() {
    let env = TestEnv::new(&config("", ""));
    let host = env.start();
    add(&env, "ann", "free");
    let waiting = send(&env, "ann", &done());
    wait_for_backlog(&env, &host, "ann", 1);
    assert_eq!(host.stop(), 0);

    let mut host = env.spawn_command(env.pumphouse(&["run", "--paused", "-c"]).arg(env.config()));
    host.wait_ready();
    deploy(&env, "ann");
    wait_until_paused(&env, &host, "ann");
    let refused = env.command("resume", &["events@ann"]);
    assert!(refused.stderr.contains("events is paused for all tenants"), "{refused:?}");
    assert!(env.done_ids().is_empty());

    let _ = env.command("resume", &["events"]).ok();
    host.wait_until_done(TIMEOUT, &[waiting]);
}

fn a_changed_plan_applies_while_a_long_call_runs() {
    let env = TestEnv::new(&config("deadline = '10m'", ""));
    let host = env.start();
    add(&env, "ann", "fixed");
    host.wait_for_calls(&[send(&env, "ann", &done_after(600_000))]);

    reload(&env, &host, &config("deadline = '10m', memory = '32MiB'", ""));
    host.wait_until_done(TIMEOUT, &[send(&env, "ann", &done())]);
    assert_eq!(read(&env, "/v1/handlers/ann/events")["limits"]["memory"], "32MiB");
    host.kill();
}

fn a_bad_sign_up_or_reload_is_refused() {
    let text = config("", "[tenants.acme]");
    let env = TestEnv::new(&text);
    let host = env.start();
    for (arguments, expected) in [
        (["add", "ann", "--plan", "gold"].as_slice(), "the configuration has fixed, free, other"),
        (&["add", "a.b", "--plan", "free"], "at most 64 letters"),
        (&["add", "acme", "--plan", "free"], "the configuration file has a tenant"),
        (&["suspend", "acme"], "is in the configuration file"),
        (&["suspend", "ann"], "unknown tenant"),
        (&["erase", "*"], "its name is wrong"),
    ] {
        let output = tenants(&env, arguments);
        assert!(output.code == 1 && output.stderr.contains(expected), "{arguments:?}: {output:?}");
    }

    add(&env, "ann", "other");
    for (bad, expected) in [
        (text.replace("[plans.other.handlers.invoices]", ""), "the plan other still has tenants"),
        (text.replace("tenants.acme", "tenants.ann"), "ann is already on the plan other"),
    ] {
        env.configure(&bad);
        host.signal(Signal::HUP);
        let problem = || host.status()["configuration_problem"].to_string();
        host.wait_until(TIMEOUT, expected, || problem().contains(expected));
    }

    // The operator must name the tenant, even if only one is loaded.
    add(&env, "bob", "fixed");
    read(&env, "/v1/handlers/bob/events");
    let output = env.for_handler("events", &["logs"]);
    assert!(output.stderr.contains("use --handler TENANT/NAME"), "{output:?}");

    assert_eq!(host.stop(), 0);
    env.configure(&text.replace("[plans.other.handlers.invoices]", ""));
    let output = env.command("run", &[]);
    assert!(output.code != 0 && output.stderr.contains("other still has tenants"), "{output:?}");
}

fn a_token_reaches_no_other_tenant_on_its_plan() {
    let env = TestEnv::new(&config("", "allow_test_messages = true"));
    let host = env.start();
    add(&env, "ann", "fixed");
    add(&env, "bob", "fixed");
    let token = create_token(&env, "bob/ci", "operate");
    send(&env, "ann", &reject_until_redriven(&done()));
    wait_for_dead_letters(&env, &host, 1);

    let (plan, message) = (json!({ "plan": "free" }), json!({ "body": "x" }));
    for (method, path, body, status) in [
        ("PUT", "/v1/tenants/bob", &plan, 403),
        ("PUT", "/v1/tenants/new", &plan, 403),
        ("POST", "/v1/tenants/ann/suspend", &Value::Null, 403),
        ("POST", "/v1/tenants/bob/restore", &Value::Null, 403),
        ("DELETE", "/v1/tenants/ann/data", &Value::Null, 403),
        ("GET", "/v1/tokens?tenant=bob", &Value::Null, 403),
        ("GET", "/v1/tenants/ann", &Value::Null, 404),
        ("GET", "/status?tenant=ann", &Value::Null, 404),
        ("GET", "/v1/activity?tenant=ann", &Value::Null, 404),
        ("GET", "/v1/usage?tenant=ann", &Value::Null, 404),
        ("GET", "/v1/handlers/ann/events/logs", &Value::Null, 404),
        ("GET", "/v1/deliveries?subscription=events@ann", &Value::Null, 404),
        ("PUT", "/v1/subscriptions/events/pause", &Value::Null, 404),
        ("PUT", "/v1/subscriptions/events@ann/pause", &Value::Null, 404),
        ("POST", "/v1/subscriptions/events/messages", &message, 404),
        ("POST", "/v1/subscriptions/events@ann/messages", &message, 404),
    ] {
        let response = request(method, &(env.admin() + path), &token, body);
        assert_eq!(response.status, status, "{method} {path}: {}", response.json());
    }
    for path in [
        "/status?attention=true",
        "/v1/tenants",
        "/v1/handlers?tenant=ann",
        "/v1/dead-letters/summary",
    ] {
        let text = request("GET", &(env.admin() + path), &token, &Value::Null).json().to_string();
        assert!(!text.contains("ann"), "{path}: {text}");
    }

    // Its test message goes to its own backlog, whatever tenant it names.
    let arguments = ["publish", "events@bob", "--header", "customer=ann", "--json", "--body"];
    let sent = as_tenant(&env, &token, &[&arguments[..], &[&done().to_string()]].concat()).ok();
    host.wait_until_done(TIMEOUT, &sent.published_ids());
    host.wait_until(TIMEOUT, "the usage", || calls(&env, "bob") == 1);
}
