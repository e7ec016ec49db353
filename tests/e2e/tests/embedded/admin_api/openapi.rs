//! Checks the admin API and its OpenAPI description with third-party tools (rule D-8).

use std::fs;
use std::process::Command;
use std::time::Duration;

use pumphouse_e2e::{TIMEOUT, TestEnv, root, run_within};
use serde_json::json;

use crate::support::common::work;

pumphouse_e2e::tests! {
    d_8_the_description_is_valid_openapi,
    d_8_schemathesis_finds_nothing,
}

/// The tools need seconds, but much longer on a busy machine.
const TOOL_TIMEOUT: Duration = Duration::from_secs(300);

/// The configuration of Schemathesis. Its parameters are names that exist, so that requests get
/// further than "not found". `wait_ms` is how long a request waits for its redrive, discard or
/// scan. It is short, because these wait for each other and would slow the test down.
const SCHEMATHESIS_TOML: &str = r#"
[parameters]
"path.queue" = "dead"
"path.tenant" = "acme"
"path.handler" = "work"
"query.wait_ms" = 20

# A schema can't limit the bytes of a line, or know the names that the operator uses.
[[operations]]
include-operation-id = ["set_setting", "set_secret"]
parameters = { "path.name" = "NAME" }
checks.positive_data_acceptance.expected-statuses = ["2xx", 404, 409, 422, 429]

# OpenAPI can't say that one parameter needs another.
[[operations]]
include-operation-id = "deploy"
checks.positive_data_acceptance.expected-statuses = ["2xx", 400, 404, 409, 429]

# Nor can it say that `until` must be after `since`.
[[operations]]
include-operation-id = "read_usage"
checks.positive_data_acceptance.expected-statuses = ["2xx", 400, 404]
"#;

fn tool(name: &str) -> Command {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let is_installed = std::env::split_paths(&path).any(|folder| folder.join(name).is_file());
    assert!(
        is_installed,
        "{name} is not on the search path; `cargo xtask test openapi` installs it"
    );
    Command::new(name)
}

fn assert_succeeds(command: &mut Command) {
    let output = run_within(TOOL_TIMEOUT, command, "");
    assert_eq!(output.code, 0, "{}{}", output.stdout, output.stderr);
}

fn d_8_the_description_is_valid_openapi() {
    assert_succeeds(tool("openapi-spec-validator").arg(root().join("docs/openapi.json")));
}

/// Sends valid and invalid requests to every operation, with all default checks.
fn d_8_schemathesis_finds_nothing() {
    let mut schemathesis = tool("schemathesis");
    let env = TestEnv::new(&work("dead_letter.embedded.queue = \"dead\""));
    let host = env.start();
    env.publish("work", &json!({ "do": "reject" }));
    host.wait_until(TIMEOUT, "a dead letter", || env.peek("dead").len() == 1);

    fs::write(env.path("schemathesis.toml"), SCHEMATHESIS_TOML).unwrap();
    schemathesis
        .current_dir(env.path(""))
        .env("no_proxy", "127.0.0.1")
        .args(["run", &format!("{}/openapi.json", env.admin())])
        .args(["--header", &format!("Authorization: Bearer {}", env.token())])
        .args(["--max-examples", "10", "--generation-deterministic", "--no-color"]);
    assert_succeeds(&mut schemathesis);
    assert_eq!(host.stop(), 0);
}
