//! The journal of a run of the random test: which steps the test took, and what the commands
//! answered. The checker uses it to decide whether a step explains a repeat or a failure.

use jiff::{SignedDuration, Timestamp};

use crate::brokers::Stored;

/// What a step may do to messages, according to `docs/how-it-works/delivery.md`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    /// Messages may be released without a call.
    Releases,
    /// Calls, settlements and commands may fail, so their work may be repeated.
    Interrupts,
    /// A worker of the orders' tenant may fail, and its calls with it. The host loses nothing.
    FailsWorker,
    /// A host may be cut off for a while. It may miss changes, and go on with leases that it has
    /// lost.
    Isolates,
    /// The store may forget which messages were handled (their marks), and which handlers have
    /// finished a message.
    LosesStore,
    /// The first handler gets a new name. Its marks belong to the old name, even those in its own
    /// database, so it may handle messages again.
    Renames,
}

/// The promises of `docs/how-it-works/delivery.md`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Promise {
    /// Nothing is acknowledged or removed before its work is safe.
    Safety,
    /// A host doesn't carry on as if lost state had never existed.
    State,
    /// A failing message reaches its limit on retries, but an outage never causes a rejection.
    Retries,
    /// Deploying and rolling back are safe, also during faults.
    Deploying,
    /// A result says what happened, and a redrive does only what is missing.
    Results,
}

/// A broken promise.
#[derive(Debug, Clone)]
pub(crate) struct Violation {
    pub(crate) promise: Promise,
    pub(crate) what: &'static str,
    pub(crate) detail: String,
    /// The number of the message and the handler, if it concerns one.
    pub(crate) subject: Option<(usize, String)>,
}

/// A command's result that is wrong, unless a step with the effect `excuse` ran around that time.
#[derive(Debug)]
pub(crate) struct Suspicion {
    pub(crate) excuse: Effect,
    pub(crate) period: Period,
    pub(crate) what: &'static str,
    pub(crate) detail: String,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Period {
    pub(crate) from: Timestamp,
    pub(crate) to: Timestamp,
}

impl Period {
    pub(crate) fn since(from: Timestamp) -> Self {
        Self { from, to: Timestamp::now() }
    }

    /// The period that begins `before` seconds earlier, and ends `after` seconds later.
    pub(crate) fn widen(self, before: i64, after: i64) -> Self {
        Self {
            from: self.from - SignedDuration::from_secs(before),
            to: self.to + SignedDuration::from_secs(after),
        }
    }

    pub(crate) fn seconds(self) -> f64 {
        self.to.duration_since(self.from).as_secs_f64()
    }

    fn overlaps(self, other: Self) -> bool {
        self.from <= other.to && other.from <= self.to
    }

    pub(crate) fn contains(self, time: Timestamp) -> bool {
        self.from <= time && time <= self.to
    }
}

pub(crate) struct StepRecord {
    pub(crate) name: &'static str,
    pub(crate) effects: &'static [Effect],
    pub(crate) period: Period,
}

/// A host's restart while messages wait for a long delay.
pub(crate) struct Restart {
    /// From the signal until the exit.
    pub(crate) stop: Period,
    /// Whether the exit code was 0.
    pub(crate) is_clean: bool,
}

/// A command that may have activated a version, or started it as a canary.
#[derive(Debug)]
pub(crate) struct HandlerChange {
    pub(crate) handler: &'static str,
    /// The version's number. `None` if the command went wrong, so that the test doesn't know the
    /// version.
    pub(crate) version: Option<u32>,
    pub(crate) period: Period,
    /// Whether the command said that all hosts run the version.
    pub(crate) is_confirmed: bool,
}

/// A dead letter that a redrive reported as `handled`.
pub(crate) struct Redriven {
    pub(crate) number: usize,
    pub(crate) handler: String,
}

#[derive(Default)]
pub(crate) struct Journal {
    /// When all hosts were first working. Messages that were sent earlier were waiting in their
    /// queues when the hosts started.
    pub(crate) ready_at: Timestamp,
    pub(crate) steps: Vec<StepRecord>,
    pub(crate) restarts: Vec<Restart>,
    pub(crate) versions: Vec<HandlerChange>,
    /// From the end of a confirmed `pause` to the beginning of `resume`.
    pub(crate) pauses: Vec<Period>,
    /// When the first redrive with `--via source` began.
    pub(crate) first_redrive_via_source: Option<Timestamp>,
    /// Whether the run has reached its last step.
    pub(crate) is_complete: bool,
    pub(crate) redrives: Vec<Period>,
    pub(crate) discards: Vec<Period>,
    pub(crate) redriven: Vec<Redriven>,
    /// The dead letters in the files of `discard --save`.
    pub(crate) saved: Vec<Stored>,
    /// The dead letters at the end of a run in which the store keeps them.
    pub(crate) exported: Vec<Stored>,
    /// The calls in the usage of the neighbour's tenant, at the end of the run.
    pub(crate) metered_calls: usize,
    pub(crate) suspicions: Vec<Suspicion>,
    /// Violations that a step has seen, and that leave no other evidence.
    pub(crate) violations: Vec<Violation>,
}

impl Journal {
    /// How often the steps that overlap the period have this effect.
    pub(crate) fn count(&self, effect: Effect, period: Period) -> usize {
        let steps = self.steps.iter().filter(|step| step.period.overlaps(period));
        steps.flat_map(|step| step.effects).filter(|it| **it == effect).count()
    }

    pub(crate) fn restarts_in(&self, period: Period) -> impl Iterator<Item = &Restart> {
        self.restarts.iter().filter(move |restart| restart.stop.overlaps(period))
    }

    pub(crate) fn has(&self, effect: Effect, period: Period) -> bool {
        self.count(effect, period) > 0
    }
}
