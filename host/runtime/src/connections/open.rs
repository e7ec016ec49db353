//! Opens the sources and destinations of subscriptions, and checks what their brokers report.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, MaybeDone, join_all, maybe_done};
use pumphouse_broker_common::{OpenError, SourceInfo};
use pumphouse_config::{Config, Subscription};
use pumphouse_contract::SubscriptionInfo;
use tokio::time::timeout;

use super::{Connections, Endpoints, SharedSinks};

/// Maximum duration of one attempt to open a subscription.
pub(super) const OPEN_TIMEOUT: Duration = Duration::from_secs(60);

/// How long a start or a reload waits for brokers. A broker that doesn't answer must not delay the
/// subscriptions of other brokers.
const MAX_WAIT: Duration = Duration::from_secs(5);

/// The first attempt to open a subscription. It may still be running.
pub(crate) struct OpenAttempt {
    pub(crate) subscription: Subscription,
    opening: MaybeDone<BoxFuture<'static, Result<Endpoints, OpenError>>>,
}

impl OpenAttempt {
    /// The error, if the attempt has failed and only an operator can help.
    pub(crate) fn fatal_error(&self) -> Option<&str> {
        match &self.opening {
            MaybeDone::Done(Err(error)) if !error.is_retryable => Some(&error.message),
            _ => None,
        }
    }

    pub(crate) async fn result(self) -> Result<Endpoints, OpenError> {
        match self.opening {
            MaybeDone::Future(opening) => opening.await,
            MaybeDone::Done(result) => result,
            MaybeDone::Gone => Err(timed_out()),
        }
    }
}

/// Tries once to open a subscription's source and destinations.
pub(crate) async fn try_open(
    subscription: &Subscription,
    connections: &Connections,
    shared: &SharedSinks,
) -> Result<Endpoints, OpenError> {
    let endpoints = connections.open_endpoints(subscription, shared);
    timeout(OPEN_TIMEOUT, endpoints).await.unwrap_or_else(|_| Err(timed_out()))
}

fn timed_out() -> OpenError {
    OpenError { is_retryable: true, message: "its broker did not answer in time".to_owned() }
}

/// Begins to open each of these subscriptions, and waits a few seconds for the results.
pub(crate) async fn open_all(
    names: &[String],
    config: &Config,
    connections: &Connections,
) -> Vec<OpenAttempt> {
    let shared = Arc::new(SharedSinks::default());
    let begin = |subscription: &Subscription| {
        let (to_open, connections) = (subscription.clone(), connections.clone());
        let shared = shared.clone();
        let opening = async move { try_open(&to_open, &connections, &shared).await };
        OpenAttempt { subscription: subscription.clone(), opening: maybe_done(opening.boxed()) }
    };
    let subscriptions =
        config.subscriptions.iter().filter(|subscription| names.contains(&subscription.name));
    let mut attempts: Vec<OpenAttempt> = subscriptions.map(begin).collect();

    let openings = attempts.iter_mut().map(|attempt| &mut attempt.opening);
    let _ = timeout(MAX_WAIT, join_all(openings)).await;
    attempts
}

/// Adds what the broker has reported to `configured`, which describes the subscription from the
/// configuration alone. The warnings about delivery limits and retention (F-2 to F-4, and F-7) are
/// based on the result.
///
/// Some brokers count deliveries only if the source has a dead-letter policy, and the real policy
/// may differ from the configured one. So if the broker has reported whether it counts deliveries,
/// that answer overrides the configuration.
pub(crate) fn with_broker_info(
    configured: &SubscriptionInfo,
    subscription: &Subscription,
    info: &SourceInfo,
) -> SubscriptionInfo {
    let SourceInfo { native_limit, advisory_limit, retention, .. } = info;
    let counts = info.counts_deliveries.unwrap_or(configured.uncounted_because.is_none());
    let counting_advice = subscription.source.endpoint.broker().counting_advice;

    SubscriptionInfo {
        native_limit: if counts { native_limit.or(configured.native_limit) } else { None },
        uncounted_because: (!counts).then(|| counting_advice.to_owned()),
        advisory_limit: advisory_limit.or(configured.advisory_limit),
        retention: retention.or(configured.retention),
        expects_retention: false,
        ..configured.clone()
    }
}
