//! The order in which a new host compiles its handlers.

use std::error::Error;
use std::fs;

use pumphouse_contract::Outgoing;
use pumphouse_runtime::{Brokers, EmbeddedBroker, Host};

use crate::common;

const CONFIG: &str = r#"
    host.isolation = "none"
    tenants.start.handlers.idle.component = "handler.wasm"
    tenants.start.handlers.busy.component = "handler.wasm"
    subscriptions.idle = { source.embedded.queue = "idle", handler = "start/idle" }
    subscriptions.busy = { source.embedded.queue = "busy", handler = "start/busy" }
"#;

#[tokio::test]
async fn only_a_handler_with_waiting_messages_gets_priority() -> Result<(), Box<dyn Error>> {
    let (log, directory) = (common::log(), tempfile::tempdir()?);
    let brokers = Brokers::new().with(EmbeddedBroker::default());
    let loaded = pumphouse_config::parse(CONFIG, &directory.path().join("p.toml"), &brokers);
    let mut config = loaded.unwrap().config;
    config.host.admin_listen = None;
    let host = Host::builder(config).worker_program(crate::endless_compiler()).start().await?;

    host.queues().publish("busy", Outgoing::default()).await.unwrap();
    fs::write(directory.path().join("handler.wasm"), common::version(1))?;

    let is_logged = |handler: &str, text: &str| log.lines_with(handler).concat().contains(text);
    common::eventually("priority", || is_logged("start/busy", "compilation prioritized")).await;
    common::eventually("a later line", || is_logged("start/", "compiling")).await;
    assert!(!is_logged("start/idle", "compilation prioritized"));

    host.stop().await;
    Ok(())
}
