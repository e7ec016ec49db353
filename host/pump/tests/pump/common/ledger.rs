//! `Ledger` is a fake handler, its database and its destination in one. Each call writes a row and
//! publishes three messages. The records outlast a pump, so a test can restart the host, and each
//! part can fail on demand.
//!
//! Each incoming message stands for a bank *transfer*, which must be applied once. The transfer's
//! name is the message's id.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use pumphouse_contract::ports::{
    Begun, BegunBatch, BoxFuture, Call, CommitError, Database, DatabaseUnavailable, Depth, Handler,
    Interruption, Invocation, LockWait, Mark, PublishError, QueryResult, Queryable,
    RunawayStatement, RunningCanary, Sink, SqlError, Statement, StoredMark, Transaction,
    TransactionMode, UnsentKey, UnsentStore, Version,
};
use pumphouse_contract::store::{IdHash, StoreResult};
use pumphouse_contract::{
    CallReport, Fault, FaultKind, Message, Outcome, Outgoing, Reason, Rejection,
};
use tokio::time::sleep;

use super::{Setup, always, setup};

/// The duration of each step, so that a host can die between any two.
pub const STEP: Duration = Duration::from_millis(10);
pub const SLOW_CALL: Duration = Duration::from_secs(10);
pub const MESSAGES_PER_CALL: usize = 3;

/// How a call ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    Ack,
    Defer,
    Reject,
    Trap,
    /// The sandbox aborts the call, because its tenant lacks memory.
    Aborted,
    /// The handler acknowledges, and then other work needs the memory of its messages.
    OutboxNeeded,
    /// The call misses its deadline.
    Deadline,
    /// The database stops answering, and the call misses its deadline before the connection reports
    /// an error.
    Silence,
    /// The handler acknowledges after [`SLOW_CALL`].
    Slow,
    /// Like `Slow`, and then the commit takes as long again.
    SlowCommit,
    /// A statement finds a deadlock, and the handler fails.
    Deadlock,
    /// The handler acknowledges, and the database refuses the commit.
    CommitRefused,
    /// The handler acknowledges, and the connection breaks before the commit.
    CommitLost,
    /// The handler acknowledges, and the connection breaks after the commit.
    AnswerLost,
    /// The handler acknowledges, and the disk has no room for the commit.
    DiskFull,
    /// The handler acknowledges, and the database goes away before the commit.
    Crash,
}

/// How a publish ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Publish {
    Confirmed,
    Unavailable,
    ConfirmationLost,
    Refused,
}

#[derive(Default)]
pub struct Records {
    /// How the next calls end. Further ones acknowledge.
    pub endings: VecDeque<Ending>,
    /// How the next publishes end. Further ones are confirmed.
    pub publishes: VecDeque<Publish>,
    pub is_database_away: bool,
    pub is_destination_away: bool,
    /// Whether each call commits, and then makes an HTTP write.
    pub writes_after_commit: bool,
    /// Replaces the three messages of each call.
    pub messages: Option<Vec<(&'static str, Outgoing)>>,

    /// The transfer and the ending of each call. Its index is the call's number.
    pub calls: Vec<(String, Ending)>,
    /// Why the outbox has refused messages.
    pub errors: Vec<String>,
    /// The numbers of the committed calls.
    pub rows: Vec<usize>,
    /// The committed marks: each key with the encoded messages of its call.
    pub marks: BTreeMap<String, Bytes>,
    /// The id hash of the message that wrote each mark. If a test has inserted a mark without an
    /// entry here, the writer's id is taken to be the mark's key.
    writers: BTreeMap<String, IdHash>,
    /// The marks of open transactions.
    locked: BTreeSet<String>,
    pub open_transactions: usize,
    /// How many connections have had to wait for a locked mark.
    pub lock_waits: usize,
    /// The messages that have arrived at the destination. Each body has the call's number and the
    /// message's position in the call, as in `0 2`.
    pub sent: Vec<Outgoing>,
    /// What the host's store keeps for a redrive, by the key's id.
    pub unsent: BTreeMap<String, Bytes>,
}

impl Records {
    /// How often a transfer was applied.
    pub fn rows_of(&self, transfer: &str) -> usize {
        self.rows.iter().filter(|call| self.calls[**call].0 == transfer).count()
    }

