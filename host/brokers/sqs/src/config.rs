//! `[sqs]`, and sources and destinations on SQS.

use std::sync::Arc;

use pumphouse_broker_common::{
    ConnectionConfig, Endpoint, NativePolicy, Provision, Resource, Section, Settings, SinkConfig,
    SourceConfig, SubscriptionView,
};
use pumphouse_contract::ports::{Capabilities, Ordering};
use pumphouse_contract::{TextError, text_error};
use pumphouse_reader::parser::{integer, is_name, one_of, string, url};
use pumphouse_reader::{Code, Parser, Problem, Report, Table};

use crate::name::is_fifo;
use crate::settings::{region_of, short_name};
use crate::{CAPABILITIES, Envelope, NativeRedrive, SinkSpec, SourceSpec, SqsBroker, SqsSettings};

const FIFO_SUFFIX: &str = ".fifo";
const MAX_QUEUE_LEN: usize = 80;
const MAX_TOPIC_LEN: usize = 256;

pub(crate) fn read_section(table: &Table<'_>, broker: &SqsBroker) -> Section {
    let text = |allowed| string(allowed, |text| Ok(text.to_owned()));
    let settings = SqsSettings {
        region: table.optional("region", text("text")),
        endpoint: table.optional("endpoint", url()),
        profile: table.optional("profile", text("profile name")),
        credentials: broker.credentials.clone(),
        timeouts: broker.timeouts,
    };

    Section {
        servers: settings.endpoint.iter().cloned().collect(),
        identity: vec![settings.region.clone(), settings.profile.clone()],
        settings: Settings::new(settings),
        is_volatile: false,
    }
}

pub(crate) fn read_source(
    table: &Table<'_>,
    connection: &Arc<ConnectionConfig>,
) -> Option<SourceConfig> {
    let queue = table.required("queue", queue());
    let envelopes = one_of([("raw", Envelope::Raw), ("enveloped", Envelope::Enveloped)]);
    let spec = SourceSpec {
        topic: table.optional("topic", string("topic name or ARN", parse_topic)),
        envelope: table.optional("envelope", envelopes).unwrap_or_default(),
        ..SourceSpec::new(queue?, connection.provision)
    };

    if let Some(topic) = &spec.topic
        && is_fifo(topic) != is_fifo(&spec.queue)
    {
        let (topic, queue) = (short_name(topic), short_name(&spec.queue));
        let message = format!(
            "topic {topic} and queue {queue} must both be FIFO, ending in `.fifo`, or neither"
        );
        table.error("topic", Problem::new(Code::Contradiction, message));
    }
    Some(to_source(connection, spec))
}

pub(crate) fn read_sink(
    table: &Table<'_>,
    connection: &Arc<ConnectionConfig>,
) -> Option<SinkConfig> {
    Some(to_sink(connection, &table.required("queue", queue())?, Envelope::Raw))
}

pub(crate) fn read_native(table: &Table<'_>, source: Option<&mut SourceConfig>) -> Option<()> {
    let limit = table.optional("max_receive_count", integer(1..=1_000));
    let queue = table.table("dead_letter").optional("queue", queue());
    let (source, limit) = (source?, limit?);
    let spec: &SourceSpec = source.endpoint.settings.get()?;

    if queue.is_none() && spec.provision == Provision::Create {
        let message = "`native.dead_letter.queue` is missing: `provision = \"create\"` needs it to create the redrive policy";
        table.table_error(Problem::new(Code::Missing, message));
    }

    // SQS moves a message with its SNS envelope.
    let connection = &source.endpoint.connection;
    let dead_letter = queue.as_ref().map(|queue| to_sink(connection, queue, spec.envelope));
    let native = queue.map(|dead_letter| NativeRedrive { max_receive_count: limit, dead_letter });
    source.endpoint.settings = Settings::new(SourceSpec { native, ..spec.clone() });
    source.native = Some(NativePolicy { limit, dead_letter: dead_letter.map(Box::new) });
    Some(())
}

