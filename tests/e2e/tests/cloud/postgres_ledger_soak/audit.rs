//! Compares the ledger and its events with the transfers that were sent.

use std::collections::{BTreeMap, BTreeSet};

use super::events::Event;
use super::ledger::Ledger;
use super::transfer::Transfer;

const MAX_SHOWN: usize = 5;

/// What one transfer has left behind.
#[derive(Default)]
struct Traces<'a> {
    entries: usize,
    identities: BTreeSet<&'a str>,
    /// Whether an entry or an event has other accounts or another amount.
    is_changed: bool,
}

/// Prints how often each rule is broken, and panics if any is.
pub(super) fn check(transfers: usize, ledger: &Ledger, events: &[Event]) {
    let sent: Vec<Transfer> = (0..transfers).map(Transfer::new).collect();
    let traces = collect_traces(&sent, &ledger.entries(), events);
    let find = |test: fn(&Traces<'_>) -> bool| -> Vec<String> {
        (0..transfers).filter(|id| test(&traces[*id])).map(|id| id.to_string()).collect()
    };

    let violations = [
        ("accounts with a wrong balance", wrong_balances(&sent, ledger)),
        ("transfers without an entry", find(|it| it.entries == 0)),
        ("transfers with several entries", find(|it| it.entries > 1)),
        ("transfers without an event", find(|it| it.identities.is_empty())),
        ("transfers with several event identities", find(|it| it.identities.len() > 1)),
        ("transfers whose entry or event differs", find(|it| it.is_changed)),
        ("identities of several transfers", shared_identities(&traces)),
    ];

    let mut failures = Vec::new();
    for (what, found) in violations {
        println!("soak: {what}: {}", found.len());
        if !found.is_empty() {
            failures.push(format!("{what}, such as {:?}", &found[..found.len().min(MAX_SHOWN)]));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

fn collect_traces<'a>(
    sent: &[Transfer],
    entries: &[Transfer],
    events: &'a [Event],
) -> Vec<Traces<'a>> {
    let mut traces: Vec<Traces<'_>> = sent.iter().map(|_| Traces::default()).collect();
    let position = |transfer: &Transfer| {
        let position = transfer.id.parse().ok().filter(|id: &usize| *id < sent.len());
        position.unwrap_or_else(|| panic!("{transfer:?} was never sent"))
    };

    for entry in entries {
        let id = position(entry);
        traces[id].entries += 1;
        traces[id].is_changed |= *entry != sent[id];
    }
    for Event { transfer, identity } in events {
        let id = position(transfer);
        traces[id].identities.insert(identity);
        traces[id].is_changed |= *transfer != sent[id];
    }
    traces
}

fn wrong_balances(sent: &[Transfer], ledger: &Ledger) -> Vec<String> {
    let mut differences: BTreeMap<i64, i64> =
        ledger.balances().into_iter().map(Into::into).collect();
    for Transfer { from, to, amount, .. } in sent {
        *differences.entry(*from).or_default() += amount;
        *differences.entry(*to).or_default() -= amount;
    }

    differences.retain(|_, difference| *difference != 0);
    differences.keys().map(i64::to_string).collect()
}

fn shared_identities(traces: &[Traces<'_>]) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let identities = traces.iter().flat_map(|it| &it.identities);
    identities.filter(|identity| !seen.insert(**identity)).map(ToString::to_string).collect()
}
