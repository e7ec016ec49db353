//! Reads `[pubsub]` and the keys of sources and destinations, and connects.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::{
    Broker, BrokerInfo, ConnectContext, Connection, ConnectionConfig, Endpoint, NativeKeys,
    NativePolicy, OpenError, Provision, Section, Settings, SinkConfig, SourceConfig,
    SubscriptionView,
};
use pumphouse_contract::ports::BoxFuture;
use pumphouse_contract::{TextError, text_error};
use pumphouse_reader::parser::{boolean, integer, is_name, one_of, string, url};
use pumphouse_reader::{Code, Parser, Problem, Report, Table};

use crate::config::{to_sink, to_source, to_topic};
use crate::{Mode, NativeDeadLetter, Pubsub, PubsubSettings, SinkSpec, SourceSpec};

const MIN_ID_LEN: usize = 3;
const MAX_ID_LEN: usize = 255;

/// Google Pub/Sub as a [`Broker`].
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct PubsubBroker;

impl Broker for PubsubBroker {
    fn info(&self) -> BrokerInfo {
        BrokerInfo {
            name: "Pub/Sub",
            source_keys: &["subscription"],
            sink_keys: &["topic"],
            native_keys: Some(NativeKeys {
                limit: "max_delivery_attempts",
                dead_letter: "topic",
                others: &["service_agent"],
            }),
            reader_noun: "Pub/Sub subscription",
            ordering_advice: "set `source.pubsub.ordered = true`",
            counting_advice: "a Pub/Sub subscription without a dead-letter policy reports no delivery count; set `native`, or use `retry.window`",
            reports_retention: true,
            meters_checks: true,
            // A pull may return nothing although messages wait, so one empty receive doesn't prove
            // that the subscription is empty.
            max_silence: Duration::from_secs(10),
            ..BrokerInfo::new("pubsub")
        }
    }

    fn read_section(&self, table: &Table<'_>) -> Section {
        let settings = PubsubSettings {
            project: table.optional("project", string("project id", parse_project)),
            endpoint: table.optional("endpoint", url()),
            credentials_file: table.optional_path("credentials_file"),
            ..PubsubSettings::default()
        };

        // `identity` lets the host tell whether an id means the same topic on two connections,
        // which depends on the project. If no project is configured, it comes from the credentials,
        // so compare the path of their file instead.
        let file = settings.credentials_file.as_ref().map(|path| path.display().to_string());
        Section {
            servers: settings.endpoint.iter().cloned().collect(),
            identity: vec![settings.project.clone().or(file)],
            settings: Settings::new(settings),
            is_volatile: false,
        }
    }

