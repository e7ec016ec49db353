//! Changes the `handlers` of a subscription on a running host.

use pumphouse_e2e::script::{done, done_after};
use pumphouse_e2e::{Host, Signal, TIMEOUT, TestEnv, guests};

pumphouse_e2e::tests! {
    c_20_a_changed_list_repeats_no_handler_that_is_done,
    c_20_a_renamed_subscription_repeats_no_handler_that_is_done,
    a_handler_without_a_deployment_is_a_problem_for_the_others,
}

const WITH_BROKEN: &str = r#"handlers = ["acme/billing", "acme/broken"]"#;
const NARROWED: &str =
    r#"handlers = ["acme/billing", { handler = "acme/broken", when.headers.type = "none" }]"#;
const BILLING_ALONE: &str = r#"handler = "acme/billing""#;

/// A configuration with this list of handlers. `acme/broken` misses its deadline for the messages
/// of [`publish_half_done`].
fn configuration(handlers: &str) -> String {
    format!(
        r#"
        [tenants.acme.handlers]
        billing.component = "{{guests}}/conformance.wasm"
        shipping.component = "{{guests}}/conformance.wasm"
        broken = {{ component = "{{guests}}/conformance.wasm", limits.deadline = "200ms" }}
        uploaded = {{}}

        [subscriptions.orders]
        source.embedded.queue = "orders"
        retry = {{ backoff = "200ms", max_backoff = "200ms" }}
        {handlers}
        "#
    )
}

fn reload(env: &TestEnv, host: &Host, handlers: &str) {
    let reloads = || host.log.with_message("configuration reloaded").len();
    let before = reloads();

    env.configure(&configuration(handlers));
    host.signal(Signal::HUP);
    host.wait_until(TIMEOUT, "the reload", || reloads() > before);
}

/// The handler of each call for a message, in order.
fn called(env: &TestEnv, id: &str) -> Vec<String> {
    let lines = env.lines().into_iter();
    let calls = lines.filter(|it| it.field("context") == "call" && it.field("message_id") == id);
    calls.map(|line| line.field("handler").to_owned()).collect()
}

/// Publishes a message, and waits until `acme/billing` is done with it and `acme/broken` has been
/// called. Returns the message's id.
fn publish_half_done(env: &TestEnv, host: &Host) -> String {
    let id = env.publish("orders", &done_after(400));
    host.wait_until(TIMEOUT, "the second handler", || {
        called(env, &id).iter().any(|handler| handler == "acme/broken")
    });
    id
}

#[track_caller]
fn assert_handled_once_by(env: &TestEnv, host: &Host, id: &str, expected: &[&str]) {
    host.wait_until(TIMEOUT, "an empty queue", || env.peek("orders").is_empty());
    host.wait_until_settled(TIMEOUT);

    let mut handlers = called(env, id);
    handlers.retain(|handler| handler != "acme/broken");
    assert_eq!(handlers, expected);
}

fn c_20_a_changed_list_repeats_no_handler_that_is_done() {
    let env = TestEnv::new(&configuration(WITH_BROKEN));
    let host = env.start();

    let id = publish_half_done(&env, &host);
    reload(&env, &host, r#"handlers = ["acme/shipping", "acme/billing"]"#);
    assert_handled_once_by(&env, &host, &id, &["acme/billing", "acme/shipping"]);

    reload(&env, &host, WITH_BROKEN);
    let id = publish_half_done(&env, &host);
    reload(&env, &host, BILLING_ALONE);
    assert_handled_once_by(&env, &host, &id, &["acme/billing"]);

    // Change the list while the subscription is paused, and resume it with a second reload. The
    // host must still remember that `acme/billing` is done.
    reload(&env, &host, WITH_BROKEN);
    let id = publish_half_done(&env, &host);
    reload(&env, &host, &format!("{NARROWED}\npaused = true"));
    reload(&env, &host, NARROWED);
    assert_handled_once_by(&env, &host, &id, &["acme/billing"]);

    // Change the list during a restart. Now only the store shows that the message once had two
    // handlers, and that `acme/billing` is done.
    reload(&env, &host, WITH_BROKEN);
    let id = publish_half_done(&env, &host);
    host.kill();
    env.configure(&configuration(BILLING_ALONE));
    let host = env.start();
    assert_handled_once_by(&env, &host, &id, &["acme/billing"]);
    assert_eq!(host.stop(), 0);
}

fn c_20_a_renamed_subscription_repeats_no_handler_that_is_done() {
    let env = TestEnv::new(&configuration(WITH_BROKEN));
    let host = env.start();
    let id = publish_half_done(&env, &host);
    assert_eq!(host.stop(), 0);

    env.configure(
        &configuration(BILLING_ALONE).replace("subscriptions.orders", "subscriptions.new"),
    );
    let host = env.start();
    assert_handled_once_by(&env, &host, &id, &["acme/billing"]);
}

fn a_handler_without_a_deployment_is_a_problem_for_the_others() {
    let env = TestEnv::new(&configuration(BILLING_ALONE));
    let host = env.start();

    let handled = || host.status_of("subscriptions", "orders")["handled"].clone();
    env.publish("orders", &done());
    host.wait_until(TIMEOUT, "the first message", || handled() == 1);

    reload(&env, &host, r#"handlers = ["acme/billing", "acme/uploaded"]"#);
    host.wait_until(TIMEOUT, "the problem", || {
        let problem = &host.status_of("subscriptions", "orders")["problem"];
        problem.as_str().is_some_and(|text| text.contains("deploy acme/uploaded,"))
    });
    assert_eq!(handled(), 1);

    let id = env.publish("orders", &done());
    let component = guests().join("conformance.wasm").display().to_string();
    let _ = env.for_handler("acme/uploaded", &["deploy", &component]).ok();
    assert_handled_once_by(&env, &host, &id, &["acme/billing", "acme/uploaded"]);
    assert_eq!(host.stop(), 0);
}
