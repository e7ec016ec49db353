//! Opens sources and destinations on Apache RocketMQ.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result};
use pumphouse_config::{
    Config, Provision, RocketmqPlace, RocketmqReader, Subscription, TopicKind, TransportFacts,
};
use pumphouse_contract::Clock;
use pumphouse_contract::ports::Sink;
use pumphouse_rocketmq::{
    Access, Kind, Rocketmq, RocketmqSettings, SinkSpec, SourceSpec, Tls, capabilities,
};

use super::{OpenSource, WireError};

/// A connection with the configuration section that it was created for.
pub(super) struct Client {
    section: pumphouse_config::Rocketmq,
    rocketmq: Rocketmq,
}

impl Client {
    /// Stops the client's threads. The transport limits how long this takes.
    pub(super) async fn close(&self) {
        self.rocketmq.close().await;
    }
}

/// The capabilities for checking the configuration. They are the same for both kinds of topics.
pub(super) fn facts() -> TransportFacts {
    TransportFacts::new("rocketmq", &capabilities(Kind::Normal), false)
}

/// Reuses the previous client if its section is unchanged, because running subscriptions use its threads and
/// connections.
pub(super) async fn connect(
    config: &Config,
    clock: &Arc<dyn Clock>,
    before: Option<&Arc<Client>>,
) -> Result<Option<Arc<Client>>> {
    let Some(section) = &config.rocketmq else { return Ok(None) };
    if let Some(same) = before.filter(|before| before.section == *section) {
        return Ok(Some(Arc::clone(same)));
    }
    let rocketmq = Rocketmq::connect(settings(section, clock)?).await?;
    Ok(Some(Arc::new(Client { section: section.clone(), rocketmq })))
}

fn settings(
    section: &pumphouse_config::Rocketmq,
    clock: &Arc<dyn Clock>,
) -> Result<RocketmqSettings> {
    let access = match &section.access {
        None => None,
        Some(access) => {
            Some(Access { key: access.key.resolve()?, secret: access.secret.resolve()? })
        }
    };
    Ok(RocketmqSettings {
        namespace: section.namespace.clone(),
        access,
        tls: section.tls.as_ref().map(tls).transpose()?,
        ..RocketmqSettings::new(section.name_servers.clone(), clock.clone())
    })
}

fn tls(tls: &pumphouse_config::Tls) -> Result<Tls> {
    let path = |path: &Option<std::path::PathBuf>| path.as_deref().map(text).transpose();
    Ok(Tls {
        trust: path(&tls.ca_file)?,
        certificate: path(&tls.cert_file)?,
        key: path(&tls.key_file)?,
    })
}

/// The client needs paths as text.
fn text(path: &Path) -> Result<String> {
    let text = path.to_str().map(str::to_owned);
    text.with_context(|| format!("the path {} is not UTF-8", path.display()))
}

fn connected(client: Option<&Client>) -> Result<&Rocketmq, WireError> {
    let client = client.ok_or_else(|| WireError::fatal("rocketmq is not connected"))?;
    Ok(&client.rocketmq)
}

fn kind(kind: TopicKind) -> Kind {
    match kind {
        TopicKind::Normal => Kind::Normal,
        TopicKind::Fifo => Kind::Fifo,
    }
}

fn spec(
    place: &RocketmqPlace,
    reader: &RocketmqReader,
    config: &Config,
    subscription: &Subscription,
) -> SourceSpec {
    let how = config.provision_of(&subscription.source);
    let spec = SourceSpec::new(&place.topic, &reader.group, how);
    SourceSpec {
        kind: kind(place.kind),
        tags: reader.tags.clone(),
        reads_dead_letters: subscription.reads_dead_letters,
        ..spec
    }
}

pub(super) async fn source(
    client: Option<&Client>,
    place: &RocketmqPlace,
    config: &Config,
    subscription: &Subscription,
) -> Result<OpenSource, WireError> {
    let Some(reader) = &place.reader else {
        return Err(WireError::fatal("a source on rocketmq names a consumer group"));
    };
    let (rocketmq, spec) = (connected(client)?, spec(place, reader, config, subscription));
    let source = rocketmq.source(spec.clone()).await?;
    if config.provision_of(&subscription.source) == Provision::Assume {
        return Ok(OpenSource::unasked(source));
    }
    let facts = rocketmq.facts(&spec).await?;
    Ok(OpenSource { advisory_limit: facts.retry_limit, ..OpenSource::unasked(source) })
}

/// Opens a destination. For a source, this is its topic, so that `pumphouse publish` can send to it.
pub(super) async fn sink(
    client: Option<&Client>,
    place: &RocketmqPlace,
    how: Provision,
) -> Result<Arc<dyn Sink>, WireError> {
    let spec = SinkSpec { kind: kind(place.kind), ..SinkSpec::new(&place.topic, how) };
    Ok(connected(client)?.sink(spec).await?)
}
