//! Collects the evidence of a run of the random test: what the brokers, the databases and the
//! handlers' log lines say about each message. The checker judges the run by it.
//!
//! Each call of the test's handler logs a description of itself. It may also write that description
//! as a row into a database (the ledger), and publish it as an event.

use std::collections::{BTreeMap, HashMap};

use jiff::Timestamp;
use pumphouse_e2e::{Line, Log};
use serde::Deserialize;
use sha2::{Digest, Sha256};

use crate::brokers::{Queue, Stored};
use crate::config::original_name;
use crate::customers;
use crate::features::{DedupKey, RetryLimit};
use crate::journal::{Journal, Period};
use crate::protocol::{Body, Call, KEY_HEADER};
use crate::run::Run;
use crate::sender::Message;

/// The log messages that stand for one aborted call each.
const ABORTS: [&str; 3] = [
    "call will be repeated",
    "call aborted; the message will be delivered again",
    "lease not renewed; the message's processing is aborted, and it will be delivered again",
];

pub(crate) struct Evidence {
    /// All messages that the test has sent, indexed by their number.
    pub(crate) messages: Vec<Message>,
    /// By the number of the original message, and by handler.
    pub(crate) histories: BTreeMap<(usize, String), History>,
    pub(crate) stream_ends: Vec<Timestamp>,
    pub(crate) pulls_between_streams: Vec<Timestamp>,
    /// The accounts whose balance differs from the sum of their entries.
    pub(crate) wrong_accounts: Vec<String>,
    pub(crate) worker_failures: Vec<Line>,
    /// The log lines about calls that ended in a fault.
    failed_calls: Vec<Line>,
    /// The log lines about calls that the host has aborted, and then repeats within their delivery.
    aborted_calls: Vec<Line>,
    /// The background work of each host process that has shut down cleanly, and none of whose
    /// workers failed.
    pub(crate) clean_stops: Vec<BackgroundWork>,
    pub(crate) journal: Journal,
}

/// Each successful call leaves work in its instance, to be done after the call has returned. This
/// records what one host process did with that background work.
#[derive(Default)]
pub(crate) struct BackgroundWork {
    pub(crate) done: usize,
    /// The calls whose work never ran.
    pub(crate) lost: Vec<Call>,
    /// How many losses the host has reported.
    pub(crate) reported: usize,
    /// How many calls the host has aborted. Such a call may have logged its background work, which
    /// is then lost without a report.
    pub(crate) aborted: usize,
}

/// What one handler did with a message and its duplicates. Calls and rows are in order of time.
#[derive(Default)]
pub(crate) struct History {
    pub(crate) handler: String,
    /// The original comes first.
    pub(crate) messages: Vec<Message>,
    pub(crate) calls: Vec<Call>,
    /// The calls that logged their success, which the handler does just before it returns an ack.
    pub(crate) successes: Vec<Call>,
    /// The calls that have seen their own commit succeed.
    pub(crate) own_commits: Vec<Call>,
    /// How many calls got their reply on the connection of an earlier call.
    pub(crate) reused_sockets: usize,
    /// The calls that read a reply that wasn't theirs.
    pub(crate) foreign_replies: Vec<Call>,
    /// The calls whose transactions are committed.
    pub(crate) rows: Vec<Call>,
    pub(crate) events: Vec<Event>,
    pub(crate) dead_letters: Vec<DeadLetter>,
    /// When hosts leased the message's deduplication key in the shared store, and when they marked
    /// it as handled. `None` if the run hasn't recorded that.
    pub(crate) key_changes: Option<Vec<KeyChange>>,
}

#[derive(Debug)]
pub(crate) struct Event {
    pub(crate) call: Call,
    pub(crate) identity: String,
    /// The value of [`KEY_HEADER`].
    pub(crate) key: Option<String>,
}

#[derive(Debug, Clone)]
pub(crate) struct DeadLetter {
    pub(crate) number: usize,
    /// `None` if the broker has moved the message.
    pub(crate) error: Option<String>,
    pub(crate) rejected_at: Option<Timestamp>,
    /// Whether it is in a file of `discard --save`, instead of its queue.
    pub(crate) is_saved: bool,
    /// The value of [`KEY_HEADER`].
    pub(crate) key: Option<String>,
}

