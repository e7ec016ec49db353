//! Compares a host on Pub/Sub with two other consumers, on the same emulator. In pull mode, the
//! other consumer is a hand-written loop. In streaming mode, it is the subscriber of Google's
//! library.

mod library;
mod plain;
mod server;

use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use pumphouse_pubsub::PubsubBroker;

use self::plain::Client;
use self::server::Server;
use crate::host::{self, HostSpec};
use crate::measure::Sample;
use crate::options::Options;
use crate::report::Row;
use crate::runtime;
use crate::turns::{Turn, take_turns};

/// Few messages, because the emulator's pulls get slower with more waiting messages.
const PULL_MESSAGES: usize = 5_000;
/// The emulator pushes only a hundred messages every 50 ms, so more messages would only take
/// longer.
const STREAM_MESSAGES: usize = 2_000;
/// The number of concurrent pulls on both sides. The real service needs several.
const PULLS: usize = 4;
/// Maximum number of messages per pull. The emulator never returns more.
const BATCH: usize = 100;
const LEASE: Duration = Duration::from_secs(60);

pub(crate) fn run(options: &Options) -> Result<Vec<Row>> {
    runtime::block_on(async {
        let server = Server::start().await?;
        let mut rows = compare_pulling(&server, options).await?;
        rows.extend(compare_streaming(&server, options).await?);
        Ok(rows)
    })
}

async fn compare_pulling(server: &Server, options: &Options) -> Result<Vec<Row>> {
    let client = Client::connect(&server.endpoint()).await?;
    let (folder, messages) = (host::create_folder()?, options.scaled(PULL_MESSAGES));

    let run_turn = async |turn: Turn| {
        let names = server.create_filled(&format!("pull-{turn}"), LEASE, messages).await?;
        let sample = if turn.is_host() {
            let keys = format!("subscription = '{}', mode = 'pull'", names.subscription);
            run_host(server, folder.path(), &keys, messages).await?
        } else {
            plain::consume(&client, &names.subscription, messages, PULLS).await?
        };
        server.delete(names).await?;
        anyhow::Ok(sample)
    };
    take_turns("Pub/Sub, pull", options, run_turn).await
}

async fn compare_streaming(server: &Server, options: &Options) -> Result<Vec<Row>> {
    let client = library::client(&server.endpoint()).await?;
    let (folder, messages) = (host::create_folder()?, options.scaled(STREAM_MESSAGES));

    let run_turn = async |turn: Turn| {
        let names = server.create_filled(&format!("stream-{turn}"), LEASE, messages).await?;
        let sample = if turn.is_host() {
            // The emulator ignores a stream's limits and pushes all its messages, so the host needs
            // room to buffer them all.
            let keys =
                format!("subscription = '{}', max_buffered = {messages}", names.subscription);
            run_host(server, folder.path(), &keys, messages).await?
        } else {
            library::consume(&client, &names.subscription, messages).await?
        };
        server.delete(names).await?;
        anyhow::Ok(sample)
    };
    take_turns("Pub/Sub, stream", options, run_turn).await
}

/// Measures a new host. `keys` is the TOML inside its `source.pubsub`.
async fn run_host(server: &Server, folder: &Path, keys: &str, messages: usize) -> Result<Sample> {
    let host = HostSpec {
        folder,
        brokers: host::brokers().with(PubsubBroker::default()),
        source: format!("{{ pubsub = {{ {keys} }} }}"),
        concurrency: PULLS * BATCH,
        settings: server.settings(),
    };
    host.consume(messages).await
}
