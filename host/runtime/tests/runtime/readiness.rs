//! What `/readyz` says about a running host.

use std::error::Error;
use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::time::Duration;

use pumphouse_config::Config;
use pumphouse_contract::Outgoing;
use pumphouse_runtime::{Brokers, EmbeddedBroker, Host, Readiness};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::common;

async fn get_readiness(address: SocketAddr) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(b"GET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n").await?;

    let mut response = String::new();
    stream.read_to_string(&mut response).await?;
    Ok(response)
}

/// A configuration whose handler runs `orders.wasm`, and the address of its admin API.
fn configure(directory: &Path) -> std::io::Result<(Config, SocketAddr)> {
    let address = TcpListener::bind("127.0.0.1:0")?.local_addr()?;
    fs::write(directory.join("token"), "0123456789abcdef0123456789abcdef")?;
    let text = format!(
        r#"
        host.isolation = "none"
        host.admin = {{ listen = "{address}", token.file = "token" }}
        tenants.shop.handlers.orders.component = "orders.wasm"

        [subscriptions.orders]
        source.embedded.queue = "orders"
        handler = "shop/orders"
        "#
    );
    fs::write(directory.join("p.toml"), &text)?;
    let brokers = Brokers::new().with(EmbeddedBroker::default());
    let loaded = pumphouse_config::parse(&text, &directory.join("p.toml"), &brokers);
    Ok((loaded.unwrap().config, address))
}

#[tokio::test]
async fn a_host_waits_up_to_five_minutes_for_its_first_compilation() -> Result<(), Box<dyn Error>> {
    let directory = tempfile::tempdir()?;
    let (config, address) = configure(directory.path())?;
    fs::write(directory.path().join("orders.wasm"), common::version(1))?;

    let host = Host::builder(config).worker_program(crate::endless_compiler()).start().await?;
    let response = get_readiness(address).await?;
    assert!(response.starts_with("HTTP/1.1 503") && response.contains("starting"), "{response}");

    tokio::time::pause();
    tokio::time::advance(Duration::from_mins(5)).await;
    tokio::time::resume();

    // The jump in time can make a check of the store time out. The host is then unready until the
    // next check, so poll.
    common::within_a_minute(async {
        while !get_readiness(address).await.unwrap().starts_with("HTTP/1.1 200") {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    })
    .await;

    host.stop().await;
    Ok(())
}

#[tokio::test]
async fn a_host_whose_embedded_broker_has_failed_is_not_ready() -> Result<(), Box<dyn Error>> {
    let directory = tempfile::tempdir()?;
    let (config, address) = configure(directory.path())?;
    let store = EmbeddedBroker::directory(&config.host.state).join("broker.sqlite");

    let host = Host::builder(config).paused(true).start().await?;
    let response = get_readiness(address).await?;
    assert!(response.starts_with("HTTP/1.1 200"), "{response}");

    fs::remove_file(store)?;
    assert!(host.queues().publish("orders", Outgoing::default()).await.is_err());

    let response = get_readiness(address).await?;
    assert!(response.starts_with("HTTP/1.1 503"), "{response}");
    assert!(response.contains(r#""embedded-broker-failed""#), "{response}");

    host.stop().await;
    Ok(())
}

#[tokio::test]
async fn a_new_host_is_ready_once_any_subscription_has_worked() -> Result<(), Box<dyn Error>> {
    let directory = tempfile::tempdir()?;
    let (config, address) = configure(directory.path())?;
    let file = directory.path().join("orders.wasm");
    // This component traps at its start, so the only subscription fails.
    fs::write(&file, common::starting_with("unreachable"))?;

    let host = Host::builder(config).start().await?;
    common::eventually("the failure", || host.readiness() == Readiness::SubscriptionsFailed).await;
    let response = get_readiness(address).await?;
    assert!(response.starts_with("HTTP/1.1 503"), "{response}");

    // Waiting doesn't make a failure acceptable.
    tokio::time::pause();
    tokio::time::advance(Duration::from_mins(5)).await;
    tokio::time::resume();
    assert_ne!(host.readiness(), Readiness::Ready);

    fs::write(&file, common::version(1))?;
    common::eventually("the start", || host.readiness() == Readiness::Ready).await;

    // A reload that stops the only subscription leaves the host ready. To stop it, break the
    // component's file, and also change `lambda_trigger`. Without that change, the old version
    // would keep running in place of the broken one.
    let path = directory.path().join("p.toml");
    let text = fs::read_to_string(&path)?;
    fs::write(&file, "broken")?;
    fs::write(
        &path,
        text.replace(
            "orders.wasm\"",
            "orders.wasm\"\ntenants.shop.handlers.orders.lambda_trigger = 'sns'",
        ),
    )?;
    host.reload(&path).await?;
    let condition = || host.subscriptions().list()[0].condition.label();
    common::eventually("the messages wait", || condition() == "waiting").await;
    assert_eq!(host.readiness(), Readiness::Ready);

    host.stop().await;
    Ok(())
}
