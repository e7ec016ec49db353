//! The commands for the messages and dead letters of one subscription.

use anyhow::{Context, Result, ensure};
use pumphouse_e2e::script::reject_until_redriven;
use pumphouse_e2e::{Host, TestEnv, run_within};
use serde_json::{Value, json};

use super::{LIMIT, Stopwatch};

pub(super) fn time(messages: usize) -> Result<Stopwatch> {
    let mut watch = Stopwatch::new(TestEnv::with_host(
        "log.level = 'error'",
        "[tenants.acme.handlers.work]
        component = '{guests}/conformance.wasm'
        [subscriptions.work]
        source.embedded.queue = 'work'
        handler = 'acme/work'
        paused = true",
    ));
    let host = watch.env.start();

    let lines = format!("{}\n", reject_until_redriven(&json!("ack"))).repeat(messages);
    watch.command_with("publish work --lines", &[], &lines);
    watch.command("peek work");
    watch.command("resume work");
    wait_for_rejections(&host, messages);

    watch.command("status");
    watch.command("logs --handler acme/work");
    watch.command("dead-letters");
    watch.command("dead-letters --text nothing-has-this");
    watch.command("dead-letters --search nothing-has-this");
    watch.command("dead-letters --scan");
    watch.command("dead-letters jobs");
    watch.command("dead-letters list");
    watch.command("dead-letters list --all");
    let export = watch.command("dead-letters export --all");
    let exported = export.lines().count();
    ensure!(exported == messages, "{exported} of {messages} dead letters were exported");

    let last: Value = serde_json::from_str(export.lines().last().context("no dead letter")?)?;
    let id = last.get("dead_letter_id").and_then(Value::as_str).context("no id")?;
    watch.command_with("dead-letters show", &[id], "");
    watch.command_with("dead-letters save-test", &[id], "");
    watch.command("dead-letters redrive --all --dry-run");
    watch.command("dead-letters redrive --all");

    watch.command_with("publish work --message -", &[], &export);
    wait_for_rejections(&host, 2 * messages);
    watch.command("dead-letters discard --all --save saved.jsonl");

    let _ =
        run_within(LIMIT, &mut watch.env.pumphouse(&["publish", "work", "--lines"]), &lines).ok();
    wait_for_rejections(&host, 3 * messages);
    watch.command("pause work");
    watch.command("dead-letters redrive --all --via source");
    Ok(watch)
}

fn wait_for_rejections(host: &Host, count: usize) {
    host.wait_for(LIMIT, "the rejections", || {
        let status = host.status_of("subscriptions", "work");
        (status.get("rejected")?.as_u64()? >= count as u64).then_some(())
    });
}
