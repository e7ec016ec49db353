//! Describes sources and destinations as the plain data that the host works with.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::{
    ConnectionConfig, Endpoint, Provision, Resource, Settings, SinkConfig, SourceConfig,
};
use pumphouse_contract::ports::Capabilities;

use crate::{Mode, PubsubSettings, SinkSpec, SourceSpec, capabilities};

/// The lease for reading dead letters. It is the shortest acknowledgement deadline that Pub/Sub
/// allows, so every subscription's deadline is long enough.
const READER_LEASE: Duration = Duration::from_secs(10);

pub(crate) fn to_source(connection: &Arc<ConnectionConfig>, spec: SourceSpec) -> SourceConfig {
    // Pub/Sub counts deliveries only if the subscription has a dead-letter policy (C-8).
    let capabilities =
        Capabilities { count_advances: false, ..capabilities(spec.mode, spec.ordered) };
    let topic = spec.topic.as_ref().map(|topic| SinkSpec::new(topic, Provision::Assume));
    let endpoint = Endpoint {
        resource: to_resource(connection, "subscriptions/", &spec.subscription),
        provision: spec.provision,
        settings: Settings::new(spec.clone()),
        ..Endpoint::new(connection, &spec.subscription)
    };

    SourceConfig {
        publisher: topic.map(|topic| to_topic(connection, &topic)),
        ..SourceConfig::new(endpoint, capabilities)
    }
}

pub(crate) fn to_sink(connection: &Arc<ConnectionConfig>, spec: SinkSpec) -> SinkConfig {
    let endpoint = to_topic(connection, &spec);
    let topic_id = &endpoint.resource.name;
    let subscription = spec.subscription.as_ref().unwrap_or(topic_id);

    // The subscription for reading dead letters is checked even with `provision = "assume"`.
    // Reading it would be unsafe if it belonged to another topic. The same is true if it has a
    // dead-letter policy, because Pub/Sub counts each read as a delivery and could move the dead
    // letters away (D-5).
    let reader = SourceSpec {
        topic: Some(spec.topic),
        mode: Mode::Pull,
        lease: READER_LEASE,
        ..SourceSpec::new(subscription, Provision::Validate)
    };
    let has_custom_reader = subscription != topic_id;
    SinkConfig { endpoint, reader: to_source(connection, reader), has_custom_reader }
}

pub(crate) fn to_topic(connection: &Arc<ConnectionConfig>, spec: &SinkSpec) -> Endpoint {
    Endpoint {
        resource: to_resource(connection, "topics/", &spec.topic),
        provision: spec.provision,
        settings: Settings::new(spec.clone()),
        ..Endpoint::new(connection, &spec.topic)
    }
}

/// Identifies a topic or subscription by its project and its id. `name` is a valid id or full name.
fn to_resource(connection: &ConnectionConfig, prefix: &'static str, name: &str) -> Resource {
    let settings = connection.section.settings.get::<PubsubSettings>();
    let project = crate::project::from_name(name).or_else(|| settings?.project.as_deref());
    let id = name.rsplit('/').next().unwrap_or(name);
    Resource { prefix, name: id.to_owned(), scope: vec![project.map(str::to_owned)] }
}
