//! Asks the brokers about a subscription's source and destinations, without changing anything.
//! `check --connect` asks once, and a running host asks repeatedly.

use std::collections::HashMap;
use std::slice;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use pumphouse_broker_common::{Connection, Provision, ProvisionError, SinkInfo, SourceInfo};
use pumphouse_config::{Config, Endpoint, Subscription, format_duration};
use pumphouse_contract::ports::BoxFuture;
use pumphouse_contract::{Backoff, Budget, Finding, Jitter, SubscriptionInfo, review};
use tokio::time::{Instant, timeout};

use super::notes::{CheckTime, Note, NoteKind};
use super::open::{OPEN_TIMEOUT, with_broker_info};
use super::{Connections, Endpoints};

const MAX_CONCURRENT_SUBSCRIPTIONS: usize = 16;

/// A queue's previous consumer may have waited for the visibility timeout between retries, while we
/// use our backoff. `check --connect` warns if that consumer kept retrying more than this many
/// times as long as we would: for example, 50 minutes against our 10.
const MAX_RETRY_TIME_RATIO: u32 = 4;

/// What the brokers reported about one subscription.
#[derive(Debug)]
pub struct Inspection {
    /// The settings of its source. `None` if they weren't read.
    pub source: Option<SourceInfo>,
    /// Where its source will start, how many messages wait, and who reads it. `None` if that's
    /// unknown.
    pub start: Option<String>,
    /// The notes about its source and destinations, the most serious first.
    pub notes: Vec<Note>,
}

/// The settings of a source or a destination, or notes that say why they weren't read. The list of
/// notes is empty if the broker wasn't asked.
type Answer<T> = Result<T, Vec<Note>>;

type LastAnswer = tokio::sync::Mutex<Option<(Instant, Answer<SinkInfo>)>>;

/// The broker's last answer about each destination. Subscriptions that share a destination reuse
/// the answer, instead of each asking the broker.
pub(super) type SinkAnswers = Mutex<HashMap<Endpoint, Arc<LastAnswer>>>;

/// Checks a configuration against its brokers. Receives nothing and changes nothing.
/// Returns one result for each subscription, in their order.
pub async fn rehearse(config: &Config) -> Vec<Inspection> {
    // `offline` describes each subscription from the configuration alone.
    let (connections, offline) = (Connections::new(config), config.facts());
    let inspections = stream::iter(config.subscriptions.iter().zip(&offline))
        .map(async |(subscription, offline)| {
            let mut inspector = Inspector::new(&connections, subscription, CheckTime::BeforeStart);
            // Read the position first. Checking a source can connect to it as a consumer, and the
            // position would then count this check among the consumers.
            let (mut start, start_notes) =
                connections.describe_position(&subscription.source).await;
            let mut notes = inspector.read_source().await;
            if notes.iter().all(|note| note.kind == NoteKind::WillCreate) {
                notes.extend(start_notes);
            } else {
                start = None;
            }
            notes.extend(inspector.read_destinations(Duration::MAX).await);
            notes.extend(inspector.warnings());
            notes.extend(inspector.findings(offline).iter().map(Note::from));
            notes.extend(inspector.source.as_ref().and_then(|it| compare_retry_times(offline, it)));
            notes.sort();
            notes.dedup();
            Inspection { source: inspector.source, start, notes }
        })
        .buffered(MAX_CONCURRENT_SUBSCRIPTIONS)
        .collect()
        .await;

    connections.close().await;
    inspections
}

/// Keeps the last settings that the brokers have reported about one subscription.
pub(crate) struct Inspector {
    connections: Connections,
    subscription: Subscription,
    when: CheckTime,
    source: Option<SourceInfo>,
    destinations: HashMap<Endpoint, SinkInfo>,
}

impl Inspector {
    fn new(connections: &Connections, subscription: &Subscription, when: CheckTime) -> Self {
        let (connections, subscription) = (connections.clone(), subscription.clone());
        Self { connections, subscription, when, source: None, destinations: HashMap::new() }
    }

