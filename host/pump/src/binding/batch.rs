//! Lets messages share a call (B-1 to B-7).
//!
//! A message that is ready for its call joins the open batch as a `Member`, instead of preparing a
//! call itself. Each batch has a task, which waits for more members, makes the call and commits.
//! Meanwhile, the task watches the members' leases. Afterwards, each message continues in its own
//! task, which publishes the handler's messages and decides. If the call has failed, each message
//! tries again alone.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use pumphouse_contract::batch::{BatchSettings, MAX_BATCH_BYTES};
use pumphouse_contract::ports::{
    Batch, DeliveryResult, Event, Invocation, Mark, ProcessSpan, SpanSubject, Version,
};
use pumphouse_contract::{Fault, Message, Outcome};
use tokio::sync::mpsc::error::SendError;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

use super::attempt::Attempt;
use super::call::{Caller, PreparedCall, ReadyCall, SharedCall};
use super::call_end::{CallEnd, Ending, NoCall};
use super::deduplicate;
use super::failed_batch::{BatchHealth, FailedBatch};
use super::role::{Role, describe_failure};
use super::store::HeldKey;
use crate::effects::CallEffects;
use crate::effects::transaction::OpenTransaction;
use crate::leases::LeasedDelivery;
use crate::limits::Slot;
use crate::outbox::CallOutbox;
use crate::record::attempt::TimedReport;
use crate::record::log;
use crate::record::spans::DeliverySpan;
use crate::settings::BindingSettings;
use crate::signals::Signals;
use crate::waiter::{GRACE, Recall, Recalled, Until};

/// Collects the messages of one binding into batches.
pub(super) struct Batcher {
    settings: BatchSettings,
    binding: BindingSettings,
    caller: Arc<Caller>,
    /// The batch that the active version's next message joins.
    open: Mutex<Option<OpenBatch>>,
    /// The batch that the canary's next message joins. The two versions never share a batch (B-7).
    open_for_canary: Mutex<Option<OpenBatch>>,
    pub(super) health: Arc<BatchHealth>,
}

/// A batch that has room for another message. Dropping it tells its task that the batch is full.
struct OpenBatch {
    sender: mpsc::UnboundedSender<Member>,
    messages: usize,
    bytes: usize,
}

/// One message of a batch, with everything that the batch's task needs from it.
struct Member {
    invocation: Invocation,
    outbox: Option<Arc<CallOutbox>>,
    /// `None` unless the marks are in the handler's database.
    mark: Option<Mark>,
    key_lock: Option<HeldKey>,
    leases: Vec<Arc<LeasedDelivery>>,
    span: Option<Arc<dyn ProcessSpan>>,
    /// Tells the message that its call starts, or why it doesn't. Dropping the sender means that
    /// the batch was cancelled.
    start: oneshot::Sender<Result<Start, NoCall>>,
}

/// Tells a message that the call of its batch starts.
struct Start {
    version: Arc<dyn Version>,
    role: Role,
    size: usize,
    answer: oneshot::Receiver<CallEnd>,
}

impl Batcher {
    pub(super) fn new(
        settings: BatchSettings,
        binding: &BindingSettings,
        caller: Arc<Caller>,
    ) -> Self {
        let (open, open_for_canary, health) = Default::default();
        Self { settings, binding: binding.clone(), caller, open, open_for_canary, health }
    }

    /// Adds the message to a batch, and waits until the batch's call starts. It replaces
    /// [`Caller::prepare`] for messages that share a call.
    pub(super) async fn join(
        &self,
        attempt: &mut Attempt<'_>,
    ) -> Result<Result<PreparedCall, NoCall>, Recalled> {
        self.caller.wait_for_rate(attempt).await?;

        let is_canary = matches!(self.caller.choose_role(&attempt.record), Role::Canary(_));
        let (invocation, outbox) = self.caller.describe(&mut attempt.record);
        let (start, started) = oneshot::channel();
        let has_marks = self.binding.has_marks_in_database();
        let member = Member {
            invocation,
            outbox: outbox.clone(),
            mark: has_marks.then(|| deduplicate::mark(&self.binding, attempt.incoming)).flatten(),
            key_lock: attempt.key_lock.clone(),
            leases: attempt.waiter.recall.leases.to_vec(),
            span: attempt.record.span.get().cloned(),
            start,
        };
        self.add(member, is_canary, attempt.waiter.recall.signals);

        Ok(started.await.unwrap_or(Err(NoCall::BatchCancelled)).map(|start| {
            let Start { version, role, size, answer } = start;
            attempt.record.version = Some(version);
            PreparedCall::shared(role, SharedCall { size, outbox, answer })
        }))
    }

