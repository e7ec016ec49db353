//! Decides what happens to a message for one handler, and leaves it to the pump to extend the lease
//! and to tell the broker. Start at [`Binding::handle`].
//!
//! With `deduplicate`, a handled message leaves a mark under its key, and messages that find a mark
//! get no call. If the handler has a database, the mark is written there, as a part of the call's
//! transaction. Otherwise, it is written to the store after the call.
//!
//! To avoid deadlocks, a message waits for resources in this order: its deduplication key, the
//! concurrency limits, the rate limits, a database connection, the database's lock on its mark, a
//! sandbox instance. It ends its transaction before it waits again for a resource earlier in that
//! list.
//!
//! Rare paths are boxed so they don't enlarge every message's future.

mod attempt;
mod batch;
mod blame;
mod call;
mod call_end;
mod canary;
mod canary_prefix;
mod commit;
mod crash_guard;
mod database;
mod decisions;
mod deduplicate;
mod failed_batch;
mod publisher;
mod repeat;
mod role;
mod store;
pub(crate) mod undone_commit;
mod unsent;

use std::sync::Arc;

use pumphouse_contract::ports::Event;
use pumphouse_contract::{Admission, Decision, admit};

pub(crate) use self::attempt::Attempt;
use self::batch::Batcher;
use self::call::{Caller, PreparedCall};
use self::call_end::NoCall;
use self::commit::Committer;
use self::database::{FoundMark, HandlerDatabase};
use self::store::StoreClient;
use crate::carryover::Carryover;
use crate::health::Health;
use crate::incoming::Incoming;
use crate::limits::{BindingLimits, Limits};
use crate::record::Recorder;
use crate::record::log::{self, FirstTime};
use crate::settings::{BindingSettings, Subscription};
use crate::waiter::{Recalled, Until, Waiter};

#[derive(PartialEq, Eq)]
enum KeyStatus {
    Acquired,
    AlreadyHandled,
}

/// One handler of a subscription, with its limits, deduplication, crash guard and effects.
pub(crate) struct Binding {
    settings: BindingSettings,
    subscription: Arc<Subscription>,
    store: Arc<StoreClient>,
    caller: Arc<Caller>,
    /// `None` without `batch`.
    batcher: Option<Batcher>,
    recorder: Arc<Recorder>,
    missing_key: FirstTime,
}

impl Binding {
    /// Decides what happens to a message. Fails if the pump recalls the message first.
    pub(crate) async fn handle(&self, attempt: &mut Attempt<'_>) -> Result<Decision, Recalled> {
        self.report_missing_key(attempt.incoming);

        let result = loop {
            match self.try_once(attempt).await {
                Ok(Some(decision)) => break Ok(decision),
                Ok(None) => attempt.key_lock = None, // the next try locks it again
                Err(Recalled) => break Err(Recalled),
            }
        };
        attempt.unblock_duplicates();
        result
    }

