//! Checks the customers' calls, dead letters and usage. It accepts no excuses.

use std::collections::BTreeMap;

use pumphouse_e2e::Line;

use super::{Account, FIRST_NUMBER, NAME, Sent};
use crate::checker::Figures;
use crate::journal::Promise;
use crate::protocol::{Call, Failure};
use crate::run::Run;

struct Checker<'a> {
    run: &'a Run<'a>,
    accounts: &'a [Account],
    /// In the order of the messages' numbers.
    histories: Vec<History<'a>>,
    /// The log lines about the customers' calls that failed or were aborted before they had logged.
    silent_calls: Vec<Line>,
}

/// What happened to one message. Calls are in order of time.
struct History<'a> {
    sent: &'a Sent,
    /// Each with the handler under whose name the host has logged it.
    calls: Vec<(String, Call)>,
    successes: Vec<Call>,
    /// The header `rejectedBy` of each dead letter.
    rejected_by: Vec<String>,
}

/// Adds the violations to the run's journal. Call it only after the hosts have ended.
pub(crate) fn check(run: &Run<'_>) -> Figures {
    let mut figures = Figures::new();
    if !run.features.has_customers {
        return figures;
    }

    let (messages, accounts) = (run.customers.messages.lock(), run.customers.accounts.lock());
    let checker = Checker::new(run, &messages, &accounts);
    let is_complete = run.journal.lock().is_complete;
    for history in &checker.histories {
        checker.only_its_customer_gets_it(history);
        if is_complete && history.sent.message.is_confirmed {
            checker.it_is_not_lost(history);
        }
        figures.add("customers' messages", history.sent.message.is_confirmed.into());
        figures.add("customers' calls", history.calls.len());
        figures.add("customers' dead letters", history.rejected_by.len());
    }
    checker.keys_stay_in_order();
    for account in accounts.iter() {
        checker.usage_counts_at_most_once(account);
        figures.add("customers' metered calls", account.metered_calls);
        figures.add("erased customers", account.erased_from.iter().count());
    }
    figures
}

impl<'a> Checker<'a> {
    fn new(run: &'a Run<'a>, messages: &'a [Sent], accounts: &'a [Account]) -> Self {
        let histories = messages.iter().map(|sent| History {
            sent,
            calls: Vec::new(),
            successes: Vec::new(),
            rejected_by: Vec::new(),
        });
        let mut checker =
            Self { run, accounts, histories: histories.collect(), silent_calls: Vec::new() };

        for line in run.machines.iter().flat_map(|machine| machine.env.lines()) {
            if line.field("handler").ends_with(NAME) {
                checker.add_line(line);
            }
        }
        for (rejected_by, number) in run.customers.dead_letters.lock().drain(..) {
            checker.histories[number - FIRST_NUMBER].rejected_by.push(rejected_by);
        }
        for history in &mut checker.histories {
            history.calls.sort_by_key(|(_, call)| call.began_at);
            history.successes.sort_by_key(|call| call.began_at);
        }
        checker
    }

    fn add_line(&mut self, line: Line) {
        if let Ok(call) = serde_json::from_str::<Call>(line.field("text")) {
            let history = &mut self.histories[call.number - FIRST_NUMBER];
            match line.field("context") {
                "began" => history.calls.push((line.field("handler").to_owned(), call)),
                "succeeded" => history.successes.push(call),
                _ => {}
            }
        } else if matches!(line.field("message"), "handler failed" | "call will be repeated")
            && !line.field("last_logs").contains("began_at")
        {
            self.silent_calls.push(line);
        }
    }

    fn accounts_named(&self, name: usize) -> impl Iterator<Item = &'a Account> + use<'a> {
        self.accounts.iter().filter(move |account| account.name == name)
    }

    /// M-1 and M-2.
    fn only_its_customer_gets_it(&self, history: &History<'_>) {
        let Sent { message, answered_at } = history.sent;
        for (handler, call) in &history.calls {
            let accounts = || self.accounts_named(message.key);
            let mut predecessors = accounts().take_while(|it| it.version != call.version);

            if *handler != format!("{}/{NAME}", message.key)
                || accounts().all(|account| account.version != call.version)
            {
                self.fail(Promise::Safety, "a message reached another customer", &[history]);
            } else if message.is_confirmed
                && predecessors.any(|it| it.erased_from > Some(*answered_at))
            {
                let what = "a message reached the successor of an erased customer";
                self.fail(Promise::Safety, what, &[history]);
            }
        }
    }