    /// Starts with the settings that the brokers reported when the subscription was opened. The
    /// settings of embedded queues, and of queues with `provision = "assume"`, are never read
    /// again.
    pub(crate) fn after_opening(
        connections: &Connections,
        subscription: &Subscription,
        endpoints: &Endpoints,
    ) -> Self {
        let mut inspector = Self::new(connections, subscription, CheckTime::AfterStart);
        inspector.source = Some(endpoints.broker_info.clone());

        for (config, sink) in [
            (&subscription.dead_letter, &endpoints.sinks.dead_letter),
            (&subscription.invalid_message, &endpoints.sinks.invalid_message),
        ] {
            let (Some(config), Some(sink)) = (config, sink) else { continue };
            let max_message_bytes = sink.max_message_bytes();
            let info = SinkInfo { max_message_bytes, warnings: Vec::new() };
            inspector.destinations.insert(config.endpoint.clone(), info);
        }
        inspector
    }

    /// Asks the broker for the source's settings. Returns notes that say why the request has
    /// failed, or no notes if it hasn't.
    pub(crate) async fn read_source(&mut self) -> Vec<Note> {
        let config = &self.subscription.source;
        let answer = self.connections.ask(&config.endpoint, self.when, |connection| {
            Box::pin(async move { connection.validate_source(config).await })
        });

        match answer.await {
            Ok(info) => {
                self.source = Some(info);
                Vec::new()
            }
            Err(failures) => {
                // Drop the warnings of the last answer. An old warning, such as one about a
                // broker's alarm, would distract from the error. The error may also mean that its
                // route for rejected messages is gone.
                if let Some(old) = &mut self.source
                    && has_error(&failures)
                {
                    old.warnings.clear();
                    old.routes_rejections_to = None;
                }
                failures
            }
        }
    }

    /// Like `read_source`, for the destinations. Reuses the answers that other subscriptions got
    /// within `max_age`.
    pub(crate) async fn read_destinations(&mut self, max_age: Duration) -> Vec<Note> {
        let mut failures = Vec::new();
        for sink in self.subscription.outputs() {
            match self.connections.inspect_sink(sink, self.when, max_age).await {
                Ok(info) => _ = self.destinations.insert(sink.clone(), info),
                Err(more) => {
                    if has_error(&more) {
                        self.destinations.remove(sink);
                    }
                    failures.extend(more);
                }
            }
        }
        failures
    }

    /// The source's retention, if it's known.
    pub(crate) fn retention(&self) -> Option<Duration> {
        self.source.as_ref()?.retention
    }

    /// Whether the broker has a route for rejected messages that leads to a queue.
    pub(crate) fn routes_rejections(&self) -> bool {
        self.source.as_ref().is_some_and(|source| source.routes_rejections_to.is_some())
    }

    /// The warnings about the known settings.
    pub(crate) fn warnings(&self) -> Vec<Note> {
        let Self { subscription, source, when, .. } = self;
        let mut notes = Vec::new();
        if let Some(info) = source {
            notes = Note::from_warnings(&info.warnings, &subscription.source.endpoint, *when);
        }

        for (sink, info) in &self.destinations {
            notes.extend(Note::from_warnings(&info.warnings, sink, *when));
            if subscription.sinks().any(|(_, it)| it.endpoint == *sink) {
                notes.extend(compare_sizes(source.as_ref(), sink, info));
            }
        }

        if subscription.endpoints().any(|endpoint| is_unchecked(endpoint, *when)) {
            notes.push(NoteKind::Unverified.with(
                "with provision = \"assume\", the host doesn't check the queues' settings; run `pumphouse check --connect`",
            ));
        }
        notes
    }

    /// The findings that appear only with the settings that the broker has reported. `offline`
    /// describes the subscription from the configuration alone.
    pub(crate) fn findings(&self, offline: &SubscriptionInfo) -> Vec<Finding> {
        let Some(info) = &self.source else { return Vec::new() };
        let known = review(slice::from_ref(offline));
        let mut findings = review(&[with_broker_info(offline, &self.subscription, info)]);
        // A shared subscription has no retries, which the findings are about.
        findings.retain(|finding| !known.contains(finding) && self.subscription.shared.is_none());
        findings
    }
}

