//! Asks the brokers about a subscription's source and destinations, without changing anything.
//! `check --connect` does that once, and a running host repeats it.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use pumphouse_broker_common::{Connection, Provision, ProvisionError, SinkInfo, SourceInfo};
use pumphouse_config::{Config, Endpoint, Subscription};
use pumphouse_contract::ports::BoxFuture;
use tokio::time::{Instant, timeout};

use super::Connections;
use super::notes::{Note, NoteKind, Phase};
use super::open::{OPEN_TIMEOUT, broker_findings};

const MAX_CONCURRENT_SUBSCRIPTIONS: usize = 16;

/// What the brokers reported about one subscription.
#[derive(Debug)]
pub struct Inspection {
    /// The settings of its source. `None` if they weren't read.
    pub source: Option<SourceInfo>,
    /// The notes about its source and destinations, the most serious first.
    pub notes: Vec<Note>,
}

/// The settings of a source or a destination, or why they weren't read.
type Answer<T> = Result<T, Vec<Note>>;

type LastAnswer = tokio::sync::Mutex<Option<(Instant, Answer<SinkInfo>)>>;

/// The last answer about each destination, so that the broker isn't asked for each of its
/// subscriptions.
pub(super) type SinkAnswers = Mutex<HashMap<Endpoint, Arc<LastAnswer>>>;

/// Checks a configuration against its brokers. Receives nothing and changes nothing.
/// Returns one result for each subscription, in their order.
pub async fn rehearse(config: &Config) -> Vec<Inspection> {
    let (connections, facts) = (Connections::new(config), config.facts());
    let inspections = stream::iter(config.subscriptions.iter().zip(&facts))
        .map(async |(subscription, facts)| {
            let mut found =
                connections.inspect(subscription, Phase::Rehearsal, Duration::MAX).await;
            if let Some(info) = &found.source {
                let findings = broker_findings(facts, subscription, info);
                found.notes.extend(findings.iter().map(Note::from));
            }
            found.notes.extend(unverified_databases(config, subscription));
            found.notes.sort();
            found
        })
        .buffered(MAX_CONCURRENT_SUBSCRIPTIONS)
        .collect()
        .await;

    connections.close().await;
    inspections
}

/// Checking a handler's database can create its table of marks.
fn unverified_databases(config: &Config, subscription: &Subscription) -> Vec<Note> {
    let handlers = subscription.handlers().filter_map(|name| config.handlers.get(name));
    handlers
        .filter(|handler| handler.grants.database.is_some())
        .map(|handler| {
            NoteKind::Unverified.with(format!(
                "the database of {}; a host checks it before it receives a message",
                handler.name
            ))
        })
        .collect()
}

impl Connections {
    /// The answer about a destination is reused for `max_age`.
    pub(crate) async fn inspect(
        &self,
        subscription: &Subscription,
        phase: Phase,
        max_age: Duration,
    ) -> Inspection {
        let config = &subscription.source;
        let answer = self.ask(&config.endpoint, phase, |connection| {
            Box::pin(async move { connection.validate_source(config).await })
        });
        let (mut notes, source) = match answer.await {
            Ok(info) => (Note::from_warnings(&info.warnings, &config.endpoint, phase), Some(info)),
            Err(notes) => (notes, None),
        };

        for sink in subscription.outputs() {
            match self.inspect_sink(sink, phase, max_age).await {
                Ok(info) => {
                    notes.extend(Note::from_warnings(&info.warnings, sink, phase));
                    if subscription.sinks().any(|(_, it)| it.endpoint == *sink) {
                        notes.extend(compare_sizes(source.as_ref(), sink, &info));
                    }
                }
                Err(more) => notes.extend(more),
            }
        }

        notes.sort();
        notes.dedup();
        Inspection { source, notes }
    }

    async fn inspect_sink(
        &self,
        sink: &Endpoint,
        phase: Phase,
        max_age: Duration,
    ) -> Answer<SinkInfo> {
        let last = self.sink_answers.lock().entry(sink.clone()).or_default().clone();
        let mut last = last.lock().await;
        if let Some((asked_at, answer)) = &*last
            && asked_at.elapsed() < max_age
        {
            return answer.clone();
        }

        let answer = self.ask(sink, phase, |connection| {
            Box::pin(async move { connection.validate_sink(sink).await })
        });
        let answer = answer.await;
        *last = Some((Instant::now(), answer.clone()));
        answer
    }

    async fn ask<'a, T: Default>(
        &self,
        endpoint: &Endpoint,
        phase: Phase,
        validate: impl FnOnce(Arc<dyn Connection>) -> BoxFuture<'a, Result<T, ProvisionError>>,
    ) -> Answer<T> {
        // Nobody else can change its queues, and only a host may open its store.
        if endpoint.connection.is_embedded() {
            return Ok(T::default());
        }
        if endpoint.provision == Provision::Assume && phase == Phase::Running {
            return Err(vec![NoteKind::Unverified.with(
                "with provision = \"assume\", the host doesn't check the queues' settings; run `pumphouse check --connect`",
            )]);
        }

        let request = async {
            let connection = self.connect(endpoint).await.map_err(|error| vec![error.into()])?;
            validate(connection).await.map_err(|error| Note::from_error(error, endpoint, phase))
        };
        timeout(OPEN_TIMEOUT, request).await.unwrap_or_else(|_| {
            Err(vec![NoteKind::Unreachable.with(format!("{endpoint}: no answer in time"))])
        })
    }
}

/// A message that its destination refuses stays at the source, and keeps coming back (C-14).
fn compare_sizes(source: Option<&SourceInfo>, sink: &Endpoint, info: &SinkInfo) -> Option<Note> {
    let (source_bytes, sink_bytes) = (source?.max_message_bytes?, info.max_message_bytes?);
    (sink_bytes < source_bytes).then(|| {
        NoteKind::Warning.with(format!(
            "{sink} takes smaller messages than the source, so one above {sink_bytes} bytes can't be rejected, and keeps coming back; raise its limit to {source_bytes} bytes"
        ))
    })
}
