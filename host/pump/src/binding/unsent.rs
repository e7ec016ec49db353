//! Keeps the outgoing messages of a committed transaction in the store, if their destination
//! doesn't take them. The incoming message's redrive or redelivery then publishes only those, and
//! doesn't call the handler (T-6, T-7).

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use pumphouse_contract::ports::{UnsentKey, UnsentStore};
use pumphouse_contract::store::StoreError;
use tokio::time::timeout;

use super::attempt::Attempt;
use super::deduplicate::id_at_source;
use super::store::StoreClient;
use crate::incoming::Incoming;
use crate::settings::BindingSettings;
use crate::waiter::Recalled;

/// For the requests that a delivery can do without.
const SHORT_TIMEOUT: Duration = Duration::from_secs(1);

/// The unsent messages of one handler that has a database.
pub(super) struct Unsent {
    store: Arc<dyn UnsentStore>,
    client: Arc<StoreClient>,
    handler: Arc<str>,
    publishes: bool,
    has_marks: bool,
}

impl Unsent {
    pub(super) fn new(binding: &BindingSettings, client: &Arc<StoreClient>) -> Option<Self> {
        let grants = &binding.grants;
        grants.database.as_ref()?;
        Some(Self {
            store: grants.unsent.clone()?,
            client: client.clone(),
            handler: binding.handler_name(),
            publishes: !grants.destinations.is_empty(),
            has_marks: binding.has_marks_in_database(),
        })
    }

    /// Whether [`Self::load`] is needed. A redelivery that has a mark finds its messages there, so
    /// it doesn't depend on the store.
    pub(super) fn may_exist(&self, incoming: &Incoming<'_>) -> bool {
        let is_redelivery = !incoming.may_be_first_delivery();
        incoming.is_redriven() || (is_redelivery && self.publishes && !self.has_marks)
    }

    pub(super) async fn exists(&self, incoming: &Incoming<'_>) -> Result<bool, StoreError> {
        Ok(self.store.load(&self.key(incoming)).await?.is_some())
    }

    pub(super) async fn load(&self, attempt: &mut Attempt<'_>) -> Result<Option<Bytes>, Recalled> {
        let key = self.key(attempt.incoming);
        let request = self.client.retry(|| self.store.load(&key));
        let messages = self.client.before_call(&mut attempt.waiter, request).await?;
        attempt.has_unsent = messages.is_some();
        Ok(messages)
    }

    pub(super) async fn save(
        &self,
        messages: Bytes,
        attempt: &mut Attempt<'_>,
    ) -> Result<(), Recalled> {
        let key = self.key(attempt.incoming);
        let request = self.client.retry(|| self.store.save(&key, messages.clone()));
        self.client.after_call(&mut attempt.waiter, request).await?;
        attempt.has_unsent = true;
        Ok(())
    }

    /// Like [`Self::save`], but tries only once, and also works after a recall. Returns whether the
    /// store has the messages.
    pub(super) async fn try_save(&self, messages: Bytes, attempt: &mut Attempt<'_>) -> bool {
        let key = self.key(attempt.incoming);
        let is_saved = timeout(SHORT_TIMEOUT, self.store.save(&key, messages)).await == Ok(Ok(()));
        attempt.has_unsent |= is_saved;
        is_saved
    }

    /// Call this when all messages are published.
    pub(super) async fn remove(&self, attempt: &mut Attempt<'_>) -> Result<(), Recalled> {
        let key = self.key(attempt.incoming);
        let request = self.client.retry(|| self.store.remove(&key));
        self.client.after_call(&mut attempt.waiter, request).await
    }

    /// Call this when a mark's messages are published. An earlier delivery may have saved some of
    /// them. If the store is down, they stay, so that the delivery doesn't wait for it.
    pub(super) async fn tidy(&self, incoming: &Incoming<'_>) {
        if self.publishes && !incoming.may_be_first_delivery() {
            let _ = timeout(SHORT_TIMEOUT, self.store.remove(&self.key(incoming))).await;
        }
    }

    fn key(&self, incoming: &Incoming<'_>) -> UnsentKey {
        UnsentKey::new(&self.handler, id_at_source(incoming), &incoming.message.body)
    }
}