    /// A message may be a dead letter only if its handler has rejected it, or if it was sent before
    /// its customer had signed up. An erasure deletes the messages that were sent until its end.
    fn it_is_not_lost(&self, history: &History<'_>) {
        let message = &history.sent.message;
        let account = self.accounts_named(message.key).last();
        let is_early = account.is_none_or(|it| message.sent_at < it.sign_up.to);
        let has_predecessor = self.accounts_named(message.key).count() > 1;
        let may_be_erased =
            has_predecessor && account.is_some_and(|it| message.sent_at < it.sign_up.from);
        if may_be_erased || !history.successes.is_empty() {
            return;
        }

        let is_rejected = history.calls.iter().any(|(_, it)| it.failure == Some(Failure::Reject));
        let is_right = |rejected_by: &String| match rejected_by.contains(&format!("*/{NAME}")) {
            true => is_early,
            false => is_rejected,
        };
        if history.rejected_by.is_empty() {
            let what = "a customer's message is neither handled nor a dead letter";
            self.fail(Promise::Safety, what, &[history]);
        } else if !history.rejected_by.iter().any(is_right) {
            let what = "a customer's message was rejected without a reason";
            self.fail(Promise::Retries, what, &[history]);
        }
    }

    /// Checks that a customer gets a message only after its first success with each earlier message
    /// of the same key (M-1). A repeat can't break that, so faults excuse nothing.
    fn keys_stay_in_order(&self) {
        let mut latest: BTreeMap<_, (&History<'_>, i64)> = BTreeMap::new();
        for history in self.histories.iter().filter(|it| it.sent.message.is_confirmed) {
            let Some(key) = &history.sent.message.ordering_key else { continue };
            let mut calls = history.calls.iter().map(|(_, call)| call);
            let Some(first) = calls.find(|call| !call.is_redriven) else { continue };

            if let Some((earlier, succeeded_at)) = latest.get(&(first.version, key))
                && first.began_at < *succeeded_at
            {
                let what = "a customer's message overtook an earlier one with its key";
                self.fail(Promise::Safety, what, &[earlier, history]);
            }
            if let Some(success) = history.successes.iter().find(|call| !call.is_redriven) {
                latest.insert((success.version, key), (history, success.began_at));
            }
        }
    }

    /// This also notices a successor that inherits usage.
    fn usage_counts_at_most_once(&self, account: &Account) {
        let Account { name, version, sign_up, metered_calls, .. } = *account;
        let calls = self.histories.iter().flat_map(|history| &history.calls);
        let handler = format!("{name}/{NAME}");
        let is_own = |line: &&Line| line.field("handler") == handler && line.at() > sign_up.from;

        let max = calls.filter(|(_, call)| call.version == version).count()
            + self.silent_calls.iter().filter(is_own).count();
        if metered_calls > max {
            let detail =
                format!("{metered_calls} calls instead of {max}: {name}, version {version}");
            self.run.report(Promise::Results, "a customer's usage was counted twice", detail);
        }
    }

    fn fail(&self, promise: Promise, what: &'static str, histories: &[&History<'_>]) {
        let mut lines = Vec::new();
        for History { sent: Sent { message, .. }, calls, successes, rejected_by } in histories {
            let (time, name, key) = (message.sent_at, message.key, &message.ordering_key);
            lines.push(format!("{time} sent for {name} with key {key:?}: {}", message.text()));
            for (handler, call) in calls {
                let Call { host, version, count, is_redriven, .. } = call;
                lines.push(format!(
                    "{} {} of {handler} on host {host}, version {version}, count {count}: {}",
                    call.time(),
                    if *is_redriven { "redrive" } else { "call" },
                    if successes.contains(call) { "succeeded" } else { "failed" },
                ));
            }
            lines.extend(rejected_by.iter().map(|it| format!("a dead letter of {it}")));
        }
        self.run.report(promise, what, lines.join("\n    "));
    }
}
