//! Rules for all decisions, tested with random results, deliveries and policies.

use std::time::Duration;

use proptest::prelude::*;
use pumphouse_contract::{
    Admission, Backoff, Budget, Count, Decision, DeliveryInfo, Fault, FaultKind, Jitter,
    JitterSample, OnFault, Outcome, Policy, Reason, Rejection, admit, decide, short_backoff,
};

fn reason() -> impl Strategy<Value = Reason> {
    prop_oneof![Just(Reason::Unacceptable), Just(Reason::DeliveryError), Just(Reason::None)]
}

fn duration() -> impl Strategy<Value = Duration> {
    prop_oneof![
        Just(Duration::ZERO),
        (0u64..100_000_000).prop_map(Duration::from_millis),
        Just(Duration::MAX)
    ]
}

fn result() -> impl Strategy<Value = Result<Outcome, Fault>> {
    prop_oneof![
        Just(Ok(Outcome::Ack)),
        proptest::option::of(duration()).prop_map(|delay| Ok(Outcome::Defer(delay))),
        (reason(), ".{0,20}").prop_map(|(reason, description)| Ok(Outcome::Reject(Rejection {
            reason,
            description
        }))),
        (0..FaultKind::ALL.len(), ".{0,20}").prop_map(|(kind, text)| Err(Fault::new(
            FaultKind::ALL[kind % FaultKind::ALL.len()],
            text
        ))),
    ]
}

/// Half of the policies get any `max_deliveries` (`wild`), and half get a realistic one (`tame`).
fn policy() -> impl Strategy<Value = Policy> {
    let backoff = (duration(), duration(), any::<bool>()).prop_map(|(base, max, full)| Backoff {
        base,
        max,
        jitter: if full { Jitter::Full } else { Jitter::None },
    });
    (
        any::<i64>(),
        -3i64..12,
        any::<bool>(),
        backoff,
        proptest::option::of(duration()),
        any::<bool>(),
    )
        .prop_map(|(wild, tame, is_tame, backoff, window, reject)| Policy {
            budget: Budget::from_configured(if is_tame { tame } else { wild }),
            backoff,
            window,
            on_fault: if reject { OnFault::Reject } else { OnFault::Defer },
        })
}

fn delivery() -> impl Strategy<Value = DeliveryInfo> {
    let count = prop_oneof![0u32..20, any::<u32>()];
    let age = proptest::option::of(duration());
    (count, any::<bool>(), any::<bool>(), age, duration()).prop_map(
        |(count, count_advances, is_dead_letter, age, max_delay)| DeliveryInfo {
            count: Count(count),
            count_advances,
            is_dead_letter,
            age,
            max_delay,
            expires_in: None,
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn only_an_ack_acknowledges(result in result(), delivery in delivery(), policy in policy(), jitter in 0.0f64..1.0) {
        let decision = decide(&result, &delivery, &policy, JitterSample::new(jitter));
        prop_assert_eq!(decision == Decision::Ack, result == Ok(Outcome::Ack));
    }

    #[test]
    fn a_handlers_rejection_keeps_its_reason(reason in reason(), delivery in delivery(), policy in policy()) {
        let result = Ok(Outcome::Reject(Rejection { reason, description: "no".into() }));
        let decision = decide(&result, &delivery, &policy, JitterSample::new(0.5));
        prop_assert!(matches!(decision, Decision::Reject(actual, _) if actual == reason));
    }

    /// Also checks `short_backoff`, the delay of a message whose dead letter couldn't be published.
    /// It must never be longer than ten seconds (C-13).
    #[test]
    fn s_2_a_delay_is_never_longer_than_the_brokers_maximum(
        result in result(), delivery in delivery(), policy in policy(), jitter in 0.0f64..1.0,
    ) {
        let jitter = JitterSample::new(jitter);
        if let Decision::Release { delay, .. } = decide(&result, &delivery, &policy, jitter) {
            prop_assert!(delay <= delivery.max_delay);
        }
        let failed = short_backoff(&delivery, &policy, jitter);
        prop_assert!(failed <= delivery.max_delay && failed <= Duration::from_secs(10));
    }

    #[test]
    fn c_4_no_deferral_is_released_after_the_last_delivery(delivery in delivery(), policy in policy()) {
        let decision = decide(&Ok(Outcome::Defer(None)), &delivery, &policy, JitterSample::new(0.5));
        let released = matches!(decision, Decision::Release { .. });
        match policy.budget {
            Budget::Deliveries(max) if delivery.count.deliveries() >= max => prop_assert!(!released),
            Budget::Suspicious(_) => prop_assert!(!released),
            Budget::Unlimited if policy.window.is_none() => prop_assert!(released),
            Budget::Unlimited | Budget::Deliveries(_) => {}
        }
    }

    #[test]
    fn c_17_a_handler_gets_all_messages_except_undecodable_and_deadly_ones(
        is_undecodable: bool,
        unfinished_calls in 0u32..6,
    ) {
        match admit(is_undecodable.then_some("garbled"), unfinished_calls) {
            Admission::Reject(Reason::Unacceptable, _) => prop_assert!(is_undecodable),
            Admission::Reject(Reason::DeliveryError, _) => prop_assert!(unfinished_calls >= 3),
            Admission::Reject(Reason::None, _) => prop_assert!(false, "not a reason of the host"),
            Admission::Call => prop_assert!(!is_undecodable && unfinished_calls < 3),
        }
    }
}
