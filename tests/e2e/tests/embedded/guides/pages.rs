//! Runs the commands of the README, the tutorial and the guides, as they are written.

use std::fs;
use std::thread::{scope, sleep};
use std::time::Duration;

use pumphouse_e2e::{TIMEOUT, TestEnv, guest, publish_to, run};
use serde_json::json;

use crate::admin_api::tls::write_certificate;
use crate::support::snapshots::{JAVASCRIPT, PYTHON, Snapshot};
use crate::support::terminal::{Terminal, code_blocks, read_page};

pumphouse_e2e::tests! {
    the_readme_works_in_python: python,
    the_tutorial_works_in_python: python,
    the_readme_works_in_typescript: javascript,
    the_tutorial_works_in_typescript: javascript,
    a_lambda_function_runs_without_a_configuration: javascript,
    the_readme_shows_a_valid_tenant,
    a_tenant_deploys_and_sees_a_bad_canary_rolled_back: javascript,
    the_guide_repairs_dead_letters: javascript,
}

/// The README's handler and its change, in Python.
const PYTHON_HANDLER: &str = r#"# orders/handler.py
from pumphouse import Ack, Defer, Reject

def handle(message):
    quantity = message.json()["quantity"]
    if quantity < 1:
        return Reject("the order is empty")
    if quantity > 100:
        return Defer()  # not in stock yet
    return Ack()
"#;
const PYTHON_DIFF: &str = "-    if quantity > 100:\n+    if quantity > 1000:\n";

/// The README's example ends here.
const TENANTS_HEADING: &str = "## Host code that you don't trust";

const LAMBDA_FUNCTION: &str =
    r#"exports.main = async (event) => console.log("archived", event.Records[0].body);"#;

const ORDERS: &str = r#"
admin.tls = { cert_file = "cert.pem", key_file = "key.pem" }
secrets_key = { file = "secrets.key" }

[tenants.acme.handlers.orders]

[subscriptions.orders]
source = { embedded.queue = "orders" }
handler = "acme/orders"
max_deliveries = 3
dead_letter = { embedded.queue = "orders-dead-letter" }
allow_test_messages = true
"#;

fn the_readme_works_in_typescript() {
    follow_readme(&JAVASCRIPT, |terminal, block| terminal.follow(block));
}

fn the_readme_works_in_python() {
    follow_readme(&PYTHON, |terminal, block| match block {
        ("ts", _) => terminal.follow(("python", PYTHON_HANDLER)),
        ("diff", _) => terminal.follow(("diff", PYTHON_DIFF)),
        _ => terminal.follow(block),
    });
}

/// `edit` gets the code blocks that create or change a file.
fn follow_readme(snapshot: &'static Snapshot, edit: fn(&mut Terminal<'_>, (&str, &str))) {
    let env = TestEnv::new("");
    let page = read_page("README.md");
    let (orders, _) = page.split_once(TENANTS_HEADING).unwrap();

    let mut terminal = Terminal::with_snapshot(&env, snapshot);
    for block in code_blocks(orders).filter(|(_, text)| !text.starts_with("cargo ")) {
        match block {
            ("sh", commands) => commands.lines().for_each(|it| run_from_readme(&mut terminal, it)),
            ("wit", excerpt) => {
                let wit = read_page("wit/handler.wit");
                for line in excerpt.lines() {
                    assert!(wit.contains(line.split("//").next().unwrap().trim()), "{line}");
                }
            }
            _ => edit(&mut terminal, block),
        }
    }
    terminal.run("pumphouse history", "…\n… rolled back\n…");
}

fn the_readme_shows_a_valid_tenant() {
    let page = read_page("README.md");
    let (_, tenants) = page.split_once(TENANTS_HEADING).unwrap();
    let (_, tenant) = code_blocks(tenants).next().unwrap();

    let env = TestEnv::new(tenant);
    env.deploy("invoices.wasm", &guest("http"));
    let _ = env.command("check", &[]).ok();
}

