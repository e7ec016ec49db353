//! Opens sources and destinations on Google Pub/Sub.

use std::sync::Arc;

use anyhow::Result;
use pumphouse_config::{
    Config, Native, Provision, PubsubMode, PubsubPlace, PubsubSource, Subscription, TransportFacts,
};
use pumphouse_contract::Clock;
use pumphouse_contract::ports::Sink;
use pumphouse_pubsub::{
    Mode, NativeDeadLetter, Pubsub, PubsubSettings, SinkSpec, SourceSpec, capabilities,
};

use super::{OpenSource, WireError};

/// The capabilities for checking the configuration. They are the same in both modes, with and without ordering.
pub(super) fn facts() -> TransportFacts {
    TransportFacts::new("pubsub", &capabilities(Mode::Stream, false), true)
}

pub(super) async fn connect(config: &Config, clock: &Arc<dyn Clock>) -> Result<Option<Pubsub>> {
    let Some(section) = &config.pubsub else { return Ok(None) };
    let settings = PubsubSettings {
        project: section.project.clone(),
        endpoint: section.endpoint.clone(),
        ..PubsubSettings::new(clock.clone())
    };
    Ok(Some(Pubsub::connect(settings).await?))
}

fn connected(pubsub: Option<&Pubsub>) -> Result<&Pubsub, WireError> {
    pubsub.ok_or_else(|| WireError::fatal("pubsub is not connected"))
}

fn mode(mode: PubsubMode) -> Mode {
    match mode {
        PubsubMode::Stream => Mode::Stream,
        PubsubMode::Pull => Mode::Pull,
    }
}

fn native(native: &Native) -> Option<NativeDeadLetter> {
    Some(NativeDeadLetter {
        max_delivery_attempts: native.limit,
        dead_letter: native.dead_letter.as_ref()?.spelled().to_owned(),
    })
}

fn spec(source: &PubsubSource, config: &Config, subscription: &Subscription) -> SourceSpec {
    let how = config.provision_of(&subscription.source);
    let spec = SourceSpec::new(&source.subscription.spelled, how);
    let mode = mode(source.mode);
    let lease = config.lease_of(subscription).map(|lease| lease.length());
    SourceSpec {
        topic: source.topic.as_ref().map(|topic| topic.spelled.clone()),
        mode,
        ordered: source.ordered,
        lease: lease.unwrap_or(spec.lease),
        native: subscription.native.as_ref().and_then(native),
        reads_dead_letters: subscription.reads_dead_letters,
        concurrency: subscription.concurrency as usize,
        max_buffered: source.max_buffered as usize,
        ..spec
    }
}

pub(super) async fn source(
    pubsub: Option<&Pubsub>,
    config: &Config,
    subscription: &Subscription,
) -> Result<OpenSource, WireError> {
    let Some(source) = subscription.source.pubsub_source() else {
        return Err(WireError::fatal("a source on pubsub names a subscription"));
    };
    let (pubsub, spec) = (connected(pubsub)?, spec(source, config, subscription));
    let source = pubsub.source(spec.clone()).await?;
    if config.provision_of(&subscription.source) == Provision::Assume {
        return Ok(OpenSource::unasked(source));
    }
    let facts = pubsub.facts(&spec).await?;
    let (native_limit, retention) = (facts.native_limit, facts.retention);
    Ok(OpenSource { native_limit, retention, ..OpenSource::unasked(source) })
}

/// Opens a destination. For a source, this is its topic, so that `pumphouse publish` can send to it.
pub(super) async fn sink(
    pubsub: Option<&Pubsub>,
    place: &PubsubPlace,
    how: Provision,
) -> Result<Arc<dyn Sink>, WireError> {
    let spec = match place {
        PubsubPlace::Target(topic)
        | PubsubPlace::Source(PubsubSource { topic: Some(topic), .. }) => {
            SinkSpec::new(&topic.spelled, how)
        }
        PubsubPlace::Source(source) => {
            return Err(WireError::fatal(format_args!(
                "the topic of subscription {} is unknown: set source.pubsub.topic",
                source.subscription.spelled
            )));
        }
    };
    Ok(connected(pubsub)?.sink(spec).await?)
}