#[derive(Debug)]
pub(crate) struct KeyChange {
    /// True if the host marked the key as handled, and false if it leased the key.
    pub(crate) is_mark: bool,
    pub(crate) host: usize,
}

#[derive(Deserialize)]
struct LogLine {
    context: String,
    text: String,
}

impl Call {
    pub(crate) fn time(&self) -> Timestamp {
        Timestamp::from_microsecond(self.began_at).unwrap()
    }

    /// Whether the log line about a fault quotes one of this call's lines.
    fn is_quoted_in(&self, failure: &Line) -> bool {
        failure.field("last_logs").contains(&format!(r#""began_at":{}"#, self.began_at))
    }
}

/// How many batches have failed for a cause outside the handler's code. That can happen after the
/// handler has logged its success, so such a batch looks successful in the log.
fn late_batches(log: &Log) -> usize {
    let failures = log.with_message("batch failed; its messages run alone");
    failures
        .iter()
        .filter(|it| matches!(it.field("fault"), "deadline" | "starved" | "host"))
        .count()
}

impl Run<'_> {
    /// Reads the logs, queues and databases. Call it only after the hosts have ended.
    pub(crate) fn collect_evidence(&self) -> Evidence {
        let mut evidence = Evidence {
            messages: std::mem::take(&mut self.sender.lock().messages),
            histories: BTreeMap::new(),
            stream_ends: self.broker.stream_ends(),
            pulls_between_streams: self.broker.pulls_between_streams(),
            wrong_accounts: Vec::new(),
            worker_failures: Vec::new(),
            failed_calls: Vec::new(),
            aborted_calls: Vec::new(),
            clean_stops: Vec::new(),
            journal: std::mem::take(&mut self.journal.lock()),
        };

        evidence.add_messages(self);
        evidence.add_logs(self);
        evidence.add_dead_letters(self);
        if self.features.publishes {
            evidence.add_events(self);
        }
        if self.features.has_database() {
            evidence.add_ledger(self);
        }
        evidence.add_key_changes(self);

        for history in evidence.histories.values_mut() {
            for calls in [&mut history.calls, &mut history.successes, &mut history.rows] {
                calls.sort_by_key(|call| call.began_at);
            }
            history.events.sort_by_key(|event| event.call.began_at);
        }
        evidence
    }
}

impl Evidence {
    pub(crate) fn history(&self, number: usize, handler: &str) -> &History {
        &self.histories[&(self.messages[number].original, handler.to_owned())]
    }

    /// How many calls of the neighbour have begun or failed. A call can fail before it logs anything.
    pub(crate) fn max_neighbour_calls(&self) -> usize {
        let histories =
            self.histories.values().filter(|it| it.handler == Queue::Neighbour.handler());
        let failures = self.failed_calls.iter().chain(&self.aborted_calls);
        let failures = failures.filter(|line| line.field("handler").starts_with("globex/"));
        histories.map(|it| it.calls.len()).sum::<usize>() + failures.count()
    }

    /// Whether the call missed its deadline because the machine was busy. That is the host's fault,
    /// and never rejects a message (C-18).
    pub(crate) fn has_starved(&self, call: &Call) -> bool {
        let mut starved = self.failed_calls.iter().filter(|it| it.field("fault") == "starved");
        starved.any(|line| call.is_quoted_in(line))
    }

    /// Whether the call missed its deadline. It may have logged its success before that.
    pub(crate) fn has_missed_deadline(&self, call: &Call) -> bool {
        let is_late = |line: &&Line| matches!(line.field("fault"), "deadline" | "starved");
        self.failed_calls.iter().filter(is_late).any(|line| call.is_quoted_in(line))
    }