/// A FIFO queue needs FIFO destinations, and a standard queue needs standard ones.
pub(crate) fn check_fifo(subscription: &SubscriptionView<'_>, report: &Report<'_>) {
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

fn to_source(connection: &Arc<ConnectionConfig>, spec: SourceSpec) -> SourceConfig {
    let ordering = if is_fifo(&spec.queue) { Ordering::Key } else { Ordering::None };
    let is_enveloped = spec.envelope == Envelope::Enveloped;
    let publisher = to_endpoint(connection, &spec.queue, Provision::Assume);
    let endpoint =
        Endpoint { provision: spec.provision, settings: Settings::new(spec), ..publisher.clone() };

    SourceConfig {
        publisher: Some(publisher),
        cannot_publish_because: is_enveloped.then_some("its messages need an SNS envelope"),
        ..SourceConfig::new(endpoint, Capabilities { ordering, ..CAPABILITIES })
    }
}

fn to_sink(connection: &Arc<ConnectionConfig>, queue: &str, envelope: Envelope) -> SinkConfig {
    // Always validates, because the destination may have a redrive policy itself (D-5).
    let reader = SourceSpec { envelope, ..SourceSpec::new(queue, Provision::Validate) };
    SinkConfig {
        endpoint: to_endpoint(connection, queue, connection.provision),
        reader: to_source(connection, reader),
        has_custom_reader: envelope == Envelope::Enveloped,
    }
}

/// A queue to publish to.
pub(crate) fn to_endpoint(
    connection: &Arc<ConnectionConfig>,
    queue: &str,
    provision: Provision,
) -> Endpoint {
    let Name { region, account, name } = parse_queue(queue).unwrap_or_default();
    let settings = connection.section.settings.get::<SqsSettings>();
    let region = region.or_else(|| settings?.region.as_deref());
    let scope = vec![region.map(str::to_owned), account.map(str::to_owned)];

    Endpoint {
        short_name: short_name(queue).to_owned(),
        resource: Resource { scope, ..Resource::new(name) },
        provision,
        settings: Settings::new(SinkSpec::new(queue, provision)),
        ..Endpoint::new(connection, queue)
    }
}

fn queue() -> Parser<String> {
    string("queue name, URL or ARN", |text| {
        check_name(parse_queue(text)?.name, MAX_QUEUE_LEN)?;
        Ok(text.to_owned())
    })
}

fn parse_topic(text: &str) -> Result<String, TextError> {
    let name = if text.starts_with("arn:") { parse_arn(text, "sns")?.name } else { text };
    check_name(name, MAX_TOPIC_LEN)?;
    Ok(text.to_owned())
}

/// The parts of a name, URL or ARN.
#[derive(Default)]
struct Name<'a> {
    region: Option<&'a str>,
    account: Option<&'a str>,
    name: &'a str,
}

fn parse_queue(text: &str) -> Result<Name<'_>, TextError> {
    if text.starts_with("arn:") {
        parse_arn(text, "sqs")
    } else if text.contains("://") {
        parse_url(text).ok_or_else(|| {
            text_error!("invalid queue URL {text:?}; expected `https://HOST/ACCOUNT/NAME`")
        })
    } else {
        Ok(Name { region: None, account: None, name: text })
    }
}

fn parse_arn<'a>(text: &'a str, expected_service: &str) -> Result<Name<'a>, TextError> {
    let non_empty = |part: &'a str| (!part.is_empty()).then_some(part);
    match *text.split(':').collect::<Vec<_>>() {
        ["arn", _, service, region, account, name] if service == expected_service => {
            Ok(Name { region: non_empty(region), account: non_empty(account), name })
        }
        _ => Err(text_error!(
            "invalid ARN {text:?}; expected `arn:aws:{expected_service}:REGION:ACCOUNT:NAME`"
        )),
    }
}

fn parse_url(text: &str) -> Option<Name<'_>> {
    let ("http" | "https", rest) = text.split_once("://")? else { return None };
    let segments: Vec<&str> = rest.trim_end_matches('/').split('/').collect();
    let [host, .., account, name] = *segments else { return None };
    if host.is_empty() || host.contains('@') {
        return None;
    }
    let region = region_of(text);
    let is_account = !account.is_empty() && account.chars().all(|c| c.is_ascii_digit());
    Some(Name { region, account: is_account.then_some(account), name })
}

fn check_name(name: &str, max_len: usize) -> Result<(), TextError> {
    let stem = name.strip_suffix(FIFO_SUFFIX).unwrap_or(name);
    if name.len() > max_len || !is_name(stem, "-_", max_len) {
        return Err(text_error!(
            "invalid name {name:?}; use letters, digits, `-` and `_`, at most {max_len}, and `.fifo` at the end for FIFO"
        ));
    }
    Ok(())
}
