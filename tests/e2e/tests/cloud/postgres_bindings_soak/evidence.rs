//! Finds what each handler did with each message, in the hosts' logs and in the dead letters.

use std::collections::{HashMap, HashSet};

use pumphouse_e2e::Line;
use serde_json::Value;

use super::{FAILING, FIRST, LAST, SUBSCRIPTION, script};
use crate::cluster::Sender;
use crate::sqs::metadata_of;

const HANDLERS: [&str; 3] = [FIRST, FAILING, LAST];
const MAX_SHOWN: usize = 5;

#[derive(Default)]
pub(super) struct Evidence {
    /// By message id, in the order of [`HANDLERS`].
    endings: HashMap<String, [Endings; 3]>,
    /// All calls of the failing handler, whatever their outcome.
    failing_calls: usize,
}

/// How often one handler finished one message.
#[derive(Debug, Clone, Copy, Default)]
struct Endings {
    handled: usize,
    rejected: usize,
}

impl Evidence {
    pub(super) fn add_log(&mut self, lines: &[Line]) {
        for line in lines.iter().filter(|line| line.is_from_guest()) {
            let handler = line.field("handler");
            // The other handlers log only one line, before they acknowledge.
            if handler != FAILING || line.field("text") == "done" {
                self.entry(line.field("message_id"), handler).handled += 1;
            } else if line.field("context") == "call" {
                self.failing_calls += 1;
            }
        }
    }

    pub(super) fn add_dead_letters(&mut self, dead_letters: &[Value]) {
        for metadata in dead_letters.iter().map(metadata_of) {
            let (binding, _) = metadata["rejectedBy"].as_str().unwrap().split_once('@').unwrap();
            let handler = binding.strip_prefix(&format!("{SUBSCRIPTION}/")).unwrap();
            self.entry(metadata["originalMessageId"].as_str().unwrap(), handler).rejected += 1;
        }
    }

    pub(super) fn print(&self, sender: &Sender) {
        println!("soak: calls of {FAILING} that didn't finish a message: {}", self.failed_calls());

        for handler in HANDLERS {
            let count = |test: fn(Endings) -> bool| {
                sender.ids().filter(|id| test(self.get(id, handler))).count()
            };
            println!(
                "soak: {handler}: {} handled, {} rejected, {} lost; \
                 {} handled twice, {} more often, {} rejected more than once",
                count(|it| it.handled > 0),
                count(|it| it.rejected > 0),
                count(|it| it.total() == 0),
                count(|it| it.handled == 2),
                count(|it| it.handled > 2),
                count(|it| it.rejected > 1),
            );
        }
    }

    /// Panics unless each handler finished each message as its script says.
    pub(super) fn assert_each_is_finished(&self, sender: &Sender) {
        let mut failures = Vec::new();
        for id in sender.ids() {
            for handler in HANDLERS {
                let must_reject = handler == FAILING && script::is_rejected(sender.key_of(id));
                if let Some(problem) = self.get(id, handler).problem(must_reject) {
                    failures.push(format!("{handler} {problem} message {id}"));
                }
            }
        }

        let shown = failures[..failures.len().min(MAX_SHOWN)].join("\n");
        assert!(failures.is_empty(), "{} failures:\n{shown}", failures.len());
    }

    /// Panics if handlers were called too often for messages that they had finished.
    pub(super) fn assert_repeats_within(&self, max: usize) {
        let repeats: usize = self.all().map(|it| it.total().saturating_sub(1)).sum();
        println!("soak: repeated calls: {repeats}; the kills can explain {max}");
        assert!(repeats <= max, "{repeats} calls were repeated, but the kills explain only {max}");

        // Without states, each failed call would repeat the calls of the other two handlers.
        assert!(2 * self.failed_calls() > max, "too few calls failed to test the states");
    }

    fn failed_calls(&self) -> usize {
        let finished = self.endings.keys().map(|id| self.get(id, FAILING).total());
        self.failing_calls.saturating_sub(finished.sum())
    }

    fn all(&self) -> impl Iterator<Item = &Endings> {
        self.endings.values().flatten()
    }

    fn get(&self, id: &str, handler: &str) -> Endings {
        self.endings.get(id).map(|all| all[position(handler)]).unwrap_or_default()
    }

    fn entry(&mut self, id: &str, handler: &str) -> &mut Endings {
        &mut self.endings.entry(id.to_owned()).or_default()[position(handler)]
    }
}

impl Endings {
    fn total(self) -> usize {
        self.handled + self.rejected
    }

    fn problem(self, must_reject: bool) -> Option<&'static str> {
        if self.total() == 0 {
            Some("neither handled nor rejected")
        } else if must_reject && self.handled > 0 {
            Some("should not have handled")
        } else if !must_reject && self.rejected > 0 {
            Some("should not have rejected")
        } else {
            None
        }
    }
}

/// Whether this log has a message that reached the first handler, but not the last.
pub(super) fn has_half_done_message(lines: &[Line]) -> bool {
    let ids_of = |handler: &str| -> HashSet<&str> {
        let lines = lines.iter().filter(|line| line.is_from_guest());
        let lines = lines.filter(|line| line.field("handler") == handler);
        lines.map(|line| line.field("message_id")).collect()
    };
    !ids_of(FIRST).is_subset(&ids_of(LAST))
}

fn position(handler: &str) -> usize {
    let position = HANDLERS.iter().position(|it| *it == handler);
    position.unwrap_or_else(|| panic!("unknown handler {handler}"))
}
