//! Judges a run of the random test by its evidence: what the handlers logged, and what the queues
//! and databases contain. Each of the five promises in `docs/how-it-works/delivery.md` has a
//! module.
//!
//! No check refers to a particular step. The checks know only the [`Effect`]s that steps declare,
//! such as "may interrupt calls".

mod delays;
mod deploying;
mod excuses;
mod report;
mod results;
mod retries;
mod safety;
mod state;

use jiff::Timestamp;

use crate::brokers::Queue;
use crate::evidence::{Evidence, History};
use crate::features::Features;
use crate::journal::{Effect, Journal, Period, Promise, Violation};
use crate::protocol::Call;
use excuses::Excuse;
pub(crate) use report::Figures;

/// How long a step's effects can outlast the step, because a host waits before it retries a failed
/// request.
const RECOVERY_SECONDS: i64 = 6;
/// How long a busy host may take to notice that a worker has failed.
const NOTICE_SECONDS: i64 = 2;
/// The longest time from the beginning of a call until the broker has its outcome, on a busy
/// machine.
const SETTLE_SECONDS: i64 = 10;
/// The deadline that most handlers have in this test.
const CALL_SECONDS: i64 = 3;

struct Checker<'a> {
    features: &'a Features,
    evidence: &'a Evidence,
    journal: &'a Journal,
    /// The promise that is being checked.
    promise: Promise,
    violations: Vec<Violation>,
    figures: Figures,
}

/// Returns the figures of a run, and a report if it has broken a promise.
pub(crate) fn check(features: &Features, evidence: &Evidence) -> (Figures, Option<String>) {
    let mut checker = Checker {
        features,
        evidence,
        journal: &evidence.journal,
        promise: Promise::Safety,
        violations: evidence.journal.violations.clone(),
        figures: Figures::of(evidence),
    };

    let checks: [(Promise, fn(&mut Checker<'_>)); 5] = [
        (Promise::Safety, safety::check),
        (Promise::State, state::check),
        (Promise::Retries, retries::check),
        (Promise::Deploying, deploying::check),
        (Promise::Results, results::check),
    ];
    for (promise, check) in checks {
        checker.promise = promise;
        check(&mut checker);
    }

    let Checker { figures, violations, .. } = checker;
    (figures, (!violations.is_empty()).then(|| report::describe(evidence, violations)))
}

fn moment(time: Timestamp) -> Period {
    Period { from: time, to: time }
}

impl<'a> Checker<'a> {
    fn histories(&self) -> impl Iterator<Item = &'a History> + use<'a> {
        self.evidence.histories.values()
    }

    /// Whether the host commits this handler's transaction on ack. False if the handler has no
    /// database, or uses manual transactions.
    fn commits_on_ack(&self, history: &History) -> bool {
        self.features.handlers_with_database.contains(&history.handler.as_str())
            && !self.features.has_manual_transactions
    }

    fn is_order(&self, history: &History) -> bool {
        self.features.handlers.contains(&history.handler.as_str())
    }

    /// The calls whose work took effect. If the host commits this handler's transactions, these are
    /// the calls with a row in the database. Otherwise, they are the calls that logged their
    /// success.
    fn applied(&self, history: &'a History) -> &'a [Call] {
        if self.commits_on_ack(history) { &history.rows } else { &history.successes }
    }

    /// From the sending of a message until this time.
    fn period_since_sent(&self, number: usize, to: Timestamp) -> Period {
        Period { from: self.evidence.messages[number].sent_at, to }
    }

    /// Whether a fault, or the recovery from one, overlaps the period.
    fn is_interrupted(&self, period: Period) -> bool {
        self.is_affected(Effect::Interrupts, period)
    }

    /// Whether a fault may have kept this call's outcome from reaching the broker.
    fn may_have_lost_outcome(&self, call: &Call) -> bool {
        let call_seconds = self.evidence.messages[call.number].body.sleep_ms as i64 / 1_000;
        self.is_interrupted(moment(call.time()).widen(0, call_seconds + SETTLE_SECONDS))
    }

    /// Whether a handler's record that it is done with a message is only in the store. With one
    /// handler, the message is simply removed.
    fn needs_store_for_progress(&self, history: &History) -> bool {
        self.is_order(history) && self.features.handlers.len() > 1
    }

    /// The number of steps that may have made this handler's worker fail during the period.
    fn worker_faults(&self, handler: &str, period: Period) -> usize {
        if handler == Queue::Neighbour.handler() {
            return 0;
        }
        self.journal.count(Effect::FailsWorker, period.widen(NOTICE_SECONDS, 0))
    }

    fn is_affected(&self, effect: Effect, period: Period) -> bool {
        self.journal.has(effect, period.widen(RECOVERY_SECONDS, 0))
    }

    /// Counts the excuse, and returns whether there is one.
    fn accept(&mut self, excuse: Option<Excuse>) -> bool {
        excuse.inspect(|excuse| self.figures.add_excuse(*excuse, 1)).is_some()
    }

    fn fail(&mut self, what: &'static str, number: usize, handler: &str) {
        let (promise, detail) = (self.promise, format!("message {number}, handler {handler}"));
        self.violations.push(Violation {
            promise,
            what,
            detail,
            subject: Some((number, handler.to_owned())),
        });
    }

    fn fail_call(&mut self, what: &'static str, call: &Call) {
        self.fail(what, call.number, &call.handler);
    }

    fn fail_run(&mut self, what: &'static str, detail: String) {
        self.violations.push(Violation { promise: self.promise, what, detail, subject: None });
    }
}