    fn read_source(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<SourceConfig> {
        let subscription = table.required("subscription", resource("subscription"));
        let modes = one_of([("stream", Mode::Stream), ("pull", Mode::Pull)]);
        let defaults = SourceSpec::new("", connection.provision);
        let ordered = table.optional("ordered", boolean()).unwrap_or(defaults.ordered);
        // Ordered subscriptions pull by default. A stream also receives the later messages of a
        // key, and must give them back whenever the first one is deferred. Each of them then loses
        // a delivery.
        let default_mode = if ordered { Mode::Pull } else { defaults.mode };
        let spec = SourceSpec {
            topic: table.optional("topic", resource("topic")),
            mode: table.optional("mode", modes).unwrap_or(default_mode),
            ordered,
            max_buffered: table
                .optional("max_buffered", integer(1..=100_000))
                .unwrap_or(defaults.max_buffered),
            ..defaults
        };

        if spec.mode == Mode::Pull && table.has("max_buffered") {
            let message =
                "`max_buffered` needs `mode = \"stream\"`: pulled messages aren't buffered";
            table.key_error("max_buffered", Problem::new(Code::Contradiction, message));
        }
        if spec.provision == Provision::Create && table.exists() && !table.has("topic") {
            let message =
                "`topic` is missing: `provision = \"create\"` needs it to create the subscription";
            table.error("topic", Problem::new(Code::Missing, message));
        }
        Some(to_source(connection, SourceSpec { subscription: subscription?, ..spec }))
    }

    fn read_sink(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
        _source: Option<&SourceConfig>,
    ) -> Option<SinkConfig> {
        let topic = table.required("topic", resource("topic"));
        let subscription = table.optional("subscription", resource("subscription"));
        let spec = SinkSpec { subscription, ..SinkSpec::new(topic?, connection.provision) };
        Some(to_sink(connection, spec))
    }

    fn read_publish_grant(
        &self,
        table: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<Endpoint> {
        let topic = table.required("topic", resource("topic"))?;
        let spec = SinkSpec { is_for_handlers: true, ..SinkSpec::new(topic, connection.provision) };
        Some(to_topic(connection, &spec))
    }

    fn read_native(&self, table: &Table<'_>, source: Option<&mut SourceConfig>) {
        let limit = table.optional("max_delivery_attempts", integer(5..=100));
        let topic = table.table("dead_letter").optional("topic", resource("topic"));
        let service_agent = table.optional("service_agent", service_account());
        let (Some(source), Some(limit)) = (source, limit) else { return };
        let Some(spec) = source.endpoint.settings.get::<SourceSpec>() else { return };

        if topic.is_none() {
            let message = "`native.dead_letter.topic` is missing: Pub/Sub requires it";
            table.table_error(Problem::new(Code::Missing, message));
        }

        let sink = topic.as_ref().map(|topic| SinkSpec::new(topic, spec.provision));
        let dead_letter = sink.map(|sink| Box::new(to_sink(&source.endpoint.connection, sink)));
        let native = topic.map(|dead_letter| NativeDeadLetter {
            max_delivery_attempts: limit,
            dead_letter,
            service_agent,
        });
        source.endpoint.settings = Settings::new(SourceSpec { native, ..spec.clone() });
        source.native = Some(NativePolicy { limit, dead_letter });
        source.capabilities.count_advances = true;
    }

    fn review(&self, subscriptions: &mut [SubscriptionView<'_>], report: &Report<'_>) {
        for subscription in subscriptions {
            review(subscription, report);
        }
    }

    fn connect<'a>(
        &'a self,
        config: &'a ConnectionConfig,
        context: &'a ConnectContext,
    ) -> BoxFuture<'a, Result<Arc<dyn Connection>, OpenError>> {
        Box::pin(async {
            let settings = config.settings::<PubsubSettings>()?.clone();
            let pubsub = Pubsub::connect(settings, context.clock.clone()).await;
            let mut pubsub = pubsub.map_err(OpenError::fatal)?;
            pubsub.message_memory = context.message_memory.clone();
            Ok(Arc::new(pubsub) as Arc<dyn Connection>)
        })
    }
}

/// Copies the lease and the concurrency of the host's subscription into its source's settings.
/// Warns if the source is an ordered stream with a delivery limit above 1, because deferring a
/// message there also uses up deliveries of the later messages with its key.
fn review(subscription: &mut SubscriptionView<'_>, report: &Report<'_>) {
    let endpoint = &mut subscription.source.endpoint;
    let Some(spec) = endpoint.settings.get::<SourceSpec>() else { return };

    if let Some(limit @ 2..) = subscription.delivery_limit
        && spec.ordered
        && spec.mode == Mode::Stream
    {
        let message = format!(
            "on an ordered stream, each deferral also costs the later messages of its key one of their {limit} deliveries; use `mode = \"pull\"`"
        );
        let key = format!("{}.source.pubsub.mode", subscription.path);
        report.warn(&key, Problem::new(Code::OrderedStream, message));
    }

    endpoint.settings = Settings::new(SourceSpec {
        lease: subscription.lease.unwrap_or(spec.lease),
        concurrency: subscription.concurrency,
        ..spec.clone()
    });
}

/// Parses the id or the full name of a topic or a subscription. `kind` is `topic` or
/// `subscription`.
fn resource(kind: &'static str) -> Parser<String> {
    let full_name = format!("`projects/PROJECT/{kind}s/ID`");
    string(&format!("{kind} id or {full_name}"), move |text| {
        let id = find_id(text, kind)
            .ok_or_else(|| text_error!("invalid name {text:?}; use an id or {full_name}"))?;
        check_id(id)?;
        Ok(text.to_owned())
    })
}

/// Parses the address of a service account into an IAM member, `serviceAccount:ADDRESS`.
fn service_account() -> Parser<String> {
    string("email address of a service account", |text| {
        let address = text.strip_prefix("serviceAccount:").unwrap_or(text);
        let is_part = |part| is_name(part, "-._", MAX_ID_LEN);
        match address.split_once('@') {
            Some((user, domain)) if is_part(user) && is_part(domain) => {
                Ok(format!("serviceAccount:{address}"))
            }
            _ => Err(text_error!("invalid service account {text:?}")),
        }
    })
}

/// The id in a name. `None` if the name has the wrong form.
fn find_id<'a>(text: &'a str, kind: &str) -> Option<&'a str> {
    match *text.split('/').collect::<Vec<_>>() {
        [id] => Some(id),
        ["projects", project, collection, id] if collection == format!("{kind}s") => {
            parse_project(project).is_ok().then_some(id)
        }
        _ => None,
    }
}

fn check_id(id: &str) -> Result<(), TextError> {
    let starts_with_letter = id.starts_with(|c: char| c.is_ascii_alphabetic());
    if id.len() < MIN_ID_LEN || !is_name(id, "-._~+%", MAX_ID_LEN) || !starts_with_letter {
        return Err(text_error!(
            "invalid id {id:?}; use {MIN_ID_LEN} to {MAX_ID_LEN} letters, digits, `-`, `.`, `_`, `~`, `+` and `%`, starting with a letter"
        ));
    }
    if id.starts_with("goog") {
        return Err(text_error!("invalid id {id:?}; Google reserves ids that start with `goog`"));
    }
    Ok(())
}

/// Accepts more project ids than Google does for a new project. Emulators allow more, and some old
/// ids start with a domain.
fn parse_project(id: &str) -> Result<String, TextError> {
    if !is_name(id, "-.:_", MAX_ID_LEN) {
        return Err(text_error!("invalid project id {id:?}"));
    }
    Ok(id.to_owned())
}
