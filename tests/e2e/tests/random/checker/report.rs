//! The figures (named counts) that the random test prints for a run, and the text that explains a
//! failed run.

use std::collections::BTreeMap;
use std::fmt;

use super::excuses::Excuse;
use crate::evidence::{DeadLetter, Evidence, History};
use crate::journal::{Effect, Violation};
use crate::protocol::Call;

/// How many examples the report shows for each kind of violation.
const MAX_EXAMPLES: usize = 2;
const MAX_CALLS: usize = 12;
const TIME: &str = "%H:%M:%S%.3f";

pub(crate) struct Figures {
    counts: BTreeMap<&'static str, usize>,
    excuses: BTreeMap<Excuse, usize>,
}

impl Figures {
    pub(crate) const fn new() -> Self {
        Self { counts: BTreeMap::new(), excuses: BTreeMap::new() }
    }

    pub(super) fn of(evidence: &Evidence) -> Self {
        let mut figures = Self::new();
        let confirmed = || evidence.messages.iter().filter(|message| message.is_confirmed);
        figures.add("messages", confirmed().count());
        let backlog = confirmed().filter(|it| it.sent_at < evidence.journal.ready_at);
        figures.add("sent before the start", backlog.count());
        figures.add("duplicates", confirmed().filter(|it| it.original != it.body.number).count());

        for step in &evidence.journal.steps {
            let is_fault = [Effect::Interrupts, Effect::FailsWorker]
                .iter()
                .any(|it| step.effects.contains(it));
            figures.add(if is_fault { "faults" } else { "other steps" }, 1);
        }
        figures.add("changes of version", evidence.journal.versions.len());

        for history in evidence.histories.values() {
            let good_calls = history.calls.iter().filter(|call| call.failure.is_none()).count();
            figures.add("calls", history.calls.len());
            figures.add("interrupted calls", good_calls.saturating_sub(history.successes.len()));
            figures.add("redriven", history.successes.iter().filter(|it| it.is_redriven).count());
            figures.add("rows", history.rows.len());
            figures.add("events", history.events.len());
            figures.add("keys checked in the store", history.key_changes.iter().count());
            for dead_letter in &history.dead_letters {
                figures.add(if dead_letter.is_saved { "discarded" } else { "dead letters" }, 1);
            }
        }
        figures
    }

    pub(crate) fn add(&mut self, name: &'static str, number: usize) {
        *self.counts.entry(name).or_default() += number;
    }

    pub(super) fn add_excuse(&mut self, excuse: Excuse, number: usize) {
        *self.excuses.entry(excuse).or_default() += number;
    }

    pub(crate) fn add_all(&mut self, other: &Self) {
        other.counts.iter().for_each(|(name, number)| self.add(name, *number));
        other.excuses.iter().for_each(|(excuse, number)| self.add_excuse(*excuse, *number));
    }

    pub(super) fn get(&self, name: &str) -> usize {
        self.counts.get(name).copied().unwrap_or_default()
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = self.counts.iter().filter(|(_, number)| **number > 0);
        let counts = Vec::from_iter(counts.map(|(name, number)| format!("{number} {name}")));
        let excuses = self.excuses.iter().filter(|(_, number)| **number > 0);
        let excuses = Vec::from_iter(excuses.map(|(name, number)| format!("{number} {name:?}")));

        let excuses = if excuses.is_empty() { "none".to_owned() } else { excuses.join(", ") };
        write!(f, "{}\n  excuses: {excuses}", counts.join(", "))
    }
}

/// Each kind of violation with the histories of its first messages, and then the run's steps.
pub(super) fn describe(evidence: &Evidence, mut violations: Vec<Violation>) -> String {
    violations.sort_by_key(|violation| (violation.promise, violation.what));

    let mut lines = Vec::new();
    for alike in violations.chunk_by(|a, b| a.what == b.what) {
        let Violation { promise, what, .. } = alike[0];
        lines.push(format!("promise {} is broken: {what} ({}×)", promise as u8 + 1, alike.len()));

        for violation in alike.iter().take(MAX_EXAMPLES) {
            lines.push(format!("  {}", violation.detail));
            if let Some((number, handler)) = &violation.subject {
                let history = describe_history(evidence.history(*number, handler));
                lines.extend(history.iter().map(|line| format!("    {line}")));
            }
        }
    }

    lines.push("steps:".to_owned());
    for step in &evidence.journal.steps {
        let (from, to) = (step.period.from.strftime(TIME), step.period.to.strftime(TIME));
        lines.push(format!("  {from} to {to} {}", step.name));
    }
    lines.join("\n")
}

fn describe_history(history: &History) -> Vec<String> {
    let mut lines = Vec::new();
    for message in &history.messages {
        let (time, key) = (message.sent_at.strftime(TIME), message.key);
        lines.push(format!("{time} sent with key {key}: {}", message.text()));
    }
    lines.extend(history.calls.iter().take(MAX_CALLS).map(|call| describe_call(history, call)));

    for DeadLetter { number, error, rejected_at, is_saved, .. } in &history.dead_letters {
        let time = rejected_at.map_or("later".to_owned(), |time| time.strftime(TIME).to_string());
        let place = if *is_saved { "discarded" } else { "a dead letter" };
        let error = error.as_deref().unwrap_or("the broker moved it");
        lines.push(format!("{time} {number} is {place}: {error}"));
    }

    // Each line starts with its time, so this sorts them chronologically.
    lines.sort();
    if history.calls.len() > MAX_CALLS {
        lines.push(format!("{} calls in all", history.calls.len()));
    }
    lines.extend(history.key_changes.iter().map(|changes| format!("in the store: {changes:?}")));
    lines
}

fn describe_call(history: &History, call: &Call) -> String {
    let Call { number, host, version, count, .. } = call;
    let kind = if call.is_redriven { "redrive" } else { "call" };
    let time = call.time().strftime(TIME);

    let mut line =
        format!("{time} {kind} of {number} on host {host}, version {version}, count {count}: ");
    match call.failure {
        Some(failure) => line += &format!("{failure:?}"),
        None if history.successes.contains(call) => line += "succeeded",
        None => line += "interrupted",
    }
    if history.rows.contains(call) {
        line += ", committed";
    }
    for event in history.events.iter().filter(|event| event.call == *call) {
        line += &format!(", event {:.8}", event.identity);
    }
    line
}
