//! Commits a call's transaction, and then publishes the messages that the handler has put into its
//! outbox. `docs/how-it-works/delivery.md` says what a crash leaves behind at each step.
//!
//! With `deduplicate`, the incoming message gets a mark. If the handler has a database, the
//! transaction writes the mark there, together with the outgoing messages, so that the next
//! delivery can publish them after a crash. Otherwise, the mark is in the store.
//!
//! A wait fails with `Recalled` if a shutdown or a lost lease cancels it.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use futures_util::FutureExt as _;
use pumphouse_contract::ports::{Outbox as _, ParentSpan, StoredMark, TransactionMode};
use pumphouse_contract::store::IdHash;
use pumphouse_contract::{Backoff, BatchReport, Count, Fault, FaultKind, Jitter, TextError};
use sha2::{Digest, Sha256};
use tokio::time::sleep;
use tokio_util::task::TaskTracker;

use super::attempt::Attempt;
use super::call_end::{CallEnd, Ending};
use super::canary_prefix::{add_canary_prefix, strip_canary_prefix};
use super::database::HandlerDatabase;
use super::deduplicate;
use super::publisher::{PublishFailure, Publisher};
use super::store::StoreClient;
use super::unsent::Unsent;
use crate::effects::CallEffects;
use crate::effects::pending::PendingMessages;
use crate::effects::transaction::TransactionEnd;
use crate::health::Health;
use crate::incoming::{Incoming, random_jitter};
use crate::outbox::{self, AddressedMessage, CallOutbox};
use crate::record::Recorder;
use crate::settings::{BindingSettings, Subscription};
use crate::waiter::{GRACE, Recall, Recalled, Until};

/// How many times a canary's message is sent again to a destination that has never worked.
const MAX_NEW_DESTINATION_RETRIES: u32 = 5;

const PUBLISH_BACKOFF: Backoff = Backoff {
    base: Duration::from_millis(100),
    max: Duration::from_secs(5),
    jitter: Jitter::Equal,
};

/// Commits and publishes for the calls of one handler of a subscription.
pub(super) struct Committer {
    pub(super) database: Option<HandlerDatabase>,
    pub(super) publisher: Publisher,
    pub(super) unsent: Option<Unsent>,
    settings: BindingSettings,
    store: Arc<StoreClient>,
    recorder: Arc<Recorder>,
    /// Counts a canary's calls whose messages wait for a destination that has never worked.
    waiting_canary_calls: TaskTracker,
}

impl Committer {
    pub(super) fn new(
        subscription: &Subscription,
        settings: &BindingSettings,
        health: &Arc<Health>,
        store: &Arc<StoreClient>,
        recorder: &Arc<Recorder>,
    ) -> Self {
        Self {
            database: HandlerDatabase::new(subscription, settings, health),
            publisher: Publisher::new(subscription, settings, health),
            unsent: Unsent::new(settings, store),
            settings: settings.clone(),
            store: store.clone(),
            recorder: recorder.clone(),
            waiting_canary_calls: TaskTracker::new(),
        }
    }

    /// Whether the handler has a database or destinations. If not, its calls have no effects.
    pub(super) fn has_grants(&self) -> bool {
        self.database.is_some() || self.publisher.has_destinations()
    }

    /// Whether the handler's commits stay if its call fails (T-8).
    pub(super) fn has_manual_transactions(&self) -> bool {
        let database = self.settings.grants.database.as_ref();
        database.is_some_and(|it| it.transactions() == TransactionMode::Manual)
    }

    /// Whether the operator accepts that a retry repeats an HTTP write (T-9).
    pub(super) fn repeats_writes(&self) -> bool {
        self.settings.grants.repeats_writes
    }

    pub(super) fn is_canary_waiting(&self) -> bool {
        !self.waiting_canary_calls.is_empty()
    }

    /// The outbox of a message in one call. `None` if the handler has no destinations.
    pub(super) fn outbox_for(&self, incoming: &Incoming<'_>) -> Option<Arc<CallOutbox>> {
        let new_outbox = || Arc::new(self.new_outbox(incoming, deduplicate::id_hash(incoming)));
        self.publisher.has_destinations().then(new_outbox)
    }

