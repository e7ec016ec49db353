//! Compares a host on RocketMQ with a hand-written consumer that uses the same client library, on
//! the same broker.

mod plain;
mod server;

use std::time::Duration;

use anyhow::Result;
use pumphouse_rocketmq::{Kind, RocketmqBroker};

use self::plain::{Client, Work};
use self::server::{Server, Topic};
use crate::host::{self, HostSpec};
use crate::options::Options;
use crate::report::Row;
use crate::runtime;
use crate::turns::{Turn, take_turns};

const LEASE: Duration = Duration::from_secs(60);

/// The settings for one kind of topic, the same for both sides.
#[derive(Clone, Copy)]
struct Scenario {
    name: &'static str,
    kind: Kind,
    queues: u32,
    messages: usize,
    /// Maximum number of messages per pop.
    batch: usize,
    /// Number of concurrent pops.
    pollers: usize,
    /// Maximum number of messages in progress.
    concurrency: usize,
}

const NORMAL: Scenario = Scenario {
    name: "RocketMQ, normal topic",
    kind: Kind::Normal,
    queues: 8,
    messages: 10_000,
    batch: 32,
    pollers: 8,
    concurrency: 256,
};

/// Pops one message at a time, as the host does on a FIFO topic. If a pop returned several messages
/// of one queue, retrying the first would also increase the delivery counts of the others.
const FIFO: Scenario = Scenario {
    name: "RocketMQ, FIFO topic",
    kind: Kind::Fifo,
    queues: 16,
    messages: 3_000,
    batch: 1,
    pollers: 8,
    concurrency: 16,
};

pub(crate) fn run(options: &Options) -> Result<Vec<Row>> {
    runtime::block_on(async {
        let server = Server::start().await?;
        let client = Client::connect(&server.namesrv()).await?;
        let mut rows = compare(&server, &client, NORMAL, options).await?;
        rows.extend(compare(&server, &client, FIFO, options).await?);
        client.close().await;
        Ok(rows)
    })
}

async fn compare(
    server: &Server,
    client: &Client,
    scenario: Scenario,
    options: &Options,
) -> Result<Vec<Row>> {
    let (folder, messages) = (host::create_folder()?, options.scaled(scenario.messages));
    let kind = if scenario.kind == Kind::Fifo { "fifo" } else { "normal" };

    let run_turn = async |turn: Turn| {
        let topic = Topic::new(format!("{kind}-{turn}"), scenario);
        server.fill(&topic, messages).await?;
        let Topic { name: topic, group, .. } = topic;
        if !turn.is_host() {
            return plain::consume(client, Work { scenario, topic, group, messages }).await;
        }

        let host = HostSpec {
            folder: folder.path(),
            brokers: host::brokers().with(RocketmqBroker::default()),
            source: format!(
                "{{ rocketmq = {{ topic = '{topic}', group = '{group}', kind = '{kind}' }} }}"
            ),
            concurrency: scenario.concurrency,
            settings: format!("rocketmq.name_servers = ['{}']", server.namesrv()),
        };
        host.consume(messages).await
    };
    take_turns(scenario.name, options, run_turn).await
}