fn has_error(notes: &[Note]) -> bool {
    notes.iter().any(|note| note.kind == NoteKind::Error)
}

/// Whether the operator has told the host not to read the settings.
fn is_unchecked(endpoint: &Endpoint, when: CheckTime) -> bool {
    endpoint.provision == Provision::Assume
        && when == CheckTime::AfterStart
        && !endpoint.connection.is_embedded()
}

impl Connections {
    async fn inspect_sink(
        &self,
        sink: &Endpoint,
        when: CheckTime,
        max_age: Duration,
    ) -> Answer<SinkInfo> {
        let last = self.sink_answers.lock().entry(sink.clone()).or_default().clone();
        let mut last = last.lock().await;
        if let Some((asked_at, answer)) = &*last
            && asked_at.elapsed() < max_age
        {
            return answer.clone();
        }

        let answer = self.ask(sink, when, |connection| {
            Box::pin(async move { connection.validate_sink(sink).await })
        });
        let answer = answer.await;
        *last = Some((Instant::now(), answer.clone()));
        answer
    }

    async fn ask<'a, T>(
        &self,
        endpoint: &Endpoint,
        when: CheckTime,
        validate: impl FnOnce(Arc<dyn Connection>) -> BoxFuture<'a, Result<T, ProvisionError>>,
    ) -> Answer<T> {
        // Embedded queues need no check, because only the host can change them. Also,
        // `check --connect` must not open the embedded broker's files: only a host may.
        if endpoint.connection.is_embedded() || is_unchecked(endpoint, when) {
            return Err(Vec::new());
        }

        let request = async {
            let connection = self.connect(endpoint).await.map_err(|error| vec![error.into()])?;
            validate(connection).await.map_err(|error| Note::from_error(error, endpoint, when))
        };
        timeout(OPEN_TIMEOUT, request).await.unwrap_or_else(|_| {
            Err(vec![NoteKind::Unreachable.with(format!("{endpoint}: no answer in time"))])
        })
    }
}

/// Warns if a destination for rejected messages has a lower size limit than the source. A rejected
/// message that the destination refuses stays at the source, and keeps coming back (C-14).
fn compare_sizes(source: Option<&SourceInfo>, sink: &Endpoint, info: &SinkInfo) -> Option<Note> {
    let (source_bytes, sink_bytes) = (source?.max_message_bytes?, info.max_message_bytes?);
    (sink_bytes < source_bytes).then(|| {
        NoteKind::Warning.with(format!(
            "{sink} takes smaller messages than the source, so one above {sink_bytes} bytes can't be rejected, and keeps coming back; raise its limit to {source_bytes} bytes"
        ))
    })
}

/// Warns if our retries end much sooner than retries that wait for the queue's visibility timeout,
/// as those of the queue's previous consumer may have done. An outage that the previous consumer
/// outlasted could now turn messages into dead letters.
fn compare_retry_times(offline: &SubscriptionInfo, source: &SourceInfo) -> Option<Note> {
    let timeout = source.visibility_timeout?;
    let budget = if let Budget::Deliveries(max) = offline.budget { Some(max) } else { None };
    let deliveries = budget.into_iter().chain(source.native_limit).min()?;
    let retries = deliveries.saturating_sub(1);

    let backoff = Backoff { base: offline.backoff, max: offline.max_backoff, jitter: Jitter::None };
    let (ours, theirs) = (backoff.total(retries), timeout.saturating_mul(retries));
    (theirs > ours.saturating_mul(MAX_RETRY_TIME_RATIO)).then(|| {
        let [ours, theirs, timeout] = [ours, theirs, timeout].map(format_duration);
        NoteKind::Warning.with(format!(
            "a failing message uses up its {deliveries} deliveries within {ours}, but had {theirs} with the queue's visibility timeout of {timeout}; raise `retry.backoff` and `retry.max_backoff`, or allow more deliveries"
        ))
    })
}
