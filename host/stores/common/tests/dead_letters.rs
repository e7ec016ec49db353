//! Tests how dead letters are grouped by their cause, filtered, and turned into redriven messages.

use std::collections::BTreeSet;

use pumphouse_contract::copy::{for_handler, names};
use pumphouse_contract::{
    Budget, Count, FaultKind, Message, Reason, RejectionCause, RejectionOrigin, Timestamp,
    to_dead_letter,
};
use pumphouse_store::dead_letters::{DeadLetter, Entry, Filter, common_cause};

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
    // The message has used up its `max_deliveries`.
    let spent = |is_dead_letter| RejectionCause::Budget {
        deliveries: 3,
        budget,
        is_dead_letter,
        fault: fault.clone(),
    };
    let entries = [
        entry_after(RejectionCause::Window { age, window, fault: fault.clone() }),
        entry_after(spent(false)),
        entry_after(RejectionCause::Fault(kind, "no order B-22 (app.py:17)".into())),
        entry_after(RejectionCause::Fault(kind, "no order A-1 (app.py:18)".into())),
        Entry { handler: Some("acme/another".into()), ..entry_after(spent(false)) },
    ];
    assert!(entry_after(spent(true)).cause().starts_with(text));
    assert_eq!(common_cause(entries[1].cause(), entries[2].cause()), "no order * (app.py:17)");
    let filter = Filter { group: Some(entries[0].group_id()), ..Filter::default() };
    // The fourth entry has another line number, and the fifth another handler.
    assert_eq!(entries.map(|entry| filter.matches(&entry)), [true, true, true, false, false]);
}

#[test]
fn a_handler_cannot_pose_as_a_fault() {
    for cause in [
        RejectionCause::Fault(FaultKind::Trap, "boom".into()),
        RejectionCause::Committed("boom".into()),
    ] {
        let real = entry_after(cause);
        for text in [real.error.as_str(), real.cause()] {
            let forged = entry_after(RejectionCause::Handler(text.to_owned()));
            assert_eq!(forged.cause(), text);
            assert_ne!(forged.group_id(), real.group_id(), "{text}");
        }
    }
}

#[test]
fn an_invalid_fault_offset_is_ignored() {
    // Byte 1 is in the middle of the character "ä", and `u32::MAX` is beyond its end.
    for offset in [1, u32::MAX] {
        let forged = Entry { fault_offset: Some(offset), ..entry(0, "a", "ä") };
        assert_eq!(forged.cause(), "ä");
    }
}

#[test]
fn each_field_of_a_filter_can_exclude_an_entry() {
    let entry = entry(5, "a", "no order");
    let all = || Filter {
        search: None,
        ids: Some(["m-1".to_owned()].into()),
        group: None,
        subscription: Some("billing".into()),
        handler: Some("acme/a".into()),
        reason: Some("delivery-error".into()),
        text: Some("order".into()),
        since: Some(Timestamp(5)),
        until: Some(Timestamp(5)),
        missing: false,
        duplicates: false,
        owner: None,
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
        Filter { missing: true, ..all() },
    ] {
        assert!(!filter.matches(&entry), "{filter:?}");
    }
}

