//! The host that a trial runs: the real pump with the row's real source and sinks, and a guest in the sandbox.

use std::fmt::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Result, ensure};
use pumphouse_contract::ports::{Capabilities, Sink, Source, State};
use pumphouse_contract::{Backoff, Budget, Jitter, LeaseBudget, OnFault, Policy};
use pumphouse_pump::{
    CrashGuard, Deduplicate, KeySource, Pump, Settings, SharedLimit, Sinks, Subscription,
};
use tracing::Level;

use crate::bench::{Channel, until};
use crate::cell::{Cell, Variant};
use crate::logs::{self, Line};
use crate::recorder::{Calls, Notes, Recorded};
use crate::rows::{Fault, Place};
use crate::tap::{Leak, Tap};

/// Number of concurrent deliveries in the concurrent variant.
const CONCURRENCY: usize = 4;

/// Maximum time that a host may take to stop.
const GRACE: Duration = Duration::from_secs(20);

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// The lease of most cases, longer than any step takes on a busy machine.
const LONG: LeaseBudget = LeaseBudget {
    deadline: ms(10_000),
    margin: ms(20_000),
    settle_timeout: ms(5_000),
    settle_tries: 3,
};

/// A lease of two seconds, for cases that wait until it expires.
const SHORT: LeaseBudget =
    LeaseBudget { deadline: ms(300), margin: ms(1_700), settle_timeout: ms(800), settle_tries: 2 };

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Guest {
    /// Does what the message's body says.
    Steered,
    /// Rejects a body that isn't text.
    TextOnly,
}

/// The host settings that a case can change.
#[derive(Clone)]
pub(crate) struct Setup {
    /// `max_deliveries`; -1 means no limit.
    pub(crate) budget: i64,
    pub(crate) backoff: Backoff,
    pub(crate) window: Option<Duration>,
    pub(crate) on_fault: OnFault,
    pub(crate) dead_letter: Option<Place>,
    pub(crate) invalid_message: Option<Place>,
    /// The queue to receive from. A destination is read as a source of rejected copies, which keep their delivery
    /// counts (C-7).
    pub(crate) reads: Place,
    pub(crate) short_lease: bool,
    /// Whether the first response with messages is lost.
    pub(crate) loses_an_answer: bool,
    pub(crate) deduplicate: Option<(Arc<dyn State>, KeySource)>,
    /// The store that records calls in progress, to detect messages that kill the host (C-17).
    pub(crate) state: Option<Arc<dyn State>>,
    /// Limits shared with other hosts.
    pub(crate) limits: Vec<Arc<SharedLimit>>,
    pub(crate) guest: Guest,
    /// Records the calls. Several hosts can share one recorder.
    pub(crate) calls: Arc<Calls>,
}

impl Default for Setup {
    /// No delivery limit, no backoff, both destinations.
    fn default() -> Self {
        Self {
            budget: -1,
            backoff: Backoff { base: Duration::ZERO, max: ms(60_000), jitter: Jitter::None },
            window: None,
            on_fault: OnFault::Defer,
            dead_letter: Some(Place::DeadLetter),
            invalid_message: Some(Place::Invalid),
            reads: Place::Source,
            short_lease: false,
            loses_an_answer: false,
            deduplicate: None,
            state: None,
            limits: Vec::new(),
            guest: Guest::Steered,
            calls: Arc::default(),
        }
    }
}

impl Setup {
    pub(crate) fn budget(budget: i64) -> Self {
        Self { budget, ..Self::default() }
    }

    pub(crate) fn with_backoff(mut self, base: Duration) -> Self {
        self.backoff.base = base;
        self
    }

    fn settings(&self, cell: Cell) -> Settings {
        Settings {
            concurrency: match cell.variant {
                Variant::Sequential => 1,
                Variant::Concurrent => CONCURRENCY,
            },
            policy: Policy {
                budget: Budget::from_configured(self.budget),
                backoff: self.backoff,
                window: self.window,
                on_fault: self.on_fault,
            },
            reads_dead_letters: self.reads != Place::Source,
            lease: if self.short_lease { SHORT } else { LONG },
            receive_wait: ms(1_000),
            receive_margin: ms(10_000),
        }
    }
}

