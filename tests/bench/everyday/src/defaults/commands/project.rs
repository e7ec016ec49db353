//! The commands for a new Rust project that has many test cases.

use std::fs;

use anyhow::Result;
use pumphouse_e2e::TestEnv;

use super::Stopwatch;

const IN_PROJECT: [&str; 2] = ["-C", "orders"];

pub(super) fn time(cases: usize) -> Result<Stopwatch> {
    let mut watch = Stopwatch::new(TestEnv::new(""));
    watch.command("completions bash");
    watch.command("new orders");

    let folder = watch.env.path("orders/test-cases");
    for number in 0..cases {
        fs::copy(folder.join("accepts-an-order.toml"), folder.join(format!("{number}.toml")))?;
    }
    watch.command_with("sdk", &IN_PROJECT, "");
    watch.command_with("build", &IN_PROJECT, "");
    watch.command_with("test", &IN_PROJECT, "");

    let messages = format!("{}\n", serde_json::json!({ "body": r#"{"quantity": 2}"# }));
    watch.command_with("invoke orders.wasm -", &IN_PROJECT, &messages.repeat(cases));
    Ok(watch)
}
