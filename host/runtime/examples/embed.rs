//! Runs a host inside another program. Build its handler with `cargo xtask guests`, then run
//! `cargo run -p pumphouse-runtime --example embed`.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use pumphouse_contract::Outgoing;
use pumphouse_contract::isolation::Isolation;
use pumphouse_runtime::{Brokers, EmbeddedBroker, Host, WorkerProgram, run_worker};

const CONFIG: &str = r#"
    host = { state = "../../target/embed", admin.listen = "off" }
    embedded.mode = "memory"
    tenants.acme.handlers.greeter.component = "../../guests/target/wasm32-wasip2/release/greeter.wasm"
    subscriptions.names = { source.embedded.queue = "names", handler = "acme/greeter" }
"#;

fn main() -> Result<ExitCode, Box<dyn std::error::Error>> {
    // The host starts this program again for each worker. A worker must not have threads yet.
    let mut arguments = std::env::args_os().skip(1);
    if arguments.next().is_some_and(|first| first == "worker") {
        return Ok(run_worker(arguments));
    }

    run_host(Some(WorkerProgram::this_program("worker")))?;
    Ok(ExitCode::SUCCESS)
}

/// Without a worker program, handlers run in this process.
#[tokio::main]
async fn run_host(worker: Option<WorkerProgram>) -> Result<(), Box<dyn std::error::Error>> {
    tracing_subscriber::fmt().with_env_filter("info").init();

    // Relative paths start at the directory of this path. `load` would read a file instead.
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("pumphouse.toml");
    let brokers = Brokers::new().with(EmbeddedBroker::default());
    let mut config = pumphouse_config::parse(CONFIG, &path, &brokers)?.config;
    if worker.is_none() {
        config.host.isolation = Isolation::None;
    }
    let mut builder = Host::builder(config);
    if let Some(program) = worker {
        builder = builder.worker_program(program);
    }
    let host = builder.start().await?;

    host.queues().publish("names", Outgoing { body: "Ada".into(), ..Outgoing::default() }).await?;
    tokio::time::timeout(Duration::from_mins(1), wait_until_handled(&host)).await?;

    host.stop().await;
    Ok(())
}

async fn wait_until_handled(host: &Host) {
    while host.subscriptions().list().iter().all(|status| status.activity.counts.handled == 0) {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[test]
fn the_message_is_handled() -> Result<(), Box<dyn std::error::Error>> {
    // The test harness replaces `main`, so this program can't be a worker.
    run_host(None)
}
