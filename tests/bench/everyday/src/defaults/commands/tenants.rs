//! The commands of a host whose file has many tenants, each with a handler, a subscription and a token.

use std::fs;

use anyhow::{Result, ensure};
use pumphouse_e2e::{TestEnv, guest, request};
use serde_json::json;

use super::Stopwatch;

const HANDLER: [&str; 2] = ["--handler", "t0/uploaded"];

pub(super) fn time(tenants: usize) -> Result<Stopwatch> {
    let section = |number| {
        format!(
            "[tenants.t{number}.handlers.work]
            component = '{{guests}}/bench.wasm'
            [subscriptions.t{number}]
            source.embedded.queue = 't{number}'
            handler = 't{number}/work'\n"
        )
    };
    let rest = "[tenants.t0.handlers.uploaded]\n[plans.free]";
    let text = (0..tenants).map(section).collect::<String>() + rest;
    let env = TestEnv::with_host("log.level = 'error'\nsecrets_key.file = 'key'", &text);
    fs::write(env.path("key"), "0123456789abcdef".repeat(2))?;

    let mut watch = Stopwatch::new(env);
    watch.command("check");
    watch.command("check --connect");
    let host = watch.time("run", TestEnv::start);
    for number in 0..tenants {
        let url = format!("{}/v1/tokens/t{number}/ci", watch.env.admin());
        let response = request("POST", &url, &watch.env.token(), &json!({ "role": "read" }));
        ensure!(response.status < 300, "POST {url}: {}", response.text);
    }

    watch.command("status");
    watch.command("status --ready");
    watch.command("ui");
    watch.command("dead-letters --scan");
    watch.command("pause t0");
    watch.command("resume t0");
    watch.command_with("publish t0 --lines", &[], "{}");
    time_handler(&mut watch);
    time_tenants(&mut watch);
    for path in ["/healthz", "/readyz", "/metrics", "/v1/activity", "/v1/handlers"] {
        watch.get(path)?;
    }

    let code = watch.time("SIGTERM", |_| host.stop());
    ensure!(code == 0, "the host has ended with {code}");
    Ok(watch)
}

fn time_handler(watch: &mut Stopwatch) {
    let [first, second] = ["bench", "conformance"].map(|name| guest(name).display().to_string());
    let _ = watch.env.command("deploy", &[&first, HANDLER[0], HANDLER[1]]).ok();
    watch.command_with("deploy", &[&second, HANDLER[0], HANDLER[1]], "");
    for line in [
        "history",
        "rollback",
        "logs",
        "settings set REGION north",
        "settings list",
        "settings unset REGION",
        "secrets set TOKEN",
        "secrets list",
        "secrets unset TOKEN",
    ] {
        watch.command_with(line, &HANDLER, "the secret's value");
    }
}

fn time_tenants(watch: &mut Stopwatch) {
    for line in [
        "tokens create t0/new --role read",
        "tokens list",
        "tokens revoke t0/new",
        "tenants",
        "tenants usage",
        "tenants reset t0",
        "tenants add ann --plan free",
        "tenants suspend ann",
        "tenants restore ann",
    ] {
        watch.command(line);
    }
    let _ = watch.env.command("tenants", &["suspend", "ann"]).ok();
    watch.command("tenants erase ann");
}
