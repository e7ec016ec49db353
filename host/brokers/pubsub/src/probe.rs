//! Finds out whether a silent connection is idle or broken.

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::GetSubscriptionRequest;
use pumphouse_broker_common::{ErrorKind, with_timeout};
use tokio::time::Instant;

use crate::Pubsub;
use crate::calls::{CallError, call_grpc};
use crate::receivers::Receiver;

impl Receiver {
    /// Checks that Pub/Sub is available, unless it has answered on this connection after `since`.
    /// Probes count towards the project's quota of administrator calls, so we make few.
    pub(crate) async fn check_silence(
        &self,
        since: Instant,
        pubsub: &Pubsub,
        subscription: &str,
    ) -> Result<(), CallError> {
        let probe = async {
            let _turn = self.probing.lock().await;
            if self.has_answered_since(since) {
                return Ok(());
            }
            self.probe(pubsub, subscription).await
        };
        with_timeout(pubsub.timeouts.settle, probe).await
    }

    /// Makes a call that changes nothing. A refusal also proves that Pub/Sub is available, for
    /// example if the credentials don't allow this call, or its quota is used up.
    async fn probe(&self, pubsub: &Pubsub, subscription: &str) -> Result<(), CallError> {
        let message = GetSubscriptionRequest { subscription: subscription.to_owned() };
        let request = pubsub.request(message, ("subscription", subscription)).await?;
        match call_grpc(pubsub.timeouts.settle, self.client().get_subscription(request)).await {
            Err(error) if matches!(error.kind, ErrorKind::Unavailable | ErrorKind::Missing) => {
                Err(error)
            }
            _ => {
                self.note_answer();
                Ok(())
            }
        }
    }
}