pub(crate) struct Host {
    /// The name of the subscription.
    pub(crate) name: String,
    pub(crate) calls: Arc<Calls>,
    pub(crate) notes: Arc<Notes>,
    pub(crate) tap: Arc<Tap>,
    channel: Channel,
    dead_letter: Option<Arc<Leak>>,
    invalid_message: Option<Arc<Leak>>,
    pump: Pump,
}

impl Host {
    pub(crate) async fn start(channel: &Channel, setup: Setup) -> Result<Arc<Self>> {
        let source = match setup.reads {
            Place::Source => channel.source().await?,
            place => channel.reader(place).await?,
        };
        let tap = Tap::new(source);
        if setup.loses_an_answer {
            // The rule must exist before the stream opens: the proxy picks a stream's rules at that moment.
            spoil(channel, Fault::Answer, Place::Source, 1, Some(&tap.script.lose));
        }
        let dead_letter = leak(channel, setup.dead_letter).await?;
        let invalid_message = leak(channel, setup.invalid_message).await?;
        let world = channel.bench.world();
        let notes = Arc::new(Notes::default());
        let name = subscription(channel, setup.reads);
        let handler = match setup.guest {
            Guest::Steered => world.steered.clone(),
            Guest::TextOnly => world.text_only.clone(),
        };
        let settings = setup.settings(channel.bench.cell());
        let pump = Pump::start(Subscription {
            name: name.as_str().into(),
            source_name: channel.queue(setup.reads).into(),
            source: tap.clone(),
            handler: Arc::new(Recorded { inner: handler, calls: setup.calls.clone() }),
            sinks: Sinks {
                dead_letter: dead_letter.clone().map(|sink| sink as Arc<dyn Sink>),
                invalid_message: invalid_message.clone().map(|sink| sink as Arc<dyn Sink>),
            },
            deduplicate: setup.deduplicate.map(|(state, key)| Deduplicate {
                state,
                scope: channel.mark("").scope,
                key,
                ttl: Duration::from_secs(3_600),
            }),
            crash_guard: setup.state.map(|state| CrashGuard {
                state,
                scope: channel.mark("").scope,
                suspect_lock: Arc::default(),
            }),
            limits: setup.limits,
            rate_limiter: None,
            observer: notes.clone(),
            clock: world.clock.clone(),
            settings,
        });
        let calls = setup.calls;
        let channel = channel.clone();
        let host = Self { name, calls, notes, tap, channel, dead_letter, invalid_message, pump };
        let host = Arc::new(host);
        host.channel.bench.keep(&host);
        Ok(host)
    }

    pub(crate) fn capabilities(&self) -> Capabilities {
        *self.tap.capabilities()
    }

    /// Stops the pump, and fails if it can't settle everything within the grace period.
    pub(crate) async fn stop(&self) -> Result<()> {
        ensure!(self.pump.stop(GRACE).await.clean, "{} did not stop cleanly", self.name);
        Ok(())
    }

    /// Stops without waiting for messages in progress.
    pub(crate) async fn abandon(&self) {
        self.tap.script.hold.store(false, Ordering::SeqCst);
        self.pump.abort();
        self.pump.stop(Duration::from_secs(4)).await;
    }

    pub(crate) fn drain(&self) {
        self.pump.drain();
    }

    pub(crate) fn logs(&self) -> Vec<Line> {
        logs::of(&self.name)
    }

    /// The log lines with this level and message.
    pub(crate) fn lines(&self, level: Level, message: &str) -> Vec<Line> {
        let mut lines = self.logs();
        lines.retain(|line| line.level == level && line.message == message);
        lines
    }