    pub fn bodies(&self) -> Vec<String> {
        self.sent.iter().map(|sent| String::from_utf8_lossy(&sent.body).into_owned()).collect()
    }
}

#[derive(Clone, Default)]
pub struct Ledger {
    records: Arc<Mutex<Records>>,
    canary: Option<Arc<RunningCanary>>,
    /// The wait for a lock that the database reports. The pump's status reads this field, and tests
    /// ask for the status while they have `records` locked. So inside `records`, it would cause a
    /// deadlock.
    pub lock_wait: Option<LockWait>,
    pub runaway_statement: Option<RunawayStatement>,
    pub transactions: TransactionMode,
}

/// The features of the test's subscription, in addition to the destination `events`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Has {
    Nothing,
    MarksInStore,
    Database,
    MarksInDatabase,
}

impl Ledger {
    pub fn records(&self) -> MutexGuard<'_, Records> {
        self.records.lock().unwrap()
    }

    /// Adds a canary that gets every first call.
    pub fn add_canary(&mut self) -> Arc<RunningCanary> {
        let version = Arc::new(self.clone());
        let canary = RunningCanary { version, percent: 100, recorder: Arc::default() };
        self.canary.insert(Arc::new(canary)).clone()
    }

    pub fn setup(&self, has: Has) -> Setup {
        let mut setup = setup(super::CAPABILITIES, 4, always(Outcome::Ack));
        setup.binding().handler = Arc::new(self.clone());

        let grants = &mut setup.binding().grants;
        grants.destinations.insert("events".into(), Arc::new(self.clone()));
        if matches!(has, Has::Database | Has::MarksInDatabase) {
            grants.database = Some(Arc::new(self.clone()));
            grants.unsent = Some(Arc::new(self.clone()));
        }
        match has {
            Has::MarksInStore | Has::MarksInDatabase => setup.with_deduplication(),
            Has::Nothing | Has::Database => setup,
        }
    }

    /// Begins a transaction that locks these marks.
    fn open(
        &self,
        records: &mut Records,
        marks: impl IntoIterator<Item = (String, IdHash)>,
    ) -> Arc<dyn Transaction> {
        let marks = Vec::from_iter(marks);
        let keys = Vec::from_iter(marks.iter().map(|(key, _)| key.clone()));
        records.writers.extend(marks);
        records.locked.extend(keys.clone());
        records.open_transactions += 1;

        let open = Mutex::new(Some(Open { keys, call: None }));
        Arc::new(FakeTransaction { ledger: self.clone(), open })
    }

    async fn handle(self, Invocation { message, effects, .. }: Invocation) -> CallReport {
        let transfer = message.headers.text("redrivenFrom").unwrap_or(&message.id).to_owned();
        let (call, ending, messages) = {
            let mut records = self.records();
            let ending = records.endings.pop_front().unwrap_or(Ending::Ack);
            records.calls.push((transfer, ending));
            (records.calls.len() - 1, ending, records.messages.clone())
        };

        if let Some(transaction) = effects.transaction {
            // The fake statement is just the call's number. It tells the transaction which call it
            // belongs to.
            let statement = Statement { text: call.to_string(), parameters: Vec::new() };
            transaction.query(statement).await.unwrap();
        }
        let event = |position| {
            let (body, key) = (format!("{call} {position}").into(), Some("key".to_owned()));
            ("events", Outgoing { body, ordering_key: key, ..Outgoing::default() })
        };
        for (to, message) in messages.unwrap_or((0..MESSAGES_PER_CALL).map(event).collect()) {
            let error = effects.outbox.as_ref().unwrap().add(to, message).await.err();
            self.records().errors.extend(error.map(|error| error.to_string()));
        }
        let is_slow = matches!(ending, Ending::Slow | Ending::SlowCommit);
        sleep(if is_slow { SLOW_CALL } else { STEP }).await;

        let report = match ending {
            Ending::Deadline | Ending::Silence => {
                self.records().is_database_away |= ending == Ending::Silence;
                CallReport::fault(Fault::new(FaultKind::Deadline, "too late"))
            }
            Ending::Aborted => {
                let fault = Fault::new(FaultKind::Starved, "no memory");
                CallReport { was_aborted: true, ..CallReport::fault(fault) }
            }
            Ending::OutboxNeeded => {
                effects.outbox.unwrap().count_in(Arc::new(NeededMemory));
                CallReport::outcome(Outcome::Ack)
            }
            Ending::Defer => CallReport::outcome(Outcome::Defer(Some(STEP))),
            Ending::Reject => {
                let description = "no".to_owned();
                CallReport::outcome(Outcome::Reject(Rejection {
                    reason: Reason::None,
                    description,
                }))
            }
            Ending::Trap | Ending::Deadlock => {
                CallReport::fault(Fault::new(FaultKind::Trap, "boom"))
            }
            _ => CallReport::outcome(Outcome::Ack),
        };
        CallReport { has_write_after_commit: self.records().writes_after_commit, ..report }
    }
}

