//! Compares the calls in the hosts' logs with the database's history.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use jiff::Timestamp;
use pumphouse_e2e::Line;

use super::history::{Event, Kind};
use crate::cluster::Sender;

const MAX_SHOWN: usize = 5;

/// What happened to each key.
#[derive(Default)]
pub(super) struct Evidence(BTreeMap<usize, Key>);

#[derive(Debug, Default)]
struct Key {
    /// The host of each call that began.
    callers: Vec<String>,
    /// When calls finished.
    finished: Vec<Timestamp>,
    events: Vec<Event>,
}

/// Numbers of keys, except for `calls`.
pub(super) struct Figures {
    calls: usize,
    lost: usize,
    marked_once: usize,
    leased_after_mark: usize,
    handled_twice: usize,
    handled_more_often: usize,
    pub(super) contended: usize,
    pub(super) finished_late: usize,
}

impl Evidence {
    pub(super) fn add_log(&mut self, host: &str, lines: &[Line], sender: &Sender) {
        for line in lines.iter().filter(|line| line.is_from_guest()) {
            let key = self.0.entry(sender.key_of(line.field("message_id"))).or_default();
            if is_end_of_call(line) {
                key.finished.push(line.at());
            } else {
                key.callers.push(host.to_owned());
            }
        }
    }

    pub(super) fn add_history(&mut self, history: Vec<Vec<Event>>) {
        for (key, events) in history.into_iter().enumerate() {
            self.0.entry(key).or_default().events = events;
        }
    }

    pub(super) fn figures(&self) -> Figures {
        let count = |test: fn(&Key) -> bool| self.0.values().filter(|key| test(key)).count();
        Figures {
            calls: self.0.values().map(|key| key.callers.len()).sum(),
            lost: count(|key| key.finished.is_empty()),
            marked_once: count(|key| key.all(Kind::Mark).count() == 1),
            leased_after_mark: count(Key::is_leased_after_mark),
            handled_twice: count(|key| key.finished.len() == 2),
            handled_more_often: count(|key| key.finished.len() > 2),
            contended: count(Key::is_contended),
            finished_late: count(Key::is_finished_after_mark),
        }
    }

    /// Panics if a key broke a rule.
    pub(super) fn check(&self) {
        let describe = |(number, key): (&usize, &Key)| {
            key.problem().map(|problem| format!("key {number} {problem}: {key:?}"))
        };
        let failures: Vec<String> = self.0.iter().filter_map(describe).collect();

        let shown = failures[..failures.len().min(MAX_SHOWN)].join("\n");
        assert!(failures.is_empty(), "{} of {} keys:\n{shown}", failures.len(), self.0.len());
    }
}

impl Key {
    fn problem(&self) -> Option<&'static str> {
        if self.finished.is_empty() {
            Some("is lost")
        } else if self.all(Kind::Mark).count() != 1 {
            Some("wasn't marked exactly once")
        } else if self.is_leased_after_mark() {
            Some("was leased after its mark")
        } else if self.host_of_last(Kind::Mark) != self.host_of_last(Kind::Lease) {
            Some("was marked by a host that didn't have its lease")
        } else if self.is_called_without_lease() {
            Some("has a call without a lease")
        } else {
            None
        }
    }

    fn all(&self, kind: Kind) -> impl Iterator<Item = &Event> {
        self.events.iter().filter(move |event| event.kind == kind)
    }

    fn host_of_last(&self, kind: Kind) -> Option<&str> {
        self.all(kind).last().map(|event| event.host.as_str())
    }

    fn is_leased_after_mark(&self) -> bool {
        let mut after_mark = self.events.iter().skip_while(|event| event.kind != Kind::Mark);
        after_mark.any(|event| event.kind == Kind::Lease)
    }

    fn is_called_without_lease(&self) -> bool {
        self.callers.iter().any(|host| {
            let calls = self.callers.iter().filter(|caller| *caller == host).count();
            calls > self.all(Kind::Lease).filter(|lease| lease.host == *host).count()
        })
    }

    /// Whether a host asked for the key during the only call, which another host made. Waits for
    /// the leases of dead hosts don't count.
    fn is_contended(&self) -> bool {
        let [caller] = self.callers.as_slice() else { return false };
        self.all(Kind::Lease).count() == 1 && self.all(Kind::Busy).any(|busy| busy.host != *caller)
    }

    fn is_finished_after_mark(&self) -> bool {
        self.all(Kind::Mark).any(|mark| self.finished.iter().any(|at| *at > mark.at))
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "soak: calls: {}", self.calls)?;
        writeln!(f, "soak: keys lost: {}", self.lost)?;
        writeln!(f, "soak: keys marked exactly once: {}", self.marked_once)?;
        writeln!(f, "soak: keys leased after their mark: {}", self.leased_after_mark)?;
        writeln!(f, "soak: keys that two hosts had at the same time: {}", self.contended)?;
        writeln!(f, "soak: keys with a call that ended after the mark: {}", self.finished_late)?;
        writeln!(f, "soak: keys handled twice: {}", self.handled_twice)?;
        write!(f, "soak: keys handled more than twice: {}", self.handled_more_often)
    }
}

/// The ids of the messages whose calls began in this log, but didn't finish.
pub(crate) fn running_calls(lines: &[Line]) -> BTreeSet<&str> {
    let mut running = BTreeSet::new();
    for line in lines.iter().filter(|line| line.is_from_guest()) {
        if is_end_of_call(line) {
            running.remove(line.field("message_id"));
        } else {
            running.insert(line.field("message_id"));
        }
    }
    running
}

/// The handler logs one line when a call begins, and one before it acknowledges.
fn is_end_of_call(line: &Line) -> bool {
    line.field("text") == "done"
}