    /// Commits if the handler has acknowledged every message, and rolls back if not (T-1, B-4).
    pub(super) async fn commit(
        &self,
        CallEffects { transaction, outboxes }: CallEffects,
        report: &mut BatchReport,
        took: Duration,
        is_canary: bool,
        span: Option<&dyn ParentSpan>,
        recall: Recall<'_>,
    ) -> Result<Ending, Recalled> {
        let (Some(database), Some(transaction)) = (&self.database, transaction) else {
            return Ok(Ending::Finished { has_committed: false });
        };

        // If memory is short, the host may need the outgoing messages' memory for other work. The
        // handler has already returned, but treat its call as aborted. This is the last moment at
        // which its transaction can be rolled back.
        if report.has_ack()
            && let Some(outbox) = outboxes.iter().find(|outbox| outbox.bytes() > 0)
            && let Some(reason) = outbox.wait_until_memory_is_needed().now_or_never()
        {
            report.result = Err(Fault::new(FaultKind::Starved, reason));
            return Ok(Ending::Aborted);
        }

        // After the commit, the host may have to keep the outgoing messages until their destination
        // takes them, and can't free their memory for another tenant. So a whole batch may publish
        // only as much as the call of a single message.
        let published_bytes: usize = outboxes.iter().map(|outbox| outbox.bytes()).sum();
        if report.outcomes().len() > 1 && published_bytes > outbox::MAX_BYTES {
            let detail = format!(
                "a call with a database can publish at most {} MiB; lower `batch.size`",
                outbox::MAX_BYTES >> 20
            );
            report.result = Err(Fault::new(FaultKind::ResultSize, detail));
        }

        let stored = self.encode_for_marks(&outboxes, report, is_canary);
        match recall.run_with_grace(transaction.end(report, took, stored, span)).await? {
            TransactionEnd::Committed => {
                database.record_commit();
                return Ok(Ending::Finished { has_committed: true });
            }
            TransactionEnd::Interrupted(cause) => return Ok(Ending::Interrupted(cause)),
            TransactionEnd::RolledBack => {}
        }

        // If the database stops answering, the call can miss its deadline before the connection
        // reports an error. So check whether an outage is the real cause (T-4).
        if report.result.as_ref().is_err_and(|fault| fault.kind == FaultKind::Deadline)
            && let Some(outage) = recall.run_with_grace(database.find_outage()).await?
        {
            return Ok(Ending::Interrupted(outage));
        }
        Ok(Ending::Finished { has_committed: false })
    }

    /// Publishes the outbox of a message that the handler has acknowledged (P-1). Changes `end`
    /// if that fails.
    pub(super) async fn publish_outbox(
        &self,
        outbox: Option<Arc<CallOutbox>>,
        end: &mut CallEnd,
        is_canary: bool,
        attempt: &mut Attempt<'_>,
    ) -> Result<(), Recalled> {
        let messages = match &outbox {
            Some(outbox) => self.take_messages(outbox, attempt).await?,
            None => Vec::new(),
        };

        // Publishing may be aborted to free memory, because a later try publishes the messages.
        // That isn't safe if a transaction was committed without a mark: the later try would call
        // the handler again, and so apply the transaction twice.
        let abortable = if self.has_unmarked_commit(attempt) { None } else { outbox.as_deref() };
        match unless_aborted(abortable, self.publish(messages, is_canary, attempt)).await {
            Ok(published) => match published? {
                Ok(()) => {}
                Err(why) if attempt.record.has_committed => end.ending = Ending::Unpublished(why),
                Err(why) => {
                    end.call.report.result = Err(Fault::new(FaultKind::Error, why.to_string()))
                }
            },
            Err(fault) => (end.call.report.result, end.ending) = (Err(fault), Ending::Aborted),
        }
        Ok(())
    }

    fn has_unmarked_commit(&self, attempt: &Attempt<'_>) -> bool {
        attempt.record.has_committed && !self.settings.has_marks_in_database()
    }

    /// Takes the handler's messages out of its outbox.
    ///
    /// A mark in the store is written only after publishing. So an earlier duplicate of the
    /// incoming message may have published and left no mark, for example because its host crashed.
    /// Our messages then get the same `idempotency-key` headers as that duplicate's, so that
    /// consumers recognize them as repeats (P-3).
    async fn take_messages(
        &self,
        outbox: &CallOutbox,
        attempt: &mut Attempt<'_>,
    ) -> Result<Vec<AddressedMessage>, Recalled> {
        let (mut messages, incoming) = (outbox.take(), attempt.incoming);

        if !messages.is_empty()
            && let Some(settings) = self.settings.deduplication_in_store()
            && deduplicate::key_in_header(settings, incoming.message).is_some()
        {
            let key = deduplicate::key(settings, incoming);
            let id = deduplicate::id_hash(incoming);
            let request = self.store.retry(|| settings.store.first_id(&key, id, settings.ttl));

            let first = self.store.after_call(&mut attempt.waiter, request).await?;
            if first != id {
                self.new_outbox(incoming, first).replace_identities(&mut messages);
            }
        }
        Ok(messages)
    }

