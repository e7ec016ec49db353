//! Reads `[sqs]` and the keys of sources and destinations, and connects.

use std::sync::Arc;

use pumphouse_broker_common::{
    Broker, BrokerInfo, ConnectContext, Connection, ConnectionConfig, Endpoint, NativeKeys,
    NativePolicy, OpenError, Provision, Section, Settings, SinkConfig, SourceConfig,
    SubscriptionView, Timeouts,
};
use pumphouse_contract::ports::BoxFuture;
use pumphouse_reader::parser::{integer, one_of, string, url};
use pumphouse_reader::{Code, Problem, Report, Table};

use crate::config::{queue, to_endpoint, to_sink, to_source, to_topic, topic};
use crate::name::is_fifo;
use crate::settings::short_name;
use crate::{Credentials, Envelope, NativeRedrive, SinkSpec, SourceSpec, Sqs, SqsSettings};

/// SQS as a [`Broker`]. Its field is a setting for which the configuration file has no key.
#[derive(Debug, Clone, Default)]
pub struct SqsBroker {
    /// The credentials of connections without a `profile`. By default, the SDK finds them.
    pub credentials: Option<Credentials>,
}

impl Broker for SqsBroker {
    fn info(&self) -> BrokerInfo {
        BrokerInfo {
            name: "SQS",
            native_keys: Some(NativeKeys {
                limit: "max_receive_count",
                dead_letter: "queue",
                others: &[],
            }),
            ordering_advice: "use a FIFO queue, whose name ends in `.fifo`",
            reports_first_delivery: true,
            reports_depth: true,
            reports_retention: true,
            meters_checks: true,
            // The SDK logs several lines for each failure to get credentials, which we report too.
            log_filter: "aws_config=error",
            ..BrokerInfo::new("sqs")
        }
    }

    fn read_section(&self, table: &Table<'_>) -> Section {
        let text = |allowed| string(allowed, |text| Ok(text.to_owned()));
        let settings = SqsSettings {
            region: table.optional("region", text("text")),
            endpoint: table.optional("endpoint", url()),
            profile: table.optional("profile", text("profile name")),
            credentials: self.credentials.clone(),
            timeouts: Timeouts::default(),
        };

        Section {
            servers: settings.endpoint.iter().cloned().collect(),
            identity: vec![settings.region.clone(), settings.profile.clone()],
            settings: Settings::new(settings),
            is_volatile: false,
        }
    }

    fn read_source(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<SourceConfig> {
        let queue = table.required("queue", queue());
        let envelopes = one_of([("raw", Envelope::Raw), ("enveloped", Envelope::Enveloped)]);
        let spec = SourceSpec {
            topic: table.optional("topic", topic()),
            envelope: table.optional("envelope", envelopes).unwrap_or_default(),
            ..SourceSpec::new(queue?, connection.provision)
        };

        if let Some(topic) = &spec.topic
            && is_fifo(&spec.queue)
            && !is_fifo(topic)
        {
            let (topic, queue) = (short_name(topic), short_name(&spec.queue));
            let message = format!(
                "the FIFO queue {queue} can't subscribe to the standard topic {topic}; use a FIFO topic, whose name ends in `.fifo`"
            );
            table.error("topic", Problem::new(Code::Contradiction, message));
        }
        Some(to_source(connection, spec))
    }

    fn read_sink(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
        _source: Option<&SourceConfig>,
    ) -> Option<SinkConfig> {
        let queue = match table.has("topic") {
            true => table.optional("queue", queue()),
            false => table.required("queue", queue()),
        };
        if table.optional("topic", topic()).is_some() {
            let message = "dead letters need a queue, because the host must read them again to list and redrive them; use `queue` instead of `topic`";
            table.error("topic", Problem::new(Code::Unsupported, message));
        }
        Some(to_sink(connection, &queue?, Envelope::Raw))
    }

    fn read_publish_grant(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<Endpoint> {
        let (queue, topic) = (table.optional("queue", queue()), table.optional("topic", topic()));
        if table.has("queue") && table.has("topic") {
            let message = "a destination is either a `queue` or a `topic`; remove one";
            table.error("topic", Problem::new(Code::Contradiction, message));
        } else if table.exists() && !table.has("queue") && !table.has("topic") {
            table.error("queue", Problem::new(Code::Missing, "`queue` or `topic` is missing"));
        }

        match queue {
            Some(queue) => Some(to_endpoint(connection, &queue, connection.provision)),
            None => Some(to_topic(connection, &topic?)),
        }
    }

    fn read_native(&self, table: &Table<'_>, source: Option<&mut SourceConfig>) {
        let limit = table.optional("max_receive_count", integer(1..=1_000));
        let queue = table.table("dead_letter").optional("queue", queue());
        let (Some(source), Some(limit)) = (source, limit) else { return };
        let Some(spec) = source.endpoint.settings.get::<SourceSpec>() else { return };

        if queue.is_none() && spec.provision == Provision::Create {
            let message = "`native.dead_letter.queue` is missing: `provision = \"create\"` needs it to create the redrive policy";
            table.table_error(Problem::new(Code::Missing, message));
        }

        // SQS moves a message to the dead-letter queue unchanged, including its SNS envelope. So
        // the dead-letter queue is read with the source's `envelope` setting.
        let connection = &source.endpoint.connection;
        let dead_letter = queue.as_ref().map(|queue| to_sink(connection, queue, spec.envelope));
        let native =
            queue.map(|dead_letter| NativeRedrive { max_receive_count: limit, dead_letter });
        source.endpoint.settings = Settings::new(SourceSpec { native, ..spec.clone() });
        source.native = Some(NativePolicy { limit, dead_letter: dead_letter.map(Box::new) });
    }

    fn review(&self, subscriptions: &mut [SubscriptionView<'_>], report: &Report<'_>) {
        for subscription in subscriptions {
            check_fifo(subscription, report);
        }
    }

    fn connect<'a>(
        &'a self,
        config: &'a ConnectionConfig,
        context: &'a ConnectContext,
    ) -> BoxFuture<'a, Result<Arc<dyn Connection>, OpenError>> {
        Box::pin(async {
            let settings = config.settings::<SqsSettings>()?.clone();
            let sqs = Sqs::connect(settings, context.clock.clone()).await;
            Ok(Arc::new(sqs.map_err(OpenError::fatal)?) as Arc<dyn Connection>)
        })
    }
}

/// A FIFO queue needs FIFO destinations, and a standard queue needs standard ones.
fn check_fifo(subscription: &SubscriptionView<'_>, report: &Report<'_>) {
    let Some(source) = subscription.source.endpoint.settings.get::<SourceSpec>() else { return };
    let native = subscription.source.native_dead_letter().map(|sink| ("native.dead_letter", sink));

    for (key, sink) in subscription.sinks.iter().copied().chain(native) {
        let Some(sink) = sink.endpoint.settings.get::<SinkSpec>() else { continue };
        let (source, sink) = (short_name(&source.queue), short_name(&sink.queue));
        if is_fifo(source) != is_fifo(sink) {
            let message = format!(
                "source {source} and {key} {sink} must both be FIFO queues, ending in `.fifo`, or neither"
            );
            let key = format!("{}.{key}", subscription.path);
            report.error(&key, Problem::new(Code::Contradiction, message));
        }
    }
}
