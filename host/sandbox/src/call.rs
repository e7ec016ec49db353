//! One call: waits for an instance, runs the guest, reports its answer or its fault.

use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use pumphouse_contract::ports::{self, BoxFuture, Invocation};
use pumphouse_contract::{CallReport, CallUsage, Fault, FaultKind, HeaderValue, Outcome};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::timeout_at;
use tracing::{Instrument, Span};
use wasmtime::Store;

use crate::demand::Pace;
use crate::entry::Entry;
use crate::faults::{self, Circumstances, Phase};
use crate::guest::Guest;
use crate::journal::{Journal, Speaker};
use crate::ledger::Logged;
use crate::meter::Meter;
use crate::pace::{CpuSpent, Paced};
use crate::resident::Loaded;
use crate::reuse::{Live, Seat};
use crate::version::{Code, GuestTask};

/// A waiting or running call. Its usage is recorded when it ends or is dropped.
pub(crate) struct Call {
    code: Arc<Code>,
    began: Instant,
    entered: bool,
}

/// The result of a call, with data that is only needed for recording usage.
struct Done {
    ended: CallReport,
    waited: Duration,
    logged: Logged,
    late: bool,
}

impl Call {
    pub(crate) fn begin(code: Arc<Code>) -> Self {
        code.owner.tenant.demand.begin();
        code.machine.compiler.note_served();
        Self { code, began: Instant::now(), entered: false }
    }

    /// Waits for everything that the call needs. The order matters: calls don't occupy one of the handler's slots while
    /// their component loads, nor one of the pool's while they wait for the handler's.
    ///
    /// # Errors
    /// The component can't be loaded.
    pub(crate) async fn ready(self) -> Result<ReadyCall, Fault> {
        let code = &self.code;
        code.component.get(&code.machine).await?;
        let place = code.places.clone().acquire_owned().await.ok();
        let seat = match code.shelf.try_seat() {
            Some(seat) => seat,
            None => code.shelf.seat().await,
        };
        // The component may have been evicted while the call waited.
        let loaded = code.component.get(&code.machine).await?;
        Ok(ReadyCall { _place: place, seat, loaded, call: self })
    }

    fn enter(&mut self, done: &Done) {
        self.entered = true;
        let (owner, now) = (&self.code.owner, Instant::now());
        for ledger in owner.ledgers() {
            ledger.enter(&done.ended, done.waited, done.logged, now);
        }
        owner.tenant.demand.end(if done.is_in_time() { Pace::InTime } else { Pace::Neither });
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        if !self.entered {
            self.code.owner.ledgers().iter().for_each(|ledger| ledger.enter_dropped());
            self.code.owner.tenant.demand.end(Pace::Neither);
        }
    }
}

impl Done {
    /// Whether the call had enough processor time. False if it ended only because it ran out of time.
    fn is_in_time(&self) -> bool {
        let cut = |kind| matches!(kind, FaultKind::Deadline | FaultKind::Starved | FaultKind::Cpu);
        !self.late && !self.ended.result.as_ref().is_err_and(|fault| cut(fault.kind))
    }
}

/// A call that can start immediately.
pub(crate) struct ReadyCall {
    seat: Seat,
    loaded: Arc<Loaded>,
    call: Call,
    /// The handler's slot, released at the end of the call.
    _place: Option<OwnedSemaphorePermit>,
}

impl ReadyCall {
    pub(crate) async fn run_here(self, invocation: Invocation) -> CallReport {
        let Self { seat, loaded, mut call, _place } = self;
        let done = run(&call.code, seat, &loaded, invocation, call.began.elapsed()).await;
        call.enter(&done);
        done.ended
    }
}

impl ports::Call for ReadyCall {
    fn run(self: Box<Self>, invocation: Invocation) -> BoxFuture<'static, CallReport> {
        let machine = self.call.code.machine.clone();
        let call = self.run_here(invocation).instrument(Span::current());
        Box::pin(GuestTask::new(machine.guests().spawn(call)))
    }
}

/// Runs the guest. The deadline starts when the guest first gets a processor, so waiting before that doesn't count.
async fn run(
    code: &Code,
    seat: Seat,
    loaded: &Loaded,
    invocation: Invocation,
    waited: Duration,
) -> Done {
    let places = &code.machine.tenants.places;
    let mut pace = Paced::new(&code.owner.tenant, places, &code.limits, waited);
    pace.first_turn().await;
    let deadline = Instant::now() + code.limits.deadline;
    let _running = code.shelf.pool.ticker.running();
    let mut live = live(code, seat, &invocation, deadline);
    let mut progress = Progress { phase: Phase::Instantiating, instantiation: Duration::ZERO };
    let attempt = {
        // Pinned here because these futures are large: passing them on by value would copy them.
        let attempt = pin!(attempt(&loaded.entry, &invocation, &mut live, &mut progress));
        let paced = pin!(pace.run(attempt));
        timeout_at(deadline.into(), paced).await
    };
    let around = |meter| circumstances(code, &live.store, progress.phase, meter);
    let result = match attempt {
        Ok(Ok(Ok(outcome))) => Ok(outcome),
        Ok(Ok(Err(error))) => Err(faults::fault(&error, around(&pace.meter))),
        Ok(Err(CpuSpent)) => Err(faults::cpu(around(&pace.meter))),
        Err(_) => {
            pace.cut();
            Err(faults::cut(around(&pace.meter)))
        }
    };
    let done = done(clean(code, result), &invocation, &live.store, &progress, &pace);
    if done.ended.result.is_ok() {
        code.shelf.rest(live);
    }
    done
}