    /// Adds a member to the open batch, or starts a new batch with it.
    fn add(&self, mut member: Member, is_canary: bool, signals: &Signals) {
        let mut open = if is_canary { &self.open_for_canary } else { &self.open }.lock();
        let bytes = member.invocation.message.footprint();

        if let Some(batch) = open.take().filter(|batch| batch.bytes + bytes <= MAX_BATCH_BYTES) {
            match batch.sender.send(member) {
                Ok(()) => {
                    *open = self.count_member(batch, bytes);
                    return;
                }
                Err(SendError(refused)) => member = refused, // that batch's call has started
            }
        }

        let (sender, receiver) = mpsc::unbounded_channel();
        *open = self.count_member(OpenBatch { sender, messages: 0, bytes: 0 }, bytes);
        let task = BatchTask {
            caller: self.caller.clone(),
            signals: signals.clone(),
            settings: self.settings,
            deadline: self.binding.deadline,
            is_canary,
            health: self.health.clone(),
        };
        tokio::spawn(task.run(member, receiver));
    }

    /// Counts a new member of this size. Returns the batch unless it is full now.
    fn count_member(&self, mut batch: OpenBatch, bytes: usize) -> Option<OpenBatch> {
        batch.messages += 1;
        batch.bytes += bytes;
        (batch.messages < self.settings.size && batch.bytes < MAX_BATCH_BYTES).then_some(batch)
    }
}

/// The task of one batch.
struct BatchTask {
    caller: Arc<Caller>,
    signals: Signals,
    settings: BatchSettings,
    /// The handler's `limits.deadline`.
    deadline: Duration,
    is_canary: bool,
    health: Arc<BatchHealth>,
}

impl BatchTask {
    async fn run(self, first: Member, others: mpsc::UnboundedReceiver<Member>) {
        let (mut members, mut slot) = (vec![first], Slot::default());
        let prepared = match self.collect(&mut members, others, &mut slot).await {
            Ok(()) => self.prepare(&mut members).await,
            Err(Recalled) => Err(NoCall::BatchCancelled),
        };

        match prepared {
            Ok((ready, role, version)) => self.call(members, ready, role, version).await,
            Err(why) => members.into_iter().for_each(|member| member.leave(why.clone())),
        }
    }

    /// Collects members until the batch is due and the concurrency limits allow its call (B-1).
    async fn collect(
        &self,
        members: &mut Vec<Member>,
        mut others: mpsc::UnboundedReceiver<Member>,
        slot: &mut Slot,
    ) -> Result<(), Recalled> {
        let size = self.settings.size;
        // A pause or a stop ends the wait, because no more messages will come. The call still takes
        // place. If the members went back to their source instead, each would use up one of its
        // `max_deliveries`.
        tokio::select! {
            () = async { while others.recv_many(members, size).await > 0 {} } => {}
            () = sleep(self.settings.wait) => {}
            () = self.signals.stop_receiving.cancelled() => {}
            () = self.signals.pause.wait_until_paused() => {}
        }

        // The batch accepts more members while it waits for the limits. Otherwise, many small
        // batches would queue behind a slow call.
        let leases = leases_of(members);
        let acquired = self.before_call(&leases, self.caller.limits.acquire(slot)).await;
        others.close();
        while others.recv_many(members, size).await > 0 {}
        acquired
    }