    /// Takes the message through the five steps of a binding. `None` means that it starts over. It
    /// stays in the host, so that doesn't count as a delivery.
    async fn try_once(&self, attempt: &mut Attempt<'_>) -> Result<Option<Decision>, Recalled> {
        // 1. Reject a message that couldn't be decoded. `admit` also rejects messages that have
        //    crashed hosts. The 0 skips that check, because the crash guard makes it in step 3.
        if let Admission::Reject(reason, cause) = admit(attempt.incoming.decode_error(), 0) {
            return Ok(Some(Decision::Reject(reason, cause)));
        }

        // 2. Wait for duplicates in progress, and skip the message if the store has its mark.
        if self.settings.deduplicate.is_some()
            && Box::pin(self.lock_key(attempt)).await? == KeyStatus::AlreadyHandled
        {
            return Ok(Some(Decision::Ack));
        }

        // An earlier call may have committed, and have left only messages to publish.
        let Committer { unsent, .. } = &self.caller.committer;
        if let Some(unsent) = unsent.as_ref().filter(|it| it.may_exist(attempt.incoming))
            && let Some(messages) = Box::pin(unsent.load(attempt)).await?
        {
            let published =
                Box::pin(self.caller.committer.publish_unsent(messages, attempt)).await?;
            return Ok(Some(self.decide_published(published, attempt)));
        }

        // 3. Call the handler. If it acknowledges, commit its transaction and publish its messages.
        let is_suspect = crash_guard::is_suspect(&self.subscription, attempt.incoming);
        let guard = if is_suspect { self.settings.crash_guard.as_ref() } else { None };
        let end = match guard {
            Some(guard) => {
                Box::pin(crash_guard::call_suspect(guard, &self.store, &self.caller, attempt))
                    .await?
            }
            None => match self.prepare(attempt).await? {
                Ok(prepared) => self.caller.call(prepared, attempt).await?,
                Err(why) => Err(why),
            },
        };

        // 4. Decide, unless `repeat.rs` says to call the handler again.
        let decision = match end {
            Ok(end) => self.decide_after_call(end, attempt).await,
            Err(why) => Box::pin(self.decide_without_call(why, attempt)).await,
        };
        if let Some(guard) = guard {
            Box::pin(crash_guard::reset_counter(guard, &self.store, attempt)).await;
        }
        let decision = decision?;

        // 5. Write the mark, if it belongs in the store.
        if decision == Some(Decision::Ack) && attempt.key_lock.is_some() {
            Box::pin(self.mark_in_store(attempt)).await?;
        }
        Ok(decision)
    }

    /// Waits until the message's call can start, in a batch or alone.
    async fn prepare(
        &self,
        attempt: &mut Attempt<'_>,
    ) -> Result<Result<PreparedCall, NoCall>, Recalled> {
        match &self.batcher {
            Some(batcher) if attempt.may_join_batch => Box::pin(batcher.join(attempt)).await,
            Some(_) | None => self.caller.prepare(attempt).await,
        }
    }

    /// Waits until no duplicate is in progress (S-5), and looks for a mark in the store. A mark in
    /// the handler's database is found later, when the transaction begins.
    async fn lock_key(&self, attempt: &mut Attempt<'_>) -> Result<KeyStatus, Recalled> {
        let incoming = attempt.incoming;

        if let Some(settings) = self.settings.deduplication_in_store() {
            let key = deduplicate::key(settings, incoming);
            let lock = self.store.lock_unless_marked(&*settings.store, &key);
            let lock = self.store.before_call(&mut attempt.waiter, lock).await?;
            attempt.key_lock = lock.map(Into::into);

            if attempt.key_lock.is_none() {
                // A different message may have written the mark if the key comes from a header. The
                // same goes for a redriven dead letter, whose key is the id of its original: on
                // some brokers, a sender can give two messages the same id.
                attempt.record.mark_may_be_of_other_message = key.name != incoming.message.id;
                return Ok(KeyStatus::AlreadyHandled);
            }
        } else if let Some(database) = self.database() {
            let enter = || database.lanes.enter(&deduplicate::identity(&self.settings, incoming));
            let place = attempt.place_among_duplicates.get_or_insert_with(enter);
            attempt.waiter.idle(Until::Drain, place.wait_for_turn()).await?;
        }
        Ok(KeyStatus::Acquired)
    }

    async fn mark_in_store(&self, attempt: &mut Attempt<'_>) -> Result<(), Recalled> {
        let Attempt { incoming, waiter, key_lock, .. } = attempt;
        let (Some(settings), Some(lock)) = (&self.settings.deduplicate, key_lock) else {
            return Ok(());
        };

        let mark = self.store.mark(&*settings.store, lock, settings.ttl);
        let marked = self.store.after_call(waiter, mark).await;
        marked.inspect_err(|Recalled| log::unmarked(&self.subscription.name, incoming.message))
    }

