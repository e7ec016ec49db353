//! Publishes test messages with the host's credentials. A tenant's test message must reach only
//! that tenant's own subscription. See docs/adr/0064.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use pumphouse_admin::{Published, TestMessageError, TestMessages};
use pumphouse_config::Subscription;
use pumphouse_contract::Outgoing;
use pumphouse_contract::copy::{forged_metadata, names};
use pumphouse_contract::host_headers;
use pumphouse_contract::ports::{BoxFuture, PublishError};
use pumphouse_contract::settings::DeduplicationKey;
use pumphouse_dead_letters::Publishing;
use tokio::time::timeout;

use crate::subscriptions::active::ActiveConfig;
use crate::subscriptions::catalog::publishing;
use crate::subscriptions::registry::Registry;

const MAX_PER_MINUTE: usize = 60;
/// Shorter than the time after which the admin API closes a connection.
const BROKER_TIMEOUT: Duration = Duration::from_secs(8);

type Result<T> = std::result::Result<T, TestMessageError>;

pub(crate) struct TestPublisher {
    registry: Arc<Registry>,
    recent: Mutex<RecentMessages>,
}

impl TestPublisher {
    pub(crate) fn new(registry: Arc<Registry>) -> Self {
        Self { registry, recent: Mutex::default() }
    }

    async fn admit_tenant(&self, subscription: &Subscription, active: &ActiveConfig) -> Result<()> {
        if !subscription.allow_test_messages {
            return Err(TestMessageError::NotAllowed(subscription.name.clone()));
        }
        // This subscription reads a dead-letter queue. A test message in that queue would look like
        // a dead letter, and a redrive could give it to another subscription.
        if subscription.reads_dead_letters {
            return Err(TestMessageError::Unsuitable("it holds dead letters"));
        }
        if let Publishing::Unsafe(why) = publishing(subscription, active) {
            return Err(TestMessageError::Unsuitable(why));
        }

        // Count the message before asking the broker for other readers. Otherwise refused messages
        // wouldn't count, and a tenant could flood the broker with these requests.
        self.recent.lock().count(&subscription.tenant, Instant::now())?;
        match active.connections.other_reader(&subscription.source).await {
            Ok(None) => Ok(()),
            // The error doesn't name the other reader, because that may belong to another tenant.
            Ok(Some(_)) => Err(TestMessageError::Unsuitable("its topic has another reader")),
            Err(error) => {
                Err(unavailable(subscription, format!("its other readers are unknown: {error}")))
            }
        }
    }
}

impl TestMessages for TestPublisher {
    fn publish<'a>(
        &'a self,
        tenant: Option<&'a str>,
        name: &'a str,
        message: Outgoing,
    ) -> BoxFuture<'a, Result<Published>> {
        Box::pin(async move {
            // Check the tenant again, because a reload may have given the subscription's name to
            // another tenant while the request arrived.
            let active = self.registry.active_with(name);
            let subscription = active
                .subscription(name)
                .filter(|subscription| tenant.is_none_or(|tenant| tenant == subscription.tenant))
                .ok_or_else(|| TestMessageError::Unknown(name.to_owned()))?;

            let forged = forged_metadata(&message.headers);
            let is_reserved = |name: &str| match tenant {
                // A handler may pass the key on, and a later stage would then skip a real message.
                Some(_) if name.eq_ignore_ascii_case(names::IDEMPOTENCY_KEY) => true,
                Some(_) => host_headers::is_reserved(name),
                None => forged.contains(&name),
            };
            if let Some((name, _)) = message.headers.iter().find(|(name, _)| is_reserved(name)) {
                return Err(TestMessageError::ReservedHeader(name.to_owned()));
            }

            let sending = async {
                if tenant.is_some() {
                    self.admit_tenant(subscription, &active).await?;
                    refuse_deduplication_key(&message, subscription)?;
                }
                send(message, subscription, &active).await
            };
            let silence = "no confirmation in time; the message may have been published";
            timeout(BROKER_TIMEOUT, sending)
                .await
                .map_err(|_| unavailable(subscription, silence.into()))?
        })
    }
}

/// Refuses a test message with the header that `deduplicate` uses as its key, because a real
/// message with the same key would then be skipped as a duplicate. Without the header, the key is
/// the test message's id, which no real message can have.
fn refuse_deduplication_key(message: &Outgoing, to: &Subscription) -> Result<()> {
    match to.deduplicate.as_ref().map(|it| &it.key) {
        Some(DeduplicationKey::Header(name)) if message.headers.get_in_any_case(name).is_some() => {
            Err(TestMessageError::DeduplicationKey(name.clone()))
        }
        _ => Ok(()),
    }
}

async fn send(message: Outgoing, to: &Subscription, active: &ActiveConfig) -> Result<Published> {
    let sink = active.connections.publisher(&to.source).await;
    let sink = sink.map_err(|error| unavailable(to, error.to_string()))?;
    let id = sink.publish(message).await?;

    let endpoint = &to.source.endpoint;
    Ok(Published { id, source: endpoint.name.clone(), label: endpoint.label() })
}

fn unavailable(subscription: &Subscription, why: String) -> TestMessageError {
    PublishError::Unavailable(subscription.source.endpoint.name.clone(), why).into()
}

/// When each tenant sent its messages of the last minute.
#[derive(Default)]
struct RecentMessages(HashMap<String, Vec<Instant>>);

impl RecentMessages {
    fn count(&mut self, tenant: &str, now: Instant) -> Result<()> {
        let times = self.0.entry(tenant.to_owned()).or_default();
        times.retain(|time| now.duration_since(*time) < Duration::from_mins(1));
        if times.len() >= MAX_PER_MINUTE {
            return Err(TestMessageError::TooFrequent(MAX_PER_MINUTE));
        }
        times.push(now);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tenant_at_its_limit_can_send_again_after_a_minute() {
        let (mut recent, start) = (RecentMessages::default(), Instant::now());
        let accepted = [0, 59, 60].map(|seconds| {
            let now = start + Duration::from_secs(seconds);
            (0..100).map(|_| recent.count("acme", now)).filter(|result| result.is_ok()).count()
        });
        assert_eq!(accepted, [60, 0, 60]);
    }
}
