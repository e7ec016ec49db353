//! Compares a host on RabbitMQ with a plain consumer that uses amqprs, a client of AMQP 0-9-1.

use std::hint::black_box;
use std::net::SocketAddr;
use std::time::Duration;

use amqprs::BasicProperties;
use amqprs::channel::{
    BasicAckArguments, BasicConsumeArguments, BasicPublishArguments, BasicQosArguments,
};
use amqprs::connection::{Connection, OpenConnectionArguments};
use anyhow::{Context, Result};
use pumphouse_rabbitmq::RabbitmqBroker;
use pumphouse_test_brokers::RabbitMq;
use serde_json::json;

use crate::host::{self, HostSpec};
use crate::measure::{Sample, time_callers};
use crate::message;
use crate::options::Options;
use crate::report::Row;
use crate::runtime;
use crate::turns::{Turn, take_turns};

const MESSAGES: usize = 10_000;
/// The number of messages in progress: the plain consumer's prefetch, and the host's concurrency.
const IN_FLIGHT: u16 = 200;
const FILL_POLL: Duration = Duration::from_millis(50);

pub(crate) fn run(options: &Options) -> Result<Vec<Row>> {
    runtime::block_on(async {
        let server = RabbitMq::start().await?;
        let mut rows = compare(options, &server, "quorum").await?;
        rows.extend(compare(options, &server, "classic").await?);
        Ok(rows)
    })
}

async fn compare(options: &Options, server: &RabbitMq, kind: &str) -> Result<Vec<Row>> {
    let port = server.address().parse::<SocketAddr>()?.port();
    let login = OpenConnectionArguments::new("127.0.0.1", port, "guest", "guest");
    let client = Connection::open(&login).await?;
    let messages = options.scaled(MESSAGES);
    let folder = host::create_folder()?;

    let run_turn = async |turn: Turn| {
        let queue = format!("{kind}-{turn}");
        server.create_queue(&queue, &json!({ "x-queue-type": kind })).await?;
        fill(server, &client, &queue, messages).await?;
        if !turn.is_host() {
            return consume(&client, &queue, messages).await;
        }

        let limit =
            if kind == "quorum" { "subscriptions.work.native.delivery_limit = 20" } else { "" };
        let host = HostSpec {
            folder: folder.path(),
            brokers: host::brokers().with(RabbitmqBroker::default()),
            source: format!("{{ rabbitmq = {{ queue = '{queue}', kind = '{kind}' }} }}"),
            concurrency: IN_FLIGHT.into(),
            settings: format!(
                "rabbitmq.addresses = ['{}']\nsubscriptions.work.max_deliveries = 3\n{limit}",
                server.address()
            ),
        };
        host.consume(messages).await
    };
    let rows = take_turns(&format!("RabbitMQ, {kind} queue"), options, run_turn).await?;
    client.close().await?;
    Ok(rows)
}

/// Fills the queue over AMQP 0-9-1, as most senders do. The host receives over AMQP 1.0, so the
/// server must convert the messages for the host, but not for the plain consumer.
async fn fill(server: &RabbitMq, client: &Connection, queue: &str, messages: usize) -> Result<()> {
    let (name, value) = message::HEADER;
    let mut headers = amqprs::FieldTable::new();
    headers.insert(name.try_into()?, value.into());
    let mut properties = BasicProperties::default();
    properties.with_persistence(true).with_headers(headers);

    let channel = client.open_channel(None).await?;
    for id in 0..messages {
        let properties = properties.with_message_id(&id.to_string()).clone();
        let destination = BasicPublishArguments::new("", queue);
        channel.basic_publish(properties, message::text().into(), destination).await?;
    }
    while server.depth(queue).await? < messages as u64 {
        tokio::time::sleep(FILL_POLL).await;
    }
    Ok(channel.close().await?)
}

/// A good consumer as a developer would write it by hand. One ack covers all that has arrived.
async fn consume(client: &Connection, queue: &str, messages: usize) -> Result<Sample> {
    let channel = client.open_channel(None).await?;
    channel.basic_qos(BasicQosArguments::new(0, IN_FLIGHT, false)).await?;
    let arguments = BasicConsumeArguments::new(queue, "");

    let consumer = async move {
        let (_, mut deliveries) = channel.basic_consume_rx(arguments).await?;
        let (mut batch, mut handled) = (Vec::new(), 0);
        while handled < messages {
            handled += deliveries.recv_many(&mut batch, IN_FLIGHT.into()).await;
            let last = batch.last().and_then(|message| message.deliver.as_ref());
            let last_tag = last.context("the consumer has ended")?.delivery_tag();
            batch.drain(..).for_each(|message| drop(black_box(message)));
            channel.basic_ack(BasicAckArguments::new(last_tag, true)).await?;
        }
        Ok(channel.close().await?)
    };
    time_callers([consumer].into_iter(), messages).await
}