    /// Reports a message that lacks the header with its key, because its duplicates go unnoticed.
    fn report_missing_key(&self, incoming: &Incoming<'_>) {
        let Some(header) = deduplicate::missing_header(&self.settings, incoming.message) else {
            return;
        };

        if incoming.may_be_first_delivery() {
            self.settings.observer.record(Event::KeyMissing);
        }
        if self.missing_key.is_first() {
            log::missing_key(&self.subscription.name, header, incoming.message);
        }
    }

    pub(crate) fn new(
        settings: &BindingSettings,
        subscription: &Arc<Subscription>,
        limits: &Arc<Limits>,
        health: &Arc<Health>,
        carryover: &Arc<Carryover>,
        recorder: Arc<Recorder>,
    ) -> Self {
        let store = Arc::new(StoreClient::new(subscription, settings, health.clone()));
        let caller = Arc::new(Caller {
            handler: settings.handler.clone(),
            subscription: subscription.clone(),
            limits: BindingLimits::new(subscription, settings, limits.clone(), carryover),
            committer: Committer::new(subscription, settings, health, &store, &recorder),
            store: store.clone(),
            carryover: carryover.clone(),
            recorder: recorder.clone(),
            unexpected_dead_letter: FirstTime::default(),
        });
        let batcher =
            subscription.settings.batch.map(|it| Batcher::new(it, settings, caller.clone()));

        let (settings, subscription) = (settings.clone(), subscription.clone());
        Self {
            settings,
            subscription,
            store,
            caller,
            batcher,
            recorder,
            missing_key: FirstTime::default(),
        }
    }

    pub(crate) fn new_attempt<'a>(
        &self,
        incoming: &'a Incoming<'a>,
        waiter: &'a mut Waiter<'_>,
    ) -> Attempt<'a> {
        Attempt::new(incoming, waiter.with_deadline(self.settings.deadline))
    }

    /// Whether this message has left unsent messages in the store, or a mark in the handler's
    /// database. A duplicate's mark doesn't count. `None` if one of the two is unavailable.
    pub(crate) async fn has_mark(&self, incoming: &Incoming<'_>) -> Option<bool> {
        let Some(database) = self.database() else { return Some(false) };
        if let Some(unsent) = &self.caller.committer.unsent
            && unsent.exists(incoming).await.ok()?
        {
            return Some(true);
        }
        Some(database.find_mark(incoming).await? == FoundMark::Own)
    }

    /// Waits until every required store, database and destination is available. Cancel-safe.
    pub(crate) async fn wait_for_dependencies(&self) {
        self.store.wait_until_working().await;
        if let Some(database) = self.database() {
            database.wait_until_working().await;
        }
        self.caller.committer.publisher.wait_until_working().await;
    }

    /// Why the crash guard makes messages wait for the store, if it does.
    pub(crate) fn crash_guard_problem(&self) -> Option<String> {
        self.store.suspect_problem()
    }

    /// Why messages wait to begin or repeat their transactions, if they do.
    pub(crate) fn transaction_problem(&self) -> Option<String> {
        self.database()?.transaction_problem()
    }

    /// A text for the status, while batches fail although their messages succeed alone.
    pub(crate) fn batch_problem(&self) -> Option<String> {
        self.batcher.as_ref()?.health.problem(self.settings.handler.version().digest())
    }

    /// A text for the status, while a call is blocked by a lock in the handler's database.
    pub(crate) fn lock_problem(&self) -> Option<String> {
        Some(format!("a call {}", self.settings.grants.database.as_ref()?.lock_wait()?))
    }

    /// The handler's full name.
    pub(crate) fn name(&self) -> &str {
        &self.recorder.name
    }

    pub(crate) fn settings(&self) -> &BindingSettings {
        &self.settings
    }

    pub(crate) fn limits(&self) -> &BindingLimits {
        &self.caller.limits
    }

    pub(crate) fn recorder(&self) -> &Recorder {
        &self.recorder
    }

    fn database(&self) -> Option<&HandlerDatabase> {
        self.caller.committer.database.as_ref()
    }
}
