//! Compares a host on SQS with a plain consumer that uses the SDK, on the same server.

mod plain;
mod server;

use anyhow::Result;

pub(crate) use self::server::Server;
use crate::host::{self, HostSpec};
use crate::options::Options;
use crate::report::Row;
use crate::runtime;
use crate::turns::{Turn, take_turns};

const MESSAGES: usize = 10_000;
/// Number of concurrent receives on both sides.
const POLLERS: usize = 8;
/// Maximum number of messages per receive.
const BATCH: usize = 10;

pub(crate) fn run(options: &Options) -> Result<Vec<Row>> {
    runtime::block_on(compare(options))
}

async fn compare(options: &Options) -> Result<Vec<Row>> {
    let (server, folder) = (Server::start().await?, host::create_folder()?);
    let (client, messages) = (server.client(), options.scaled(MESSAGES));

    let run_turn = async |turn: Turn| {
        let queue = format!("turn-{turn}");
        let url = server.create_filled(&queue, messages).await?;
        if !turn.is_host() {
            return plain::consume(&client, &url, messages).await;
        }

        let host = HostSpec {
            folder: folder.path(),
            brokers: Server::brokers(),
            source: format!("{{ sqs.queue = '{queue}' }}"),
            concurrency: POLLERS * BATCH,
            settings: server.settings(),
        };
        host.consume(messages).await
    };
    take_turns("SQS", options, run_turn).await
}