    /// Begins the transaction, chooses the version, and waits for its instance.
    async fn prepare(
        &self,
        members: &mut Vec<Member>,
    ) -> Result<(ReadyCall, Role, Arc<dyn Version>), NoCall> {
        let cancelled = |Recalled| NoCall::BatchCancelled;
        if self.caller.carryover.hold.is_active() {
            return Err(NoCall::BatchCancelled); // each message waits for the hold, and joins again
        }

        let leases = leases_of(members);
        let transaction =
            self.before_call(&leases, self.begin(members)).await.map_err(cancelled)??;
        let Some(first) = members.first() else { return Err(NoCall::LeftBatch) };

        let role = self.choose_role(&first.invocation.message);
        let version = self.caller.version_for(&role);
        let leases = leases_of(members);
        let instance = self.before_call(&leases, version.ready()).await.map_err(cancelled)?;

        let key_locks = members.iter().filter_map(|member| member.key_lock.as_ref());
        if join_all(key_locks.map(|key| self.caller.store.confirm(key))).await.contains(&false) {
            return Err(NoCall::LockUnconfirmed);
        }
        Ok((ReadyCall { instance: instance.map_err(Box::new), transaction }, role, version))
    }

    /// Begins the transaction, and inserts the members' marks. A member whose key already has a
    /// mark leaves the batch (B-2). `None` if the handler has no database.
    async fn begin(
        &self,
        members: &mut Vec<Member>,
    ) -> Result<Option<Box<OpenTransaction>>, NoCall> {
        let Some(database) = &self.caller.committer.database else { return Ok(None) };
        let marks = members.iter_mut().filter_map(|member| member.mark.take()).collect();
        let (transaction, is_new) = database.begin_batch(marks).await?;

        let mut is_new = is_new.into_iter();
        let marked = members.extract_if(.., |_| is_new.next() == Some(false));
        marked.for_each(|member| member.leave(NoCall::LeftBatch));
        Ok(Some(Box::new(transaction)))
    }

    /// Decides which version gets the batch. A canary's trial may have begun or ended since the
    /// members joined. A batch that was collected for the active version goes to that version, even
    /// if a new canary would now accept its first message.
    fn choose_role(&self, first: &Message) -> Role {
        match self.caller.role_of_first_try(first) {
            Role::Canary(canary) if !self.is_canary => Role::Baseline(canary),
            role => role,
        }
    }

    /// Makes the call and commits, and gives each member its part of the result.
    async fn call(
        &self,
        members: Vec<Member>,
        ready: ReadyCall,
        role: Role,
        version: Arc<dyn Version>,
    ) {
        let (size, leases) = (members.len(), leases_of(&members));
        let batch_span = self.start_span(&members);
        let only_span = || members.first()?.span.clone();
        let span = batch_span.get().cloned().or_else(only_span);

        let (mut invocations, mut outboxes, mut answers) = (Vec::new(), Vec::new(), Vec::new());
        for Member { invocation, outbox, start, .. } in members {
            let (sender, answer) = oneshot::channel();
            _ = start.send(Ok(Start {
                version: version.clone(),
                role: role.clone(),
                size,
                answer,
            }));
            invocations.push(invocation);
            outboxes.extend(outbox);
            answers.push(sender);
        }
        let Some(batch) = Batch::new(invocations) else { return };
        let first = batch.first().message.clone();

        let ReadyCall { instance, transaction } = ready;
        let effects = CallEffects { transaction, outboxes };
        let call = self.caller.execute(instance, batch, effects, &role, span, self.recall(&leases));
        // If the batch is recalled, returning drops `answers`, which wakes the members.
        let Ok(end) = call.await else { return };

        let fault = if size > 1 { find_batch_fault(&end) } else { None };
        if let Some(span) = batch_span.get() {
            let fault = fault.as_ref().map(|fault| fault.kind);
            span.end(DeliveryResult::Batch { fault, version: version.digest() });
        }
        let has_failed = fault.is_some();
        self.caller.recorder.observer.record(Event::BatchEnded { messages: size, has_failed });

        let CallEnd { call: TimedReport { mut report, took }, mut ending } = end;
        if let Some(fault) = fault {
            if matches!(ending, Ending::Aborted) {
                self.caller.recorder.observer.record(Event::CallAborted);
            }
            ending =
                Ending::BatchFailed(self.report_failure(&fault, size, &first, role, &*version));
            let detail = format!("its batch failed, so it runs alone: {}", fault.detail);
            report.result = Err(Fault::new(fault.kind, detail));
        } else if size > 1 && report.result.is_ok() && !matches!(role, Role::Canary(_)) {
            self.health.record_batch_success();
        }

        for (answer, report) in answers.into_iter().zip(report.split(size)) {
            _ = answer.send(CallEnd { call: TimedReport { report, took }, ending: ending.clone() });
        }
    }