fn a_lambda_function_runs_without_a_configuration() {
    let env = TestEnv::new("");
    fs::create_dir(env.path("archive")).unwrap();
    fs::write(env.path("archive/consumer.js"), LAMBDA_FUNCTION).unwrap();

    let mut terminal = Terminal::with_snapshot(&env, &JAVASCRIPT);
    terminal.run("cd archive", "");
    terminal.run("pumphouse build --entry consumer.main", "…");
    terminal
        .run(r#"echo '{"order": 1}' | pumphouse dev"#, "…\n… archived {\"order\": 1}\n  ✓ ack …");
}

/// The README shows no output, so this checks what its text promises.
fn run_from_readme(terminal: &mut Terminal<'_>, line: &str) {
    let command = line.split(" #").next().unwrap().trim_end();
    let wait_for_acks = |terminal: &Terminal<'_>, count: u64| {
        let host = terminal.host();
        // After a slow deployment, the next retry can be a minute away.
        host.wait_until(3 * TIMEOUT, "the acks", || {
            host.status_of("subscriptions", "orders")["handled"] == count
        });
    };

    let expected = match command {
        "pumphouse dead-letters" => {
            wait_for_acks(terminal, 1);
            "…\n… the order is empty\n…"
        }
        "pumphouse rollback" => {
            wait_for_acks(terminal, 2);
            "…"
        }
        _ => "…",
    };
    terminal.run(command, expected);
}

fn the_tutorial_works_in_python() {
    follow_tutorial(&read_page("docs/tutorial.md"), "console.log(", &PYTHON);
}

fn the_tutorial_works_in_typescript() {
    let page = read_page("docs/tutorial.md")
        .replace("--lang python", "--lang ts")
        .replace("KeyError: 'currency' (handler.py:13)", "TypeError: … (handler.ts:11)");
    follow_tutorial(&page, "print(", &JAVASCRIPT);
}

/// Skips the code blocks that contain `other_language`.
fn follow_tutorial(page: &str, other_language: &str, snapshot: &'static Snapshot) {
    let env = TestEnv::new("");
    let mut terminal = Terminal::with_snapshot(&env, snapshot);
    for block in code_blocks(page).filter(|(_, text)| !text.contains(other_language)) {
        terminal.follow(block);
    }

    let status = terminal.host().status_of("subscriptions", "orders");
    assert_eq!([&status["handled"], &status["rejected"]], [2, 1]);
}

fn a_tenant_deploys_and_sees_a_bad_canary_rolled_back() {
    let env = TestEnv::with_host("", ORDERS);
    write_certificate(&env);
    fs::write(env.path("secrets.key"), "k".repeat(64)).unwrap();
    let host = env.spawn();
    host.wait_until(TIMEOUT, "a ready host", || host.readiness() == 200);

    let create = ["tokens", "create", "acme/laptop", "--role", "operate"];
    let token = run(&mut env.pumphouse(&create), "").ok().stdout;
    let page = read_page("docs/guides/deploying.md")
        .replace("pumphouse.example.com:9180", &format!("localhost:{}", env.port()))
        .replace("  operator  ", "  acme/laptop  ")
        .replace("ph_…", token.trim());

    let mut terminal = Terminal::with_snapshot(&env, &JAVASCRIPT);
    for block in code_blocks(&page) {
        // A canary needs traffic.
        scope(|scope| {
            let reader = scope.spawn(|| terminal.follow(block));
            while block.1.contains("--canary") && !reader.is_finished() {
                let _ = publish_to(&env.admin(), "orders", &json!({ "quantity": 2 }));
                sleep(Duration::from_millis(20));
            }
        });
        if block.1.contains("pumphouse new") {
            // The build may download tools. Afterwards, only the host's certificate is trusted.
            terminal.run("pumphouse build", "…");
            terminal.run(&format!("export SSL_CERT_FILE={}", env.path("cert.pem").display()), "");
        }
    }

    let status = host.status_of("subscriptions", "orders");
    // The bad deployment has failed five orders three times each. The canary has added nothing.
    assert_eq!([&status["failed"], &status["rejected"]], [15, 5]);
    assert_eq!(host.stop(), 0);
}

fn the_guide_repairs_dead_letters() {
    let env = TestEnv::new("");
    let page = read_page("docs/guides/dead-letters.md");
    let (steps, _) = page.split_once("## Correct or discard a message").unwrap();

    let mut terminal = Terminal::with_snapshot(&env, &JAVASCRIPT);
    code_blocks(steps).for_each(|block| terminal.follow(block));

    let host = terminal.host();
    host.wait_for_metric("pumphouse_redrive_messages_total", &[("result", "handled")], 42);
    assert_eq!(host.status_of("subscriptions", "billing")["handled"], 42);
    assert_eq!(env.dead_letters(&["export", "--all"]).ok().stdout, "");
}
