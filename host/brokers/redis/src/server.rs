//! The clients and the state that all sources and destinations of one Redis server share.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_contract::Clock;

use crate::client::Client;
use crate::provision::{Admin, BEFORE_ALL};
use crate::settings::{ClientSettings, Stream};

pub(crate) struct Server {
    pub(crate) client: Arc<Client>,
    /// A separate connection for acks, releases and lease extensions, so that large messages can't
    /// delay the extension of a lease.
    pub(crate) settle_client: Client,
    pub(crate) clock: Arc<dyn Clock>,
    /// The destinations that were opened with `provision = "create"`, by name.
    own_destinations: Mutex<BTreeMap<String, Stream>>,
}

impl Server {
    /// Doesn't connect yet.
    pub(crate) fn new(settings: &ClientSettings, clock: Arc<dyn Clock>) -> Self {
        Self {
            client: Arc::new(Client::new(settings.clone())),
            settle_client: Client::new(settings.clone()),
            clock,
            own_destinations: Mutex::default(),
        }
    }

    pub(crate) fn admin<'a>(&'a self, stream: &'a Stream) -> Admin<'a> {
        Admin { client: &self.client, stream }
    }

    /// Lets [`Self::restore`] create this destination.
    pub(crate) fn add_own_destination(&self, stream: &Stream) {
        self.own_destinations.lock().insert(stream.name.clone(), stream.clone());
    }

    /// Creates a source's stream and group again, and the destinations that the server may have lost
    /// with them. The group continues after the id `bookmark`.
    pub(crate) async fn restore(&self, source: &Stream, bookmark: &str) {
        let destinations = Vec::from_iter(self.own_destinations.lock().values().cloned());
        for (stream, start) in
            destinations.iter().map(|it| (it, BEFORE_ALL)).chain([(source, bookmark)])
        {
            // Ignore errors. If the source is still missing, its next receive tries again. A
            // missing destination is also created by the next `XADD`.
            let _ = self.admin(stream).create(stream.group(), start).await;
        }
    }
}
