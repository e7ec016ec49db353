//! The connections on which messages are received. A stream or a waiting pull occupies its
//! connection for a long time, and Google allows only 100 concurrent calls on one. Further calls
//! would wait without an error, so we open more connections.

use std::sync::Arc;

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::subscriber_client::SubscriberClient;
use parking_lot::Mutex;
use tokio::time::Instant;
use tonic::transport::Channel;

use crate::connector::{Connector, MAX_RESPONSE_BYTES};

/// Half of Google's limit, because each stream may make a probe at the same time.
const MAX_USERS: usize = 50;

/// All connections for receiving.
pub(crate) struct Receivers {
    connector: Connector,
    open: Mutex<Vec<Arc<Receiver>>>,
}

/// One connection. Each stream or pull holds an `Arc` of it while it runs.
pub(crate) struct Receiver {
    channel: Channel,
    /// When the service last sent something.
    last_answer: Mutex<Option<Instant>>,
    /// Held during `check_silence`, so that the connection's users share one probe.
    pub(crate) probing: tokio::sync::Mutex<()>,
}

impl Receivers {
    pub(crate) fn new(connector: Connector) -> Self {
        Self { connector, open: Mutex::default() }
    }

    /// A connection with room for another stream or pull.
    pub(crate) fn choose(&self) -> Arc<Receiver> {
        let mut open = self.open.lock();
        if let Some(receiver) = open.iter().find(|it| Arc::strong_count(it) <= MAX_USERS) {
            return receiver.clone();
        }

        let (last_answer, probing) = Default::default();
        let receiver = Arc::new(Receiver { channel: self.connector.open(), last_answer, probing });
        open.push(receiver.clone());
        receiver
    }
}

impl Receiver {
    pub(crate) fn client(&self) -> SubscriberClient<Channel> {
        SubscriberClient::new(self.channel.clone()).max_decoding_message_size(MAX_RESPONSE_BYTES)
    }

    pub(crate) fn note_answer(&self) {
        *self.last_answer.lock() = Some(Instant::now());
    }

    pub(crate) fn has_answered_since(&self, since: Instant) -> bool {
        self.last_answer.lock().is_some_and(|at| at > since)
    }
}
