//! Compares the pump on RabbitMQ with a plain consumer that uses amqprs, a client of AMQP 0-9-1.

use std::hint::black_box;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use amqprs::BasicProperties;
use amqprs::channel::{
    BasicAckArguments, BasicConsumeArguments, BasicPublishArguments, BasicQosArguments,
};
use amqprs::connection::{Connection, OpenConnectionArguments};
use anyhow::{Context, Result, anyhow};
use pumphouse_broker_common::{Broker, Brokers, ConnectContext};
use pumphouse_contract::ports::Source;
use pumphouse_rabbitmq::RabbitmqBroker;
use pumphouse_test_brokers::RabbitMq;
use serde_json::json;

use crate::counting_source::CountingSource;
use crate::measure::{Sample, time_callers};
use crate::message;
use crate::native::Native;
use crate::options::Options;
use crate::pump_run::PumpRun;
use crate::report::Line;
use crate::runtime::{self, clock};
use crate::turns::{Side, turns};

const ROUNDS: usize = 10;
const MESSAGES: usize = 10_000;
/// The plain consumer's prefetch, and the pump's slots.
const IN_FLIGHT: u16 = 200;
const FILL_POLL: Duration = Duration::from_millis(50);

pub(crate) fn run(options: &Options) -> Result<Vec<Line>> {
    runtime::block_on(async {
        let server = RabbitMq::start().await?;
        let mut lines = compare(options, &server, "quorum").await?;
        lines.extend(compare(options, &server, "classic").await?);
        Ok(lines)
    })
}

async fn compare(options: &Options, server: &RabbitMq, kind: &str) -> Result<Vec<Line>> {
    let port = server.address().parse::<SocketAddr>()?.port();
    let login = OpenConnectionArguments::new("127.0.0.1", port, "guest", "guest");
    let client = Connection::open(&login).await?;
    let messages = options.scaled(MESSAGES);
    let (mut plain, mut pumped) = (Side::default(), Side::default());

    for turn in turns(options.scaled(ROUNDS)) {
        let queue = format!("{kind}-{turn}");
        server.create_queue(&queue, &json!({ "x-queue-type": kind })).await?;
        fill(server, &client, &queue, messages).await?;

        if turn.is_pump() {
            let source = CountingSource::new(open_source(server, &queue, kind).await?);
            let (handler, concurrency) = (Arc::new(Native), IN_FLIGHT.into());
            let run =
                PumpRun { source: source.clone(), handler, clock: clock(), concurrency, messages };
            pumped.add(turn, run.run().await?, source.requests(), messages);
        } else {
            plain.add(turn, consume(&client, &queue, messages).await?, 0, messages);
        }
    }
    client.close().await?;
    Ok(pumped.compare_with(&format!("rabbitmq-{kind}, native"), "plain", &plain))
}

async fn open_source(server: &RabbitMq, queue: &str, kind: &str) -> Result<Arc<dyn Source>> {
    let text = format!(
        "rabbitmq.addresses = ['{}']\n\
         tenants.a.handlers.a.component = 'a.wasm'\n\
         [subscriptions.a]\nhandler = 'a/a'\nmax_deliveries = 3\n\
         source.rabbitmq = {{ queue = '{queue}', kind = '{kind}' }}",
        server.address()
    );
    let (broker, path) = (RabbitmqBroker::default(), Path::new("pumphouse.toml"));
    let loaded = pumphouse_config::parse(&text, path, &Brokers::new().with(broker.clone()));
    let mut config = loaded.map_err(|errors| anyhow!("{errors}"))?.config;
    let source = config.subscriptions.pop().context("no subscription")?.source;

    let context = ConnectContext { clock: clock(), state_directory: "".into() };
    let connection = broker.connect(&source.endpoint.connection, &context).await?;
    Ok(connection.open_source(&source).await?.source)
}

/// Sends with AMQP 0-9-1, as most senders do. So the server must convert only for the pump.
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