    /// Encodes each outbox for the mark of its incoming message. Empty if no marks will be
    /// committed.
    fn encode_for_marks(
        &self,
        outboxes: &[Arc<CallOutbox>],
        report: &BatchReport,
        is_canary: bool,
    ) -> Vec<Bytes> {
        if !self.settings.has_marks_in_database() || !report.has_only_acks() {
            return Vec::new();
        }
        let stored = outboxes.iter().map(|outbox| outbox.encode());
        stored.map(|stored| if is_canary { add_canary_prefix(stored) } else { stored }).collect()
    }

    /// Publishes the messages that an earlier call has stored in its mark (T-2). The inner error
    /// says why that is impossible.
    pub(super) async fn publish_stored(
        &self,
        mut mark: StoredMark,
        attempt: &mut Attempt<'_>,
    ) -> Result<Result<(), TextError>, Recalled> {
        let is_canary = strip_canary_prefix(&mut mark.messages);
        attempt.record.mark_may_be_of_other_message =
            mark.id != deduplicate::id_hash(attempt.incoming);

        let outbox = self.new_outbox(attempt.incoming, mark.id);
        let published = self.publish_encoded(&outbox, mark.messages, is_canary, attempt).await?;
        if let (Ok(()), Some(unsent)) = (&published, &self.unsent) {
            Box::pin(unsent.tidy(attempt.incoming)).await;
        }
        Ok(published)
    }

    /// Publishes the messages that an earlier call has left in the store (T-7).
    pub(super) async fn publish_unsent(
        &self,
        mut messages: Bytes,
        attempt: &mut Attempt<'_>,
    ) -> Result<Result<(), TextError>, Recalled> {
        let is_canary = strip_canary_prefix(&mut messages);
        // The messages have their `idempotency-key` headers already. But the ids by which a broker
        // drops repeats follow from their positions, and must not be those of the sent ones.
        let digest = BASE64.encode(Sha256::digest(&messages));
        let identity = format!("{} {digest}", deduplicate::id_at_source(attempt.incoming));
        let outbox = self.publisher.new_outbox(attempt.incoming.message.clone(), &identity);
        self.publish_encoded(&outbox, messages, is_canary, attempt).await
    }

    async fn publish_encoded(
        &self,
        outbox: &CallOutbox,
        messages: Bytes,
        is_canary: bool,
        attempt: &mut Attempt<'_>,
    ) -> Result<Result<(), TextError>, Recalled> {
        let memory = self.settings.handler.wait_for_memory(messages.len());
        if let Some(memory) = attempt.waiter.recall.run(Until::Drain, memory).await? {
            outbox.count_in(memory);
        }
        if let Err(why) = outbox.restore(messages.clone()) {
            // A damaged mark isn't worth keeping, and would stop even a forced redrive.
            if outbox::is_readable(messages.clone()) {
                self.keep_unsent(messages, is_canary, attempt).await?;
            }
            return Ok(Err(why));
        }
        drop(messages);

        // After an abort, the mark or the store still has the messages for the next delivery.
        let published = self.publish(outbox.take(), is_canary, attempt);
        unless_aborted(Some(outbox), published).await.unwrap_or(Err(Recalled))
    }