    /// Logs the batch's fault. Returns a tracker that notices if all the batch's messages then
    /// succeed alone. In that case, the handler's treatment of batches is to blame, and not a
    /// message.
    fn report_failure(
        &self,
        fault: &Fault,
        size: usize,
        first: &Message,
        role: Role,
        version: &dyn Version,
    ) -> Option<Arc<FailedBatch>> {
        log::batch_failed(&self.caller.subscription.name, size, fault, version);

        // As for single messages, a canary isn't blamed for an outage that affects both versions.
        let is_excused = fault.kind.is_host_fault()
            || matches!(&role, Role::Canary(canary) if canary.recorder.is_active_failing());
        if let Role::Baseline(canary) = &role {
            canary.recorder.record_active(false);
        }
        Some(Arc::new(FailedBatch {
            remaining: size.into(),
            failure: describe_failure(&Err(fault.clone()), first)?,
            role,
            is_excused,
            digest: version.digest().to_owned(),
            health: self.health.clone(),
        }))
    }

    /// Starts the span of a call with several messages, and links it with each message's span.
    fn start_span(&self, members: &[Member]) -> DeliverySpan {
        let mut span = DeliverySpan::default();
        if members.len() > 1 {
            let Caller { subscription, recorder, .. } = &*self.caller;
            span.start(subscription, &recorder.name, SpanSubject::Batch(members.len()));
        }

        for (batch, member) in members.iter().filter_map(|it| span.get().zip(it.span.as_ref())) {
            batch.add_link(member.context());
            member.add_link(batch.context());
        }
        span
    }

    /// Waits for something that the call needs, such as an instance. A drain normally cancels such
    /// a wait. But a drain also makes a batch stop collecting members, so that it can still make
    /// its call. For that to work, the wait continues for up to [`GRACE`] after a drain.
    async fn before_call<F: Future>(
        &self,
        leases: &[Arc<LeasedDelivery>],
        future: F,
    ) -> Result<F::Output, Recalled> {
        let (recall, mut future) = (self.recall(leases), pin!(future));
        match recall.run(Until::PauseOrDrain, &mut future).await {
            Err(Recalled) if self.signals.drain.is_cancelled() => {
                timeout(GRACE, recall.run(Until::Abort, future)).await.unwrap_or(Err(Recalled))
            }
            result => result,
        }
    }

    fn recall<'a>(&'a self, leases: &'a [Arc<LeasedDelivery>]) -> Recall<'a> {
        Recall::new(&self.caller.subscription.name, &self.signals, leases)
            .with_deadline(self.deadline)
    }
}

impl Member {
    fn leave(self, why: NoCall) {
        // Drop our clone of the key's lock first, because the message will try to lock that key
        // again as soon as it wakes.
        drop(self.key_lock);
        _ = self.start.send(Err(why));
    }
}

fn leases_of(members: &[Member]) -> Vec<Arc<LeasedDelivery>> {
    members.iter().flat_map(|member| member.leases.iter().cloned()).collect()
}

/// The fault that invalidates the outcomes of a batch. `None` if they are valid.
fn find_batch_fault(CallEnd { call, ending }: &CallEnd<Vec<Outcome>>) -> Option<Fault> {
    match ending {
        Ending::Interrupted(cause) => Some(cause.to_fault()),
        // No message may run again, because nobody knows which one has made the HTTP write.
        Ending::Unrepeatable => None,
        Ending::Finished { .. } | Ending::Aborted => call.report.result.as_ref().err().cloned(),
        // Only single messages end like this, later.
        Ending::NotStarted | Ending::BatchFailed(_) | Ending::Unpublished(_) => None,
    }
}
