//! A property test: whatever handlers answer and brokers refuse, a message is removed only after
//! each of its handlers has acknowledged it, or has rejected it and its dead letter is confirmed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use proptest::prelude::*;
use pumphouse_contract::ports::{Action, SettleFailure};
use pumphouse_contract::{Budget, Fault, FaultKind, OnFault, Outcome, Reason, Rejection};
use pumphouse_pump::BindingSettings;

use crate::common::{CAPABILITIES, FakeBindingStates, FakeHandler, always, setup};

const HANDLERS: [&str; 3] = ["test/a", "test/b", "test/c"];

/// Pairs of a message id and a handler.
type Pairs = BTreeSet<(String, String)>;

#[derive(Debug, Clone, Copy)]
enum Step {
    Ack,
    Defer,
    Reject,
    Trap,
}

impl Step {
    fn ended(self) -> Result<Outcome, Fault> {
        match self {
            Self::Ack => Ok(Outcome::Ack),
            Self::Defer => Ok(Outcome::Defer(Some(Duration::from_millis(50)))),
            Self::Reject => {
                let description = "no".to_owned();
                Ok(Outcome::Reject(Rejection { reason: Reason::DeliveryError, description }))
            }
            Self::Trap => Err(Fault::new(FaultKind::Trap, "boom")),
        }
    }
}

/// A message: its ordering key, the handler's answers, and the failures of the first tries to
/// remove or release it.
type Script = (Option<u8>, Vec<Step>, Vec<SettleFailure>);

fn script() -> impl Strategy<Value = Script> {
    let step =
        prop_oneof![Just(Step::Ack), Just(Step::Defer), Just(Step::Reject), Just(Step::Trap)];
    let failure = prop_oneof![
        Just(SettleFailure::Retry),
        Just(SettleFailure::Refused),
        Just(SettleFailure::Gone)
    ];
    (
        proptest::option::of(0u8..3),
        prop::collection::vec(step, 1..5),
        prop::collection::vec(failure, 0..3),
    )
}

#[derive(Debug, Clone)]
struct Case {
    messages: Vec<Script>,
    handlers: usize,
    sequential: bool,
    budget: i64,
    reject_on_fault: bool,
    refusals: u32,
}

fn case() -> impl Strategy<Value = Case> {
    (
        prop::collection::vec(script(), 1..12),
        1..=HANDLERS.len(),
        any::<bool>(),
        -1i64..5,
        any::<bool>(),
        0u32..6,
    )
        .prop_map(|(messages, handlers, sequential, budget, reject_on_fault, refusals)| Case {
            messages,
            handlers,
            sequential,
            budget,
            reject_on_fault,
            refusals,
        })
}

/// The handler at this position. Each one begins at another step of a message's script.
fn handler(case: &Case, position: usize, acked: Arc<Mutex<Pairs>>) -> FakeHandler {
    let scripts = case.messages.iter().enumerate();
    let steps: BTreeMap<_, _> = scripts.map(|(n, it)| (format!("m{n:02}"), it.1.clone())).collect();
    let name = HANDLERS[position];

    let handler = FakeHandler::new(move |id, count| {
        let steps = &steps[&id];
        let step = steps[(count as usize + position).min(steps.len() - 1)];
        if matches!(step, Step::Ack) {
            acked.lock().unwrap().insert((id, name.to_owned()));
        }
        async move { step.ended() }
    });
    FakeHandler { name, ..handler }
}

/// Runs a case. Returns the pairs of a message and a handler that ended in an ack or a dead letter,
/// and the ids of the messages that were removed.
async fn run(case: Case) -> (Pairs, BTreeSet<String>) {
    let acked = Arc::<Mutex<Pairs>>::default();
    let concurrency = if case.sequential { 1 } else { 8 };
    let mut setup = setup(CAPABILITIES, concurrency, always(Outcome::Ack));
    let binding = setup.binding().clone();
    let bind = |position| BindingSettings {
        handler: Arc::new(handler(&case, position, acked.clone())),
        ..binding.clone()
    };
    setup.subscription.bindings = (0..case.handlers).map(bind).collect();
    setup.subscription.routing.states = Some(Arc::<FakeBindingStates>::default());
    setup.subscription.settings.policy.budget = Budget::from_configured(case.budget);
    if case.reject_on_fault {
        setup.subscription.settings.policy.on_fault = OnFault::Reject;
    }
    *setup.dead_letter.refuse.lock().unwrap() = case.refusals;
    for (n, (key, _, failures)) in case.messages.iter().enumerate() {
        let id = format!("m{n:02}");
        setup.source.fail(&id, failures);
        setup.source.publish(&id, key.map(|key| key.to_string()).as_deref());
    }
    let pump = setup.start();
    // Some messages are deferred forever, so run for a fixed time instead of until the source is
    // empty.
    tokio::time::sleep(Duration::from_secs(40)).await;
    assert!(pump.stop(Duration::from_secs(30)).await.clean);

    let mut done = acked.lock().unwrap().clone();
    for copy in setup.dead_letter.copies.lock().unwrap().iter() {
        let rejection = copy.rejection.clone().unwrap();
        let handler = HANDLERS.iter().find(|name| rejection.rejected_by.contains(**name)).unwrap();
        done.insert((rejection.original_message_id, (*handler).to_owned()));
    }
    let settled = setup.source.settled.lock().unwrap();
    let removed = settled.iter().filter(|(_, action, done)| *action == Action::Remove && *done);
    (done, removed.map(|(id, ..)| id.clone()).collect())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(60))]

    #[test]
    fn nothing_is_removed_without_an_ack_or_a_confirmed_copy(case in case()) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
        let handlers = &HANDLERS[..case.handlers];
        let (done, removed) = runtime.block_on(run(case));
        let needed = removed.iter().flat_map(|id| handlers.iter().map(|name| (id.clone(), (*name).to_owned())));
        let lost: Vec<_> = needed.filter(|pair| !done.contains(pair)).collect();
        prop_assert!(lost.is_empty(), "removed without an ack or a copy: {lost:?}");
    }
}