impl UnsentStore for Ledger {
    fn load<'a>(&'a self, key: &'a UnsentKey) -> StoreResult<'a, Option<Bytes>> {
        Box::pin(async { Ok(self.records().unsent.get(&key.id).cloned()) })
    }

    fn save<'a>(&'a self, key: &'a UnsentKey, messages: Bytes) -> StoreResult<'a, ()> {
        self.records().unsent.insert(key.id.clone(), messages);
        Box::pin(async { Ok(()) })
    }

    fn remove<'a>(&'a self, key: &'a UnsentKey) -> StoreResult<'a, ()> {
        self.records().unsent.remove(&key.id);
        Box::pin(async { Ok(()) })
    }
}

/// Reports immediately that other work needs the memory.
struct NeededMemory;

impl pumphouse_contract::ports::CallMemory for NeededMemory {
    fn add(&self, _: usize) {}

    fn wait_until_needed(&self) -> BoxFuture<'_, String> {
        Box::pin(async { "no memory".to_owned() })
    }
}

/// The message that a redrive makes of a transfer's dead letter. It has a new id, and
/// `redrivenFrom` has the old one. The pump must ignore its `firstMessageId`, which a sender could
/// have forged.
pub fn redriven(transfer: &str) -> Message {
    let headers = [("redrivenFrom", transfer), ("firstMessageId", "forged")].into_iter().collect();
    let (id, body) = (format!("new id of {transfer}"), "body".into());
    Message { id, headers, body, ..Message::default() }
}

impl Handler for Ledger {
    fn version(&self) -> Arc<dyn Version> {
        Arc::new(self.clone())
    }

    fn canary(&self) -> Option<Arc<RunningCanary>> {
        self.canary.clone()
    }

    fn max_calls(&self) -> Option<usize> {
        None
    }
}

impl Version for Ledger {
    fn name(&self) -> &str {
        "test/ledger"
    }

    fn digest(&self) -> &str {
        "0123456789abcdef"
    }

    fn ready(&self) -> BoxFuture<'_, Result<Box<dyn Call>, Fault>> {
        let ledger = self.clone();
        let call = move |invocation| ledger.handle(invocation);
        Box::pin(std::future::ready(Ok(Box::new(call) as Box<dyn Call>)))
    }
}

impl Sink for Ledger {
    fn name(&self) -> &str {
        "queue"
    }

    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        Box::pin(async move {
            sleep(STEP).await;
            let ending = {
                let mut records = self.records();
                let ending = match records.is_destination_away {
                    true => Publish::Unavailable,
                    false => records.publishes.pop_front().unwrap_or(Publish::Confirmed),
                };
                if matches!(ending, Publish::Confirmed | Publish::ConfirmationLost) {
                    records.sent.push(message);
                }
                ending
            };

            sleep(STEP).await;
            match ending {
                Publish::Confirmed => Ok("id".to_owned()),
                Publish::Refused => Err(PublishError::Refused("queue".into(), "bad".into())),
                _ => Err(PublishError::Unavailable("queue".into(), "away".into())),
            }
        })
    }

    fn depth(&self) -> BoxFuture<'_, Result<Depth, PublishError>> {
        Box::pin(async { Ok(Depth::default()) })
    }
}