fn done(
    result: Result<Outcome, Fault>,
    invocation: &Invocation,
    store: &Store<Guest>,
    progress: &Progress,
    pace: &Paced<'_>,
) -> Done {
    let usage = usage(&result, invocation, store, progress, &pace.meter);
    Done {
        ended: CallReport { result, usage },
        waited: pace.meter.waited,
        logged: store.data().journal.logged(),
        late: pace.is_late(),
    }
}

#[derive(Debug)]
struct Progress {
    phase: Phase,
    instantiation: Duration,
}

/// Returns an idle instance, or prepares a new one.
fn live(code: &Code, seat: Seat, invocation: &Invocation, deadline: Instant) -> Live {
    let speaker = Speaker {
        handler: code.name.clone(),
        version: code.digest.clone(),
        subscription: invocation.subscription.clone(),
        message: invocation.message.clone(),
        count: invocation.count,
    };
    match seat {
        Seat::Free(slot) => Live::new(store(code, speaker, deadline), slot),
        Seat::Rested(mut live) => {
            live.renew(speaker, deadline);
            live
        }
    }
}

fn store(code: &Code, speaker: Speaker, deadline: Instant) -> Store<Guest> {
    let journal = Journal::new(speaker, code.services.clone());
    let pool = &code.shelf.pool;
    Guest::new(&code.limits, pool.profile.room(), deadline, journal).into_store(&pool.engine)
}

async fn attempt(
    entry: &Entry,
    invocation: &Invocation,
    live: &mut Live,
    progress: &mut Progress,
) -> wasmtime::Result<Outcome> {
    let began = Instant::now();
    live.prepare(entry).await?;
    *progress = Progress { phase: Phase::Calling, instantiation: began.elapsed() };
    live.call(invocation).await
}

fn circumstances<'a>(
    code: &'a Code,
    store: &Store<Guest>,
    phase: Phase,
    meter: &'a Meter,
) -> Circumstances<'a> {
    Circumstances {
        phase,
        limits: &code.limits,
        stack: code.machine.stack,
        tripped: store.data().limiter.tripped(),
        meter,
        tail: store.data().journal.tail(),
    }
}

/// Removes secrets from the guest's texts, which end up in logs and dead letters.
fn clean(code: &Code, result: Result<Outcome, Fault>) -> Result<Outcome, Fault> {
    let Some(redactor) = &code.services.redactor else { return result };
    match result {
        Ok(outcome) => Ok(redactor.clean_outcome(outcome)),
        Err(fault) => Err(redactor.clean(fault)),
    }
}

fn usage(
    result: &Result<Outcome, Fault>,
    invocation: &Invocation,
    store: &Store<Guest>,
    progress: &Progress,
    meter: &Meter,
) -> CallUsage {
    let guest = store.data();
    let (sent, received) = guest.traffic();
    CallUsage {
        cpu: meter.cpu,
        memory_peak: guest.limiter.peak(),
        instantiation: progress.instantiation,
        host_calls: guest.tally.host_calls,
        bytes_in: size_of_invocation(invocation) + guest.tally.bytes_in + received,
        bytes_out: size_of_answer(result) + guest.journal.said() + sent,
    }
}

/// The size of the data that the guest receives with a message, in bytes.
fn size_of_invocation(Invocation { message, source, .. }: &Invocation) -> u64 {
    let length = |text: &Option<String>| text.as_ref().map_or(0, String::len);
    let headers = message.headers.iter().map(|(name, value)| {
        let value = match value {
            HeaderValue::Text(text) | HeaderValue::Number(text) => text.len(),
            HeaderValue::Binary(bytes) => bytes.len(),
        };
        name.len() + value
    });
    let own = message.id.len() + source.len() + message.body.len();
    let kind = length(&message.content_type) + length(&message.ordering_key);
    (own + kind + headers.sum::<usize>()) as u64
}

fn size_of_answer(result: &Result<Outcome, Fault>) -> u64 {
    match result {
        Ok(Outcome::Reject(rejection)) => rejection.description.len() as u64,
        Ok(Outcome::Ack | Outcome::Defer(_)) | Err(_) => 0,
    }
}
