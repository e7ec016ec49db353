//! Parses the names of queues and topics, and describes them as the plain data that the host works
//! with.

use std::sync::Arc;

use pumphouse_broker_common::{
    ConnectionConfig, Endpoint, Provision, Resource, Settings, SinkConfig, SourceConfig,
};
use pumphouse_contract::ports::{Capabilities, Ordering};
use pumphouse_contract::{TextError, text_error};
use pumphouse_reader::Parser;
use pumphouse_reader::parser::{is_name, string};

use crate::name::is_fifo;
use crate::settings::{IsTopic, region_of, short_name};
use crate::{CAPABILITIES, Envelope, SinkSpec, SourceSpec, SqsSettings};

const FIFO_SUFFIX: &str = ".fifo";
const MAX_QUEUE_LEN: usize = 80;
const MAX_TOPIC_LEN: usize = 256;

pub(crate) fn to_source(connection: &Arc<ConnectionConfig>, spec: SourceSpec) -> SourceConfig {
    let ordering = if is_fifo(&spec.queue) { Ordering::Key } else { Ordering::None };
    let is_enveloped = spec.envelope == Envelope::Enveloped;
    let publisher = to_endpoint(connection, &spec.queue, Provision::Assume);
    let fed_by = spec.topic.as_ref().map(|topic| to_topic(connection, topic));
    let endpoint =
        Endpoint { provision: spec.provision, settings: Settings::new(spec), ..publisher.clone() };

    SourceConfig {
        publisher: Some(publisher),
        fed_by,
        cannot_publish_because: is_enveloped.then_some("its messages need an SNS envelope"),
        ..SourceConfig::new(endpoint, Capabilities { ordering, ..CAPABILITIES })
    }
}

pub(crate) fn to_sink(
    connection: &Arc<ConnectionConfig>,
    queue: &str,
    envelope: Envelope,
) -> SinkConfig {
    // `reader` is the source with which the host reads these dead letters again. Always validate
    // it, so that the host learns whether the queue has an SQS `RedrivePolicy`. Each read counts as
    // a delivery, so such a policy could move the dead letters away (D-5).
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
    Endpoint {
        short_name: short_name(queue).to_owned(),
        resource: to_resource(connection, parse_queue(queue).unwrap_or_default()),
        provision,
        settings: Settings::new(SinkSpec::new(queue, provision)),
        ..Endpoint::new(connection, queue)
    }
}

/// A topic to publish to.
pub(crate) fn to_topic(connection: &Arc<ConnectionConfig>, topic: &str) -> Endpoint {
    let resource = to_resource(connection, parse_topic(topic).unwrap_or_default());
    Endpoint {
        short_name: format!("topic {}", short_name(topic)),
        resource: Resource { prefix: "topics/", ..resource },
        settings: Settings::new(IsTopic),
        ..Endpoint::new(connection, topic)
    }
}

fn to_resource(
    connection: &ConnectionConfig,
    Name { region, account, name }: Name<'_>,
) -> Resource {
    let settings = connection.section.settings.get::<SqsSettings>();
    let region = region.or_else(|| settings?.region.as_deref());
    let scope = vec![region.map(str::to_owned), account.map(str::to_owned)];
    Resource { scope, ..Resource::new(name) }
}

pub(crate) fn queue() -> Parser<String> {
    string("queue name, URL or ARN", |text| {
        if parse_arn(text, "sns").is_ok() {
            return Err("this is a topic's ARN; use the key `topic` instead of `queue`".into());
        }
        check_name(parse_queue(text)?.name, MAX_QUEUE_LEN)?;
        Ok(text.to_owned())
    })
}

pub(crate) fn topic() -> Parser<String> {
    string("topic name or ARN", |text| {
        check_name(parse_topic(text)?.name, MAX_TOPIC_LEN)?;
        Ok(text.to_owned())
    })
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

fn parse_topic(text: &str) -> Result<Name<'_>, TextError> {
    if text.starts_with("arn:") {
        parse_arn(text, "sns")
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
