//! Sends messages, for destinations and for sources that republish.

use std::sync::Arc;

use bytes::Bytes;
use pumphouse_broker_common::{ErrorKind, with_timeout};

use crate::amqp::{ALARM, Error, Links, Session};
use crate::client::{Client, Reconnecting};

/// Sends encoded messages to one address.
pub(crate) struct Publisher {
    pub(crate) client: Arc<Client>,
    address: String,
    session: Reconnecting<Session>,
}

impl Publisher {
    pub(crate) fn new(client: Arc<Client>, address: String) -> Self {
        Self { client, address, session: Reconnecting::default() }
    }

    pub(crate) async fn connect(&self) -> Result<Arc<Session>, Error> {
        let connect =
            || async { self.client.connect(Links::Sender(&self.address)).await.map(Arc::new) };
        self.session.get_or_connect(connect).await
    }

    pub(crate) async fn publish(&self, payload: Bytes) -> Result<(), Error> {
        let publish = async { self.connect().await?.publish(payload).await };
        let result = with_timeout(self.client.timeouts.publish, publish).await;

        result.map_err(|mut error| {
            let is_blocked = self.session.current().is_some_and(|session| session.is_blocked());
            if is_blocked && error.kind == ErrorKind::Unavailable {
                error.text = format!("{}; {ALARM}", error.text);
            }
            error
        })
    }

    /// The server's limit for a message's size. `None` if the publisher isn't connected, or if the
    /// server has reported no limit.
    pub(crate) fn max_message_bytes(&self) -> Option<usize> {
        self.session.current()?.max_message_bytes()
    }
}