    /// Saves messages in the store, unless they are those of a duplicate's original.
    async fn keep_unsent(
        &self,
        messages: Bytes,
        is_canary: bool,
        attempt: &mut Attempt<'_>,
    ) -> Result<(), Recalled> {
        match &self.unsent {
            Some(unsent) if !attempt.record.mark_may_be_of_other_message => {
                let messages = if is_canary { add_canary_prefix(messages) } else { messages };
                Box::pin(unsent.save(messages, attempt)).await
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Publishes until every message is confirmed (P-2), however long a destination is unavailable
    /// (P-7). The inner error says why a destination refuses a message. A canary also gives up on a
    /// destination that has never worked.
    async fn publish(
        &self,
        messages: Vec<AddressedMessage>,
        is_canary: bool,
        attempt: &mut Attempt<'_>,
    ) -> Result<Result<(), TextError>, Recalled> {
        if self.database.is_some() {
            // The transaction has ended, so a duplicate may begin, and another call may use the
            // database connection.
            attempt.unblock_duplicates();
            attempt.waiter.slot.end_call();
        }

        self.recorder.start_span(&mut attempt.record);
        let span = attempt.record.span.get().cloned();

        let pending = PendingMessages::new(messages);
        if !is_canary {
            self.publisher.require_destinations(&pending);
        }

        let (mut waiting_canary, mut confirmed_when_saved) = (None, None);
        let mut failures = Count(0);
        loop {
            let published = self.publisher.publish_unconfirmed(&pending, span.as_deref());
            let result = attempt.waiter.recall.run_with_grace(published).await;
            attempt.record.published = pending.confirmed();

            // The host may stop before the destination works again. Without a mark, the next
            // delivery would then repeat the transaction (T-6).
            let confirmed = Some(attempt.record.published.len());
            if let (Err(Recalled) | Ok(Err(PublishFailure::Outage)), Some(unsent)) =
                (&result, &self.unsent)
                && self.has_unmarked_commit(attempt)
                && confirmed != confirmed_when_saved
                && Box::pin(unsent.try_save(pending.encode_unconfirmed(), attempt)).await
            {
                confirmed_when_saved = confirmed;
            }

            let refusal = match result? {
                Ok(()) => break,
                Err(PublishFailure::Refused(why)) => Some(why),
                Err(PublishFailure::Outage) => None,
                Err(PublishFailure::NeverWorked(why)) => {
                    waiting_canary.get_or_insert_with(|| self.waiting_canary_calls.token());
                    (failures.0 >= MAX_NEW_DESTINATION_RETRIES).then_some(why)
                }
            };
            // A redrive also gives up during an outage, when its time is over.
            if refusal.is_some() || attempt.incoming.is_redriven() {
                self.keep_unsent(pending.encode_unconfirmed(), is_canary, attempt).await?;
            }
            if let Some(why) = refusal {
                return Ok(Err(why));
            }

            // Messages that may have crashed a host run one at a time, under one lock for all
            // subscriptions (see `crash_guard.rs`). If this message has that lock, free it, so that
            // the others don't have to wait for this destination.
            attempt.suspect_lock = None;

            // Give up if the subscription is stopping. It may be restarting after a reload that has
            // replaced the destination, and the old one might never work again.
            let delay = PUBLISH_BACKOFF.after(failures, random_jitter());
            attempt.waiter.idle(Until::Drain, sleep(delay)).await?;
            failures = Count(failures.0.saturating_add(1));
        }

        if let Some(unsent) = &self.unsent
            && attempt.has_unsent
        {
            Box::pin(unsent.remove(attempt)).await?;
        }
        Ok(Ok(()))
    }

    /// Creates the outbox for a message. `original_id` is the id of the message that first did the
    /// work: this message, or an earlier duplicate.
    fn new_outbox(&self, incoming: &Incoming<'_>, original_id: IdHash) -> CallOutbox {
        // Each outgoing message gets an `idempotency-key` header that is derived from `identity`.
        // The deduplication key alone wouldn't do, because a sender may reuse a key for a new
        // message after its mark has expired. Consumers would then drop the new outgoing messages
        // as repeats. So `identity` also includes `original_id` (P-3).
        let key = deduplicate::identity(&self.settings, incoming);
        let identity = if self.settings.deduplicate.is_none() {
            // The id alone isn't enough, so add a hash of the body. On some brokers, senders choose
            // the ids, and may give different messages the same one.
            format!("{key} {}", BASE64.encode(Sha256::digest(&incoming.message.body))).into()
        } else if IdHash::of(&key) == original_id {
            key
        } else {
            format!("{key} {}", original_id.0).into()
        };
        let outbox = self.publisher.new_outbox(incoming.message.clone(), &identity);

        let settings = self.settings.deduplicate.as_ref();
        match settings.and_then(|it| deduplicate::key_in_header(it, incoming.message)) {
            // `deduplicate` has already said which messages are copies of each other.
            Some(_) => outbox.ignoring_forwarded_key(),
            None => outbox,
        }
    }
}

/// Publishes an outbox's messages, but gives up shortly after other work needs their memory.
/// Otherwise, a tenant whose destination is down could keep more than its share of the host's
/// memory for hours.
async fn unless_aborted<F: Future>(
    outbox: Option<&CallOutbox>,
    publish: F,
) -> Result<F::Output, Fault> {
    let Some(outbox) = outbox else { return Ok(publish.await) };
    let aborted = async {
        let reason = outbox.wait_until_memory_is_needed().await;
        sleep(GRACE).await;
        Fault::new(FaultKind::Starved, reason)
    };
    tokio::select! {
        biased;
        output = publish => Ok(output),
        fault = aborted => Err(fault),
    }
}
