//! Tests which messages a canary gets, and how it is judged.

use std::time::Duration;

use pumphouse_contract::Message;
use pumphouse_contract::canary::{
    CanaryCounts, CanaryFailure, CanaryPlan, Verdict, is_chosen, verdict,
};

fn message(id: &str, key: Option<&str>) -> Message {
    Message { id: id.to_owned(), ordering_key: key.map(str::to_owned), ..Message::default() }
}

/// `min_percent` is the smallest share at which the canary gets the message. Hosts of different
/// releases must choose the same messages, so these numbers must never change.
#[test]
fn the_ordering_key_or_else_the_id_decides_from_which_share_on_a_message_is_chosen() {
    for (id, key, min_percent) in [
        ("order-1", None, 66),
        ("order-2", None, 11),
        ("order-1", Some("customer-7"), 59),
        ("order-2", Some("customer-7"), 59),
    ] {
        for percent in 0..=100 {
            let expected = percent >= min_percent;
            assert_eq!(is_chosen(&message(id, key), percent), expected, "{id} {key:?} {percent}");
        }
    }
}

#[test]
fn a_canary_gets_about_its_share() {
    let messages: Vec<_> = (0..10_000).map(|n| message(&format!("m{n}"), None)).collect();

    for (percent, expected) in [(1, 80..=120), (10, 950..=1_050), (100, 10_000..=10_000)] {
        let chosen = messages.iter().filter(|message| is_chosen(message, percent)).count();
        assert!(expected.contains(&chosen), "{percent}%: {chosen}");
    }
}

#[test]
fn three_failures_roll_back_and_promotion_needs_time_and_successes() {
    let plan = CanaryPlan { percent: 10, min_seconds: 60, min_messages: 100 };

    for (succeeded, failed, inconclusive, seconds, expected) in [
        (0, 0, 0, 0, Verdict::Continue),
        (100, 0, 0, 59, Verdict::Continue),
        (99, 0, 0, 3_600, Verdict::Continue),
        (99, 2, 5_000, 3_600, Verdict::Continue),
        (100, 0, 0, 60, Verdict::Promote),
        (100, 2, 5_000, 60, Verdict::Promote),
        (0, 3, 0, 0, Verdict::RollBack),
        (5_000, 3, 0, 3_600, Verdict::RollBack),
    ] {
        let counts = CanaryCounts { succeeded, failed, inconclusive, first_failure: None };
        let age = Duration::from_secs(seconds);
        assert_eq!(verdict(&counts, age, plan), expected, "{counts:?} after {age:?}");
    }
}

#[test]
fn the_counts_of_hosts_add_up_and_keep_one_failure() {
    let counts = |n, error: Option<&str>| CanaryCounts {
        succeeded: 100 * n,
        failed: n,
        inconclusive: 10 * n,
        first_failure: error.map(|it| CanaryFailure { error: it.into(), ..Default::default() }),
    };

    let mut total = counts(0, None);
    total.add(&counts(1, Some("first")));
    total.add(&counts(2, Some("second")));

    assert_eq!(total, counts(3, Some("first")));
}
