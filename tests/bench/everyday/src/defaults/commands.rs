//! Times the commands that work on many messages, with a few and with very many.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use pumphouse_e2e::script::reject;
use pumphouse_e2e::{TestEnv, run_within};

use crate::setup::Setup;

const LIMIT: Duration = Duration::from_mins(15);

pub(super) fn measure(setup: &Setup, _names: &[String]) -> Result<()> {
    let sizes = if setup.is_quick { [10, 100] } else { [1_000, 100_000] };
    let [few, many] = sizes.map(time_commands);
    for ((command, few), (_, many)) in few?.into_iter().zip(many?) {
        println!("| `{command}` | {:.2} s | {:.2} s |", few.as_secs_f64(), many.as_secs_f64());
    }
    Ok(())
}

fn time_commands(messages: usize) -> Result<Vec<(&'static str, Duration)>> {
    let env = TestEnv::with_host(
        "log.level = 'error'",
        "[tenants.acme.handlers.work]
        component = '{guests}/conformance.wasm'
        [subscriptions.work]
        source.embedded.queue = 'work'
        handler = 'acme/work'
        paused = true",
    );
    let host = env.start();
    let mut times = Vec::new();
    let mut time = |command: &'static str, input: &str| {
        let mut process = env.pumphouse(&Vec::from_iter(command.split(' ')));
        let started = Instant::now();
        let output = run_within(LIMIT, process.arg("--config").arg(env.config()), input).ok();
        times.push((command, started.elapsed()));
        output.stdout.lines().count()
    };

    time("publish work --lines", &format!("{}\n", reject()).repeat(messages));
    let _ = env.command("resume", &["work"]).ok();
    host.wait_for(LIMIT, "the rejections", || {
        let status = host.status_of("subscriptions", "work");
        (status.get("rejected")?.as_u64()? >= messages as u64).then_some(())
    });

    time("status", "");
    time("dead-letters", "");
    time("dead-letters --scan", "");
    time("dead-letters list --all", "");
    let exported = time("dead-letters export --all", "");
    ensure!(exported == messages, "{exported} of {messages} dead letters were exported");
    time("dead-letters redrive --all --dry-run", "");
    let _ = env.command("pause", &["work"]).ok();
    time("dead-letters redrive --all --via source", "");
    Ok(times)
}