    /// Waits until the handler was called `times` times for a message.
    pub(crate) async fn called(&self, tag: &str, times: usize) -> Result<()> {
        let what = format!("{times} calls for {tag}");
        until(&what, || self.calls.counts(tag).len() >= times).await
    }

    pub(crate) async fn acked(&self, tag: &str) -> Result<()> {
        let acked = |call: &crate::recorder::Call| {
            call.ended.as_ref().is_some_and(|(_, how)| how == "Ok(Ack)")
        };
        until(&format!("{tag} is acknowledged"), || self.calls.of(tag).iter().any(acked)).await
    }

    /// Waits until the pump reported `times` events whose text starts with `begins`.
    pub(crate) async fn noted(&self, begins: &str, times: usize) -> Result<()> {
        let what = format!("{times} events {begins}");
        until(&what, || self.notes.count(begins) >= times).await
    }

    /// Makes the next publishes to a destination fail before they reach it.
    pub(crate) fn publishes_fail(&self, place: Place, times: usize) {
        let port = self.leak(place).map(|leak| &leak.refuse);
        spoil(&self.channel, Fault::Publish, place, times, port);
    }

    /// Makes the next publishes to a destination succeed without a confirmation.
    pub(crate) fn publishes_unconfirmed(&self, place: Place, times: usize) {
        let port = self.leak(place).map(|leak| &leak.unconfirmed);
        spoil(&self.channel, Fault::Confirmation, place, times, port);
    }

    pub(crate) fn acks_fail(&self, times: usize) {
        let port = Some(&self.tap.script.fail_acks);
        spoil(&self.channel, Fault::Ack, Place::Source, times, port);
    }

    pub(crate) fn releases_fail(&self, times: usize) {
        let port = Some(&self.tap.script.fail_releases);
        spoil(&self.channel, Fault::Release, Place::Source, times, port);
    }

    fn leak(&self, place: Place) -> Option<&Arc<Leak>> {
        match place {
            Place::DeadLetter | Place::Missing => self.dead_letter.as_ref(),
            Place::Invalid => self.invalid_message.as_ref(),
            Place::Source | Place::Native => None,
        }
    }

    /// Describes what happened, for the error message of a failed trial.
    pub(crate) fn story(&self) -> String {
        let mut story = format!("host {}: calls", self.name);
        for call in self.calls.all() {
            let ended = call.ended.map_or_else(|| "goes on".to_owned(), |(_, how)| how);
            // Writing to a string can't fail.
            let _ = write!(story, " [{} count {} {ended:.60}]", call.tag, call.count);
        }
        story.push_str("\n  settled");
        for one in self.tap.settled().iter().rev().take(20).rev() {
            let _ = write!(story, " [{} {:?} {:?}]", one.tag, one.action, one.failed);
        }
        for line in self.logs().iter().rev().take(12).rev() {
            let _ = write!(story, "\n  {line:.300}");
        }
        story
    }
}

/// Makes the next calls of a kind fail: in the proxy, or at the port if the row has no proxy.
fn spoil(channel: &Channel, fault: Fault, place: Place, times: usize, port: Option<&AtomicUsize>) {
    let spoiled = channel.bench.rig().spoil(fault, &channel.queue(place), times);
    if let Some(port) = port.filter(|_| !spoiled) {
        port.store(times, Ordering::SeqCst);
    }
}

async fn leak(channel: &Channel, place: Option<Place>) -> Result<Option<Arc<Leak>>> {
    match place {
        None => Ok(None),
        Some(place) => Ok(Some(Leak::new(channel.sink(place).await?))),
    }
}

/// Returns a unique name, so that a host's log lines can be told apart.
fn subscription(channel: &Channel, reads: Place) -> String {
    static NEXT: std::sync::atomic::AtomicU32 = std::sync::atomic::AtomicU32::new(0);
    let number = NEXT.fetch_add(1, Ordering::SeqCst);
    format!("{}-h{number}", channel.queue(reads))
}