    /// Whether any handler may have had a fault with this call's message. A call can miss its
    /// deadline before its first log line, and the fault's log line then doesn't quote the message.
    /// So such a fault counts if it happened between the message's sending and `call`.
    pub(crate) fn has_failed_call(&self, call: &Call) -> bool {
        let number = format!(r#""number":{},"#, call.number);
        let life = Period { from: self.messages[call.number].sent_at, to: call.time() };
        self.failed_calls.iter().any(|line| match line.field("last_logs") {
            // Leave out the fault `error`. Without log lines, it means that the database refused a
            // commit.
            "" => line.field("fault") != "error" && life.contains(line.at()),
            logs => logs.contains(&number),
        })
    }

    /// Whether `next` repeats `call` because the host aborted `call`. The handler logs its answer
    /// before it returns it, so an aborted call can look as if it had answered.
    pub(crate) fn is_repeat_after_abort(&self, call: &Call, next: &Call) -> bool {
        let between = Period { from: call.time(), to: next.time() };
        let mut aborts = self.aborted_calls.iter().filter(|line| between.contains(line.at()));
        (call.host, call.count) == (next.host, next.count)
            && aborts.any(|line| line.field("handler") == call.current_name)
    }

    fn history_mut(&mut self, number: usize, handler: &str) -> &mut History {
        let history = self.histories.get_mut(&(self.messages[number].original, handler.to_owned()));
        history.unwrap_or_else(|| panic!("message {number} isn't for {handler}"))
    }

    fn add_messages(&mut self, run: &Run<'_>) {
        for message in &self.messages {
            let handlers = match message.queue {
                Queue::Orders => run.features.handlers,
                other => &[other.handler()],
            };
            for handler in handlers {
                let history =
                    self.histories.entry((message.original, handler.to_string())).or_default();
                history.handler = handler.to_string();
                history.messages.push(message.clone());
            }
        }
    }

    /// Adds the calls from the hosts' logs. A host writes a call's lines before it uses the call's
    /// result, so even a killed host has logged every call that had an effect.
    fn add_logs(&mut self, run: &Run<'_>) {
        for log in run.machines.iter().flat_map(|machine| machine.env.logs()) {
            self.worker_failures.extend(log.with_message("worker failed"));
            // A customer's fault must not excuse anything here.
            let failures = log.with_message("handler failed").into_iter();
            self.failed_calls
                .extend(failures.filter(|line| !line.field("handler").ends_with(customers::NAME)));
            let repeats = log.with_message("call will be repeated").into_iter();
            self.aborted_calls.extend(
                repeats.filter(|line| line.field("reason").starts_with("the host aborted")),
            );

            let mut background = BackgroundWork::default();
            for line in log.text().lines() {
                let Ok(LogLine { context, text }) = serde_json::from_str(line) else { continue };
                let Ok(call) = serde_json::from_str::<Call>(&text) else { continue };
                if call.handler == customers::NAME {
                    continue;
                }
                let history = self.history_mut(call.number, &call.handler);
                match context.as_str() {
                    "began" => history.calls.push(call),
                    "committed" => history.own_commits.push(call),
                    "reused-socket" => history.reused_sockets += 1,
                    "foreign-reply" => history.foreign_replies.push(call),
                    "buffered" => background.lost.push(call),
                    "flushed" => {
                        background.done += 1;
                        background.lost.retain(|it| *it != call);
                    }
                    _ => history.successes.push(call),
                }
            }

            let count = |message| log.with_message(message).len();
            let stops = log.with_message("pumphouse stopped");
            let is_clean = stops.iter().any(|line| line.flag("clean"));
            if is_clean && count("worker failed") == 0 {
                // A call can log its background work and then fail before it answers. Such work
                // doesn't count as lost.
                let failures = log.with_message("handler failed");
                background.lost.retain(|call| !failures.iter().any(|line| call.is_quoted_in(line)));
                background.aborted = ABORTS.map(count).iter().sum::<usize>() + late_batches(&log);
                background.reported = count("background work failed");
                self.clean_stops.push(background);
            }
        }
    }

    fn add_dead_letters(&mut self, run: &Run<'_>) {
        let mut queued = std::mem::take(&mut self.journal.exported);
        let is_native = matches!(run.features.retry_limit, RetryLimit::Native(_));
        if is_native || !run.features.uses_store_queue {
            queued.extend(run.broker.read(Queue::DeadLetters));
        }
        if run.features.has_invalid_queue {
            queued.extend(run.broker.read(Queue::Invalid));
        }
        let queued = queued.into_iter().map(|it| (it, false));
        let saved = std::mem::take(&mut self.journal.saved).into_iter().map(|it| (it, true));

        for (Stored { body, headers }, is_saved) in queued.chain(saved) {
            let Body { number, .. } = serde_json::from_str(&body).unwrap();
            let error = headers.get("rejectionMessage").cloned();
            let rejected_at = headers.get("rejectionTimestamp").map(|time| time.parse().unwrap());
            let key = headers.get(KEY_HEADER).cloned();
            let dead_letter = DeadLetter { number, error, rejected_at, is_saved, key };

            let handlers = match headers.get("rejectedBy") {
                Some(binding) => &[original_name(binding)],
                None => run.features.handlers,
            };
            for handler in handlers {
                self.history_mut(number, handler).dead_letters.push(dead_letter.clone());
            }
        }
    }

    fn add_events(&mut self, run: &Run<'_>) {
        for Stored { body, mut headers } in run.broker.read(Queue::Events) {
            let call: Call = serde_json::from_str(&body).unwrap();
            let identity = headers.remove("idempotency-key").expect("an identity");
            let key = headers.remove(KEY_HEADER);
            self.history_mut(call.number, &call.handler).events.push(Event { call, identity, key });
        }
    }

    fn add_ledger(&mut self, run: &Run<'_>) {
        const WRONG_ACCOUNTS: &str = "
            WITH entries AS (SELECT (call::json->>'number')::bigint AS number FROM ledger.entries),
                sums AS (SELECT number % 100 AS id, sum(number) FROM entries GROUP BY 1)
            SELECT id::text FROM ledger.accounts LEFT JOIN sums USING (id)
            WHERE balance <> COALESCE(sum, 0)";

        let ledger = &run.databases().ledger;
        for row in ledger.texts("SELECT call FROM ledger.entries") {
            let call: Call = serde_json::from_str(&row).unwrap();
            self.history_mut(call.number, &call.handler).rows.push(call);
        }
        self.wrong_accounts = ledger.texts(WRONG_ACCOUNTS);
    }

    /// Adds the leases and marks that the shared store has recorded. Does nothing in runs in which
    /// keys expire, a handler is renamed or the store is emptied, because a key's history is
    /// incomplete there.
    fn add_key_changes(&mut self, run: &Run<'_>) {
        const CHANGES: &str =
            "SELECT concat_ws(' ', encode(key, 'hex'), kind, host) FROM history ORDER BY id";

        let features = run.features;
        let keeps_keys = !["short-ttl", "rename", "empty-store"].iter().any(|it| run.plan.has(it));
        if !(features.shares_store && features.key == DedupKey::Header && keeps_keys) {
            return;
        }

        let mut by_hash: HashMap<u128, Vec<KeyChange>> = HashMap::new();
        for row in run.databases().store.texts(CHANGES) {
            let [hash, kind, host] = Vec::from_iter(row.split(' '))[..] else { panic!("{row}") };
            let change = KeyChange { is_mark: kind == "mark", host: host.parse().unwrap() };
            by_hash.entry(u128::from_str_radix(hash, 16).unwrap()).or_default().push(change);
        }

        let without_database = &features.handlers[features.handlers_with_database.len()..];
        for ((key, handler), history) in &mut self.histories {
            // The test can add its trigger only after the hosts have created the table. By then
            // they may have handled messages that were sent before the start, so skip those.
            let is_recorded = history.messages[0].sent_at >= self.journal.ready_at;
            if is_recorded && without_database.contains(&handler.as_str()) {
                // Hash the key as the store does for its table `keys`.
                let hash = Sha256::digest(format!("dacme/orders/acme/{handler}\0{key}"));
                let hash = u128::from_be_bytes(hash[..16].try_into().unwrap());
                history.key_changes = Some(by_hash.remove(&hash).unwrap_or_default());
            }
        }
    }
}
