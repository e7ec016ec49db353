//! Opens sources and destinations on Amazon SQS, including queues that receive from SNS.

use std::sync::Arc;

use anyhow::Result;
use pumphouse_config::{Config, Place, Provision, SqsPlace, Subscription};
use pumphouse_contract::Clock;
use pumphouse_contract::ports::Sink;
use pumphouse_sqs::{Envelope, NativeRedrive, SinkSpec, SourceSpec, Sqs, SqsSettings};

use super::{OpenSource, WireError};

pub(super) async fn connect(config: &Config, clock: &Arc<dyn Clock>) -> Result<Option<Sqs>> {
    let Some(section) = &config.sqs else { return Ok(None) };
    let settings = SqsSettings {
        region: section.region.clone(),
        endpoint: section.endpoint.clone(),
        ..SqsSettings::new(clock.clone())
    };
    Ok(Some(Sqs::connect(settings).await?))
}

fn connected(sqs: Option<&Sqs>) -> Result<&Sqs, WireError> {
    sqs.ok_or_else(|| WireError::fatal("sqs is not connected"))
}

fn spec(place: &SqsPlace, config: &Config, subscription: &Subscription) -> SourceSpec {
    SourceSpec {
        topic: place.topic.as_ref().map(|topic| topic.spelled.clone()),
        envelope: match place.envelope {
            pumphouse_config::Envelope::Raw => Envelope::Raw,
            pumphouse_config::Envelope::Enveloped => Envelope::Enveloped,
        },
        native: subscription.native.as_ref().and_then(|native| {
            let Some(Place::Sqs(to)) = &native.dead_letter else { return None };
            Some(NativeRedrive {
                max_receive_count: native.limit,
                dead_letter: to.queue.spelled.clone(),
            })
        }),
        reads_dead_letters: subscription.reads_dead_letters,
        ..SourceSpec::new(&place.queue.spelled, config.provision_of(&subscription.source))
    }
}

pub(super) async fn source(
    sqs: Option<&Sqs>,
    place: &SqsPlace,
    config: &Config,
    subscription: &Subscription,
) -> Result<OpenSource, WireError> {
    let (sqs, spec) = (connected(sqs)?, spec(place, config, subscription));
    let (source, facts) = sqs.source_with_facts(spec).await?;
    let (native_limit, retention) = (facts.native_limit, facts.retention);
    Ok(OpenSource { native_limit, retention, ..OpenSource::unasked(source) })
}

pub(super) async fn sink(
    sqs: Option<&Sqs>,
    place: &SqsPlace,
    how: Provision,
) -> Result<Arc<dyn Sink>, WireError> {
    Ok(connected(sqs)?.sink(SinkSpec::new(&place.queue.spelled, how)).await?)
}
