//! Describes sources and destinations as the plain data that the host works with.

use std::sync::Arc;

use pumphouse_broker_common::{
    ConnectionConfig, Endpoint, Provision, Resource, Settings, SourceConfig,
};

use crate::settings::{DLQ_PREFIX, RETRY_PREFIX, full_name};
use crate::{AccessKeys, RocketmqSettings, SinkSpec, SourceSpec, capabilities};

/// `[rocketmq]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RocketmqSection {
    /// The connection settings, without credentials: a configuration never contains secrets.
    pub settings: RocketmqSettings,
    /// Where to find the credentials. `None` if requests aren't signed.
    pub access_keys: Option<AccessKeys>,
}

pub(crate) fn namespace(connection: &ConnectionConfig) -> Option<&str> {
    connection.section.settings.get::<RocketmqSection>()?.settings.namespace.as_deref()
}

pub(crate) fn to_source(connection: &Arc<ConnectionConfig>, spec: SourceSpec) -> SourceConfig {
    let assumed = |topic| SinkSpec::new(topic, Provision::Assume);
    let publisher =
        to_topic(connection, SinkSpec { kind: spec.kind, ..assumed(spec.topic.clone()) });
    let endpoint = Endpoint {
        provision: spec.provision,
        settings: Settings::new(spec.clone()),
        ..publisher.clone()
    };

    // If the group had push consumers before, they may have left retries and dead letters in these
    // topics.
    let group_topics = [RETRY_PREFIX, DLQ_PREFIX].map(|prefix| format!("{prefix}{}", spec.group));
    SourceConfig {
        publisher: Some(publisher),
        group: Some(spec.group),
        failed_messages: group_topics.map(|topic| to_topic(connection, assumed(topic))).into(),
        ..SourceConfig::new(endpoint, capabilities(spec.kind))
    }
}

pub(crate) fn to_topic(connection: &Arc<ConnectionConfig>, spec: SinkSpec) -> Endpoint {
    Endpoint {
        resource: Resource::new(full_name(namespace(connection), &spec.topic)),
        provision: spec.provision,
        settings: Settings::new(spec.clone()),
        ..Endpoint::new(connection, &spec.topic)
    }
}
