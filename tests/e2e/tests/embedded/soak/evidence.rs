//! Finds out from the handlers' log lines and the dead-letter queues what happened to each message.

use std::collections::BTreeMap;
use std::fmt;

use jiff::Timestamp;
use pumphouse_e2e::{Call, Line, Log};
use serde_json::Value;

use crate::common::header;
use crate::soak::plan::{Ending, Message};

/// After this many calls without an end, the host assumes that the message kills it (C-17).
const MAX_KILLS: usize = 3;
/// How many failures are shown with their log lines.
const MAX_SHOWN: usize = 3;

#[derive(Default)]
pub(crate) struct Evidence {
    messages: BTreeMap<String, History>,
    lines: Vec<Line>,
}

/// What happened to one message.
#[derive(Debug, Default)]
struct History {
    calls: Vec<Call>,
    acked: bool,
    /// The number of hosts that were killed after they had called the handler with this message.
    killed_hosts: usize,
    /// Why the message was dead-lettered.
    rejection: Option<String>,
}

impl Evidence {
    pub(crate) fn add_log(&mut self, log: &Log, was_killed: bool) {
        let calls = log.calls();
        if was_killed {
            let mut ids: Vec<_> = calls.iter().map(|call| &call.id).collect();
            ids.sort();
            ids.dedup();
            ids.into_iter().for_each(|id| self.history_of(id).killed_hosts += 1);
        }
        calls.iter().for_each(|call| self.history_of(&call.id).calls.push(call.clone()));
        log.done_ids().iter().for_each(|id| self.history_of(id).acked = true);
        self.lines.extend(log.lines());
    }

    pub(crate) fn add_dead_letters(&mut self, copies: &[Value]) {
        for copy in copies {
            let description = header(copy, "rejectionMessage").to_owned();
            self.history_of(header(copy, "originalMessageId")).rejection = Some(description);
        }
    }

    fn history_of(&mut self, id: &str) -> &mut History {
        self.messages.entry(id.to_owned()).or_default()
    }

    /// Panics if a message didn't end as it should.
    pub(crate) fn check(
        &self,
        published: &BTreeMap<String, Message>,
        interruptions: &[(Timestamp, Timestamp)],
    ) {
        let none = History::default();
        let failures = published.iter().filter_map(|(id, message)| {
            let history = self.messages.get(id).unwrap_or(&none);
            let problem = history.problem(message, interruptions)?;
            Some((id, format!("{id} {problem}: {history:?}, body {}", message.body)))
        });
        let failures: Vec<_> = failures.collect();
        let shown = failures.iter().take(MAX_SHOWN).map(|(id, text)| {
            let lines = self.lines.iter().filter(|line| line.text.contains(id.as_str()));
            lines.fold(text.clone(), |text, line| text + "\n    " + &line.text)
        });
        let shown: Vec<_> = shown.collect();
        assert!(failures.is_empty(), "{} messages:\n{}", failures.len(), shown.join("\n"));
    }
}

impl History {
    fn problem(
        &self,
        message: &Message,
        interruptions: &[(Timestamp, Timestamp)],
    ) -> Option<&'static str> {
        let is_dead = self.rejection.is_some();
        if self.calls.is_empty() {
            let problems = ["was lost unhandled", "was dead-lettered unhandled"];
            return Some(problems[usize::from(is_dead)]);
        }
        if !self.acked && !is_dead {
            return Some("was lost after a call");
        }
        if message.ending == Ending::Acked && !self.acked && self.killed_hosts < MAX_KILLS {
            return Some("was dead-lettered, but its handler wanted to acknowledge it");
        }
        if message.ending == Ending::DeadLettered && !is_dead {
            return Some("was rejected, but isn't in the dead-letter queue");
        }
        let wasted = self.wasted_a_delivery(message.created_at, interruptions);
        wasted.then_some("was delivered without a call")
    }

    /// Whether the broker counted more deliveries without a call than interruptions explain (C-18).
    fn wasted_a_delivery(
        &self,
        created_at: Timestamp,
        interruptions: &[(Timestamp, Timestamp)],
    ) -> bool {
        let (mut expected, mut since) = (0, created_at);
        self.calls.iter().any(|call| {
            let overlaps =
                |(start, ended): &&(Timestamp, Timestamp)| *ended >= since && *start <= call.at;
            let explained = interruptions.iter().filter(overlaps).count();
            let wasted = call.count.saturating_sub(expected) as usize;
            (expected, since) = (call.count + 1, call.at);
            wasted > explained
        })
    }
}

impl fmt::Display for Evidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = || self.messages.values();
        let calls: usize = all().map(|history| history.calls.len()).sum();
        let dead = all().filter(|history| history.rejection.is_some()).count();
        write!(f, "{} messages, {calls} calls, {dead} dead-lettered", all().count())
    }
}