#[test]
fn statuses_separate_groups_but_ids_and_addresses_do_not() {
    // Two errors, and the number of groups that they form.
    for (one, other, expected) in [
        ("status 404", "status 503", 2),
        ("order 17: HTTP/1.1 404", "order 17: HTTP/1.1 503", 2),
        (r#"{"id":7,"status":404}"#, r#"{"id":7,"status":503}"#, 2),
        ("the API responded with 404.", "the API responded with 429.", 2),
        ("missing key 'currency'", "missing key 'amount'", 2),
        ("order 17: status 404", "order 503: status 404", 1),
        ("no order 404", "no order 503", 1),
        ("unknown code 123-456", "unknown code 234-567", 1),
        ("no customer ann@example.com", "no customer <bob@example.org>", 1),
        ("no route to 10.0.0.1", "no route to 10.0.0.2", 1),
    ] {
        let ids = BTreeSet::from([one, other].map(|error| entry(1, "a", error).group_id()));
        assert_eq!(ids.len(), expected, "{one} | {other}");
    }
}

/// The message that the dead-letter queue has after a handler has rejected `message`.
fn reject(message: &Message, now: Timestamp) -> Message {
    reject_with(message, RejectionCause::Handler("no".into()), now)
}

fn reject_with(message: &Message, cause: RejectionCause, now: Timestamp) -> Message {
    let origin = RejectionOrigin {
        source: "orders",
        position: None,
        rejected_by: "billing/acme/a@0123",
        now,
    };
    let mut copy = to_dead_letter(message, Count(0), Reason::None, &cause, origin);
    for (name, value) in copy.rejection.iter().flat_map(|metadata| metadata.pairs()) {
        copy.headers.set(name, value);
    }
    let id = format!("copy-{}", now.0);
    Message { id, headers: copy.headers, published_at: Some(now), ..Message::default() }
}

#[test]
fn d_2_the_first_id_and_time_survive_any_number_of_redrives() {
    let first_time = Timestamp(1_000);
    let mut message =
        Message { id: "m-1".into(), published_at: Some(first_time), ..Message::default() };
    for now in [2_000, 3_000, 4_000].map(Timestamp) {
        let redriven = DeadLetter::new("sqs dead", reject(&message, now), now).into_redriven(None);
        assert_eq!(redriven.headers.text("redrivenFrom"), Some(&*message.id));
        assert_eq!(redriven.headers.text("firstMessageId"), Some("m-1"));
        assert_eq!(redriven.headers.text("firstPublishedAt"), Some(&*first_time.rfc3339()));
        assert_eq!(redriven.published_at, Some(first_time));
        // After `--via source`, the broker gives the message a new id and time.
        message = Message { id: format!("m-{}", now.0), published_at: Some(now), ..redriven };
    }
}

#[test]
fn d_10_a_senders_headers_with_the_hosts_names_survive_any_number_of_redrives() {
    let nested = ["pumphouse-sent-rejectedBy"];
    let names = names::RESERVED.into_iter().chain(names::REDRIVE).chain(nested);
    let headers = names.map(|name| (name, "7")).collect();
    let sent = Message { id: "m-1".into(), headers, ..Message::default() };

    let mut message = sent.clone();
    for redrives in 0..3 {
        let letter = DeadLetter::new("sqs dead", reject(&message, Timestamp(0)), Timestamp(0));
        assert_eq!((letter.entry.attempts, letter.entry.redrives), (Some(1), redrives));

        message = letter.into_redriven(None);
        let mut seen = for_handler(&message.clone().into(), "orders", false).headers.clone();
        assert_eq!(seen.text("pumphouse-firstMessageId"), Some("m-1"));
        for name in [names::REDRIVEN_FROM, names::FIRST_MESSAGE_ID, names::FIRST_PUBLISHED_AT] {
            seen.remove(&format!("pumphouse-{name}"));
        }
        assert_eq!(seen, sent.headers);
    }
}

/// The index's entry for a message that was rejected with this cause.
fn entry_after(cause: RejectionCause) -> Entry {
    let message = reject_with(&Message::default(), cause, Timestamp(0));
    DeadLetter::new("dead", message, Timestamp(0)).entry
}

#[test]
fn d_5_a_handler_cannot_forge_an_undecodable_message() {
    let real = entry_after(RejectionCause::Undecodable("bad".into()));
    assert!(real.is_undecodable && !real.is_committed);
    assert!(!entry_after(RejectionCause::Handler(real.error)).is_undecodable);
}

#[test]
fn messages_with_the_same_id_and_body_differ_by_any_other_field() {
    let id = |message| DeadLetter::new("dead", message, Timestamp(9)).id_from_all_fields();
    let with_headers = |headers: [(&str, &str); 2]| Message {
        headers: headers.into_iter().collect(),
        ..Message::default()
    };
    let plain = || with_headers([("a", "1"), ("b", "2")]);

    assert_eq!(id(plain()), id(with_headers([("b", "2"), ("a", "1")])));
    for other in [
        with_headers([("a", "1"), ("b", "3")]),
        Message { published_at: Some(Timestamp(1)), ..plain() },
        Message { ordering_key: Some("k".into()), ..plain() },
        Message { content_type: Some("a/b".into()), ..plain() },
        Message { body: "other".into(), ..plain() },
    ] {
        assert_ne!(id(plain()), id(other.clone()), "{other:?}");
    }
}

#[test]
fn d_3_a_message_that_the_broker_moved_has_no_metadata() {
    let forged = reject(&Message::default(), Timestamp(1));
    let letter = DeadLetter::received("sqs dead", forged, Some("other".into()), Timestamp(2));
    assert_eq!((letter.entry.subscription, letter.entry.handler), (None, None));
    assert_eq!(letter.entry.message_id, "copy-1");
    assert!(letter.message.headers.iter().all(|(name, _)| name.starts_with("pumphouse-sent-")));
}

#[test]
fn c_11_an_empty_description_is_omitted_from_the_copy_and_empty_in_its_entry() {
    let now = Timestamp(0);
    let origin =
        RejectionOrigin { source: "events", position: None, rejected_by: "work/acme/work@0", now };
    let cause = RejectionCause::Handler(String::new());
    let copy = to_dead_letter(&Message::default(), Count(0), Reason::None, &cause, origin);
    let headers = copy.rejection.expect("metadata").pairs().into_iter().collect();
    let letter = DeadLetter::new("dead", Message { headers, ..Message::default() }, now);
    assert_eq!(letter.message.headers.get("rejectionMessage"), None);
    assert_eq!(letter.entry.error, "");
}

#[test]
fn t_7_a_handler_cannot_forge_a_commit() {
    let real = entry_after(RejectionCause::Committed("refused".into()));
    assert!(real.is_committed && !real.is_undecodable);
    assert!(!entry_after(RejectionCause::Handler(real.error)).is_committed);
}
