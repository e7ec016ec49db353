//! Follows `docs/guides/customers.md`, which ends with the backend in `examples/shop`.

use std::fs;

use pumphouse_e2e::{Host, TIMEOUT, TestEnv, get, root};
use serde_json::{Value, json};

use crate::support::snapshots::JAVASCRIPT;
use crate::support::terminal::{Terminal, code_blocks, read_page};

pumphouse_e2e::tests! {
    a_shop_signs_up_bills_and_erases_its_customers: javascript,
}

fn a_shop_signs_up_bills_and_erases_its_customers() {
    let page = read_page("docs/guides/customers.md");
    let (_, config) = code_blocks(&page).next().unwrap();
    let config = config.strip_prefix("# pumphouse.toml\n").unwrap();
    assert!(read_page("examples/shop/pumphouse.toml").ends_with(config));

    let env = TestEnv::new(config);
    fs::copy(root().join("examples/shop/backend.mjs"), env.path("backend.mjs")).unwrap();
    let host = env.start();

    let backend = format!("PUMPHOUSE_URL={} node backend.mjs", env.admin());
    let page = page
        .replace("node backend.mjs", &backend)
        .replace("http://127.0.0.1:9180", &env.admin())
        .replace("since 2027-01-01 and before 2027-02-01", "since … and before …")
        .replace("ph_…", "…")
        // Each command runs in a new shell, which repeats only the lines that start with `export`.
        .replace("$ unset ", "$ export PUMPHOUSE_URL; unset ");
    let mut terminal = Terminal::with_snapshot(&env, &JAVASCRIPT);
    for block in code_blocks(&page).filter(|(language, _)| matches!(*language, "console" | "diff"))
    {
        if block.1.contains("tenants usage") {
            wait_for_calls(&env, &host, &json!([["ann", 1], ["bob", 2]]));
        } else if block.1.contains("backend.mjs bill") {
            wait_for_calls(&env, &host, &json!([["ann", 2]]));
        }
        follow(&env, &mut terminal, block);
    }

    assert_eq!(get_json(&env, "/v1/tenants")["tenants"][0]["name"], "cy");
    terminal.run(&format!("{backend} sign-up cy gold"), "error: unknown plan …");
    assert_eq!(host.stop(), 0);
}

/// Also follows `NAME=$(command)`. Its output goes through a file, so that it runs only once.
fn follow(env: &TestEnv, terminal: &mut Terminal<'_>, (language, text): (&str, &str)) {
    let (steps, assignments): (Vec<_>, Vec<_>) =
        text.split_inclusive('\n').partition(|line| !line.contains("=$("));
    terminal.follow((language, &steps.concat()));

    for line in assignments {
        let (name, command) = line.strip_prefix("$ ").unwrap().split_once("=$(").unwrap();
        let command = command.strip_suffix(")\n").unwrap();
        let file = env.path(name);
        terminal.run(&format!("{command} > {}", file.display()), "…");
        terminal.run(&format!("export {name}=$(cat {})", file.display()), "");
    }
}

/// The host saves the usage within two seconds, and a test is quicker than a reader.
fn wait_for_calls(env: &TestEnv, host: &Host, expected: &Value) {
    host.wait_until(TIMEOUT, "the usage in the store", || {
        let usage = get_json(env, "/v1/usage");
        let tenants = usage["tenants"].as_array().unwrap().iter();
        Value::from_iter(tenants.map(|it| json!([it["name"], it["calls"]]))) == *expected
    });
}

fn get_json(env: &TestEnv, path: &str) -> Value {
    get(&format!("{}{path}", env.admin())).unwrap().json()
}
