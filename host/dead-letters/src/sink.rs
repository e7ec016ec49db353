//! Adds each dead letter that this host publishes to the store's index, from which dead letters are
//! listed without asking a broker.

use std::sync::Arc;

use pumphouse_contract::ports::{BoxFuture, Depth, PublishError, Sink};
use pumphouse_contract::{Message, Outgoing, TextError};
use pumphouse_store::dead_letters::{DeadLetter, Index};

/// Wraps the publisher of a dead-letter queue. It records each dead letter in the index, once the
/// broker has confirmed it.
pub struct IndexingSink {
    /// Publishes to the dead-letter queue.
    pub sink: Arc<dyn Sink>,
    /// The queue's name in the index.
    pub destination: String,
    /// The store's index of dead letters.
    pub index: Arc<dyn Index>,
}

impl IndexingSink {
    async fn record(&self, id: String, outgoing: Outgoing) {
        let Outgoing { mut headers, content_type, ordering_key, body, rejection, .. } = outgoing;
        let Some(metadata) = rejection else { return };
        let now = metadata.timestamp;
        metadata.add_all_to(&mut headers);

        let published_at = Some(now);
        let message = Message { id, headers, content_type, ordering_key, published_at, body };
        self.index.record(DeadLetter::new(&self.destination, message, now)).await;
    }
}

impl Sink for IndexingSink {
    fn name(&self) -> &str {
        self.sink.name()
    }

    fn system(&self) -> &'static str {
        self.sink.system()
    }

    fn publish(&self, outgoing: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        Box::pin(async {
            let id = self.sink.publish(outgoing.clone()).await?;
            self.record(id.clone(), outgoing).await;
            Ok(id)
        })
    }

    fn check(&self, message: &Outgoing) -> Result<(), TextError> {
        self.sink.check(message)
    }

    fn depth(&self) -> BoxFuture<'_, Result<Depth, PublishError>> {
        self.sink.depth()
    }
}
