//! What a host does if a program drops it without stopping it, as `pumphouse dev` does.

use std::error::Error;
use std::fs;
use std::time::Duration;

use pumphouse_contract::metering::Day;
use pumphouse_contract::{Outgoing, Timestamp};
use pumphouse_runtime::{Brokers, EmbeddedBroker, Host};
use pumphouse_store::usage::UsageQuery;

use crate::common;

const CONFIG: &str = r#"
    host.isolation = "none"
    tenants.shop.handlers.orders.component = "handler.wasm"
    subscriptions.orders = { source.embedded.queue = "orders", handler = "shop/orders" }
"#;

/// The program may remove the state folder or end the runtime next, and a write would then fail.
#[tokio::test]
async fn a_dropped_host_starts_no_last_write() -> Result<(), Box<dyn Error>> {
    let directory = tempfile::tempdir()?;
    fs::write(directory.path().join("handler.wasm"), common::version(1))?;
    let brokers = Brokers::new().with(EmbeddedBroker::default());
    let loaded = pumphouse_config::parse(CONFIG, &directory.path().join("p.toml"), &brokers);
    let mut config = loaded.unwrap().config;
    config.host.admin_listen = None;
    let store = pumphouse_sqlite::open_temporary(directory.path())?;
    let host = Host::builder(config).store(store.clone()).start().await?;

    host.queues().publish("orders", Outgoing::default()).await.unwrap();
    let has_call = || host.subscriptions().list()[0].activity.counts.rejected == 1;
    common::eventually("the call", has_call).await;
    drop(host);

    let days = Day::of(Timestamp(0))..Day::of(std::time::SystemTime::now().into()).month().end;
    let query = UsageQuery { tenants: None, days, after: String::new(), limit: 1 };
    let at_drop = store.usage.sum(query.clone()).await?;
    tokio::time::sleep(Duration::from_millis(200)).await;
    assert_eq!(store.usage.sum(query).await?, at_drop);
    Ok(())
}
