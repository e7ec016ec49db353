//! Groups and filters of dead letters.

use pumphouse_contract::dead_letters::{DeadLetter, Entry, Filter, Groups};
use pumphouse_contract::{Budget, FaultKind, Message, RejectionCause, Timestamp};

fn entry(at: u64, handler: &str, error: impl ToString) -> Entry {
    let headers = [
        ("rejectionReason", "DeliveryError".to_owned()),
        ("rejectionMessage", error.to_string()),
        ("rejectedBy", format!("billing/acme/{handler}@0123")),
        ("originalMessageId", "m-1".to_owned()),
    ];
    let message = Message { headers: headers.into_iter().collect(), ..Message::default() };
    DeadLetter::new("sqs dead", message, Timestamp(at)).entry
}

#[test]
fn a_group_has_the_same_error_whatever_ended_the_retries() {
    let (kind, text) = (FaultKind::Error, "no order A-1 (app.py:17)");
    let (budget, fault) = (Budget::Deliveries(3), Some((kind, text.to_owned())));
    let (age, window) = Default::default();
    let entries = [
        entry(2, "a", RejectionCause::Window { age, window, fault: fault.clone() }),
        entry(
            1,
            "a",
            RejectionCause::Budget { deliveries: 3, budget, is_rejected_copy: false, fault },
        ),
        entry(3, "a", RejectionCause::Fault(kind, "no order B-22 (app.py:17)".into())),
        entry(4, "a", "no order A-1 (app.py:18)"),
        entry(5, "b", text),
    ];
    let mut groups = Groups::default();
    entries.iter().for_each(|entry| groups.add(entry));
    let groups = groups.into_sorted();
    let rows = groups.iter().map(|it| (it.count, &*it.cause, it.first.0, it.last.0));
    let expected =
        [(3, "no order * (app.py:17)", 1, 3), (1, &entries[3].error, 4, 4), (1, text, 5, 5)];
    assert_eq!(Vec::from_iter(rows), expected);
    let filter = Filter { group: Some(groups[0].id.clone()), ..Filter::default() };
    assert_eq!(entries.map(|entry| filter.matches(&entry)), [true, true, true, false, false]);
}

#[test]
fn each_field_of_a_filter_can_exclude_an_entry() {
    let entry = entry(5, "a", "no order");
    let all = || Filter {
        ids: Some(["m-1".to_owned()].into()),
        group: None,
        subscription: Some("billing".into()),
        handler: Some("acme/a".into()),
        reason: Some("delivery-error".into()),
        text: Some("order".into()),
        since: Some(Timestamp(5)),
        until: Some(Timestamp(5)),
    };
    assert!(all().matches(&entry));
    let other = || Some("other".to_owned());
    for filter in [
        Filter { ids: Some([].into()), ..all() },
        Filter { subscription: other(), ..all() },
        Filter { handler: other(), ..all() },
        Filter { reason: other(), ..all() },
        Filter { text: other(), ..all() },
        Filter { since: Some(Timestamp(6)), ..all() },
        Filter { until: Some(Timestamp(4)), ..all() },
    ] {
        assert!(!filter.matches(&entry), "{filter:?}");
    }
}