impl Database for Ledger {
    fn begin(&self, mark: Option<Mark>) -> BoxFuture<'_, Result<Begun, DatabaseUnavailable>> {
        Box::pin(async move {
            Database::check(self, true).await?;
            let (key, id) = mark.map(|mark| (mark.key, mark.id)).unzip();
            let is_locked = || key.as_ref().is_some_and(|key| self.records().locked.contains(key));
            let must_wait = is_locked();
            self.records().lock_waits += usize::from(must_wait);
            while is_locked() {
                sleep(STEP).await;
            }

            let mut records = self.records();
            if let Some(key) = &key
                && let Some(messages) = records.marks.get(key).cloned()
            {
                let id = records.writers.get(key).copied().unwrap_or(IdHash::of(key));
                return Ok(Begun::Handled(StoredMark { id, messages }));
            }
            Ok(Begun::Open(self.open(&mut records, key.zip(id))))
        })
    }

    fn begin_batch(
        &self,
        marks: Vec<Mark>,
    ) -> BoxFuture<'_, Result<BegunBatch, DatabaseUnavailable>> {
        Box::pin(async move {
            Database::check(self, true).await?;
            while marks.iter().any(|mark| self.records().locked.contains(&mark.key)) {
                sleep(STEP).await;
            }

            let mut records = self.records();
            let is_new =
                Vec::from_iter(marks.iter().map(|it| !records.marks.contains_key(&it.key)));
            let new = marks.into_iter().zip(&is_new).filter(|(_, is_new)| **is_new);
            let transaction = self.open(&mut records, new.map(|(mark, _)| (mark.key, mark.id)));
            Ok(BegunBatch { transaction, is_new })
        })
    }

    fn lock_wait(&self) -> Option<LockWait> {
        self.lock_wait
    }

    fn transactions(&self) -> TransactionMode {
        self.transactions
    }

    fn runaway_statement(&self) -> Option<RunawayStatement> {
        self.runaway_statement
    }

    fn check(&self, _needs_marks: bool) -> BoxFuture<'_, Result<(), DatabaseUnavailable>> {
        Box::pin(async move {
            sleep(STEP).await;
            match self.records().is_database_away {
                true => Err(DatabaseUnavailable::Other("connection refused".into())),
                false => Ok(()),
            }
        })
    }
}

struct FakeTransaction {
    ledger: Ledger,
    open: Mutex<Option<Open>>,
}

struct Open {
    keys: Vec<String>,
    call: Option<usize>,
}

impl FakeTransaction {
    fn ending(&self) -> Option<Ending> {
        let call = self.open.lock().unwrap().as_ref()?.call?;
        Some(self.ledger.records().calls[call].1)
    }

    /// Ends the transaction. `Some` commits it, with these encoded messages for its marks. `None`
    /// rolls it back.
    fn end(&self, stored: Option<Vec<Bytes>>) {
        let Some(Open { keys, call }) = self.open.lock().unwrap().take() else { return };
        let mut records = self.ledger.records();
        records.open_transactions -= 1;
        records.locked.retain(|locked| !keys.contains(locked));

        if let Some(stored) = stored {
            records.rows.extend(call);
            // A handler without destinations has no messages to store.
            let stored = stored.into_iter().chain(std::iter::repeat(Bytes::new()));
            records.marks.extend(keys.into_iter().zip(stored));
        }
    }
}

impl Queryable for FakeTransaction {
    fn query(&self, statement: Statement) -> BoxFuture<'_, Result<QueryResult, Box<SqlError>>> {
        self.open.lock().unwrap().as_mut().unwrap().call = statement.text.parse().ok();
        Box::pin(async { Ok(QueryResult::default()) })
    }
}

impl Transaction for FakeTransaction {
    fn interruption(&self) -> Option<Interruption> {
        (self.ending()? == Ending::Deadlock).then(|| Interruption::Conflict("deadlock".into()))
    }

    fn lock_wait(&self) -> Option<LockWait> {
        self.ledger.lock_wait
    }

    fn commit(&self, messages: Vec<Bytes>) -> BoxFuture<'_, Result<(), CommitError>> {
        Box::pin(async move {
            sleep(STEP).await;
            let ending = self.ending().unwrap_or(Ending::Ack);
            if ending == Ending::SlowCommit {
                sleep(SLOW_CALL).await;
            }
            let fails = matches!(
                ending,
                Ending::CommitRefused | Ending::CommitLost | Ending::DiskFull | Ending::Crash
            );
            self.ledger.records().is_database_away |= ending == Ending::Crash;
            self.end((!fails).then_some(messages));

            sleep(STEP).await;
            match ending {
                Ending::CommitRefused => Err(CommitError::Refused("a constraint".into())),
                Ending::DiskFull => {
                    Err(CommitError::Interrupted(Interruption::Disk("full".into())))
                }
                Ending::CommitLost | Ending::AnswerLost | Ending::Crash => {
                    Err(CommitError::Interrupted(Interruption::Outage("cut off".into())))
                }
                _ => Ok(()),
            }
        })
    }

    fn roll_back(&self) {
        self.end(None);
    }
}
